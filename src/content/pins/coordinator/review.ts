// Finds the *dormant* pins (those not in memory, see dormant-pins.ts) that need work, one slice at a time. They are
// read by partition, which is a range of key hashes. A partition is read if:
// - a member's copies there differ from the records, or it has failed audits (claims.ts lists these in `toAsk`),
// - the totals of its pin records show missing copies,
// - one of its pins was *displaced*: it would have other holders if all members were online and had room, or
// - the members have changed.
// Expired pins are found differently, in an index that is sorted by due time.
//
// The displaced partitions are stored, so that a restart reads nothing. Losing them only delays a move by a week.
import { decode, encode } from '@ipld/dag-cbor'
import { logged } from '../../../base/failures.ts'
import { sha256Text } from '../../../core/block.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import { viewKey } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { bitmapOf, partitionsIn } from '../comparison.ts'
import { hasExpiredRequest, mayBeRemoved } from '../expiry.ts'
import { pinTimes } from '../limits.ts'
import { isTrash, isWanted, pinPrefix } from '../pin.ts'
import { atStartMs, dueMsOf, kindsIn, mayBeDormant, type PinKind } from '../summary.ts'
import type { DecisionInput } from './decide.ts'
import type { DormantDeps, DormantPins } from './dormant-pins.ts'
import { isDisplaced, planFor } from './situation.ts'
import { isWorthAsking, noteDecision, type TrackedPin } from './tracked-pin.ts'

const placedRow = 'placed'
/** Where the expiries begin in the index of due times. The entries before that only mark pins to load at startup. */
const firstExpiryMs = atStartMs + 1

export class DormantReview {
  readonly #deps: DormantDeps & { table: Table }
  readonly #dormant: DormantPins
  /** A hash of the cluster state for which `#displaced` holds. */
  #placement: string | undefined
  #displaced = new Set<number>()
  /** False while `#placement` or `#displaced` has changes that are not in the table. */
  #isStored = true
  /** The wall time at which all partitions were last queued. */
  #reviewedMs = 0
  /** The partitions to read now. */
  readonly #queue = new Set<number>()
  /** The monotonic time at which the queue is filled again. */
  #retryAtMs = Number.POSITIVE_INFINITY
  /** The monotonic time at which reading the index last began from its head. */
  #expiriesReadAtMs = Number.NEGATIVE_INFINITY
  /** The cluster time of the first entry in the index that has not been handled. */
  #nextDueMs = firstExpiryMs
  /** The position in the index, while due entries are being read. */
  #expiries: Iterator<{ key: string; dueMs: number }> | undefined

  constructor(deps: DormantDeps & { table: Table }, dormant: DormantPins) {
    this.#deps = deps
    this.#dormant = dormant

    const stored = deps.table.get(placedRow)
    if (!stored) return

    const [placement, bitmap, reviewedMs] = decode<[string, Uint8Array, number]>(stored)
    this.#reviewedMs = reviewedMs
    this.#placement = placement
    this.#displaced = new Set(partitionsIn(bitmap))
  }

  get hasWork(): boolean {
    return this.#queue.size + this.#dormant.claims.toAsk.size > 0 || this.#expiries !== undefined
  }

