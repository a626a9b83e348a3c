// The key of a kit as people type it, the addresses in it, and the directories of a restore.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { base32 } from 'multiformats/bases/base32'
import { seededRandom } from '../../../src/base/random.ts'
import { pageOf } from '../../../src/cli/commands/kits.ts'
import { formatKitKey, parseKitKey } from '../../../src/folders/private/kit-key.ts'
import { parseRecoveryKey } from '../../../src/folders/private/recovery-key.ts'
import { packAddress, unpackAddress } from '../../../src/network/p2p/packed-address.ts'
import { typedAddress } from '../../../src/network/p2p/typed-address.ts'
import { chooseAddresses } from '../../../src/peer/kits/addresses.ts'
import { directoriesOf } from '../../../src/peer/kits/directory-names.ts'

const addresses = ['/ip4/192.0.2.7/tcp/4101', '/dns/nas.example.org/tcp/1', '/ip6/2001:db8::1/tcp/4101', '/later/abc']
const random = seededRandom(1)
const [secret, id] = [random.bytes(20), base32.baseEncode(random.bytes(10))]
const keyWith = (some) => formatKitKey({ secret, id, addresses: some.map(packAddress) })
const key = keyWith(addresses)

test('a key carries any multiaddr, and survives being copied from paper', () => {
  for (const typed of [
    key,
    ` ${key.toUpperCase().replaceAll('O', '0').replaceAll('-', '\n– ')}\n`.replace('P0T', 'POT'),
  ]) {
    const parsed = parseKitKey(typed)
    assert.deepEqual([[...parsed.secret], parsed.id, parsed.addresses.map(unpackAddress)], [[...secret], id, addresses])
  }
  for (const typed of [key.split('.')[0], `${key.split('.')[0]}.`]) assert.deepEqual(parseKitKey(typed).addresses, [])
})

test('every wrong, missing or extra character is noticed', () => {
  for (let at = 'potluckkit1-'.length; at < key.length; at++) {
    if (key[at] === '-') continue
    const [before, after] = [key.slice(0, at), key.slice(at + 1)]
    for (const middle of [key[at] === 'a' ? 'c' : 'a', '', `a${key[at]}`].filter((typed) => typed || key[at] !== '.'))
      assert.throws(() => parseKitKey(before + middle + after), { code: 'RECOVERY_KEY_INVALID', message: /mistyped/ })
  }
  assert.deepEqual(parseKitKey(key.replace('.', ' ')), parseKitKey(key))
  assert.throws(() => parseKitKey('potluckkey1-abcd'), /folder recover/)
  assert.throws(() => parseRecoveryKey(key), /kit restore/)
})

test('a holder is named by host, address or multiaddr', () => {
  const cases = {
    nas: '/dns/nas/tcp/4101',
    'nas.example.org:5000': '/dns/nas.example.org/tcp/5000',
    ' 192.0.2.7 ': '/ip4/192.0.2.7/tcp/4101',
    '2001:db8::1': '/ip6/2001:db8::1/tcp/4101',
    '[::1]:7': '/ip6/::1/tcp/7',
    '/ip4/192.0.2.7/tcp/1': '/ip4/192.0.2.7/tcp/1',
  }
  for (const [typed, address] of Object.entries(cases)) assert.equal(typedAddress(typed), address)
  for (const typed of ['', 'nas:0', 'nas:70000', '192.0.2', '300.0.0.1', 'http://nas', 'a b', 'nas/tcp/1', '/nas'])
    assert.throws(() => typedAddress(typed), { code: 'ADDRESS_INVALID' }, typed)
})

test('a large cluster fits on one page, with the storage machine first', () => {
  const members = Array.from({ length: 40 }, (_, at) => ({
    ...{ peer: `m${at}`, zone: 'home', isStorage: at === 39 },
    addresses: [
      '/ip4/127.0.0.1/tcp/1',
      `/ip4/10.0.0.${at}/tcp/1`,
      `/dns/${'machine'.repeat(4)}${at}.example.org/tcp/1`,
    ],
  }))
  const holders = chooseAddresses(members, members[0])
  assert.deepEqual(holders[0], { peerId: 'm39', address: members[39].addresses[2] })
  assert.ok(holders.every(({ address }) => !address.includes('127.0.0.1')))
  const made = { id, key: keyWith(holders.map(({ address }) => address)), maker: 'm0', created: '2026-01-01', holders }
  const lines = pageOf(made).split('\n')
  assert.ok(lines.length <= 66 && lines.every(({ length }) => length <= 80), `${lines.length} lines`)
})

test('every folder gets a directory of its own, directly below the chosen one', () => {
  assert.deepEqual(directoriesOf(['a', 'A', 'a-2', '..', 'x/../../y']), ['a', 'A-3', 'a-2', '_', 'x_.._.._y'])
  const random = seededRandom(2)
  const pieces = ['.', '..', '/', '\\', 'a', 'A', '-2', '\0', 'é'.repeat(130)]
  const piece = () => pieces[Math.floor(random.unit() * pieces.length)]
  for (let round = 0; round < 200; round++) {
    const directories = directoriesOf(Array.from({ length: 6 }, () => piece() + piece()))
    assert.equal(new Set(directories.map((one) => one.toLowerCase())).size, 6)
    for (const one of directories) assert.ok(!/^\.{0,2}$|[/\\\0]/.test(one) && Buffer.byteLength(one) <= 255, one)
  }
})
