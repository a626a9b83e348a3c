// Reservations at relays in virtual time: renewed before they end, given up when they have ended, requested again with
// longer and longer waits, and none while this peer can be dialed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { silentLog } from '../../../../src/base/log.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { WorkerLoop } from '../../../../src/base/worker.ts'
import type { PeerId } from '../../../../src/core/peer.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { acceptReservation } from '../../../../src/network/p2p/relay/reservation-request.ts'
import { Reservations } from '../../../../src/network/p2p/relay/reservations.ts'
import type { Reservation } from '../../../../src/network/p2p/relay/transport.ts'
import { VirtualClock } from '../../../twins/clock.ts'

type Connection = ReturnType<ConstructorParameters<typeof Reservations>[0]['connections']>[number]

interface RelayTwin {
  peer: PeerId
  connection: Connection
  /** Times at which it was asked. */
  asked: number[]
  lifeMs: number
  refuses: boolean
}

function setUp(count: number) {
  const clock = new VirtualClock()
  const reservations = new Map<PeerId, Reservation>()
  const state = { wanted: true, changes: 0, silent: new Set<PeerId>() }
  const relays = Array.from({ length: count }, (_, index) => relayTwin(index))
  const worker = new Reservations({
    reservations,
    connections: () => relays.map(({ connection }) => connection).filter(({ status }) => status === 'open'),
    isRelay: (peer) => !state.silent.has(peer),
    isNeeded: () => state.wanted,
    onChange: () => state.changes++,
    request: async (way) => {
      const relay = relays.find(({ connection }) => connection === way)!
      relay.asked.push(clock.monotonicMs())
      if (relay.refuses) throw new Error('no more')
      return { expires: (clock.nowMs() + relay.lifeMs) / 1000, addresses: [] }
    },
    clock,
    random: seededRandom(1),
    log: silentLog,
  })
  const loop = new WorkerLoop({ worker: worker, clock, log: silentLog })
  loop.start()
  return { clock, reservations, state, relays, worker, loop }
}

function relayTwin(index: number): RelayTwin {
  const peer = peerIdOf(newIdentity())
  const connection = {
    id: `connection-${index}`,
    remotePeer: peerIdFromString(peer),
    remoteAddr: multiaddr(`/ip4/8.8.8.${index + 1}/tcp/4101/p2p/${peer}`),
    direction: 'outbound',
    direct: true,
    status: 'open',
  } as unknown as Connection
  return { peer, connection, asked: [], lifeMs: networkTimes.reservationMs, refuses: false }
}

test('it keeps as many reservations as it wants, and renews each before it ends', async () => {
  const { clock, reservations, relays, loop } = setUp(5)
  await clock.advance(1_000)
  assert.equal(reservations.size, networkLimits.relaysWanted)
  const before = new Set(reservations.keys())
  await clock.advance(3 * networkTimes.reservationMs)
  assert.deepEqual(new Set(reservations.keys()), before, 'the same all the time')
  for (const { peer, asked } of relays) {
    const gaps = asked.slice(1).map((ms, index) => ms - asked[index]!)
    assert.ok(gaps.every((gapMs) => gapMs < networkTimes.reservationMs && gapMs > networkTimes.reservationMs / 3))
    assert.equal(asked.length > 0, before.has(peer))
  }
  await loop.stop()
})

test('a lost relay is replaced within one step, and one that refuses is retried with backoff', async () => {
  const { clock, reservations, relays, worker, loop } = setUp(4)
  await clock.advance(100)
  const [gone] = relays.filter(({ peer }) => reservations.has(peer))
  const spare = relays.find(({ peer }) => !reservations.has(peer))!
  Object.assign(gone!.connection, { status: 'closed' })
  worker.lost(gone!.connection)
  await clock.advance(100)
  assert.ok(reservations.has(spare.peer) && !reservations.has(gone!.peer))
  spare.refuses = true
  Object.assign(spare.connection, { id: 'another' })
  reservations.delete(spare.peer)
  const from = spare.asked.length
  await clock.advance(3_600_000)
  const asked = spare.asked.length - from
  assert.ok(asked >= 60 && asked <= 90, `asked ${asked} times in an hour`)
  spare.refuses = false
  await clock.advance(networkTimes.relayRetryMostMs + networkTimes.relaysPollMs)
  assert.ok(reservations.has(spare.peer))
  await loop.stop()
})

