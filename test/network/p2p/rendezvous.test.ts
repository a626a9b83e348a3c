// The pure parts of the rendezvous: its setting and addresses, what an invite carries, and what `doctor` says.
// No test here opens a socket.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as dagCbor from '@ipld/dag-cbor'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { parseRendezvous, rendezvousAddress, underSetting } from '../../../src/core/rendezvous.ts'
import { claimedAddresses } from '../../../src/network/members/claimed-addresses.ts'
import { isAddress } from '../../../src/network/p2p/addresses.ts'
import { identityFromSeed, peerIdOf } from '../../../src/network/p2p/identity.ts'
import { decodeInvite, encodeInvite, encodeRoleInvite } from '../../../src/network/p2p/secrets/invite.ts'
import { furtherAddresses, worksElsewhere } from '../../../src/network/p2p/secrets/invite-addresses.ts'
import { rendezvousCheck } from '../../../src/peer/health/doctor/rendezvous-check.ts'
import { parseSetting } from '../../../src/peer/home/config.ts'

const key = 'k'.repeat(43)
const [self, nas, desk] = [1, 2, 3].map((seed) => peerIdOf(identityFromSeed(new Uint8Array(32).fill(seed))))
const meeting = rendezvousAddress(key, 'dht.example:49737')

test('the setting is off, public or a list of nodes, and a mistake is never taken for public', () => {
  const read = (value) => parseSetting('rendezvous', value)
  assert.deepEqual(['OFF', ' Public '].map(read), ['off', 'public'])
  for (const list of ['A.example:1, 192.0.2.1:65535,a.example:1', ['a.example:1', '192.0.2.1:65535']])
    assert.equal(read(list), 'a.example:1,192.0.2.1:65535')
  const many = Array.from({ length: 17 }, (_, at) => `a:${at + 1}`).join()
  const bad = ['', ',', [], true, 'on', 'a', 'a:0', 'a:65536', '[::1]:1', '1.2.3:1', '1.2.3.256:1', 'a/b:1', 'a@b:1']
  for (const value of [...bad, 'public,a:1', many])
    assert.throws(() => read(value), { code: 'CONFIG_INVALID', message: /HOST:PORT/ }, JSON.stringify(value))
})

test('an address keeps its key and its first nodes, survives libp2p, and is never cut from a claim', async () => {
  const node = fc.tuple(
    fc.oneof(fc.ipV4(), fc.stringMatching(/^[a-z]{1,128}$/, { size: 'max' })),
    fc.integer({ min: 1, max: 65_535 }),
  )
  const nodes = fc.uniqueArray(
    node.map((parts) => parts.join(':')),
    { minLength: 1, maxLength: 16 },
  )
  const crowd = Array.from({ length: 9 }, (_, at) => `/ip4/10.0.${at}.1/tcp/1`)
  const property = fc.property(nodes, (list) => {
    const address = rendezvousAddress(key, parseSetting('rendezvous', list.join()))
    const whole = multiaddr(multiaddr(`${address}/p2p/${self}`).bytes).toString()
    const parsed = parseRendezvous(whole)
    assert.deepEqual(parsed, { key, nodes: list.slice(0, parsed.nodes.split(',').length).join(), tail: `/p2p/${self}` })
    assert.ok(isAddress(whole) && claimedAddresses([...crowd, whole]).includes(address))
  })
  await fc.assert(property, { seed: 1 })
  for (const other of [`/memory/rendezvous:${key}@`, '/memory/rendezvous:k@public', '/memory/x'])
    assert.ok(!isAddress(other))
})

test("a machine's own setting overrides the nodes in an address", () => {
  const addresses = ['/ip4/192.0.2.1/tcp/1', `${rendezvousAddress(key, 'public')}/p2p/${nas}`]
  assert.deepEqual(underSetting(addresses, undefined), addresses)
  assert.deepEqual(underSetting(addresses, 'off'), [addresses[0]])
  assert.deepEqual(underSetting(addresses, 'dht.example:49737'), [addresses[0], `${meeting}/p2p/${nas}`])
})

