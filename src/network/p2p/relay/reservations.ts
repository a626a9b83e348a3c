// Keeps reservations at a few relays while this peer cannot be dialed: a Worker that renews each before it expires and
// replaces relays that disconnect or refuse, each relay with a backoff of its own. The addresses and times that a relay
// claims are accepted within limits.
import type { Connection } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { backOffMs, withJitter } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import type { Random } from '../../../base/random.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { bareAddress, isLocalAddress, peerOfAddress, relayOfAddress } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { remotePeerOf } from '../peer-id.ts'
import { circuitStream } from './message-stream.ts'
import { circuitStatus, hopProtocol, hopTypes, type ReservationReply, statusName } from './messages.ts'
import type { Reservation } from './transport.ts'

export interface ReservationsDeps {
  /** Current reservations; only their relays may bring connections. */
  reservations: Map<PeerId, Reservation>
  /** Open connections. */
  connections: () => Connection[]
  /** Whether a peer said that it relays. */
  isRelay: (peer: PeerId) => boolean
  /** Whether this peer needs any relay now. */
  isNeeded: () => boolean
  /** Reservations were added or removed. */
  onChange: () => void
  /** Requests a reservation. Throws why there is none. */
  request: (connection: Connection, signal: AbortSignal) => Promise<ReservationReply>
  clock: Clock
  random: Random
  log: Log
}

interface Refusal {
  failures: number
  dueMs: number
  why: string
}

export class Reservations extends WakeableWorker {
  readonly name = 'keeping reservations at relays'
  readonly #deps: ReservationsDeps
  readonly #refusals = new Lru<PeerId, Refusal>(limits.relayReservationsMax)
  #lastWhy: string | undefined

  constructor(deps: ReservationsDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    const { reservations, isNeeded } = this.#deps
    if (!isNeeded()) return 'no relay is needed'
    const count = `${reservations.size} of ${limits.relaysWanted} reservations at relays`
    return reservations.size === 0 && this.#lastWhy ? `${count}; ${this.#lastWhy}` : count
  }

