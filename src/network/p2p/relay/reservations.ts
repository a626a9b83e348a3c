// Keeps reservations at a few relays while this peer cannot be dialed. A "reservation" is a relay's promise to pass
// connections on to this peer. The worker renews each before it expires, and replaces relays that disconnect or refuse,
// each relay with a backoff of its own. reservation-request.ts makes the requests and checks the answers.
//
// Strangers' relays limit the data and duration of a connection. A "content relay" is one that the user has chosen and
// that has no such limits. Relays are chosen in this order:
// 1. Preferred relays: those that the user has chosen, and the `bridges`.
// 2. Relays with a public address, up to `relaysWanted`, and only while this peer has no content relay.
// 3. Relays in the local network, if places remain. They are replaced when public ones become available.

import type { Connection } from '@libp2p/interface'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { backOffMs, withJitter } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import type { Random } from '../../../base/random.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { isLocalAddress } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { remotePeerOf } from '../peer-id.ts'
import { acceptReservation, type Grant } from './reservation-request.ts'
import type { Reservation } from './transport.ts'

export interface ReservationsDeps {
  /** Current reservations, by relay. Relayed connections are accepted only from these relays. */
  reservations: Map<PeerId, Reservation>
  /** Open connections. */
  connections: () => Connection[]
  /** Whether a peer said that it relays. */
  isRelay: (peer: PeerId) => boolean
  /** True for a relay that the user has chosen in the open network, and which may therefore carry content. */
  isChosen?: (peer: PeerId) => boolean
  /** Whether this peer needs any relay now. */
  isNeeded: () => boolean
  /**
   * The connected hubs that listen on WebSocket. Their clients may be unable to dial TCP, so this peer keeps a
   * reservation at these hubs even if it can be dialed.
   */
  bridges?: () => PeerId[]
  /** Reservations were added or removed. */
  onChange: () => void
  /** Requests a reservation. Throws with the reason if the relay grants none. */
  request: (connection: Connection, signal: AbortSignal) => Promise<Grant>
  clock: Clock
  random: Random
  log: Log
}

/** The shortest time between two steps, even if a renewal is overdue. */
const stepDelayMinMs = 100

interface Candidate {
  peer: PeerId
  isLocal: boolean
}

interface Refusal {
  failures: number
  retryAtMs: number
  why: string
}

export class Reservations extends WakeableWorker {
  readonly name = 'keeping reservations at relays'
  readonly #deps: ReservationsDeps
  readonly #refusals = new Lru<PeerId, Refusal>(networkLimits.relayReservationsMax)
  /** The limited relays that were dropped in favour of a content relay. Cleared when there is none any more. */
  readonly #droppedAsLimited = new Set<PeerId>()
  #lastFailure: string | undefined

  constructor(deps: ReservationsDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    const { reservations, isNeeded } = this.#deps
    if (!isNeeded() && reservations.size === 0) return 'no relay is needed'

    const count = `${reservations.size} of ${networkLimits.relaysWanted} reservations at relays`
    return reservations.size === 0 && this.#lastFailure ? `${count}; ${this.#lastFailure}` : count
  }

