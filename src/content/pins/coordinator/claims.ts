// What a coordinator knows about the copies of its *dormant* pins, which need no work and are not kept in memory.
// A member *claims* a partition (a range of key hashes) if its summary of the copies that it has there matches the
// records. The claim stands in for its answers about single pins, and counts as long as the member passes audits of
// samples. If it fails the audits of one pin repeatedly, it has to prove every pin on its own.
// Nothing here is stored: after a start, the summaries are compared again. Times are monotonic.
import { backOffMs } from '../../../base/backoff.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { partitionCount } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Tally } from '../../../core/summary/tally.ts'
import { times } from '../../../core/times.ts'
import { compareWith } from '../comparison.ts'
import type { Context } from '../context.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import { isWanted } from '../pin.ts'
import { kindsIn, provenOf, provenOn } from '../summary.ts'
import { isUndecided } from '../verdict.ts'
import { type HolderAnswer, isConfirmed, noteClaim, type TrackedPin } from './tracked-pin.ts'

export type ClaimsDeps = Pick<Context, 'peers' | 'presence' | 'clock' | 'log' | 'activity'>

/** What is known about one member's copies in one partition. */
const partitionState = {
  /** The summaries have yet to be compared. */
  unknown: 0,
  /** The member has the copies that the records list. */
  claimed: 1,
  /** The summaries differ, so the member must be asked about each pin. */
  differs: 2,
  /** The member has failed audits, so it must prove each pin. */
  suspect: 3,
}
const never = Number.NEGATIVE_INFINITY

