// Real peers that know only a hub: their topics' subscribers meet, also with Kubo, and their IPNS names can be watched.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { Libp2pDht } from '../../../src/network/p2p/dht/dht.ts'
import { TopicDiscovery } from '../../../src/network/routing/topics/discovery.ts'
import { topicKey } from '../../../src/network/routing/topics/topic-records.ts'
import { idOf, invited, temporary } from '../../interfaces/library/peers.ts'
import { until } from '../../twins/until.ts'
import { startKubo, withoutKubo } from './kubo.ts'

const openHub = () => temporary({ network: 'open', hub: true, 'relay.peers': ['all'] })
/** A peer that listens would be a DHT server, to which the others connect without any topic. */
const behind = (hub) => temporary({ network: 'open', bootstrap: hub.identity().addresses, listen: ['/p2p-circuit'] })
const nextText = async (messages) => Buffer.from((await messages.next()).value.data).toString()
const hasSubscriber = async (peer, topic) => (await peer.topics.subscribers(topic)).length > 0

async function isAnnounced(hub, topic, peerId) {
  const providers = await Array.fromAsync(hub.find(`${topicKey(topic)}`)).catch(() => [])
  return providers.some((provider) => provider.peerId === peerId)
}

test('subscribers that only their hub can reach hear each other', async () => {
  await using hub = await openHub()
  await using first = await behind(hub)
  await using second = await behind(hub)
  await using _first = first.topics.subscribe('chat')
  const messages = second.topics.subscribe('chat')

  await until('a message is sent', async () => (await first.topics.publish('chat', 'hello')).recipients > 0)
  assert.equal(await nextText(messages), 'hello')
})

test('the first messages of a peer that does not subscribe arrive, in order', async () => {
  await using hub = await openHub()
  await using listener = await behind(hub)
  const messages = listener.topics.subscribe('news')
  await until('it is announced', () => isAnnounced(hub, 'news', idOf(listener)))

  await using publisher = await behind(hub)
  const sent = await Promise.all(['one', 'two'].map((text) => publisher.topics.publish('news', text)))
  assert.deepEqual(sent, [{ recipients: 1 }, { recipients: 1 }])
  assert.deepEqual([await nextText(messages), await nextText(messages)], ['one', 'two'])
  assert.equal(await isAnnounced(hub, 'news', idOf(publisher)), false)
})

test('with discover: false, and in a private network, a topic is neither announced nor looked up', async (t) => {
  const calls = ['subscribe', 'beforePublish'].map((method) => t.mock.method(TopicDiscovery.prototype, method).mock)
  const lookups = t.mock.method(Libp2pDht.prototype, 'findProviders').mock
  await using admin = await temporary()
  await using member = await invited(admin)
  await using hub = await openHub()
  await using quiet = await behind(hub)

  await using _member = member.topics.subscribe('secret')
  await using _quiet = quiet.topics.subscribe('secret', { discover: false })
  await until('they are known', async () => (await hasSubscriber(admin, 'secret')) && hasSubscriber(hub, 'secret'))
  await admin.topics.publish('secret', 'text')
  await quiet.topics.publish('secret', 'text')
  await quiet.topics.publish('other', 'text', { discover: false })

  const counts = [...calls, lookups].map((mock) => mock.callCount())
  assert.deepEqual(counts, [0, 0, 0])
})

test('a name is watched through a hub, with the TTL that its publisher chose', async () => {
  await using hub = await openHub()
  await using author = await behind(hub)
  await using reader = await behind(hub)
  const values = reader.ipns.watch(idOf(author))

  for (const text of ['first', 'second']) {
    const { cid } = await author.add(Buffer.from(text))
    await author.names.publish(cid, { ttlMs: 2_000 })
    const { value, ttlMs } = (await values.next()).value
    assert.deepEqual([value, ttlMs], [`/ipfs/${cid}`, 2_000])
  }
  await assert.rejects(reader.ipns.watch('no name').next(), { code: 'REF_INVALID' })
})

for (const dialer of ['potluck', 'Kubo'])
  test(`${dialer} finds the other program's subscription, and messages pass both ways`, {
    skip: withoutKubo,
  }, async (t) => {
    await using hub = await openHub()
    await using peer = await behind(hub)
    await using kubo = await startKubo({ routing: 'dhtclient' })
    await kubo.run('swarm', 'connect', hub.identity().addresses[0])
    await until('Kubo knows the hub', async () => (await kubo.run('stats', 'dht', 'lan')).includes(idOf(hub)))

    // Only one side can find the other: potluck either looks up nothing, or announces nothing.
    const { dht } = partsOf(peer).local.rpc.deps.needOnline().host
    if (dialer === 'Kubo') t.mock.method(dht, 'findProviders', async function* () {})
    else t.mock.method(dht, 'addProviders', async () => {})
    if (dialer === 'Kubo')
      t.mock.method(partsOf(peer).local.rpc.deps.needOnline().hubs, 'providers', async function* () {})

    const messages = peer.topics.subscribe('chat')
    if (dialer === 'Kubo') await until('it is announced', () => isAnnounced(hub, 'chat', idOf(peer)))
    const heardByKubo = kubo.subscribe('chat')
    // On loopback, Kubo's lookups may connect the two by themselves, so check the key as well.
    await until('Kubo has announced it under the same key', () => isAnnounced(hub, 'chat', kubo.id))

    await until('Kubo hears', async () => {
      await peer.topics.publish('chat', 'from potluck')
      return heardByKubo().includes('from potluck')
    })
    await kubo.publish('chat', 'from Kubo')
    assert.equal(await nextText(messages), 'from Kubo')
  })