  /** Called when a connection closes. Drops the reservation that was made on it, if any. */
  lost(connection: Connection): void {
    const relay = remotePeerOf(connection)
    if (this.#deps.reservations.get(relay)?.connection === connection.id) this.#drop(relay)
    this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { reservations, isNeeded, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const bridges = this.#deps.bridges?.() ?? []

    if (!isNeeded()) this.#dropAllBut(bridges)
    this.#dropEnded(nowMs)
    if (!isNeeded() && bridges.length === 0)
      return { next: 'later', delayMs: networkTimes.relaysPollMs, idleMs: times.idlePollMs }

    const relaysToRenew = [...reservations].filter(([, { renewMs }]) => renewMs <= nowMs).map(([relay]) => relay)
    const newRelays = this.#relaysToAsk(nowMs)
    await Promise.all([...relaysToRenew, ...newRelays].map((relay) => this.#reserve(relay, { signal })))

    this.#preferContentRelays()
    this.#dropSurplusLocalRelays()

    // If a relay refused, ask the next candidates immediately.
    const wasRefused = newRelays.some((relay) => !reservations.has(relay))
    if (wasRefused && this.#relaysToAsk(nowMs).length > 0) return { next: 'now' }

    return { next: 'later', delayMs: this.#nextStepDelayMs() }
  }

  /** The time until the next renewal or poll. */
  #nextStepDelayMs(): number {
    const { reservations, isNeeded, clock } = this.#deps
    const renewalsInMs = [...reservations.values()].map(({ renewMs }) => renewMs - clock.monotonicMs())
    const pollMs = isNeeded() ? networkTimes.relaysPollMs : times.idlePollMs
    return Math.max(stepDelayMinMs, Math.min(pollMs, ...renewalsInMs))
  }

  #dropAllBut(kept: readonly PeerId[]): void {
    for (const relay of this.#deps.reservations.keys()) {
      if (!kept.includes(relay)) this.#drop(relay)
    }
  }

  #dropEnded(nowMs: number): void {
    const { reservations, isRelay } = this.#deps
    for (const [relay, { endMs }] of reservations) {
      // A relay that has stopped relaying has dropped its reservations.
      if (endMs <= nowMs || !isRelay(relay)) this.#drop(relay)
    }
  }

  #dropSurplusLocalRelays(): void {
    const surplus = Math.max(0, this.#deps.reservations.size - networkLimits.relaysWanted)
    for (const relay of this.#replaceableRelays().slice(0, surplus)) this.#drop(relay)
  }

  /** The relays to request new reservations from. */
  #relaysToAsk(nowMs: number): PeerId[] {
    const { reservations, isChosen, isNeeded } = this.#deps
    const bridges = this.#deps.bridges?.() ?? []

    // A bridge is always wanted, and a relay that the user has chosen only while this peer needs a relay.
    const isPreferred = ({ peer }: Candidate) => bridges.includes(peer) || (isNeeded() && isChosen?.(peer))
    const { preferred = [], others = [] } = Object.groupBy(this.#candidates(nowMs), (candidate) =>
      isPreferred(candidate) ? 'preferred' : 'others',
    )

    const wantsOthers = isNeeded() && !this.#hasContentRelay()
    if (!wantsOthers) {
      // Do not ask a limited relay again, only to drop it again.
      return preferred.map(({ peer }) => peer).filter((peer) => !this.#droppedAsLimited.has(peer))
    }

    const freePlaces = Math.max(0, networkLimits.relaysWanted - reservations.size - preferred.length)
    return [...preferred, ...this.#chooseAmong(others, freePlaces)].map(({ peer }) => peer)
  }

  /**
   * Public relays fill the free places first, because peers elsewhere can reach them. One more is asked for each local
   * relay in use, to replace it. Local candidates get the places that remain.
   */
  #chooseAmong(candidates: readonly Candidate[], freePlaces: number): Candidate[] {
    const publicWanted = freePlaces + this.#replaceableRelays().length
    const publicOnes = candidates.filter(({ isLocal }) => !isLocal).slice(0, publicWanted)

    const localWanted = Math.max(0, freePlaces - publicOnes.length)
    const localOnes = candidates.filter(({ isLocal }) => isLocal).slice(0, localWanted)

    return [...publicOnes, ...localOnes]
  }

  #hasContentRelay(): boolean {
    const { reservations, isChosen } = this.#deps
    return reservations.values().some(({ relay, isLimited }) => !isLimited && isChosen?.(relay))
  }

  /** Drops limited relays while a chosen, unlimited one exists, because peers use whichever relay answers first. */
  #preferContentRelays(): void {
    if (!this.#hasContentRelay()) {
      this.#droppedAsLimited.clear()
      return
    }

    for (const { relay, isLimited } of this.#deps.reservations.values()) {
      if (!isLimited) continue

      this.#droppedAsLimited.add(relay)
      this.#drop(relay)
    }
  }

  /** Connected relays without a reservation of ours, in random order, so that they share the load. */
  #candidates(nowMs: number): Candidate[] {
    const { reservations, isRelay, random } = this.#deps
    const connections = new Map(this.#directConnections().map((connection) => [remotePeerOf(connection), connection]))

    const candidates: (Candidate & { sortKey: number })[] = []
    for (const [peer, { remoteAddr }] of connections) {
      if (!isRelay(peer) || reservations.has(peer)) continue

      const retryMs = this.#refusals.get(peer)?.retryAtMs ?? 0
      if (retryMs <= nowMs) candidates.push({ peer, isLocal: isLocalAddress(remoteAddr), sortKey: random.unit() })
    }

    return candidates.sort((a, b) => a.sortKey - b.sortKey)
  }

  /** The relays in use that a public one should replace: those with only local addresses, unless preferred. */
  #replaceableRelays(): PeerId[] {
    const { reservations, isChosen, bridges } = this.#deps
    const isChosenOrBridge = (relay: PeerId) => isChosen?.(relay) || bridges?.().includes(relay)

    const local = [...reservations].filter(([, { addresses }]) => addresses.every(isLocalAddress))
    return local.map(([relay]) => relay).filter((relay) => !isChosenOrBridge(relay))
  }

  #directConnections(): Connection[] {
    return this.#deps.connections().filter(({ direct, status }) => direct && status === 'open')
  }