interface Claim {
  /** By partition, a value of `partitionState`. */
  readonly states: Uint8Array
  /** True if some partitions must be compared without waiting for the periodic refresh. */
  hasUnknown: boolean
  /** When all partitions were last compared. */
  comparedAtMs: number
  /** Consecutive comparisons without a result. */
  failures: number
  retryAtMs: number
  /** When the member last passed an audit. */
  provenAtMs: number
  /** When its partitions last became `suspect`. */
  suspectedAtMs: number
  /** When a withdrawn copy last caused a new comparison. */
  doubtedAtMs: number
  /** The member's answer about the smallest pin for which it recently had no room. */
  refusal?: { answer: HolderAnswer; sizeBytes: number }
}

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
  /** False until there are dormant pins. */
  #isNeeded = false

  constructor(deps: ClaimsDeps, tally: Tally) {
    this.#deps = deps
    this.#tally = tally
  }

  get hasRefusals(): boolean {
    return this.#claims.values().some(({ refusal }) => refusal !== undefined)
  }

  /** The time of the next comparison that is needed in order to count copies. Infinite if there is none. */
  get dueAtMs(): number {
    if (!this.#isNeeded) return Number.POSITIVE_INFINITY

    const open = this.#onlineHolders().filter((peer) => this.#claimOf(peer).hasUnknown)
    return Math.min(...open.map((peer) => this.#claimOf(peer).retryAtMs))
  }

  /** Sets the partitions that this machine coordinates. Claims for the others are forgotten, as they would go stale. */
  coordinate(partitions: ReadonlySet<number>): void {
    const lost = this.#partitions.filter((partition) => !partitions.has(partition))
    for (const partition of lost) this.toAsk.delete(partition)
    for (const claim of this.#claims.values()) {
      for (const partition of lost) claim.states[partition] = partitionState.unknown
      claim.hasUnknown = true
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
   * Call once every pin of the partition is in memory, where its members are asked about each. Their claims, even
   * suspect ones, can then count again, because `noteDormant` keeps a claim from covering an unconfirmed copy.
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
    this.#isNeeded = true

    for (const peer of this.unconfirmedHolders(tracked)) {
      const claim = this.#claimOf(peer)
      claim.states[tracked.partition] = partitionState.unknown
      claim.hasUnknown = true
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
    claim.comparedAtMs = never
    claim.hasUnknown = true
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

  /** Compares the summaries that are due. Returns true if it has learned about unknown partitions. */
  async update(signal: AbortSignal): Promise<boolean> {
    this.#isNeeded = true

    const comparing = this.#onlineHolders().map((peer) => this.#compare(peer, this.#claimOf(peer), signal))
    return (await Promise.all(comparing)).includes(true)
  }

  /** The online members that the records list with a proven copy of any pin. */
  #onlineHolders(): PeerId[] {
    const holders = new Set(kindsIn(this.#tally).flatMap(({ proven }) => proven))
    return [...holders].filter((peer) => this.#deps.presence.seesPeer(peer))
  }

  /** Compares one member's summary with the records, if that is due. Returns true if unknown partitions were settled. */
  async #compare(peer: PeerId, claim: Claim, signal: AbortSignal): Promise<boolean> {
    const { clock, activity } = this.#deps
    const nowMs = clock.monotonicMs()
    const isRefresh = nowMs - claim.comparedAtMs >= times.pinsConfirmedMs && !activity?.isIdle
    const isDue = isRefresh || claim.hasUnknown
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
    if (result === 'outdated') this.#noteOutdated(peer, claim, stillOpen)
    else this.#noteCompared(peer, claim, { compared: stillOpen, differing: new Set(result) })

    const hadUnknown = claim.hasUnknown
    claim.hasUnknown = false
    claim.failures = 0
    if (isRefresh) claim.comparedAtMs = nowMs
    this.changes++
    return hadUnknown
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

  /** A member with older software is asked about each pin. Its existing claims count until it has answered. */
  #noteOutdated(peer: PeerId, claim: Claim, partitions: readonly number[]): void {
    for (const partition of partitions) {
      const wasClaimed = claim.states[partition] === partitionState.claimed
      this.#markToAsk(peer, partition, wasClaimed ? partitionState.claimed : partitionState.differs)
    }
  }

  /** Asks a member in which of these partitions its copies differ from those that the records list for it. */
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
    const claim = this.#claims.get(peer) ?? {
      states: new Uint8Array(partitionCount),
      hasUnknown: true,
      comparedAtMs: never,
      failures: 0,
      retryAtMs: never,
      provenAtMs: this.#deps.clock.monotonicMs(),
      suspectedAtMs: never,
      doubtedAtMs: never,
    }
    this.#claims.set(peer, claim)
    return claim
  }
}

/** Unknown partitions are always compared, and claimed ones only in the periodic refresh. */
function needsComparison(claim: Claim, partition: number, isRefresh: boolean): boolean {
  const state = claim.states[partition]
  return state === partitionState.unknown || (isRefresh && state === partitionState.claimed)
}

/** The answer about one pin that follows from what is known of a member. Undefined if the member has to be asked. */
function impliedAnswer(peer: PeerId, claim: Claim, { pin, partition }: TrackedPin): HolderAnswer | undefined {
  const { provenAtMs, refusal } = claim

  const isListedAsProven = provenOf(pin).includes(peer)
  if (isListedAsProven) {
    const state = claim.states[partition]
    if (state === partitionState.claimed) return heldAnswer(pin.sizeBytes, { provenAtMs, awaitsProof: false })
    if (state === partitionState.suspect) return heldAnswer(pin.sizeBytes, { provenAtMs, awaitsProof: true })
  }

  // A member that had no room for a pin has none for a larger one either.
  const wouldRefuse = refusal && pin.sizeBytes >= refusal.sizeBytes && !pin.holders.includes(peer)
  return wouldRefuse ? { ...refusal.answer } : undefined
}

function heldAnswer(
  doneBytes: number,
  { provenAtMs, awaitsProof }: { provenAtMs: number; awaitsProof: boolean },
): HolderAnswer {
  return {
    state: 'held',
    doneBytes,
    why: undefined,
    root: undefined,
    atMs: never,
    bytesPerSecond: 0,
    advancedAtMs: provenAtMs,
    provenAtMs,
    failedAudits: 0,
    awaitsProof,
  }
}
