// Builds the verdict, one sentence on whether all content is safe, and the list of findings behind it. `potluck status`,
// `doctor`, the metrics and the web page all use this verdict. Pure.
import * as commands from '../../../advice/commands.ts'
import type { FindingInfo } from '../../../api/findings.ts'
import type { CheckResult } from '../../../api/peer.ts'
import type { Problem } from '../problems/problem.ts'
import type { SafetyFacts } from '../safety.ts'
import { causes, levelOf } from './causes.ts'
import { findingsOf } from './list.ts'
import { adviceFor } from './remedies.ts'
import { type Context, safeText, sentenceOfFinding } from './sentences.ts'

const notesMost = 3

export function safetyOf(facts: SafetyFacts): CheckResult {
  const findings = findingsOf(facts)
  const first = findings.find((one) => levelOf(one) !== 'note')
  const context = { facts, findings }
  if (!first)
    return { check: 'copies', ok: true, message: safeText(facts) + notesText(context) + blockstoreText(facts) }
  const level = levelOf(first)
  const message = sentenceOfFinding(first, context)
  const check = first.cause === 'excluded' ? 'members' : 'copies'
  const unknown = (level === 'unchecked' || level === 'unknown') && { unknown: true }
  if (level === 'unsafe' || level === 'unchecked')
    return { check, ok: false, message, mend: adviceFor(first, facts)!.text, ...unknown }
  return { check, ok: true, message: message + notesText(context), copying: true, ...unknown }
}

/** The problem that an unsafe verdict duplicates, if there is one. */
export function problemOfVerdict(facts: SafetyFacts, problems: readonly Problem[]): Problem | undefined {
  const first = findingsOf(facts).find((one) => levelOf(one) !== 'note')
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

/** The caveats that are appended to a good verdict: up to `notesMost` notes, and at most one per folder. */
function notesText(context: Context): string {
  const notes = context.findings.filter((one) => levelOf(one) === 'note')
  const groups = Map.groupBy(notes, (one) => one.folder ?? one)
  const shown = Array.from(groups.values(), ([first]) => first!).slice(0, notesMost)
  if (shown.length === 0) return ''
  const isOfFolder = shown.some((one) => one.folder !== undefined) && !context.facts.isStorage
  const more = isOfFolder ? `: see '${commands.folderStatus()}'` : ''
  return `, but ${shown.map((one) => sentenceOfFinding(one, context)).join(', and ')}${more}`
}

function blockstoreText({ hasLooseBlocks }: SafetyFacts): string {
  return hasLooseBlocks ? `; blockstore data has copies only if it is pinned, which '${commands.risk()}' checks` : ''
}
