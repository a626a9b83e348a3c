// Real peers: how they remember their hubs, and how lookups in an open network behave right after startup.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { createPeer } from '../../../src/index.ts'
import { AutoDialer } from '../../../src/network/p2p/connections/auto-dial.ts'
import { Libp2pDht } from '../../../src/network/p2p/dht/dht.ts'
import { idOf, invited, temporary } from '../../interfaces/library/peers.ts'
import { until } from '../../twins/until.ts'

const addressOf = (peer) => peer.identity().addresses[0]
const checkOf = async (peer, name) => (await Array.fromAsync(peer.doctor())).findLast(({ check }) => check === name)
const listed = async (peer) => (await peer.config('bootstrap')).bootstrap

const removals = {
  forget: (peer, hub) => peer.forget(hub.slice(-10)),
  'config bootstrap': (peer) => peer.config('bootstrap', ''),
  'joining another cluster': async (peer, _, closing) =>
    peer.join((await closing.use(await temporary()).invite()).line),
}
for (const network of ['private', 'open'])
  for (const [name, remove] of Object.entries(removals))
    test(`a hub of the ${network} network is remembered across a restart, until ${name}`, async (t) => {
      await using closing = new AsyncDisposableStack()
      const { path: home } = closing.use(mkdtempDisposableSync(join(tmpdir(), 'potluck-hubs-')))
      const start = async () =>
        closing.use(await createPeer({ home, network, listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }))
      let peer = await start()
      const hub = closing.use(
        await (network === 'open' ? temporary({ network, hub: true }) : invited(peer, { hub: true }, { hub: true })),
      )
      const [address, id] = [addressOf(hub), idOf(hub)]
      await peer.connect(address)
      await Promise.all([peer.close(), hub.close()])
      const dialer = t.mock.method(AutoDialer.prototype, 'stayConnected').mock
      const isDialed = () => dialer.calls.at(-1).this.bootstrapPeers().includes(id)
      peer = await start()
      assert.ok(isDialed())
      assert.deepEqual(await listed(peer), [address])
      assert.match((await checkOf(peer, 'hub')).message, /is unreachable/)
      // A hub is no inviter, for whose cluster a machine would wait.
      await peer.config('bootstrap', address)
      await peer.close()
      peer = await start()
      assert.deepEqual([peer.settings.bootstrap, isDialed()], [[], true])
      await remove(peer, id, closing)
      assert.equal(isDialed(), false)
      assert.ok(!(await listed(peer)).includes(address))
      assert.equal(await checkOf(peer, 'hub'), undefined)
    })

test('an inviter that is excluded is no longer dialed, and a stranger cannot make itself a hub of ours', async (t) => {
  await using inviter = await temporary()
  await using peer = await invited(inviter)
  const id = idOf(inviter)
  await inviter.close()
  const dialer = t.mock.method(AutoDialer.prototype, 'stayConnected').mock
  await peer.rotate({ exclude: [id] })
  assert.deepEqual(dialer.calls.at(-1).this.bootstrapPeers(), [])
  await using open = await temporary({ network: 'open' })
  await using stranger = await temporary({ network: 'open', hub: true })
  await stranger.connect(addressOf(open))
  await until('they know each other', async () => (await open.status()).dhtServers > 0)
  assert.deepEqual(await listed(open), [])
})

test('the first lookups wait for the bootstrap peer, and doctor claims only what a lookup shows', async (t) => {
  await using hub = await temporary({ network: 'open' })
  const settings = { network: 'open', bootstrap: [addressOf(hub)] }
  await using author = await temporary(settings)
  const { cid } = await author.add(Buffer.from('a post'))
  const { name, servers } = await author.names.publish(cid)
  assert.equal(servers, 1)
  await until('it is found', async () => /^others can find/.test((await checkOf(author, 'announcing')).message))
  await using reader = await temporary(settings)
  const [found, { value }] = await Promise.all([Array.fromAsync(reader.find(cid)), reader.names.resolve(name)])
  assert.deepEqual([found[0]?.peerId, value], [idOf(author), `/ipfs/${cid}`])
  t.mock.method(Libp2pDht.prototype, 'addProviders', async () => {})
  await reader.add(Buffer.from('no server stores this'))
  await until('it is missed', async () => !(await checkOf(reader, 'announcing')).ok)
})

test('a hub relays content only to and from the peers that it names, which then use no other relay', async () => {
  const hidden = () => temporary({ network: 'open', listen: [] })
  await using named = await hidden()
  await using stranger = await hidden()
  await using late = await hidden()
  await using other = await temporary({ network: 'open', hub: true })
  await using hub = await temporary({
    network: 'open',
    hub: true,
    'relay.peers': [idOf(named)],
    'relay.connections': 1,
  })
  const through = (relay, peer) => `${addressOf(relay)}/p2p-circuit/p2p/${idOf(peer)}`
  const reserve = async (peer, relay) => {
    await peer.connect(addressOf(relay))
    await until('it has this relay alone', () => peer.identity().addresses.join() === through(relay, peer))
  }
  await reserve(named, other)
  await reserve(named, hub)
  await reserve(stranger, hub)
  await stranger.connect(through(hub, named))
  const file = randomBytes(2_000_000)
  assert.ok((await buffer(stranger.cat((await named.add(file)).cid))).equals(file))
  await assert.rejects(late.connect(through(hub, named)), /did not forward the connection/)
  await late.connect(through(hub, stranger))
  await stranger.protocols.handle('/test/1', async () => {})
  await assert.rejects(late.protocols.dial(idOf(stranger), '/test/1'), /only through a public relay/)
})
