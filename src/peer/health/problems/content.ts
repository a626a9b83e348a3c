// Decides when unsafe content needs a person's attention. These are pure functions.
//
// A *finding* says why content is not safe right now, for example that a folder has only one copy. Most findings pass
// by themselves. So each is first tracked as a `Lack`, which counts how long it has lasted. When the allowed time is
// over, the lack's `Problem` is reported.
//
// A problem has two texts (a `Trouble`): `what` is wrong, and how to `mend` it. Its `outside` has the same two texts
// without private names, for alerts and other members.

import type { Trouble } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { CopiesCause, Finding } from '../findings/causes.ts'
import { findingsOf, isOnSleepers } from '../findings/list.ts'
import { adviceFor, lapseId } from '../findings/remedies.ts'
import { sentenceOfFinding } from '../findings/sentences.ts'
import type { SafetyFacts } from '../safety.ts'
import { problemLimits } from './limits.ts'
import { inFolder, type Problem, seeStatus } from './problem.ts'

export interface Lack {
  problem: Problem
  /** The lack becomes a problem when `lastedMs` reaches this, and stays one until its finding ends. */
  allowedMs: number
  lastedMs: number
  /** False while the evidence is incomplete. `lastedMs` does not advance then. */
  isConfirmed: boolean
}

export interface Patience {
  /** How long a machine may be offline before that is a problem. */
  allowedMs(peer: PeerId): number
  /** The least time for which files may be unreadable. */
  lostMs: number
  /** How long a private folder may have no printed recovery kit or key. This leaves time to finish the setup. */
  keylessMs: number
}

/** A lack that was just found, before it is matched with an earlier one. */
type Candidate = Pick<Lack, 'problem' | 'allowedMs'>

const hasUnreadableFiles = (finding: Finding): finding is Finding<'unreadable' | 'asleep'> =>
  'lost' in finding && finding.lost.files > 0
const isAboutOffSite = (finding: Finding): boolean => 'lack' in finding

export const isDue = ({ lastedMs, allowedMs }: Lack): boolean => lastedMs >= allowedMs

/** The time until the next confirmed lack becomes a problem. */
export function dueInMs(lacks: readonly Lack[]): number {
  const running = lacks.filter((lack) => lack.isConfirmed && !isDue(lack))
  return Math.min(...running.map(({ allowedMs, lastedMs }) => allowedMs - lastedMs))
}

/** Adds elapsed time to each confirmed lack, but at most one check interval: the lack may have ended unnoticed. */
export function lacksAfter(before: readonly Lack[], passedMs: number): Lack[] {
  const checkIntervalMaxMs = problemLimits.copiesMostMs
  const watchedMs = Math.min(passedMs, checkIntervalMaxMs)
  return before.map((lack) => (lack.isConfirmed ? { ...lack, lastedMs: lack.lastedMs + watchedMs } : lack))
}

/** Updates the lacks from new facts. Incomplete evidence neither ends a lack nor prolongs it. */
export function lacksWith(before: readonly Lack[], facts: SafetyFacts, patience: Patience): Lack[] {
  const candidates = facts.isOffline || facts.hasMetNobody ? [] : candidatesIn(facts, patience)
  const previousById = new Map(before.map((lack) => [lack.problem.id, lack]))
  const lacks: Lack[] = []

  for (const { problem, allowedMs } of candidates) {
    const old = previousById.get(problem.id)
    previousById.delete(problem.id)

    // A lack that has become a problem stays one, even if more time would be allowed now.
    const wasDue = old !== undefined && isDue(old)
    lacks.push({ problem, allowedMs: wasDue ? 0 : allowedMs, lastedMs: old?.lastedMs ?? 0, isConfirmed: true })
  }

  // What is left in the map was not found again.
  for (const lack of previousById.values()) {
    if (!isOver(lack, facts)) lacks.push({ ...lack, isConfirmed: false })
  }

  return lacks.slice(0, problemLimits.problemsMax)
}

/** Whether the facts prove that a lack which was not found again has ended. */
function isOver({ problem }: Lack, { waiting, folders, isOffline }: SafetyFacts): boolean {
  const hasUnknownFolder = (): boolean => folders.some((folder) => folder.is === 'unknown')
  const isIncomplete = isOffline || waiting?.doubt || waiting?.isPartial || hasUnknownFolder()
  if (!isIncomplete) return true

  // With incomplete evidence, only a folder that is known to be safe ends its own lack.
  const isAboutFolder = problem.id.startsWith('content/')
  return isAboutFolder && folders.some((folder) => folder.name === problem.folder && folder.is === 'safe')
}

function candidatesIn(facts: SafetyFacts, patience: Patience): Candidate[] {
  const findings = findingsOf(facts)
  const all: Candidate[] = []

  for (const problem of copyProblems(findings, facts)) all.push({ problem, allowedMs: problemLimits.lackingMs })
  for (const finding of findings) {
    if (hasUnreadableFiles(finding)) all.push(unreadableCandidate(finding, facts, patience))
  }
  for (const finding of findings) {
    const problem = endedProtectionProblem(finding, facts)
    if (problem) all.push({ problem, allowedMs: 0 })
  }
  for (const problem of keylessProblems(findings, facts)) all.push({ problem, allowedMs: patience.keylessMs })

  // Of candidates with one ID the last wins, so a folder's unreadable files replace its shortage of copies.
  const byId = new Map(all.map((candidate) => [candidate.problem.id, candidate]))
  return [...byId.values()]
}

