// Strangers stay out of the DHT of the local network, and the private addresses that they name are not dialed.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { multiaddr } from '@multiformats/multiaddr'
import { sha256 } from '../../../../src/core/block.ts'
import { fitToOpenNetwork, lanDhtProtocol } from '../../../../src/network/p2p/dht/open-dht.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { checkedDnsaddr } from '../../../../src/network/p2p/libp2p/transports.ts'
import { Neighborhood } from '../../../../src/network/p2p/neighborhood.ts'
import { libp2pPeerId } from '../../../../src/network/p2p/peer-id.ts'
import { VirtualClock } from '../../../twins/clock.ts'

const clock = new VirtualClock()
const ipsOfName = async (name) => [name.endsWith('.vpn') ? '100.64.0.9' : '11.3.0.2']
const neighborhood = new Neighborhood({ clock, ipsOf: ipsOfName, interfaces: () => ['127.0.0.1/8', '192.168.1.7/24'] })
const newId = () => libp2pPeerId(peerIdOf(newIdentity()))
const at = (ip) => multiaddr(`/ip4/${ip}/tcp/4001`)
const ipsOf = ({ multiaddrs }) => multiaddrs.map((address) => address.getComponents()[0].value)
const named = ['11.2.0.2', '10.9.0.2', '192.168.1.8', '127.0.0.1']

/**
 * A mock of kad-dht that is connected to one server. That names a peer at all kinds of addresses, and a client of its
 * relay. If such clients were dialed as servers, all of them would connect to each other.
 */
async function connectedTo(ip, protocol) {
  const peerId = newId()
  const contact = { peerId, kadId: sha256(peerId.toMultihash().bytes) }
  const dialed = []
  const node = {
    peerId: newId(),
    getConnections: (peer) => (peer === peerId ? [{ remoteAddr: at(ip) }] : []),
    peerStore: { merge: async (_, info) => dialed.push(...ipsOf(info)) },
    addEventListener: () => {},
  }
  const routingTable = {
    kb: { toIterable: () => [contact] },
    safeDispatchEvent() {},
    queueRoutingTableUpdate() {},
    async remove() {},
  }
  const kad = { setMode() {}, routingTable, network: {}, queryManager: {}, rpc: { handleMessage: async () => true } }
  fitToOpenNetwork({ node, neighborhood, clock }, { kad, protocol })

  const others = [{ id: newId(), multiaddrs: named.map(at) }]
  const relayed = { id: newId(), multiaddrs: [at(ip).encapsulate(`/p2p/${peerId}/p2p-circuit`)] }
  async function* query({ peer }) {
    if (peer.id === peerId)
      yield { name: 'PEER_RESPONSE', from: peerId, closer: [...others, relayed], providers: others }
  }
  const [answer] = await Array.fromAsync(kad.queryManager.run(Uint8Array.of(1), query))

  const isServed = await kad.rpc.handleMessage(peerId, {}).catch(() => false)
  return { isAdmitted: await routingTable.kb.verify(contact), isServed, dialed, provider: ipsOf(answer.providers[0]) }
}

test('a stranger takes part in the public DHT only', async () => {
  assert.partialDeepStrictEqual(await connectedTo('11.1.0.2', lanDhtProtocol), { isAdmitted: false, isServed: false })
  assert.deepEqual(await connectedTo('11.1.0.2', '/ipfs/kad/1.0.0'), {
    isAdmitted: true,
    isServed: true,
    dialed: ['11.2.0.2'],
    provider: ['11.2.0.2', '192.168.1.8'],
  })
})

test('a neighbor on the LAN, in a VPN or in Docker may name private addresses', async () => {
  for (const ip of ['192.168.1.9', '100.64.0.9', '172.17.0.2'])
    assert.deepEqual(await connectedTo(ip, lanDhtProtocol), {
      isAdmitted: true,
      isServed: true,
      dialed: named.slice(1),
      provider: named,
    })
})

test('the same holds for hubs', async () => {
  const believed = async (url) => {
    const believes = await neighborhood.believesHub(url)
    return named.filter((ip) => believes(`${at(ip)}`))
  }
  for (const url of ['http://nas.vpn:8101', 'http://10.0.0.1', 'http://[fd00::1]'])
    assert.deepEqual(await believed(url), named)
  assert.deepEqual(await believed('https://router.test'), ['11.2.0.2', '192.168.1.8'])
})

test('a DNS name counts as what it stands for, and a local relay makes nobody a neighbor', async () => {
  const typed = multiaddr('/dns4/typed.vpn/tcp/1')
  const heard = multiaddr('/dns4/heard.vpn/tcp/1')
  neighborhood.trust(typed)
  for (const address of [typed, heard]) neighborhood.believes(address, [at('11.1.0.2')])

  const lookUp = promisify(neighborhood.lookup)
  for (const name of ['heard.vpn', 'stored.vpn']) await assert.rejects(lookUp(name, {}), /private or local/)
  assert.equal(await lookUp('typed.vpn', {}), '100.64.0.9')
  assert.ok(neighborhood.isLan(typed) && neighborhood.believes(at('10.9.0.2'), [typed]))

  const relayed = at('192.168.1.9').encapsulate(`/p2p/${newId()}/p2p-circuit`)
  assert.ok(!neighborhood.isLan(relayed) && !neighborhood.believes(at('10.9.0.2'), [relayed]))
})

test('a dnsaddr name leads to private addresses only if the user has given it', async () => {
  const dns = { query: async () => ({ Answer: named.map((ip) => ({ data: `dnsaddr=${at(ip)}` })) }) }
  const address = multiaddr('/dnsaddr/peers.test')
  const resolve = async () => ipsOf({ multiaddrs: await checkedDnsaddr(neighborhood).resolve(address, { dns }) })
  assert.deepEqual(await resolve(), ['11.2.0.2', '192.168.1.8'])

  neighborhood.trust(address)
  assert.deepEqual(await resolve(), named)
})

test('a new peer serves the public DHT after a minute, unless it is the first server', async () => {
  for (const size of [0, 3]) {
    const modes = []
    const node = { peerId: newId(), getMultiaddrs: () => [at('11.1.0.2')], addEventListener() {} }
    const parts = { routingTable: { size, kb: {} }, network: {}, queryManager: {}, rpc: { handleMessage() {} } }
    const kad = { ...parts, setMode: async (mode) => modes.push(mode) }
    fitToOpenNetwork({ node, neighborhood, clock }, { kad, protocol: '/ipfs/kad/1.0.0' })

    await kad.setMode('server')
    assert.equal(modes.length, size === 0 ? 1 : 0)
    await clock.advance(60_000)
    assert.deepEqual(modes, ['server'])
  }
})
