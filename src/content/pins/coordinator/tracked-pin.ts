// What a coordinator knows about one pin or group: its record, and what each member last answered. Only the functions
// of this file change it. None of it is stored: another owner that takes over asks again.
//
// A member that reports a complete copy (`held`) proves it by passing an *audit*. A *group* is a list of blocks that
// changes over time; each *revision* of that list has a new CID, and must be fetched and proven again.

import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import { hasNewNotice, type Notice } from '../locks/notices.ts'
import type { HolderProgress } from '../messages.ts'
import { decodePin, type Pin } from '../pin.ts'
import { isSmall } from '../small-pins.ts'
import { isUndecided } from '../verdict.ts'

/** A member's last answer about a pin. All times in this file are monotonic. */
export interface HolderAnswer extends Readonly<HolderProgress> {
  readonly atMs: number
  readonly bytesPerSecond: number
  /** When the member's fetch last made progress. */
  readonly advancedAtMs: number
  /** When the member last passed an audit; before its first audit, when it first reported a complete copy. */
  readonly provenAtMs: number
  /** The number of consecutive failed audits. */
  readonly failedAudits: number
  /** The member reports having a revision of a group for which it has not been audited yet. */
  readonly awaitsProof?: boolean
  /** The member has accepted a small pin (see `isSmall`), and will report when it has the copy. */
  readonly isQueued?: boolean
  /** The member has proven an earlier revision of the group. */
  readonly hadEarlier?: boolean
  /** The locks in the last request that the member has answered. */
  readonly toldLocks?: readonly Notice[]
}

interface TrackedRecord {
  readonly pin: Pin
  /** The version of the record, which a write passes to replace this value. */
  readonly context: string
  /** True if the record has several concurrent values (siblings). */
  readonly isSplit: boolean
}

/** The timestamps that are carried over from one decision (decide.ts) to the next. */
export interface Timers {
  /** When the holders were last asked again although the pin was settled. */
  readonly settledAtMs?: number | undefined
  /** Since when the record's list of proven holders has been out of date. */
  readonly unrecordedAtMs?: number | undefined
}

export interface TrackedPin extends TrackedRecord, Timers {
  readonly key: string
  readonly partition: number
  readonly auditedAtMs: number
  readonly answers: ReadonlyMap<PeerId, HolderAnswer>
  /** Members that were told that they need not hold the pin. */
  readonly released: ReadonlySet<PeerId>
}

const nobody: ReadonlySet<PeerId> = new Set()
/** A time that is infinitely long ago. An answer with this time is too old to count, so the member is asked again. */
const never = Number.NEGATIVE_INFINITY

/** The fields are `readonly` for other files. This function and `answersOf` lift that for this one. */
function change<T extends TrackedPin | HolderAnswer>(target: T, fields: Partial<T>): void {
  Object.assign(target, fields)
}

const answersOf = ({ answers }: TrackedPin): Map<PeerId, HolderAnswer> => answers as Map<PeerId, HolderAnswer>

export function track(key: string, record: TrackedRecord): TrackedPin {
  return { key, partition: partitionOf(key), ...record, auditedAtMs: never, answers: new Map(), released: nobody }
}

/**
 * Stores a new value of the record. If a group has a new manifest or lock, earlier answers no longer count, and the
 * members are asked again.
 */
export function noteRecord(tracked: TrackedPin, record: TrackedRecord, nowMs: number): void {
  const before = tracked.pin
  const { cid, group, pinRequests } = record.pin

  // Forget the released members, unless the pin had ended already. They may be needed again, and must be told again
  // when the pin ends.
  const remainsEnded = before.pinRequests.length === 0 && pinRequests.length === 0
  const released = remainsEnded ? tracked.released : nobody

  // Clearing `settledAtMs` makes the next decision for a settled pin send the record to its holders. Those of a small
  // pin need it only if its pin requests have changed.
  const holdersAreCurrent = isSmall(record.pin) && JSON.stringify(before.pinRequests) === JSON.stringify(pinRequests)
  const settledAtMs = holdersAreCurrent ? tracked.settledAtMs : undefined
  change(tracked, { ...record, released, settledAtMs })
  if (!group) return

  const isOutdated = before.cid !== cid || hasNewNotice(group.locks, before.group?.locks)
  if (!isOutdated) return

  for (const answer of tracked.answers.values()) invalidate(answer, nowMs)
}

