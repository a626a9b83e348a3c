// Turns findings (reasons why content is not safe) into problems, each with the time for which it is tolerated. Pure.
//
// A problem has two texts (a `Trouble`): `what` is wrong, and how to `mend` it. Its `outside` has the same two texts
// without private names, for alerts and other members. `inFolder` builds both pairs for a problem of one folder.

import type { LostFiles } from '../../../api/pins.ts'
import type { Trouble } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { CopiesCause, Finding } from '../../findings/causes.ts'
import { findingsOf, isOnSleepers } from '../findings/list.ts'
import { adviceFor, lapseId } from '../findings/remedies.ts'
import { sentenceOfFinding } from '../findings/sentences.ts'
import type { SafetyFacts } from '../safety.ts'
import { problemLimits } from './limits.ts'
import { inFolder, type Problem, seeStatus } from './problem.ts'

export interface Patience {
  /** How long a machine may be offline before that is a problem. */
  allowedMs(peer: PeerId): number
  /** The least time for which files may be unreadable. */
  lostMs: number
  /** How long a private folder may have no printed recovery kit or key. This leaves time to finish the setup. */
  keylessMs: number
}

/** A problem that is reported once it has lasted for `allowedMs`. */
interface Candidate {
  problem: Problem
  allowedMs: number
}

const hasUnreadableFiles = (finding: Finding): finding is Finding<'unreadable' | 'asleep'> =>
  'lost' in finding && finding.lost.files > 0
const isAboutOffSite = ({ cause }: Finding): boolean => cause === 'offSite' || cause === 'offSitePending'

/** True if the finding has a folder's count of copies, and is not about files that cannot be read. */
const isAboutFolderCopies = (finding: Finding): finding is Finding<CopiesCause> =>
  'copies' in finding && !('lost' in finding)

export function candidatesIn(facts: SafetyFacts, patience: Patience): Candidate[] {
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
  const { folder, lost, copies: folderCopies } = finding
  const summary = (label: string): string => `some files in ${label} cannot be read from any machine that is online`
  const details = troubleOf({ ...finding, cause: 'unreadable' }, facts)
  const text = folderCopies
    ? inFolder(folderCopies, details, summary)
    : { ...details, outside: { what: summary(folder), mend: seeStatus } }

  const allowedMs = unreadableAllowedMs(lost, facts, patience)
  return { problem: { id: `content/${folder}`, kind: 'lost', ...text, finding }, allowedMs }
}

/** Files may be unreadable for as long as the machines that may have them (`lost.away`) are allowed to be offline. */
function unreadableAllowedMs(lost: LostFiles, facts: SafetyFacts, patience: Patience): number {
  const longestMs = problemLimits.lackingMs

  // Sleepers are machines that are expected to be off often.
  if (isOnSleepers(lost, facts)) return longestMs

  const offlineAllowedMs = lost.away.map(patience.allowedMs)
  return Math.min(longestMs, Math.max(patience.lostMs, ...offlineAllowedMs))
}

function tooFewCopiesProblem(finding: Finding, facts: SafetyFacts): Problem | undefined {
  if (finding.cause === 'pinsShort' || finding.cause === 'pinsSingle') return pinCopiesProblem(finding, facts)

  return isAboutFolderCopies(finding) ? folderCopiesProblem(finding, facts) : undefined
}

function pinCopiesProblem(finding: Finding, facts: SafetyFacts): Problem {
  // The details quote other members and may contain private names, so alerts get only the summary and the remedy.
  const details = troubleOf(finding, facts)
  const summary = 'some pins or folders have had too few copies for more than a day'
  const outside = { what: summary, mend: details.mend }
  return { id: 'content', kind: 'copies', what: `${summary}: ${details.what}`, mend: details.mend, outside }
}

function folderCopiesProblem(finding: Finding<CopiesCause>, facts: SafetyFacts): Problem | undefined {
  const { name, is: state, copies: copyCount, why } = finding.copies

  // Absent machines are reported separately, so copies that cannot be counted without them add no problem.
  if (state === 'unknown' && facts.isStorerAway) return undefined
  if (state === 'safe' || state === 'lost') return undefined
  if (state === 'copying' && copyCount > 1) return undefined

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