  async #reserve(relay: PeerId, options: Abortable): Promise<void> {
    const { clock, log } = this.#deps
    const connection = this.#directConnections().find((connection) => remotePeerOf(connection) === relay)

    try {
      if (!connection) throw new NetError('CIRCUIT_FAILED', 'it is not connected any more', { retryable: true })

      const request = (signal: AbortSignal) => this.#deps.request(connection, signal)
      const reply = await withDeadline(clock, networkTimes.circuitMs, `asking the relay ${relay}`, request, options)
      const reservation = acceptReservation(reply, { relay, connection, clock })

      // The connection may have closed while the answer was being read.
      if (connection.status !== 'open')
        throw new NetError('CIRCUIT_FAILED', 'the relay disconnected', { retryable: true })

      this.#granted(relay, reservation)
    } catch (error) {
      options.signal?.throwIfAborted()
      const why = `the relay ${relay}: ${sentenceOf(error)}`
      log.debug(why)
      this.#refused(relay, why)
    }
  }

  #granted(relay: PeerId, reservation: Reservation): void {
    const previous = this.#deps.reservations.get(relay)
    this.#deps.reservations.set(relay, reservation)
    this.#refusals.delete(relay)
    this.#lastFailure = undefined

    const haveAddressesChanged = previous?.addresses.join() !== reservation.addresses.join()
    if (haveAddressesChanged) this.#deps.onChange()
  }

  // Records a refusal and schedules the retry. A reservation whose renewal failed is used until it expires.
  #refused(relay: PeerId, why: string): void {
    const { clock, random, reservations } = this.#deps

    const failures = (this.#refusals.get(relay)?.failures ?? 0) + 1
    const retry = { firstMs: networkTimes.relayRetryFirstMs, mostMs: networkTimes.relayRetryMostMs }
    const retryAtMs = clock.monotonicMs() + withJitter(backOffMs(failures, retry), random)

    this.#refusals.set(relay, { failures, retryAtMs, why })
    this.#lastFailure = why

    const reservation = reservations.get(relay)
    if (reservation) reservation.renewMs = retryAtMs
  }

  #drop(relay: PeerId): void {
    this.#deps.reservations.delete(relay)
    this.#deps.onChange()
  }
}
