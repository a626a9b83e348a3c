// What a coordinator knows about the copies of its *dormant* pins, which need no work and are not kept in memory.
// A member *claims* a partition (a range of key hashes) if its summary of the copies that it has there matches the
// records. The claim stands in for its answers about single pins, and counts as long as the member passes audits of
// samples. If it fails the audits of one pin repeatedly, it has to prove every pin on its own.
// Nothing here is stored: after a start, the summaries are compared again. Times are monotonic.
import { backOffMs } from '../../../base/backoff.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Tally } from '../../../core/summary/tally.ts'
import { times } from '../../../core/times.ts'
import { compareWith } from '../comparison.ts'
import type { Context } from '../context.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import { isWanted } from '../pin.ts'
import { kindsIn, provenOn } from '../summary.ts'
import { isUndecided } from '../verdict.ts'
import { type Claim, impliedAnswer, longAgoMs, needsComparison, newClaim, partitionState } from './member-claim.ts'
import { type HolderAnswer, isConfirmed, noteClaim, type TrackedPin } from './tracked-pin.ts'

export type ClaimsDeps = Pick<Context, 'peers' | 'presence' | 'clock' | 'log' | 'activity'>

export class PartitionClaims {
  /** Grows whenever the state of a partition changes. */
  changes = 0
  /** By partition, the members that have to be asked about each of its pins. */
  readonly toAsk = new Map<number, Set<PeerId>>()
  readonly #deps: ClaimsDeps
  /** The summary of the pin records. It counts the pins of each partition by *kind*, which includes their holders. */
  readonly #tally: Tally
  readonly #claims = new Map<PeerId, Claim>()
  /** The partitions that this machine coordinates, ascending. */
  #partitions: readonly number[] = []
  #hasDormantPins = false

  constructor(deps: ClaimsDeps, tally: Tally) {
    this.#deps = deps
    this.#tally = tally
  }

  get hasRefusals(): boolean {
    return this.#claims.values().some(({ refusal }) => refusal !== undefined)
  }

