// Decides which setbacks of background jobs (src/base/setbacks.ts) are problems. Pure.
import type { DatedSetback } from '../../../base/setbacks.ts'
import { sha256 } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { AbsenceSettings } from './absence.ts'
import { problemLimits, soon } from './limits.ts'
import { type Problem, seeStatus } from './problem.ts'

export interface JobEvidence {
  setbacks: readonly DatedSetback[]
  /** Monotonic times. The second is when all members were last found online, and undefined while they are not. */
  nowMs: number
  connectedSinceMs: number | undefined
  /** The IDs in the previous list of problems. */
  listed: ReadonlySet<string>
}

interface Context {
  self: PeerId | undefined
  settings: AbsenceSettings
  /** The other problems, which a job's failure need not repeat. */
  others: readonly Problem[]
}

export function jobProblems(evidence: JobEvidence, { self, settings, others }: Context): Problem[] {
  const own = others.filter(({ peer }) => peer === undefined || peer === self)
  const due = evidence.setbacks.filter((setback) => isDue(setback, evidence, settings) && !isExplained(setback, own))

  const bySubject = new Map(due.map((setback) => [setback.subject, setback]))
  return Array.from(bySubject.values(), (setback) => problemOf(setback, self))
}

/** The setbacks that are no problem yet, except those that an absent member may explain. */
export function jobNotices(evidence: JobEvidence, settings: AbsenceSettings): Problem[] {
  const { setbacks, connectedSinceMs = Number.POSITIVE_INFINITY } = evidence
  const unexplained = setbacks.filter(({ cause, latestMs }) => cause !== 'network' || latestMs >= connectedSinceMs)
  const waiting = unexplained.filter((setback) => !isDue(setback, evidence, settings))
  return waiting.map((setback) => problemOf(setback, undefined))
}

/** The ID is sent to other members, and a subject may name a file. */
export function jobProblemId(subject: string): string {
  return `job/${Buffer.from(sha256(Buffer.from(subject))).toString('hex', 0, 8)}`
}

function problemOf({ subject, what, mend, summary }: DatedSetback, peer: PeerId | undefined): Problem {
  return { id: jobProblemId(subject), kind: 'job', peer, what, mend, outside: { what: summary, mend: seeStatus } }
}

function isDue(
  { subject, cause, sinceMs, latestMs }: DatedSetback,
  { nowMs, connectedSinceMs, listed }: JobEvidence,
  settings: AbsenceSettings,
): boolean {
  // A problem lasts until its job succeeds, even if a machine goes offline meanwhile.
  if (cause === 'local' || listed.has(jobProblemId(subject))) return true
  if (cause === 'hub') return nowMs - sinceMs >= settings['alerts.after']
  if (cause === 'stranger') return nowMs - sinceMs >= settings['repair.sleep']

  // Absences have problems of their own, so only the time without any counts. The job must have tried again
  // after that time, since some retry only rarely.
  if (connectedSinceMs === undefined) return false
  return latestMs - Math.max(sinceMs, connectedSinceMs) >= soon(problemLimits.jobMs, settings)
}

function isExplained({ failure }: DatedSetback, problems: readonly Problem[]): boolean {
  if (!failure) return false

  const { folderId, isOfDisk } = failure
  return problems.some(({ id, kind }) => {
    if (id === 'membership/self') return true
    if (isOfDisk && (kind === 'disk' || kind === 'space' || kind === 'catalog')) return true
    return folderId !== undefined && (id === `paused/${folderId}` || id === `space/${folderId}`)
  })
}
