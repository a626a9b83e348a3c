// What a driver knows of one pin: the record, and what each member said when it was asked. None of it is durable: another
// owner that takes over asks again.
import { partitionOf } from '../core/keyspace.ts'
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import { times } from '../core/times.ts'
import { hasNewNotice, type Notice } from './locks/notices.ts'
import type { HolderProgress } from './messages.ts'
import { decodePin, type Pin } from './pin.ts'

/** What one member said last. */
export interface HolderAnswer extends HolderProgress {
  /** Monotonic time. */
  atMs: number
  bytesPerSecond: number
  /** Monotonic time since when it has got no further, while it fetches. */
  advancedAtMs: number
  /** Monotonic time of the last proof that it holds it; before the first one, of when it began to say so. */
  provenAtMs: number
  /** Audits in a row that it did not pass. */
  failedAudits: number
  /** It says that it holds a revision of a group, and has not been audited for that one yet. */
  awaitsProof?: boolean
  /** It has proven an earlier revision. */
  hadEarlier?: boolean
  /** The locks in the last request that it has answered. */
  toldLocks?: readonly Notice[]
}

export interface DrivenPin {
  readonly key: string
  readonly partition: number
  pin: Pin
  /** The version of the record, and whether several values make it up. */
  context: string
  isSplit: boolean
  /** Monotonic time of the last time that all is as it should be was seen. */
  settledAtMs: number | undefined
  /** Monotonic time since when the record has lacked a holder that has confirmed it. */
  unrecordedAtMs?: number | undefined
  /** Monotonic time when its holders were last asked for proof. */
  auditedAtMs: number
  readonly answers: Map<PeerId, HolderAnswer>
  /** Who has been told that it need not hold it. */
  released: ReadonlySet<PeerId>
}

const nobody: ReadonlySet<PeerId> = new Set()

/** A pin of which nothing is known but the record. */
export function newDriven(key: string, record: Pick<DrivenPin, 'pin' | 'context' | 'isSplit'>): DrivenPin {
  const nothing = {
    settledAtMs: undefined,
    auditedAtMs: Number.NEGATIVE_INFINITY,
    answers: new Map(),
    released: nobody,
  }
  return { key, partition: partitionOf(key), ...record, ...nothing }
}

/** It is asked to hold it, whatever it was told before. */
export function countOn(driven: DrivenPin, peer: PeerId): void {
  if (driven.released.has(peer)) driven.released = new Set([...driven.released].filter((other) => other !== peer))
}

/** `asked`: the record in the request, if this answers one. */
export function noteAnswer(
  driven: DrivenPin,
  peer: PeerId,
  given: HolderProgress,
  nowMs: number,
  asked?: Uint8Array,
): void {
  const { group, cid, proven } = driven.pin
  const before = driven.answers.get(peer)
  const toldLocks = group?.locks && asked ? decodePin(asked).group?.locks : before?.toldLocks
  const isUntold = given.state === 'held' && hasNewNotice(group?.locks, toldLocks)
  const isOutdated = isUntold || (group !== undefined && given.state === 'held' && given.root !== cid)
  const progress: HolderProgress = isOutdated ? { ...given, state: 'fetching' } : given
  const isUnaudited = before?.state === 'held' ? before.awaitsProof : before !== undefined || !proven?.includes(peer)
  // Whoever says that it has more than there is has all there is.
  const doneBytes = Math.min(progress.doneBytes, driven.pin.sizeBytes)
  const bytes = before ? doneBytes - before.doneBytes : 0
  const seconds = before ? (nowMs - before.atMs) / 1_000 : 0
  driven.answers.set(peer, {
    ...progress,
    doneBytes,
    ...(toldLocks && { toldLocks }),
    atMs: isUntold ? Number.NEGATIVE_INFINITY : nowMs,
    bytesPerSecond: progress.state === 'fetching' && bytes > 0 && seconds > 0 ? bytes / seconds : 0,
    advancedAtMs: before?.state === progress.state && bytes <= 0 ? before.advancedAtMs : nowMs,
    provenAtMs: before?.state === 'held' ? before.provenAtMs : nowMs,
    // Who says that it has to fetch it claims nothing; what it says then is proven anew.
    failedAudits: progress.state === 'held' ? (before?.failedAudits ?? 0) : 0,
    ...(group && {
      awaitsProof: progress.state === 'held' && isUnaudited === true,
      hadEarlier: before?.hadEarlier === true,
    }),
  })
}

/** A copy counts only once its holder has heard of the group's locks, so a new one is treated like a new manifest. */
export function isRevised(before: Pin, { cid, group }: Pin): boolean {
  return group !== undefined && (before.cid !== cid || hasNewNotice(group.locks, before.group?.locks))
}

/** The group has another manifest: what members said about the last one counts no longer, and they are asked again. */
export function noteRevision({ answers }: DrivenPin, nowMs: number): void {
  for (const answer of answers.values()) {
    if (answer.state === 'full') continue
    const hadEarlier = answer.state === 'held' ? !answer.awaitsProof || answer.hadEarlier : answer.hadEarlier
    if (answer.state === 'held') Object.assign(answer, { state: 'fetching', advancedAtMs: nowMs })
    Object.assign(answer, { atMs: Number.NEGATIVE_INFINITY, awaitsProof: false, hadEarlier })
  }
}

/** This peer has slept: what others could neither prove nor tell it meanwhile is not held against them. */
export function excuse({ answers }: DrivenPin, sleptMs: number): void {
  for (const one of answers.values()) {
    one.provenAtMs += sleptMs
    one.advancedAtMs += sleptMs
  }
}

/** True for a member that says it holds everything, and has proven it lately: a word without proof counts as long as one. */
export function isConfirmed({ answers }: DrivenPin, peer: PeerId, nowMs: number): boolean {
  const last = answers.get(peer)
  return last?.state === 'held' && last.failedAudits === 0 && !last.awaitsProof && !isUnproven(last, nowMs)
}

/** True for one that says it holds everything, and has given no proof of it for too long. */
export function isUnproven({ state, provenAtMs }: HolderAnswer, nowMs: number): boolean {
  return state === 'held' && nowMs - provenAtMs > times.proofCountsMs
}

/** True for one that has said for too long that it fetches, and gets no further. */
export function isStuck({ state, advancedAtMs }: HolderAnswer, nowMs: number): boolean {
  return state === 'fetching' && nowMs - advancedAtMs > times.holdStuckMs
}

/**
 * True for one that is to be passed over while others can hold it. `isOptimistic`: as if whoever could not some time ago could now;
 * `others`: somebody else has it, so that it can be had.
 */
export function isUnfit(
  answer: HolderAnswer,
  nowMs: number,
  { isOptimistic, others }: { isOptimistic: boolean; others: boolean },
): boolean {
  const { state, atMs, failedAudits } = answer
  if (isUnproven(answer, nowMs)) return true
  const isHoped = isOptimistic && nowMs - atMs >= times.holderRetryMs
  const isRefuted = failedAudits >= limits.auditsFailedMax
  return !isHoped && (isRefuted || state === 'full' || (state === 'failing' && others) || isStuck(answer, nowMs))
}

/** True for one that said so long ago that it cannot hold it, or could not prove that it does, that it may by now. */
export function isWorthAsking(answer: HolderAnswer, nowMs: number): boolean {
  const { state, atMs, failedAudits } = answer
  const isUnfit = state === 'full' || state === 'failing' || failedAudits >= limits.auditsFailedMax
  return (isUnfit || isStuck(answer, nowMs)) && nowMs - atMs >= times.holderRetryMs
}
