// Builds the verdict, one sentence on whether all content is safe, and the list of findings behind it. `potluck
// status`, `doctor`, the metrics and the web page all use this verdict. A finding is a reason why content is not safe;
// one of the level `note` is only a caveat. These are pure functions.
import * as commands from '../../../advice/commands.ts'
import type { FindingInfo } from '../../../api/findings.ts'
import type { CheckResult } from '../../../api/peer.ts'
import { causes, type Finding, levelOf } from '../../findings/causes.ts'
import type { Problem } from '../problems/problem.ts'
import type { SafetyFacts } from '../safety.ts'
import { findingsOf } from './list.ts'
import type { Context } from './phrases.ts'
import { adviceFor } from './remedies.ts'
import { safeText, sentenceOfFinding } from './sentences.ts'

const notesMax = 3

const isNote = (finding: Finding): boolean => levelOf(finding) === 'note'

export function safetyOf(facts: SafetyFacts): CheckResult {
  const findings = findingsOf(facts)
  const context = { facts, findings }

  const first = findings.find((finding) => !isNote(finding))
  if (!first) {
    const message = calmText(context) + blockstoreText(facts)
    return { check: 'copies', ok: true, message }
  }

  const level = levelOf(first)
  const message = sentenceOfFinding(first, context)
  const check = first.cause === 'excluded' ? 'members' : 'copies'
  const isUnknown = level === 'unchecked' || level === 'unknown'
  const unknown = isUnknown ? { unknown: true } : {}

  if (level === 'unsafe' || level === 'unchecked')
    return { check, ok: false, message, mend: adviceFor(first, facts)!.text, ...unknown }
  return { check, ok: true, message: message + notesText(context), copying: true, ...unknown }
}

/** The problem that an unsafe verdict duplicates, if there is one. */
export function problemOfVerdict(facts: SafetyFacts, problems: readonly Problem[]): Problem | undefined {
  const first = findingsOf(facts).find((finding) => !isNote(finding))
  if (!first || levelOf(first) !== 'unsafe') return undefined

  return problems.find(({ finding }) => finding?.cause === first.cause && finding.folder === first.folder)
}

export function findingInfos(facts: SafetyFacts): FindingInfo[] {
  return findingsOf(facts).map((finding) => {
    const { cause, folder } = finding
    const advice = adviceFor(finding, facts)
    const [, subject, loss] = causes[cause]

    return {
      cause,
      level: levelOf(finding),
      subject,
      loss: 'loss' in finding ? finding.loss : loss,
      ...(folder !== undefined && { folder }),
      message: sentenceOfFinding(finding, { facts, findings: [] }),
      ...(advice && {
        remedy: { action: advice.action, ...(advice.peers && { peers: advice.peers }) },
        mend: advice.text,
      }),
    }
  })
}

/** The verdict when no action is needed. One copy may be all that is wanted, but it is not called safe. */
function calmText(context: Context): string {
  const { facts, findings } = context
  const single = findings.find(({ cause }) => cause === 'oneCopy')
  if (!single) return safeText(facts) + notesText(context)

  const others = findings.filter((finding) => finding !== single)
  return sentenceOfFinding(single, context) + notesText({ facts, findings: others }, 'and')
}

/** The caveats that are appended to a good verdict: up to `notesMax` notes, and at most one per folder. */
function notesText(context: Context, conjunction = 'but'): string {
  const notes = context.findings.filter(isNote)
  // A note without a folder is its own key, and so forms a group of one.
  const byFolder = Map.groupBy(notes, (note) => note.folder ?? note)
  const shown = Array.from(byFolder.values(), ([first]) => first!).slice(0, notesMax)
  if (shown.length === 0) return ''

  const texts = shown.map((note) => sentenceOfFinding(note, context))
  const isOfFolder = shown.some((note) => note.folder !== undefined) && !context.facts.isStorage
  const more = isOfFolder ? `: see '${commands.folderStatus()}'` : ''
  return `, ${conjunction} ${texts.join(', and ')}${more}`
}

function blockstoreText({ hasLooseBlocks }: SafetyFacts): string {
  return hasLooseBlocks ? `; blockstore data has copies only if it is pinned, which '${commands.risk()}' checks` : ''
}