  /** The time of the next comparison that is needed in order to count copies. Infinite if there is none. */
  get dueAtMs(): number {
    if (!this.#hasDormantPins) return Number.POSITIVE_INFINITY

    const open = this.#onlineHolders().filter((peer) => this.#claimOf(peer).isComparisonDue)
    return Math.min(...open.map((peer) => this.#claimOf(peer).retryAtMs))
  }

  /** Sets the partitions that this machine coordinates. Claims for the others are forgotten, as they would go stale. */
  coordinate(partitions: ReadonlySet<number>): void {
    const lost = this.#partitions.filter((partition) => !partitions.has(partition))
    for (const partition of lost) this.toAsk.delete(partition)
    for (const claim of this.#claims.values()) {
      for (const partition of lost) claim.states[partition] = partitionState.unknown
      claim.isComparisonDue = true
    }

    this.#partitions = [...partitions]
    this.changes++
  }

  /** Call when a member has returned, and may have lost its copies. */
  forget(peer: PeerId): void {
    if (!this.#claims.delete(peer)) return

    for (const [partition, peers] of this.toAsk) {
      const wasListed = peers.delete(peer)
      if (wasListed && peers.size === 0) this.toAsk.delete(partition)
    }
    this.changes++
  }

  /**
   * The states of these members in a partition, as one digit for each. Callers use it as a key, to count partitions
   * with the same states together.
   */
  standingIn(partition: number, peers: readonly PeerId[]): string {
    return peers.map((peer) => this.#claims.get(peer)?.states[partition] ?? partitionState.unknown).join('')
  }

  /** When a dormant pin is loaded, fills in the answers that its members would give, so that they need not be asked. */
  applyTo(tracked: TrackedPin): void {
    if (!isWanted(tracked.pin)) return

    for (const [peer, claim] of this.#claims) {
      const answer = impliedAnswer(peer, claim, tracked)
      if (answer) noteClaim(tracked, peer, answer)
    }
  }

  /**
   * Call once all pins of a partition in `toAsk` have been loaded. The members are then asked about each pin, so the
   * partition counts as claimed again, even for a suspect member. That is safe: if one of these pins becomes dormant
   * while a member's copy is unconfirmed, `noteDormant` withdraws that member's claim.
   */
  noteAsked(partition: number): void {
    for (const peer of this.toAsk.get(partition) ?? []) this.#claimOf(peer).states[partition] = partitionState.claimed
    this.toAsk.delete(partition)
    this.changes++
  }

  /** The holders whose claims would cover the pin if it were dormant, although they have not confirmed their copies. */
  unconfirmedHolders(tracked: TrackedPin): PeerId[] {
    const nowMs = this.#deps.clock.monotonicMs()
    const isClaimed = (peer: PeerId): boolean =>
      this.#claims.get(peer)?.states[tracked.partition] === partitionState.claimed

    return (tracked.pin.proven ?? []).filter((peer) => isClaimed(peer) && !isConfirmed(tracked, peer, nowMs))
  }

  /** Call when a pin becomes dormant. A claim must not cover a copy that is not confirmed. */
  noteDormant(tracked: TrackedPin): void {
    this.#hasDormantPins = true

    for (const peer of this.unconfirmedHolders(tracked)) {
      const claim = this.#claimOf(peer)
      claim.states[tracked.partition] = partitionState.unknown
      claim.isComparisonDue = true
      this.changes++
    }
  }

  /** Remembers which members have no room, so that they are not asked about each dormant pin in vain. */
  noteRefusals({ pin, answers }: TrackedPin): void {
    const { sizeBytes } = pin

    for (const [peer, answer] of answers) {
      const isRefusal = answer.state === 'full' && !isUndecided(answer)
      if (!isRefusal) continue

      const previous = this.#claims.get(peer)?.refusal
      const isOutdated = previous !== undefined && answer.atMs - previous.answer.atMs >= pinTimes.holderRetryMs
      if (!previous || isOutdated || sizeBytes < previous.sizeBytes)
        this.#claimOf(peer).refusal = { answer: { ...answer }, sizeBytes }
    }
  }

  /** Call when a member withdraws a dormant copy. More may be broken, so its summary is compared again. */
  noteDamage(peer: PeerId): void {
    const claim = this.#claims.get(peer)
    const nowMs = this.#deps.clock.monotonicMs()
    if (!claim || nowMs - claim.doubtedAtMs < pinTimes.holderRetryMs) return

    claim.doubtedAtMs = nowMs
    claim.comparedAtMs = longAgoMs
    claim.isComparisonDue = true
  }

  noteAudit(peer: PeerId, { failedAudits }: HolderAnswer): void {
    const claim = this.#claims.get(peer)
    const nowMs = this.#deps.clock.monotonicMs()
    if (!claim) return

    if (failedAudits === 0) claim.provenAtMs = nowMs

    const isAlreadySuspect = nowMs - claim.suspectedAtMs < times.proofCountsMs
    if (failedAudits < pinLimits.auditsFailedMax || isAlreadySuspect) return

    claim.suspectedAtMs = nowMs
    for (const partition of this.#partitions) this.#markToAsk(peer, partition, partitionState.suspect)
  }

  /** No audit could arrive while this machine slept. */
  noteSleep(sleptMs: number): void {
    for (const claim of this.#claims.values()) claim.provenAtMs += sleptMs
  }

  /** Compares the summaries that are due. Returns true if it has completed a comparison that `dueAtMs` waited for. */
  async update(signal: AbortSignal): Promise<boolean> {
    this.#hasDormantPins = true

    const comparing = this.#onlineHolders().map((peer) => this.#compare(peer, this.#claimOf(peer), signal))
    return (await Promise.all(comparing)).includes(true)
  }

  /** The online members that the records list with a proven copy of any pin. */
  #onlineHolders(): PeerId[] {
    const holders = new Set(kindsIn(this.#tally).flatMap(({ proven }) => proven))
    return [...holders].filter((peer) => this.#deps.presence.seesPeer(peer))
  }

  /** Compares one member's summary with the records, if that is due. Returns what `update` does. */
  async #compare(peer: PeerId, claim: Claim, signal: AbortSignal): Promise<boolean> {
    const { clock, activity } = this.#deps
    const nowMs = clock.monotonicMs()
    const isLastComparisonOld = nowMs - claim.comparedAtMs >= times.pinsConfirmedMs
    const isRefresh = isLastComparisonOld && !activity?.isIdle
    const isDue = isRefresh || claim.isComparisonDue
    if (!isDue || nowMs < claim.retryAtMs) return false

    const coordinated = this.#partitions
    const partitions = coordinated.filter((partition) => needsComparison(claim, partition, isRefresh))
    const result = partitions.length > 0 ? await this.#differing(peer, partitions, signal) : []

    // `coordinate` replaces the list when the members change. The result is then outdated, so ask again later.
    const hasListChanged = coordinated !== this.#partitions
    if (hasListChanged) return false

    if (result === 'unsure') {
      this.#retryLater(claim)
      return false
    }

    // Filter again, because the states may have changed during the request.
    const stillOpen = partitions.filter((partition) => needsComparison(claim, partition, isRefresh))
    if (result === 'outdated') this.#noteOldSoftware(peer, claim, stillOpen)
    else this.#noteCompared(peer, claim, { compared: stillOpen, differing: new Set(result) })

    const wasDue = claim.isComparisonDue
    claim.isComparisonDue = false
    claim.failures = 0
    if (isRefresh) claim.comparedAtMs = nowMs
    this.changes++
    return wasDue
  }

  #retryLater(claim: Claim): void {
    const backoff = { firstMs: pinTimes.unsettledMs, mostMs: pinTimes.unsettledMostMs }
    claim.failures++
    claim.retryAtMs = this.#deps.clock.monotonicMs() + backOffMs(claim.failures, backoff)
  }

  #noteCompared(
    peer: PeerId,
    claim: Claim,
    { compared, differing }: { compared: number[]; differing: Set<number> },
  ): void {
    for (const partition of compared) {
      if (differing.has(partition)) this.#markToAsk(peer, partition, partitionState.differs)
      else claim.states[partition] = partitionState.claimed
    }
  }

  /** Older software sends no summary, so the member is asked about each pin. Its claims count until it has answered. */
  #noteOldSoftware(peer: PeerId, claim: Claim, partitions: readonly number[]): void {
    for (const partition of partitions) {
      const wasClaimed = claim.states[partition] === partitionState.claimed
      this.#markToAsk(peer, partition, wasClaimed ? partitionState.claimed : partitionState.differs)
    }
  }

  /**
   * Asks a member in which of these partitions its copies differ from those that the records list for it. Returns
   * 'outdated' if its software is too old for that, and 'unsure' if the comparison has to be repeated.
   */
  async #differing(peer: PeerId, partitions: number[], signal: AbortSignal): ReturnType<typeof compareWith> {
    const { peers, presence, log } = this.#deps
    const kindsHeld = provenOn(this.#tally, peer)
    const expected = this.#tally.digestsOf(kindsHeld, partitions)

    try {
      const result = await compareWith(peers, peer, { of: 'replicas', partitions, expected, signal })
      presence.noteAsked(peer, { answered: true })
      return result
    } catch (error) {
      signal.throwIfAborted()
      log.debug(`${peer} did not send the summary of its copies: ${sentenceOf(error)}`)
      presence.noteAsked(peer, { answered: false })
      return 'unsure'
    }
  }

  #markToAsk(peer: PeerId, partition: number, state: number): void {
    this.#claimOf(peer).states[partition] = state

    const peers = this.toAsk.get(partition) ?? new Set<PeerId>()
    peers.add(peer)
    this.toAsk.set(partition, peers)
    this.changes++
  }

  #claimOf(peer: PeerId): Claim {
    const claim = this.#claims.get(peer) ?? newClaim(this.#deps.clock.monotonicMs())
    this.#claims.set(peer, claim)
    return claim
  }
}
