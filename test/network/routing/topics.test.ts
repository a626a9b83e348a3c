// Finding the subscribers of topics on a simulated DHT, in virtual time: who meets whom, and what it costs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { TopicDiscovery } from '../../../src/network/routing/topics/discovery.ts'
import { topicKey } from '../../../src/network/routing/topics/topic-records.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId, SimulatedDht } from '../../twins/dht.ts'

const hourMs = 3_600_000

function world(serverCount = 30) {
  const clock = new VirtualClock()
  const random = seededRandom(1)
  const dht = new SimulatedDht(clock)
  dht.addServers(serverCount, random)
  const peers = new Map()

  function start({ isLimited = false, atHub = [] } = {}) {
    const id = newPeerId(random)
    const peer = { id, topics: new Set(), links: new Set(), addresses: ['a'], searches: 0, dials: 0, warnings: [] }
    const port = dht.portOf(id)
    const connect = async (info) => {
      peer.dials++
      const other = peers.get(info.peer)
      if (!other) throw new Error('nobody answers')
      peer.links.add(other)
      other.links.add(peer)
      for (const side of [peer, other]) side.discovery.onSubscribersChange()
    }
    const findProviders = (cid) => {
      peer.searches++
      return port.findProviders(cid)
    }

    peer.subscribersOf = (topic) =>
      [...peer.links].filter((other) => !isLimited && other.topics.has(topic)).map(({ id }) => id)
    peer.discovery = new TopicDiscovery({
      network: {
        self: id,
        addresses: () => peer.addresses,
        connected: () => [...peer.links].map((other) => ({ peer: other.id, relayed: isLimited })),
        connect,
      },
      dht: { ...port, findProviders, watch: { onChange: (listen) => (peer.onServersChange = listen) } },
      hubs: {
        async *providers() {
          yield* atHub.map((other) => ({ peer: other.id, addresses: [] }))
        },
      },
      subscribersOf: peer.subscribersOf,
      clock,
      log: { ...silentLog, warn: (sentence) => peer.warnings.push(sentence) },
    })
    peer.subscribe = (topic) => {
      peer.topics.add(topic)
      return peer.discovery.subscribe(topic)
    }
    peer.stop = () => {
      peer.discovery.stop()
      peers.delete(id)
      for (const other of peer.links) {
        other.links.delete(peer)
        other.discovery.onSubscribersChange()
      }
    }
    peers.set(id, peer)
    return peer
  }

  const subscriber = (options?) => {
    const peer = start(options)
    peer.subscribe('chat')
    return peer
  }
  return { clock, dht, start, subscriber }
}

test('the key of a topic is the one under which go-libp2p announces it', () => {
  assert.equal(`${topicKey('chat')}`, 'bafkreifisndhtheeopjqygnfof3tjrzauch56rdcmg4vkkul4dos6fw7qy')
})

test('a subscriber that comes days later is met at once, and waiting for it costs little', async () => {
  const { clock, subscriber } = world()
  const first = subscriber()
  await clock.advance(72 * hourMs)
  assert.ok(first.searches < 72 * 6 + 15, `${first.searches} searches`)

  const late = subscriber()
  await clock.advance(1)
  assert.deepEqual(first.subscribersOf('chat'), [late.id])
})

test('with enough subscribers only the announcement is renewed, and lost ones are replaced', async () => {
  const { clock, subscriber } = world()
  const group = []
  for (let count = 0; count < 30; count++) {
    group.push(subscriber())
    await clock.advance(10_000)
  }
  const last = group.at(-1)
  const before = last.searches
  await clock.advance(7 * hourMs)
  assert.equal(last.searches - before, 2)

  for (const other of [...last.links]) other.stop()
  await clock.advance(10_000)
  assert.ok(last.subscribersOf('chat').length > 0)
})

test('records of subscribers that have gone do not hide a live one', async () => {
  const { clock, subscriber } = world()
  for (let count = 0; count < 50; count++) {
    const gone = subscriber()
    await clock.advance(1)
    gone.stop()
  }
  const pair = [subscriber(), subscriber()]
  await clock.advance(60_000)
  assert.deepEqual(pair[0].subscribersOf('chat'), [pair[1].id])
})

test('nothing is sent without a subscription, nor after the last one has ended', async () => {
  const { clock, dht, start } = world(3)
  const peer = start()
  peer.onServersChange()
  await clock.advance(hourMs)
  assert.deepEqual([dht.lookups, peer.searches], [0, 0])

  const ends = [peer.subscribe('chat'), peer.subscribe('chat')]
  await clock.advance(1)
  ends[0]()
  await clock.advance(4 * hourMs)
  assert.equal(dht.lookups, 2)

  ends[1]()
  const before = [dht.lookups, peer.searches]
  peer.onServersChange()
  await clock.advance(100 * hourMs)
  assert.deepEqual([dht.lookups, peer.searches], before)
})

test('a publisher finds subscribers before its first message, announces nothing, and stops searching', async () => {
  const { clock, dht, start, subscriber } = world()
  const listener = subscriber()
  await clock.advance(1)
  const records = dht.records

  const publisher = start()
  await clock.until(publisher.discovery.beforePublish('chat', {}), 1)
  assert.deepEqual(publisher.subscribersOf('chat'), [listener.id])
  await clock.until(publisher.discovery.beforePublish('nobody listens', {}), 1)

  await clock.advance(hourMs / 4)
  const { searches } = publisher
  await clock.advance(hourMs)
  assert.deepEqual([dht.records, publisher.searches], [records, searches])
})

test('a subscription is announced again to a restarted hub, and with new addresses', async () => {
  const { clock, dht, subscriber } = world(1)
  const peer = subscriber()
  await clock.advance(hourMs)
  peer.onServersChange()
  await clock.advance(2_000)
  assert.equal(dht.records, 2)

  peer.addresses = ['b']
  await clock.advance(60_000)
  assert.equal(dht.records, 3)
})

test('the changes of a large DHT cause no search', async () => {
  const { clock, subscriber } = world()
  const peer = subscriber()
  await clock.advance(hourMs)
  const { searches } = peer
  for (let count = 0; count < 20; count++) {
    peer.onServersChange()
    await clock.advance(3_000)
  }
  assert.ok(peer.searches <= searches + 1)
})

test('a hub is enough to find a subscriber', async () => {
  const { clock, subscriber } = world(0)
  const first = subscriber()
  const second = subscriber({ atHub: [first] })
  await clock.advance(1)
  assert.deepEqual(second.subscribersOf('chat'), [first.id])
})

test('256 topics without subscribers settle at a few searches a minute', async () => {
  const { clock, start } = world(3)
  const peer = start()
  for (let count = 0; count < 256; count++) peer.subscribe(`topic ${count}`)
  await clock.advance(2 * hourMs)
  const { searches } = peer
  await clock.advance(2 * hourMs)
  assert.ok(peer.searches - searches <= 6 * 120, `${peer.searches - searches} searches`)
})

test('a subscriber behind a limited relay is reported once, with the setting that helps', async () => {
  const { clock, subscriber } = world()
  const pair = [subscriber({ isLimited: true }), subscriber({ isLimited: true })]
  // Something else, such as a lookup, has connected them.
  pair[0].links.add(pair[1])
  pair[1].links.add(pair[0])
  await clock.advance(hourMs)
  for (const { warnings } of pair) assert.match(warnings.join(), /'relay\.peers'/)

  const direct = subscriber()
  await clock.advance(hourMs)
  assert.ok(pair.every(({ warnings }) => warnings.length === 1))
  assert.deepEqual(direct.warnings, [])
})