/** Marks an answer as being about an earlier revision. A member that had no room still has none. */
function invalidate(answer: HolderAnswer, nowMs: number): void {
  if (answer.state === 'full') return

  if (answer.state === 'held') {
    const wasProven = !answer.awaitsProof
    const hadEarlier = wasProven || answer.hadEarlier === true
    change(answer, { state: 'fetching', advancedAtMs: nowMs, hadEarlier })
  }
  change(answer, { atMs: never, awaitsProof: false })
}

/** Stores a decision's timers, and removes the members that it asks to hold the pin from `released`. */
export function noteDecision(tracked: TrackedPin, timers: Timers, asked: readonly PeerId[]): void {
  change(tracked, timers)
  if (asked.some((peer) => tracked.released.has(peer)))
    change(tracked, { released: tracked.released.difference(new Set(asked)) })
}

/** Stores a member's answer or progress report. For an answer, `sentRecord` is the encoded record of the request. */
export function noteAnswer(
  tracked: TrackedPin,
  peer: PeerId,
  given: HolderProgress,
  nowMs: number,
  sentRecord?: Uint8Array,
): void {
  const before = tracked.answers.get(peer)
  answersOf(tracked).set(peer, nextAnswer(tracked.pin, before, { peer, given, nowMs, sentRecord }))
}

interface Report {
  peer: PeerId
  given: HolderProgress
  nowMs: number
  /** The encoded record in the request that the member answers. Undefined if it reports progress by itself. */
  sentRecord: Uint8Array | undefined
}

/** Combines what a member has just reported with its previous answer. */
function nextAnswer(
  pin: Pin,
  before: HolderAnswer | undefined,
  { peer, given, nowMs, sentRecord }: Report,
): HolderAnswer {
  const { group, cid, sizeBytes } = pin

  // The member knows the locks of the last record that it was sent.
  let toldLocks = before?.toldLocks
  if (group?.locks && sentRecord) toldLocks = decodePin(sentRecord).group?.locks

  // A copy counts only once its holder has the group's locks and its latest manifest.
  const reportsCopy = given.state === 'held'
  const lacksLocks = reportsCopy && hasNewNotice(group?.locks, toldLocks)
  const hasOtherRevision = reportsCopy && group !== undefined && given.root !== cid
  const state = lacksLocks || hasOtherRevision ? 'fetching' : given.state

  // An answer that looks old makes the next decision send the locks at once.
  const atMs = lacksLocks ? never : nowMs

  const doneBytes = Math.min(given.doneBytes, sizeBytes)
  const { bytesPerSecond, advancedAtMs } = paceSince(before, { state, doneBytes }, nowMs)

  // Keep the results of audits only while the member reports a complete copy. Its next copy is audited again.
  const provenAtMs = before?.state === 'held' ? before.provenAtMs : nowMs
  const failedAudits = state === 'held' ? (before?.failedAudits ?? 0) : 0

  const answer = {
    ...given,
    state,
    doneBytes,
    ...(toldLocks && { toldLocks }),
    atMs,
    bytesPerSecond,
    advancedAtMs,
    provenAtMs,
    failedAudits,
  }
  if (!group) return answer

  const awaitsProof = state === 'held' && needsFirstAudit(pin, peer, before)
  return { ...answer, awaitsProof, hadEarlier: before?.hadEarlier === true }
}

/** The rate of a member's fetch since its previous answer, and when it last made progress. */
function paceSince(
  before: HolderAnswer | undefined,
  { state, doneBytes }: Pick<HolderAnswer, 'state' | 'doneBytes'>,
  nowMs: number,
): Pick<HolderAnswer, 'bytesPerSecond' | 'advancedAtMs'> {
  if (!before) return { bytesPerSecond: 0, advancedAtMs: nowMs }

  const newBytes = doneBytes - before.doneBytes
  const seconds = (nowMs - before.atMs) / 1_000
  const hasRate = state === 'fetching' && newBytes > 0 && seconds > 0
  const isStalled = before.state === state && newBytes <= 0

  return { bytesPerSecond: hasRate ? newBytes / seconds : 0, advancedAtMs: isStalled ? before.advancedAtMs : nowMs }
}

/** True if a complete copy of a group that the member reports now still needs an audit. */
function needsFirstAudit({ proven }: Pin, peer: PeerId, before: HolderAnswer | undefined): boolean {
  // The first report of a holder that the record lists as proven needs no audit.
  if (!before) return !proven?.includes(peer)
  if (before.state === 'held') return before.awaitsProof === true

  return true
}

/**
 * Stores an answer that the member did not give itself, but that follows from its summary of many pins
 * (attestations.ts).
 */