/** The problems of content that has too few copies, or none off-site. */
function copyProblems(findings: readonly Finding[], facts: SafetyFacts): Problem[] {
  const problems = findings.flatMap((finding) => tooFewCopiesProblem(finding, facts) ?? [])

  // One problem for all missing off-site copies, since the cause is usually the same. It skips folders that are already
  // reported for too few copies.
  const isReported = (finding: Finding): boolean => problems.some(({ folder }) => folder === finding.folder)
  const offSite = findings.find((finding) => isAboutOffSite(finding) && !isReported(finding))
  if (offSite) problems.push(offSiteProblem(troubleOf(offSite, facts)))

  return problems
}

/** The two texts for this finding alone. With an empty list of `findings`, the sentence mentions no related ones. */
function troubleOf(finding: Finding, facts: SafetyFacts): Trouble {
  const mend = adviceFor(finding, facts)?.text ?? 'keep the machines on until copying has finished'
  return { what: sentenceOfFinding(finding, { facts, findings: [] }), mend }
}

function unreadableCandidate(
  finding: Finding<'unreadable' | 'asleep'>,
  facts: SafetyFacts,
  patience: Patience,
): Candidate {
  const { folder, lost, copies } = finding
  const summary = (label: string): string => `some files in ${label} cannot be read from any machine that is online`
  const details = troubleOf({ ...finding, cause: 'unreadable' }, facts)
  const text = copies
    ? inFolder(copies, details, summary)
    : { ...details, outside: { what: summary(folder), mend: seeStatus } }

  // Wait as long as the machines that may have the files are allowed to be offline, but at least `lostMs` and at most
  // `lackingMs`.
  const waitMs = isOnSleepers(lost, facts) ? problemLimits.lackingMs : Math.max(...lost.away.map(patience.allowedMs))
  const allowedMs = Math.min(problemLimits.lackingMs, Math.max(patience.lostMs, waitMs))

  return { problem: { id: `content/${folder}`, kind: 'lost', ...text, finding }, allowedMs }
}

function tooFewCopiesProblem(finding: Finding, facts: SafetyFacts): Problem | undefined {
  if (finding.cause === 'pinsShort' || finding.cause === 'pinsSingle') return pinCopiesProblem(finding, facts)

  const isAboutFolderCopies = 'copies' in finding && !('lost' in finding)
  return isAboutFolderCopies ? folderCopiesProblem(finding, facts) : undefined
}

function pinCopiesProblem(finding: Finding, facts: SafetyFacts): Problem {
  // The details quote other members and may contain private names, so alerts get only the summary and the remedy.
  const details = troubleOf(finding, facts)
  const summary = 'some pins or folders have had too few copies for more than a day'
  const outside = { what: summary, mend: details.mend }
  return { id: 'content', kind: 'copies', what: `${summary}: ${details.what}`, mend: details.mend, outside }
}

function folderCopiesProblem(finding: Finding<CopiesCause>, facts: SafetyFacts): Problem | undefined {
  const { name, is: state, copies, why } = finding.copies

  // Absent machines are reported separately, so copies that cannot be counted without them add no problem.
  if (state === 'unknown' && facts.isStorerAway) return undefined
  if (state === 'safe' || state === 'lost') return undefined
  if (state === 'copying' && copies > 1) return undefined

  const summary = (label: string): string => `${label} has had too few copies for more than a day`
  const reason = why === undefined ? '' : ` (${why})`
  const what = summary(`the folder ${name}`) + reason
  const { mend } = troubleOf(finding, facts)

  const texts = inFolder(finding.copies, { what, mend }, summary)
  return { id: `content/${name}`, kind: 'copies', ...texts }
}

function offSiteProblem({ what: details, mend }: Trouble): Problem {
  const what = 'some content has had no off-site copy for more than a day'
  return { id: 'off-site', kind: 'copies', what: `${what}; ${details}`, mend, outside: { what, mend: seeStatus } }
}

/** The problem that private folders have no printed key. There is one for all folders, since one kit opens them all. */
function keylessProblems(findings: readonly Finding[], facts: SafetyFacts): Problem[] {
  const finding = findings.find(({ cause }) => cause === 'keyUnprinted')
  if (!finding) return []

  // Given all findings, the sentence also covers the other folders at the same risk.
  const what = sentenceOfFinding(finding, { facts, findings })
  const { mend } = troubleOf(finding, facts)
  const outside = { what: 'a private folder has no printed recovery kit or key', mend }
  return [{ id: 'kit-missing', kind: 'kit', what, mend, outside, finding }]
}

/** The problem for an ended off-site copy, an access key that has stopped working, or an outdated kit. */
function endedProtectionProblem(finding: Finding, facts: SafetyFacts): Problem | undefined {
  const trouble = (): Trouble => troubleOf(finding, facts)
  if (finding.cause === 'offSiteEnded')
    return { id: lapseId(finding.lapse.peer), kind: 'copies', ...trouble(), finding }
  if (finding.cause === 'keyEnded') return { id: `key/${finding.key.id}`, kind: 'key', ...trouble() }

  if (finding.cause !== 'kitOutdated') return undefined
  const what = 'no recovery kit has the current address of a machine that would still have a copy after a loss'
  return { id: 'kit-addresses', kind: 'kit', ...trouble(), outside: { ...trouble(), what }, finding }
}
