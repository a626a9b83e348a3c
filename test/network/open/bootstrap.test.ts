// The word `public` among the bootstrap addresses. No test here opens a network with it: that would dial the real peers.
import assert from 'node:assert/strict'
import { Resolver } from 'node:dns/promises'
import { test } from 'node:test'
import { parseAddress, peerOfAddress } from '../../../src/network/p2p/addresses.ts'
import { bootstrapAddresses, publicBootstrapAddresses } from '../../../src/peer/home/bootstrap.ts'
import { configure, keepFlags, readSettings } from '../../../src/peer/home/config.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { Program } from '../../twins/program.ts'
import { testHost } from '../p2p/hosts.ts'

const own = '/ip4/127.0.0.1/tcp/1'
const refusal = { code: 'CONFIG_INVALID', message: /public IPFS network.*'network' to 'open'/ }

test('public stands for the well-known peers, among other addresses, and only in the open network', () => {
  const addresses = bootstrapAddresses({ network: 'open', bootstrap: [own, 'public', 'public'] })
  assert.deepEqual(addresses, [own, ...publicBootstrapAddresses])
  assert.equal(new Set(publicBootstrapAddresses.map((address) => peerOfAddress(parseAddress(address)))).size, 6)
  assert.deepEqual(bootstrapAddresses({ network: 'open', bootstrap: [] }), [])
  assert.throws(() => bootstrapAddresses({ network: 'private', bootstrap: [own, 'public'] }), refusal)
})

test('settings that would prevent the next start are not saved', async () => {
  await using program = await Program.open()
  const home = new Home(program.path('home'))
  await assert.rejects(configure(home, 'bootstrap', 'public'), refusal)
  await configure(home, 'network', 'private')
  assert.deepEqual(await keepFlags(home, { network: 'open', bootstrap: ['public'] }), ['network', 'bootstrap'])
  assert.deepEqual(await readSettings(home), { network: 'private' })
  await configure(home, 'network', 'open')
  assert.deepEqual(await keepFlags(home, { bootstrap: ['public', own] }), [])
  await assert.rejects(configure(home, 'network', 'private'), refusal)
  assert.deepEqual(await readSettings(home), { network: 'open', bootstrap: ['public', own] })
})

test('start and doctor suggest public to an open peer that is alone', async () => {
  await using program = await Program.open()
  const peer = await program.start('open', '--network', 'open', '--gateway', '127.0.0.1:0')
  const { code, lines } = await peer.run('doctor')
  const check = lines.find(({ check }) => check === 'bootstrap')
  assert.deepEqual([code, check?.ok], [1, false])
  assert.match(String(check?.mend), /--bootstrap public/)
  await peer.end('SIGTERM')
  assert.match(await peer.stderr, /no bootstrap peers are set.*--bootstrap public/)
})

test('a DNS server that fails is not reported as a peer that refuses', async (t) => {
  const failure = Object.assign(new Error('queryTxt ECONNREFUSED'), { code: 'ECONNREFUSED', syscall: 'queryTxt' })
  t.mock.method(Resolver.prototype, 'resolveTxt', () => Promise.reject(failure))
  await using host = await testHost({ network: { kind: 'open' } })
  await assert.rejects(host.network.connect('/dnsaddr/bootstrap.test'), /host name could not be looked up/)
})
