// The worker that keeps a peer connected, on a virtual clock: whom it dials, when, and when it gives up.
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import test from 'node:test'
import type { CodedError } from '../../../../src/base/errors.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { WorkerLoop } from '../../../../src/base/worker.ts'
import type { PeerId } from '../../../../src/core/peer.ts'
import type { Network } from '../../../../src/core/ports.ts'
import { AutoDialer } from '../../../../src/network/p2p/connections/auto-dial.ts'
import { NetError } from '../../../../src/network/p2p/errors.ts'
import { dialFailure } from '../../../../src/network/p2p/failures.ts'
import { VirtualClock } from '../../../twins/clock.ts'

const far = '/ip4/192.0.2.1/tcp/4101/p2p/far'

function setUp(
  t: { after(end: () => Promise<void>): void },
  options: { bootstrap?: string[]; connectionsWanted?: number },
) {
  const clock = new VirtualClock()
  const up = new Set<string>()
  const connected = new Set<string>()
  /** Those of them that are connected through a relay only. */
  const relayed = new Set<string>()
  const dials: string[] = []
  const forgotten: string[] = []
  let failure: CodedError = new NetError('DIAL_FAILED', 'nobody there')
  const network = {
    self: 'self' as PeerId,
    connected: () => [...connected].map((peer) => ({ peer, relayed: relayed.has(peer) })),
    async connect(target: string | { peer: PeerId }) {
      const peer = typeof target === 'string' ? target.split('/').at(-1)! : target.peer
      dials.push(`${Math.round(clock.monotonicMs() / 1000)}s ${peer}`)
      if (!up.has(peer)) throw failure
      connected.add(peer)
      relayed.delete(peer)
      return peer as PeerId
    },
  } as unknown as Network
  const meeting = new AutoDialer(
    { network, clock, random: seededRandom(1), log: silentLog, onOtherNetwork: (peer) => forgotten.push(peer) },
    { bootstrap: [], connectionsWanted: 10, ...options },
  )
  const loop = new WorkerLoop({ worker: meeting, clock, log: silentLog })
  loop.start()
  t.after(() => loop.stop())
  const fail = (error: CodedError) => {
    failure = error
  }
  const found = (peer: string) => {
    if (meeting.found({ peer: peer as PeerId, addresses: ['/ip4/192.0.2.2/tcp/1'] })) loop.wake()
  }
  const lose = (peer: string) => {
    connected.delete(peer)
    meeting.disconnected(peer as PeerId)
    loop.wake()
  }
  const call = (peer: string) => {
    connected.add(peer)
    relayed.add(peer)
    meeting.connected(peer as PeerId)
    loop.wake()
  }
  return { network, clock, up, connected, relayed, dials, forgotten, meeting, fail, found, lose, call }
}

test('a bootstrap address is dialed with longer and longer waits, for ever, until it answers', async (t) => {
  const { clock, up, dials, meeting } = setUp(t, { bootstrap: [far, '/ip4/192.0.2.1/tcp/4101/p2p/self'] })
  assert.deepEqual(meeting.bootstrapPeers(), ['far'])
  await clock.advance(60_000)
  const early = dials.length
  assert.ok(early >= 5 && early <= 8, `${early} dials in the first minute`)
  assert.match(meeting.status(), /trying 1 that did not answer/)
  await clock.advance(3_600_000)
  assert.ok(dials.length - early >= 59 && dials.length - early <= 82, `${dials.length - early} dials in an hour`)
  up.add('far')
  await clock.advance(60_000)
  assert.equal(meeting.status(), 'connected to 1 peer')
  const answered = dials.length
  await clock.advance(3_600_000)
  assert.equal(dials.length, answered, 'who is connected is not dialed')
})

test('a bootstrap peer that connects through a relay is dialed directly at once', async (t) => {
  const { clock, up, relayed, dials, meeting, call } = setUp(t, { bootstrap: [far] })
  await clock.advance(600_000)
  up.add('far')
  const before = dials.length
  call('far')
  await clock.advance(10)
  assert.equal(dials.length, before + 1)
  assert.equal(relayed.size, 0)
  await clock.advance(600_000)
  assert.equal(dials.length, before + 1)
  assert.deepEqual(meeting.unreached(), [])
})

test('a relayed connection is enough for a bootstrap address that leads through a relay', async (t) => {
  const { clock, dials, meeting, call } = setUp(t, {
    bootstrap: ['/ip4/192.0.2.1/tcp/4101/p2p/hub/p2p-circuit/p2p/far'],
  })
  await clock.advance(600_000)
  const before = dials.length
  call('far')
  await clock.advance(600_000)
  assert.equal(dials.length, before)
  assert.deepEqual(meeting.unreached(), [], 'it need not answer at that address')
})