test('an invite lists remotely reachable members in a field that earlier releases ignore', () => {
  const own = [`/ip4/192.168.1.7/tcp/4101/p2p/${self}`, `${meeting}/p2p/${self}`]
  const further = furtherAddresses(own, [
    { peer: desk, addresses: ['/ip4/127.0.0.1/tcp/1', '/ip4/192.168.1.8/tcp/1', '/ip4/100.64.0.2/tcp/1', 'junk'] },
    { peer: nas, addresses: [`/ip4/203.0.113.9/tcp/1/p2p/${desk}/p2p-circuit`, '/dns4/home.example/tcp/1'] },
  ])
  assert.deepEqual(further, [own[1], `/dns4/home.example/tcp/1/p2p/${nas}`, `/ip4/100.64.0.2/tcp/1/p2p/${desk}`])
  const lines = [
    encodeInvite({ key: { kind: 'member', bytes: new Uint8Array(32) }, generation: 0, addresses: own, further }),
    encodeRoleInvite({ token: new Uint8Array(16), role: 'storage', addresses: own, further }),
  ]
  for (const line of lines) {
    assert.deepEqual(decodeInvite(line).further, further)
    assert.deepEqual(dagCbor.decode(Buffer.from(line.slice(9), 'base64url').subarray(0, -4)).addresses, [own[0]])
  }
})

test('a remotely reachable member is never crowded out of an invite', async () => {
  const address = fc
    .oneof(
      fc.ipV4(),
      fc.nat(255).map((net) => `10.${net}.0.1`),
    )
    .map((ip) => `/ip4/${ip}/tcp/1`)
  const others = fc.array(fc.record({ peer: fc.constantFrom(nas, desk), addresses: fc.array(address) }))
  const property = fc.property(others, (members) => {
    const further = furtherAddresses([], members)
    assert.ok(further.length <= 4)
    assert.equal(
      further.some(worksElsewhere),
      members.some(({ addresses }) => addresses.some(worksElsewhere)),
    )
  })
  await fc.assert(property, { seed: 1 })
})

test('doctor names what keeps the rendezvous from working, and is silent while nobody needs it', () => {
  const away = { peer: nas, name: 'attic', addresses: [meeting], isElsewhere: true }
  const ready = { state: 'ready', lacksNodes: false, isSymmetric: false, uncrossable: [] }
  const said = (status, unconnected = [away], setting = status.state === 'off' ? 'off' : 'public') => {
    const result = rendezvousCheck({
      status,
      setting,
      unconnected,
      addresses: [meeting],
      hasConnections: true,
      isOffline: false,
    })
    return result && `${result.ok} ${result.message}; ${result.mend}`
  }
  assert.equal(
    said({ state: 'off' }, [
      { ...away, isElsewhere: false },
      { ...away, addresses: [] },
    ]),
    undefined,
  )
  assert.match(said({ state: 'off' }), /^false .*attic.*'potluck config rendezvous dht.example:49737'/)
  assert.match(said({ state: 'blocked' }), /^false .*blocks UDP/)
  assert.match(said({ state: 'blocked' }), /the TCP port that it listens on \(4101 by default\)/)
  assert.match(said({ state: 'unavailable', why: 'no build' }), /^false no build/)
  assert.match(said({ ...ready, lacksNodes: true }), /^false fewer than 3/)
  const carriedAway = { ...away, addresses: ['/ip4/192.168.1.9/tcp/4101', 'junk'] }
  assert.match(said(ready, [carriedAway]), /^false .*attic.*'potluck connect \/memory/)
  assert.match(said(ready), /^true /)
  const stuck = { ...ready, isSymmetric: true, uncrossable: [nas] }
  assert.match(said(stuck), /^false this machine and attic both seem to be behind symmetric NATs/)
  assert.match(said(stuck, []), /^true .*behind a symmetric NAT/, 'a relay connects them')
})