test('remote relays are preferred to local ones, and replace them', async () => {
  const { clock, reservations, relays, worker, loop } = setUp(6)
  const [far, ...near] = relays
  for (const [at, { peer, connection }] of near.entries())
    Object.assign(connection, { remoteAddr: multiaddr(`/ip4/192.168.1.${at + 1}/tcp/4101/p2p/${peer}`) })
  Object.assign(far!.connection, { status: 'closed' })
  worker.lost(far!.connection)
  // What was got before these addresses were given.
  reservations.clear()
  await clock.advance(networkTimes.relaysPollMs)
  assert.equal(reservations.size, networkLimits.relaysWanted)
  assert.ok(!reservations.has(far!.peer))
  Object.assign(far!.connection, { status: 'open' })
  await clock.advance(networkTimes.relaysPollMs)
  assert.ok(reservations.has(far!.peer))
  assert.equal(reservations.size, networkLimits.relaysWanted)
  await loop.stop()
})

test('a reservation whose renewal fails is used until it ends, and not longer', async () => {
  const { clock, reservations, relays, state, loop } = setUp(1)
  await clock.advance(100)
  relays[0]!.refuses = true
  await clock.advance(networkTimes.reservationMs * 0.9)
  assert.equal(reservations.size, 1)
  await clock.advance(networkTimes.reservationMs * 0.2)
  assert.equal(reservations.size, 0)
  assert.equal(state.changes, 2, 'told when it came and when it went')
  await loop.stop()
})

test('very short reservations do not cause constant requests and announcements', async () => {
  const { clock, state, relays, loop } = setUp(1)
  relays[0]!.lifeMs = 1_000
  await clock.advance(2 * networkTimes.reservationMs)
  const [{ length: before }, changes] = [relays[0]!.asked, state.changes]
  await clock.advance(3_600_000)
  const asked = relays[0]!.asked.length - before
  assert.ok(asked > 0 && asked <= 90, `asked ${asked} times in an hour`)
  assert.equal(state.changes, changes)
  await loop.stop()
})

test('a reservation is dropped when its relay stops relaying', async () => {
  const { clock, reservations, state, relays, worker, loop } = setUp(4)
  await clock.advance(100)
  const [first] = [...reservations.keys()]
  state.silent.add(first!)
  worker.wake()
  await clock.advance(100)
  assert.equal(reservations.size, relays.length - 1)
  assert.ok(!reservations.has(first!))
  await loop.stop()
})

test('a peer that can be dialed drops its reservations', async () => {
  const { clock, reservations, state, worker, loop } = setUp(2)
  await clock.advance(100)
  assert.equal(reservations.size, 2)
  state.wanted = false
  worker.wake()
  await clock.advance(100)
  assert.equal(reservations.size, 0)
  assert.match(worker.status(), /no relay is needed/)
  await loop.stop()
})

test('the lifetime of a reservation is accepted only within bounds', () => {
  const clock = new VirtualClock()
  const { peer, connection } = relayTwin(0)
  const reservation = (lifeMs: number) =>
    acceptReservation(
      { expires: (clock.nowMs() + lifeMs) / 1000, addresses: [] },
      { relay: peer, connection: connection, clock },
    )
  assert.equal(reservation(1e15).endMs, networkTimes.reservationMostMs)
  assert.equal(reservation(2 * networkTimes.reservationLeastMs).renewMs, networkTimes.reservationLeastMs)
  assert.throws(() => reservation(networkTimes.reservationLeastMs - 1_000), {
    code: 'CIRCUIT_FAILED',
    message: /too short/,
  })
  assert.throws(() => reservation(-1), { code: 'CIRCUIT_FAILED', message: /already expired/ })
})

test('a relay cannot make this peer announce overlong addresses', () => {
  const clock = new VirtualClock()
  const { peer, connection } = relayTwin(0)
  const claimed = [
    '/ip4/8.8.4.4/tcp/1',
    `/dns4/${'a'.repeat(4_000)}/tcp/1`,
    `/ip4/8.8.4.4/tcp/1/http-path/${'b'.repeat(400)}`,
  ]
  const addresses = claimed.map((text) => multiaddr(text).bytes)
  const expires = clock.nowMs() / 1000 + 600
  const reservation = acceptReservation({ expires, addresses }, { relay: peer, connection: connection, clock })
  const believed = ['/ip4/8.8.8.1/tcp/4101', claimed[0]]
  assert.deepEqual(
    reservation.addresses.map(String),
    believed.map((bare) => `${bare}/p2p/${peer}`),
  )
})