  /** A connection has closed, and its reservation with it. */
  lost(connection: Connection): void {
    const relay = remotePeerOf(connection)
    if (this.#deps.reservations.get(relay)?.connection === connection.id) this.#drop(relay)
    this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { reservations, isNeeded, isRelay, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    if (!isNeeded()) for (const relay of reservations.keys()) this.#drop(relay)
    // A relay that has stopped relaying has dropped its reservations.
    for (const [relay, { endMs }] of reservations) if (endMs <= nowMs || !isRelay(relay)) this.#drop(relay)
    if (!isNeeded()) return { next: 'later', delayMs: times.relaysPollMs, idleMs: times.idlePollMs }
    const due = [...reservations].filter(([, { renewMs }]) => renewMs <= nowMs).map(([relay]) => relay)
    const fresh = this.#relaysToAsk(nowMs)
    await Promise.all([...due, ...fresh].map((relay) => this.#reserve(relay, { signal })))
    for (const relay of this.#localRelays().slice(0, Math.max(0, reservations.size - limits.relaysWanted)))
      this.#drop(relay)
    // Some said no: others are asked at once.
    if (fresh.some((relay) => !reservations.has(relay)) && this.#relaysToAsk(nowMs).length > 0) return { next: 'now' }
    const renewals = [...reservations.values()].map(({ renewMs }) => renewMs - clock.monotonicMs())
    return { next: 'later', delayMs: Math.max(100, Math.min(times.relaysPollMs, ...renewals)) }
  }

  /**
   * Relays to request reservations from: public ones first, which peers elsewhere reach too. They replace relays of the local
   * network even if there are enough of those.
   */
  #relaysToAsk(nowMs: number): PeerId[] {
    const missing = limits.relaysWanted - this.#deps.reservations.size
    const candidates = this.#candidates(nowMs)
    const remote = candidates
      .filter(({ isLocal }) => !isLocal)
      .slice(0, Math.max(0, missing) + this.#localRelays().length)
    const local = candidates.filter(({ isLocal }) => isLocal).slice(0, Math.max(0, missing - remote.length))
    return [...remote, ...local].map(({ peer }) => peer)
  }

  /** Connected relays without a reservation of ours, in random order, so that they share the load. */
  #candidates(nowMs: number): { peer: PeerId; isLocal: boolean }[] {
    const { reservations, isRelay, random } = this.#deps
    const direct = new Map(
      this.#directConnections().map((connection) => [remotePeerOf(connection), isLocalAddress(connection.remoteAddr)]),
    )
    const fit = [...direct].filter(
      ([peer]) => isRelay(peer) && !reservations.has(peer) && (this.#refusals.get(peer)?.dueMs ?? 0) <= nowMs,
    )
    const keyed = fit.map(([peer, isLocal]) => ({ peer, isLocal, key: random.unit() }))
    return keyed.sort((a, b) => a.key - b.key)
  }

  /** Relays that can be reached in this network only. */
  #localRelays(): PeerId[] {
    const local = [...this.#deps.reservations].filter(([, { addresses }]) => addresses.every(isLocalAddress))
    return local.map(([relay]) => relay)
  }

  #directConnections(): Connection[] {
    return this.#deps.connections().filter(({ direct, status }) => direct && status === 'open')
  }

  async #reserve(relay: PeerId, options: Abortable): Promise<void> {
    const { reservations, clock, log } = this.#deps
    const connection = this.#directConnections().find((connection) => remotePeerOf(connection) === relay)
    try {
      if (!connection) throw new NetError('CIRCUIT_FAILED', 'it is not connected any more', { retryable: true })
      const request = (signal: AbortSignal) => this.#deps.request(connection, signal)
      const reply = await withDeadline(clock, times.circuitMs, `asking the relay ${relay}`, request, options)
      const reservation = acceptReservation(reply, { relay, connection, clock })
      // The connection may have closed while the answer was being read.
      if (connection.status !== 'open') throw new NetError('CIRCUIT_FAILED', 'it has gone', { retryable: true })
      const before = reservations.get(relay)
      reservations.set(relay, reservation)
      this.#refusals.delete(relay)
      this.#lastWhy = undefined
      if (before?.addresses.join() !== reservation.addresses.join()) this.#deps.onChange()
    } catch (error) {
      options.signal?.throwIfAborted()
      const why = `the relay ${relay}: ${sentenceOf(error)}`
      log.debug(why)
      this.#refused(relay, why)
    }
  }

  // A reservation whose renewal failed is used until it expires, and requested again meanwhile.
  #refused(relay: PeerId, why: string): void {
    const { clock, random, reservations } = this.#deps
    const failures = (this.#refusals.get(relay)?.failures ?? 0) + 1
    const retry = { firstMs: times.relayRetryFirstMs, mostMs: times.relayRetryMostMs }
    const dueMs = clock.monotonicMs() + withJitter(backOffMs(failures, retry), random)
    this.#refusals.set(relay, { failures, dueMs, why })
    this.#lastWhy = why
    const reservation = reservations.get(relay)
    if (reservation) reservation.renewMs = dueMs
  }

  #drop(relay: PeerId): void {
    this.#deps.reservations.delete(relay)
    this.#deps.onChange()
  }
}

/** Requests a reservation on a direct connection. Throws CIRCUIT_FAILED and what libp2p throws. */
export async function requestReservation(connection: Connection, signal: AbortSignal): Promise<ReservationReply> {
  const stream = await connection.newStream([hopProtocol], { signal, maxOutboundStreams: limits.circuitsMax })
  try {
    const hop = circuitStream(stream, 'hop')
    await hop.write({ type: hopTypes.reserve }, { signal })
    const { status, reservation } = await hop.read({ signal })
    if (status !== circuitStatus.ok) throw new NetError('CIRCUIT_FAILED', statusName(status), { retryable: true })
    if (!reservation) throw new NetError('CIRCUIT_FAILED', 'it granted a reservation without saying which')
    await stream.close({ signal })
    return reservation
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}

/** Checks what a relay granted. Throws CIRCUIT_FAILED if it expires too soon or names no usable address. */
export function acceptReservation(
  { expires, addresses }: ReservationReply,
  {
    relay,
    connection,
    clock,
  }: { relay: PeerId; connection: Pick<Connection, 'id' | 'remoteAddr' | 'direction'>; clock: Clock },
): Reservation {
  const lifeMs = Math.min(expires * 1000 - clock.nowMs(), times.reservationMostMs)
  if (lifeMs <= 0) throw new NetError('CIRCUIT_FAILED', 'its reservation has ended already; is its clock right?')
  if (lifeMs < times.reservationLeastMs)
    throw new NetError('CIRCUIT_FAILED', 'the reservation that it granted is too short')
  const believed = relayAddresses(addresses, { relay, connection })
  if (believed.length === 0) throw new NetError('CIRCUIT_FAILED', 'it named no address at which it could be reached')
  const nowMs = clock.monotonicMs()
  // Halfway, so that a relay that is away for a while does not end it.
  const renewMs = nowMs + lifeMs / 2
  return { relay, connection: connection.id, addresses: believed, renewMs, endMs: nowMs + lifeMs }
}

/**
 * The addresses of a relay that are worth telling others: the one at which this peer dialed it, and those it claims which
 * are of it, lead through no other relay, and are no private ones unless it was met on one. Longer ones than an address may
 * be would fill what this peer says of itself, which others then refuse to read.
 */
function relayAddresses(
  claimed: Uint8Array[],
  { relay, connection }: { relay: PeerId; connection: Pick<Connection, 'remoteAddr' | 'direction'> },
): Multiaddr[] {
  const own = multiaddr(`${bareAddress(connection.remoteAddr)}/p2p/${relay}`)
  const isLocal = isLocalAddress(own)
  const found = new Map<string, Multiaddr>()
  if (connection.direction === 'outbound') found.set(own.toString(), own)
  for (const bytes of claimed) {
    try {
      const address = multiaddr(bytes)
      const named = peerOfAddress(address)
      if (relayOfAddress(address) !== undefined || (named !== undefined && named !== relay)) continue
      if (!address.getComponents().some(({ name }) => name === 'tcp') || (isLocalAddress(address) && !isLocal)) continue
      const whole = multiaddr(`${bareAddress(address)}/p2p/${relay}`)
      if (whole.toString().length <= limits.addressCharactersMax) found.set(whole.toString(), whole)
    } catch {
      // The relay's mistake.
    }
  }
  // The one that has worked, then those that work from anywhere.
  const rank = (address: Multiaddr) => (address.equals(own) ? 0 : isLocalAddress(address) ? 2 : 1)
  return [...found.values()].sort((a, b) => rank(a) - rank(b)).slice(0, limits.relayAddressesMax)
}