export function noteAttestation(tracked: TrackedPin, peer: PeerId, answer: HolderAnswer): void {
  answersOf(tracked).set(peer, answer)
}

/**
 * Marks a small pin as queued at a member, which will report when it is done. Do not call it if a progress report
 * arrived while the request was under way, because that report may have been the last.
 */
export function noteQueued({ pin, answers }: TrackedPin, peer: PeerId): void {
  const answer = answers.get(peer)
  if (isSmall(pin) && answer?.state === 'fetching' && answer.doneBytes === 0) change(answer, { isQueued: true })
}

/** Forgets the answer of one member, or of all members if `peer` is undefined. */
export function forgetAnswers(tracked: TrackedPin, peer?: PeerId): void {
  if (peer === undefined) answersOf(tracked).clear()
  else answersOf(tracked).delete(peer)
}

/**
 * Marks a member as released and forgets its answer. An answer that shows a failure or a stuck fetch is kept, because
 * otherwise the member would be chosen again at once.
 */
export function noteReleased(tracked: TrackedPin, peer: PeerId, nowMs: number): void {
  change(tracked, { released: new Set([...tracked.released, peer]) })

  const answer = tracked.answers.get(peer)
  const isSound = answer?.failedAudits === 0 && answer.state !== 'failing' && !isStuck(answer, nowMs)
  if (isSound) forgetAnswers(tracked, peer)
}

export function noteAuditBegun(tracked: TrackedPin, nowMs: number): void {
  change(tracked, { auditedAtMs: nowMs })
}

export function noteAuditPassed(answer: HolderAnswer, nowMs: number): void {
  change(answer, { provenAtMs: nowMs, failedAudits: 0, awaitsProof: false })
}

export function noteAuditFailed(answer: HolderAnswer): void {
  change(answer, { failedAudits: answer.failedAudits + 1 })
}

/** Deducts the time that this machine slept from the age of proofs and progress, since none could arrive meanwhile. */
export function noteSleep({ answers }: TrackedPin, sleptMs: number): void {
  for (const answer of answers.values())
    change(answer, { provenAtMs: answer.provenAtMs + sleptMs, advancedAtMs: answer.advancedAtMs + sleptMs })
}

/**
 * True for a member that reports a complete copy and has proven it recently. The first such report counts as a proof
 * for an ungrouped pin, and for a group whose record already lists the member as proven.
 */
export function isConfirmed({ answers }: TrackedPin, peer: PeerId, nowMs: number): boolean {
  const last = answers.get(peer)
  return last?.state === 'held' && last.failedAudits === 0 && !last.awaitsProof && !hasProofExpired(last, nowMs)
}

function hasProofExpired({ state, provenAtMs }: HolderAnswer, nowMs: number): boolean {
  return state === 'held' && nowMs - provenAtMs > times.proofCountsMs
}

function isStuck({ state, advancedAtMs }: HolderAnswer, nowMs: number): boolean {
  return state === 'fetching' && nowMs - advancedAtMs > pinTimes.holdStuckMs
}

/**
 * True for a member that should not be chosen as a holder. With `isOptimistic`, failures that are old enough for a
 * retry are ignored. `others` says that another holder has a copy. A failed fetch counts only then, because otherwise
 * the member may have had no source.
 */
export function isUnfit(
  answer: HolderAnswer,
  nowMs: number,
  { isOptimistic, others: isHeldByOther }: { isOptimistic: boolean; others: boolean },
): boolean {
  const { state, failedAudits } = answer
  if (hasProofExpired(answer, nowMs)) return true

  const isForgiven = isOptimistic && nowMs >= retryAtMs(answer)
  if (isForgiven) return false

  const isRefuted = failedAudits >= pinLimits.auditsFailedMax
  const hasFailed = state === 'full' || (state === 'failing' && isHeldByOther)
  return isRefuted || hasFailed || isStuck(answer, nowMs)
}

/** True if the member failed so long ago that it is asked again. */
export function isWorthAsking(answer: HolderAnswer, nowMs: number): boolean {
  const { state, failedAudits } = answer
  const hasFailed = state === 'full' || state === 'failing' || failedAudits >= pinLimits.auditsFailedMax
  return (hasFailed || isStuck(answer, nowMs)) && nowMs >= retryAtMs(answer)
}

/** An undecided member is asked again soon, since the report of its decision may be lost. */
function retryAtMs(answer: HolderAnswer): number {
  return answer.atMs + (isUndecided(answer) ? pinTimes.undecidedRetryMs : pinTimes.holderRetryMs)
}