test('a discovered peer is dialed once, and given up if it never answers', async (t) => {
  const { clock, up, dials, found } = setUp(t, {})
  up.add('near')
  await clock.advance(5_000)
  found('near')
  found('near')
  found('self')
  await clock.advance(1_000)
  assert.deepEqual(dials, ['5s near'])
  found('ghost')
  await clock.advance(3_600_000)
  assert.equal(dials.filter((dial) => dial.endsWith('ghost')).length, 8)
})

test('a lost peer is dialed again soon', async (t) => {
  const { clock, up, connected, dials, found, lose } = setUp(t, {})
  up.add('near')
  found('near')
  await clock.advance(1_000)
  up.delete('near')
  lose('near')
  await clock.advance(10_000)
  assert.ok(dials.length > 3)
  up.add('near')
  await clock.advance(20_000)
  assert.ok(connected.has('near'))
})

test('discovered peers are not dialed while there are enough connections', async (t) => {
  const { clock, up, connected, dials, found, lose } = setUp(t, { connectionsWanted: 2 })
  for (const peer of ['a', 'b', 'c', 'd']) {
    up.add(peer)
    found(peer)
  }
  await clock.advance(120_000)
  assert.equal(connected.size, 2)
  assert.equal(dials.length, 2)
  up.delete('a')
  lose('a')
  await clock.advance(120_000)
  assert.equal(connected.size, 2)
})

test('a peer of another network is not dialed twice, and forgotten', async (t) => {
  const { clock, dials, forgotten, fail, found } = setUp(t, {})
  fail(new NetError('OTHER_NETWORK', 'of another network'))
  found('stranger')
  await clock.advance(3_600_000)
  assert.equal(dials.length, 1)
  assert.deepEqual(forgotten, ['stranger'])
})

test('a hub is dialed for ever, behind any number of dead addresses, until it is removed', async (t) => {
  const dead = Array.from({ length: 100 }, (_, at) => `${far}${at}`)
  const { clock, up, connected, dials, meeting, lose } = setUp(t, { connectionsWanted: 0 })
  meeting.stayConnected([...dead, { peer: 'hub', addresses: [] }])
  await clock.advance(1_200_000)
  up.add('hub')
  await clock.advance(61_000)
  assert.ok(connected.has('hub'))
  meeting.stayConnected([])
  lose('hub')
  const before = dials.length
  await clock.advance(600_000)
  assert.equal(dials.length, before)
})

test('the first dial is pending until the peer has identified itself, although it is connected before', async (t) => {
  const { network, clock, connected, meeting } = setUp(t, {})
  const identified = Promise.withResolvers()
  network.connect = () => connected.add('far') && identified.promise
  meeting.stayConnected([far])
  await clock.advance(1_000)
  meeting.wake()
  await clock.advance(1_000)
  assert.ok(meeting.isFirstDialPending)
  identified.resolve('far')
  await clock.advance(1)
  assert.ok(!meeting.isFirstDialPending)
})

test("every address of a name is dialed once it resolves, although the first is this peer's own", async (t) => {
  const lookup = t.mock.method(dns, 'lookup', () => Promise.reject(new Error('not yet')))
  const { network, clock, connected } = setUp(t, { bootstrap: ['/dns4/members.invalid/tcp/4101'] })
  network.connect = async (address) => {
    if (!/192\.0\.2\.[23]/.test(address)) throw dialFailure(new Error('Can not dial self'), address)
    connected.add(address)
    return address
  }
  await clock.advance(60_000)

  lookup.mock.mockImplementation(async () => [1, 2, 3].map((at) => ({ address: `192.0.2.${at}`, family: 4 })))
  await clock.advance(90_000)

  assert.deepEqual([...connected], ['/ip4/192.0.2.2/tcp/4101', '/ip4/192.0.2.3/tcp/4101'])
})

test("this peer's own address is no failure, and is not dialed while it has company", async (t) => {
  const { clock, dials, meeting, fail, call } = setUp(t, { bootstrap: ['/ip4/192.0.2.1/tcp/4101'] })
  fail(dialFailure(new Error('Can not dial self'), 'it'))
  await clock.advance(10_000)
  assert.deepEqual(meeting.unreached(), [])

  call('other')
  const before = dials.length
  await clock.advance(3_600_000)

  assert.equal(dials.length, before)
})