  /** Call when a pin becomes dormant. */
  noteDormant(tracked: TrackedPin): void {
    const { pin, partition } = tracked
    this.#nextDueMs = Math.min(this.#nextDueMs, dueMsOf(pin) ?? Number.POSITIVE_INFINITY)
    this.#retryAtMs = Math.min(this.#retryAtMs, this.#deps.clock.monotonicMs() + pinTimes.holderRetryMs)

    // Only fully proven pins need a mark, because the summary already shows the others.
    const isProven = isWanted(pin) && pin.holders.length > 0 && pin.holders.length === pin.proven?.length
    if (isProven && isDisplaced(this.#deps, tracked)) this.#setDisplaced(partition, true)
  }

  /**
   * Decides what `take` reads next. `isChanged`: members have come or gone, or it has become known which copies they
   * have. An idle peer skips the periodic work.
   */
  async notice({ isChanged }: { isChanged: boolean }): Promise<void> {
    const { clock, activity } = this.#deps
    const nowMs = clock.monotonicMs()
    const isActive = !activity?.isIdle

    const placement = this.#currentPlacement()
    const reviewsAll = this.#needsFullReview(placement, { isActive })
    if (reviewsAll) this.#beginFullReview(placement)

    if (!this.#dormant.hasAny) return

    // Even an idle peer retries while a member has refused a pin for lack of space.
    const isRetryDue = nowMs >= this.#retryAtMs && (isActive || this.#dormant.claims.hasRefusals)
    if (reviewsAll || isChanged || isRetryDue) this.#fillQueue(nowMs)

    const isRewindDue = isActive && nowMs - this.#expiriesReadAtMs >= times.pinsConfirmedMs
    if (isChanged || isRewindDue) this.#rewindExpiries(nowMs)

    if (!this.#isStored && this.#queue.size === 0) await this.#store()
  }

  /** All partitions are read when the members have changed, and periodically on an active peer. */
  #needsFullReview(placement: string, { isActive }: { isActive: boolean }): boolean {
    const isOverdue = isActive && Math.abs(this.#deps.clock.nowMs() - this.#reviewedMs) >= pinTimes.reviewEveryMs
    return placement !== this.#placement || isOverdue
  }

  /**
   * Reads the index from its head again. Entries stay there if they could not be handled when they were due, or were in
   * another coordinator's partition.
   */
  #rewindExpiries(nowMs: number): void {
    this.#expiriesReadAtMs = nowMs
    this.#nextDueMs = firstExpiryMs
    this.#expiries = undefined
  }

  /** Treats every partition with dormant pins as displaced until it has been read. */
  #beginFullReview(placement: string): void {
    const { clock, stored } = this.#deps
    const kinds = this.#dormant.hasAny ? kindsIn(stored.tally) : []

    this.#displaced = new Set(kinds.flatMap(({ name }) => [...stored.tally.partitionsOf(name)]))
    this.#placement = placement
    this.#reviewedMs = Math.round(clock.nowMs())
    this.#isStored = false
  }

  /** Reads one slice, and returns the pins to load. */
  take(input: DecisionInput): TrackedPin[] {
    if (!this.#dormant.hasAny) return []

    const { toAsk } = this.#dormant.claims
    const found = input.mayExpire ? this.#takeExpired(input) : []
    if (!input.mayExpire) this.#expiries = undefined

    // A partition costs one row of the slice, and each of its pins another.
    let rowCount = 0
    while (rowCount < limits.rowsPerSlice) {
      const partition = toAsk.keys().next().value ?? this.#queue.values().next().value
      if (partition === undefined) break

      const pins = this.#dormant.readAll(partition)
      found.push(...this.#review(partition, pins, input))
      rowCount += 1 + pins.length
    }
    return found
  }

  /** Takes a partition off the lists to read, and returns those of its dormant pins that must be loaded. */
  #review(partition: number, pins: readonly TrackedPin[], input: DecisionInput): TrackedPin[] {
    const { claims } = this.#dormant
    const wasQueued = this.#queue.delete(partition)
    if (wasQueued) this.#setDisplaced(partition, this.#hasDisplacedPin(partition, pins, input))

    if (!this.#dormant.coordinated().has(partition)) {
      claims.toAsk.delete(partition)
      return []
    }

    // These members must be asked about each pin that they hold. Clearing `settledAtMs` makes the coordinator ask a
    // pin's holders again even if it has all its copies.
    const doubtedHolders = claims.toAsk.get(partition)
    const hasDoubtedHolder = ({ pin }: TrackedPin): boolean =>
      isWanted(pin) && pin.holders.some((peer) => doubtedHolders?.has(peer))
    for (const tracked of pins.filter(hasDoubtedHolder)) noteDecision(tracked, { settledAtMs: undefined }, [])
    if (doubtedHolders) claims.noteAsked(partition)

    return pins.filter((tracked) => hasDoubtedHolder(tracked) || needsWork(tracked, input))
  }

  /** Looks at the pins of the partition that are in memory too, since they may become dormant. */
  #hasDisplacedPin(partition: number, dormantPins: readonly TrackedPin[], input: DecisionInput): boolean {
    const { stored, inMemory } = this.#deps
    const loadedPins = stored.keysIn(partition, pinPrefix).flatMap((key) => inMemory.get(key) ?? [])

    return [...dormantPins, ...loadedPins].some(
      (tracked) => isWanted(tracked.pin) && mayBeDormant(tracked.pin) && isDisplaced(input, tracked),
    )
  }

  #takeExpired(input: DecisionInput): TrackedPin[] {
    const { nowMs } = input.deadline
    if (!this.#expiries) {
      if (nowMs < this.#nextDueMs) return []

      this.#expiries = this.#deps.stored.due(this.#nextDueMs)[Symbol.iterator]()
      this.#nextDueMs = Number.POSITIVE_INFINITY
    }

    const keys = this.#readDueKeys(this.#expiries, nowMs)
    const pins = keys.flatMap((key) => this.#dormant.read(key) ?? [])
    return pins.filter((tracked) => needsWork(tracked, input))
  }

  /** Reads one slice of the index. The reading ends at the first entry that is not due yet, or after the last. */
  #readDueKeys(expiries: Iterator<{ key: string; dueMs: number }>, nowMs: number): string[] {
    const coordinated = this.#dormant.coordinated()
    const keys: string[] = []

    for (let readCount = 0; readCount < limits.rowsPerSlice; readCount++) {
      const entry = expiries.next()
      if (entry.done || entry.value.dueMs > nowMs) {
        if (!entry.done) this.#nextDueMs = Math.min(this.#nextDueMs, entry.value.dueMs)
        this.#expiries = undefined
        break
      }

      const { key } = entry.value
      if (coordinated.has(partitionOf(key)) && !this.#deps.inMemory.has(key)) keys.push(key)
    }
    return keys
  }

  #fillQueue(nowMs: number): void {
    const { tally } = this.#deps.stored
    const coordinated = this.#dormant.coordinated()

    let unfinishedCount = 0
    for (const { name } of kindsIn(tally).filter((kind) => this.#isUnfinished(kind))) {
      for (const partition of tally.partitionsOf(name)) {
        if (coordinated.has(partition)) this.#queue.add(partition)
      }
      unfinishedCount += tally.totalOf(name).count
    }
    for (const partition of this.#displaced) this.#queue.add(partition)

    const delayMs = Math.max(pinTimes.holderRetryMs, unfinishedCount * pinTimes.reviewMsPerPin)
    this.#retryAtMs = this.#queue.size > 0 ? nowMs + delayMs : Number.POSITIVE_INFINITY
  }

  /**
   * True if pins of this kind lack a copy that could be made, or have a holder that must be released. Pins are of one
   * *kind* if they agree in these fields. `offloaders` are the members that asked to keep no copy themselves.
   */
  #isUnfinished({ state, copies, holders, proven, offloaders }: PinKind): boolean {
    if (state !== 'wanted') return state === 'ending'

    const { membership, presence } = this.#deps
    const able = membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !presence.isGone(peer))
    const possibleCount = able.filter(({ peer }) => !offloaders.includes(peer)).length
    const provenCount = proven.filter((holder) => able.some(({ peer }) => peer === holder)).length
    return provenCount < holders.length || provenCount < Math.min(copies, possibleCount)
  }

  #currentPlacement(): string {
    const { membership, presence } = this.#deps
    const view = membership.view()
    const isLost = (peer: PeerId): boolean => presence.isGone(peer) || presence.isUnresponsive(peer, { hasCopy: true })

    const lost = view.members.map(({ peer }) => peer).filter(isLost)
    return sha256Text([viewKey(view), ...lost].join(), 'hex')
  }

  #setDisplaced(partition: number, isDisplaced: boolean): void {
    if (this.#displaced.has(partition) === isDisplaced) return

    if (isDisplaced) this.#displaced.add(partition)
    else this.#displaced.delete(partition)
    this.#isStored = false
  }

  async #store(): Promise<void> {
    const { table, log } = this.#deps
    const value = encode([this.#placement, bitmapOf(this.#displaced), this.#reviewedMs])

    this.#isStored = true
    await table
      .write([{ put: placedRow, value }], { isDeferred: true })
      .catch(logged(log, 'note which pins are placed'))
  }
}

/** True if the coordinator could do something for a dormant pin now. */
function needsWork(tracked: TrackedPin, input: DecisionInput): boolean {
  const { pin, answers, isSplit: hasConcurrentValues } = tracked
  // `nowMs` is monotonic, whereas `deadline` has the cluster time, by which pins expire.
  const { presence, deadline, nowMs } = input
  if (hasConcurrentValues) return true
  if (hasExpiredRequest(input, pin, deadline)) return input.mayExpire
  if (isTrash(pin)) return false

  // An ended pin has its holders released once none is merely offline. After that its record can be removed.
  if (pin.pinRequests.length === 0) {
    if (pin.holders.length === 0) return mayBeRemoved(input, pin, deadline.nowMs)
    return pin.holders.every((peer) => presence.seesPeer(peer) || presence.isGone(peer))
  }

  // A wanted pin needs work if a holder must go, or if an online member can take or prove a copy.
  const retriesFailedMembers = answers.values().some((answer) => isWorthAsking(answer, nowMs))
  const { toAdd, toRemove } = planFor(input, tracked, { nowMs, isOptimistic: retriesFailedMembers })
  const unproven = pin.holders.filter((peer) => !pin.proven?.includes(peer))
  return toRemove.length > 0 || [...toAdd, ...unproven].some((peer) => presence.seesPeer(peer))
}
