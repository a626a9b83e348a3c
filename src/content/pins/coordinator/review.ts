// Finds the *dormant* pins (those not in memory, see dormant-pins.ts) that need work, one slice at a time. They are
// read by partition, which is a range of key hashes. A partition is read if:
// - a member's copies there differ from the records, or it has failed audits (attestations.ts lists these in `toAsk`),
// - the totals of its pin records show missing copies,
// - one of its pins was *displaced*: it would have other holders if all members were online and had room, or
// - the members have changed.
// Expired pins are found differently (expiry-reader.ts). A *slice* is one batch of about `limits.rowsPerSlice` rows.
//
// The displaced partitions are stored, so that a restart reads nothing. Losing them only delays a move by a week.
import { decode, encode } from '@ipld/dag-cbor'
import { logged } from '../../../base/failures.ts'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { viewKey } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { bitmapOf, partitionsIn } from '../comparison.ts'
import { pinTimes } from '../limits.ts'
import { isWanted, pinPrefix } from '../pin.ts'
import { dueMsOf, kindsIn, mayBeDormant, type PinKind } from '../summary.ts'
import type { DecisionInput } from './decide.ts'
import type { DormantDeps, DormantPins } from './dormant-pins.ts'
import { ExpiryReader } from './expiry-reader.ts'
import { needsWork } from './needs-work.ts'
import { isDisplaced } from './situation.ts'
import { noteDecision, type TrackedPin } from './tracked-pin.ts'

const placedRow = 'placed'

export class DormantReview {
  readonly #deps: DormantDeps & { table: Table }
  readonly #dormant: DormantPins
  /** A hash of the cluster state for which `#displaced` holds. */
  #clusterHash: string | undefined
  #displaced = new Set<number>()
  /** False while `#clusterHash` or `#displaced` has changes that are not in the table. */
  #isStored = true
  /** The wall time at which all partitions were last queued. */
  #reviewedMs = 0
  /** The partitions to read now. */
  readonly #queue = new Set<number>()
  /** The monotonic time at which the queue is filled again. */
  #retryAtMs = Number.POSITIVE_INFINITY
  readonly #expiries: ExpiryReader

  constructor(deps: DormantDeps & { table: Table }, dormant: DormantPins) {
    this.#deps = deps
    this.#dormant = dormant
    this.#expiries = new ExpiryReader(deps, dormant)

    const stored = deps.table.get(placedRow)
    if (!stored) return

    const [clusterHash, bitmap, reviewedMs] = decode<[string, Uint8Array, number]>(stored)
    this.#reviewedMs = reviewedMs
    this.#clusterHash = clusterHash
    this.#displaced = new Set(partitionsIn(bitmap))
  }

  get hasWork(): boolean {
    return this.#queue.size + this.#dormant.attestations.toAsk.size > 0 || this.#expiries.isReading
  }

  /** Call when a pin becomes dormant. */
  noteDormant(tracked: TrackedPin): void {
    const { pin, partition } = tracked
    this.#expiries.expect(dueMsOf(pin))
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

    const clusterHash = this.#currentClusterHash()
    const reviewsAll = this.#needsFullReview(clusterHash, { isActive })
    if (reviewsAll) this.#beginFullReview(clusterHash)

    if (!this.#dormant.hasAny) return

    // Even an idle peer retries while a member has refused a pin for lack of space.
    const isRetryDue = nowMs >= this.#retryAtMs && (isActive || this.#dormant.attestations.hasRefusals)
    if (reviewsAll || isChanged || isRetryDue) this.#fillQueue(nowMs)

    const isRewindDue = isActive && nowMs - this.#expiries.rewoundAtMs >= times.pinsConfirmedMs
    if (isChanged || isRewindDue) this.#expiries.rewind(nowMs)

    if (!this.#isStored && this.#queue.size === 0) await this.#store()
  }

  /** All partitions are read when the members have changed, and periodically on an active peer. */
  #needsFullReview(clusterHash: string, { isActive }: { isActive: boolean }): boolean {
    const isOverdue = isActive && Math.abs(this.#deps.clock.nowMs() - this.#reviewedMs) >= pinTimes.reviewEveryMs
    return clusterHash !== this.#clusterHash || isOverdue
  }

  /** Treats every partition with dormant pins as displaced until it has been read. */
  #beginFullReview(clusterHash: string): void {
    const { clock, stored } = this.#deps
    const kinds = this.#dormant.hasAny ? kindsIn(stored.tally) : []

    this.#displaced = new Set(kinds.flatMap(({ name }) => [...stored.tally.partitionsOf(name)]))
    this.#clusterHash = clusterHash
    this.#reviewedMs = Math.round(clock.nowMs())
    this.#isStored = false
  }

  /** Reads one slice, and returns the pins to load. */
  take(input: DecisionInput): TrackedPin[] {
    if (!this.#dormant.hasAny) return []

    const { toAsk } = this.#dormant.attestations
    const found: TrackedPin[] = []
    if (input.mayExpire) {
      const expired = this.#expiries.takeDue(input.deadline.nowMs)
      found.push(...expired.filter((tracked) => needsWork(tracked, input)))
    } else {
      this.#expiries.stop()
    }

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
    const { attestations } = this.#dormant
    const wasQueued = this.#queue.delete(partition)
    if (wasQueued) this.#setDisplaced(partition, this.#hasDisplacedPin(partition, pins, input))

    if (!this.#dormant.coordinated().has(partition)) {
      attestations.toAsk.delete(partition)
      return []
    }

    // These members must be asked about each pin that they hold. Clearing `settledAtMs` makes the coordinator ask a
    // pin's holders again even if it has all its copies.
    const doubtedHolders = attestations.toAsk.get(partition)
    const hasDoubtedHolder = ({ pin }: TrackedPin): boolean =>
      isWanted(pin) && pin.holders.some((peer) => doubtedHolders?.has(peer))
    for (const tracked of pins.filter(hasDoubtedHolder)) noteDecision(tracked, { settledAtMs: undefined }, [])

    // This also removes the partition from `toAsk`.
    if (doubtedHolders) attestations.noteAsked(partition)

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

  /** Queues the partitions with unfinished or displaced pins. `tally` counts the pins by kind and partition. */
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
    if (state === 'ending') return true
    if (state !== 'wanted') return false

    const { membership, presence } = this.#deps
    const able = membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !presence.isGone(peer))
    const possibleCount = able.filter(({ peer }) => !offloaders.includes(peer)).length
    const provenCount = proven.filter((holder) => able.some(({ peer }) => peer === holder)).length
    return provenCount < holders.length || provenCount < Math.min(copies, possibleCount)
  }

  #currentClusterHash(): string {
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
    const value = encode([this.#clusterHash, bitmapOf(this.#displaced), this.#reviewedMs])

    this.#isStored = true
    await table
      .write([{ put: placedRow, value }], { isDeferred: true })
      .catch(logged(log, 'note which pins are placed'))
  }
}
