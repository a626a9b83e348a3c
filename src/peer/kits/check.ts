// `potluck kit check`: a *drill*, which tests whether a recovery kit would restore everything, without downloading the
// folders. drill.ts says which machines it assumes lost.

import * as commands from '../../advice/commands.ts'
import type { FindingInfo } from '../../api/findings.ts'
import type { KitChecked } from '../../api/kits.ts'
import { advise, joinSentences, type Sentence } from '../../base/suggestions.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { FoldersError } from '../../folders/errors.ts'
import { parseKitKey } from '../../folders/private/kit-key.ts'
import { foldersAwaiting, isOrphaned } from '../../network/rights/kits.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { publishPending } from '../findings/barrier.ts'
import { type Contents, contentsOf } from './contents.ts'
import { lostInDrill, type Published, problemsWithout, publishedHere } from './drill.ts'
import type { KitFolder } from './kit-folder.ts'
import { type Survey, surveyOf } from './survey.ts'
import { type KitOptions, type KitsDeps, type SurveyedKit, silenceIn, surveyWithKey, trashIn } from './surveyed-kit.ts'

/**
 * Runs a drill. Throws RECOVERY_INCOMPLETE unless everything could be restored from the holders that answer and that
 * the drill does not assume lost.
 */
export async function checkKit(
  deps: KitsDeps,
  typedKey: string,
  options: KitOptions & { signal: AbortSignal },
): Promise<KitChecked> {
  // Reject a mistyped key before the folders are scanned.
  parseKitKey(String(typedKey))

  // Publish this machine's changes first, so that the holders can have them. Returns findings about those left out.
  const omittedChanges = await publishPending(deps, deps.needOnline().folders, { ...options, isPrivateOnly: true })
  const statesBeforeSurvey = publishedHere(deps.needOnline())
  const surveyed = await surveyWithKey(deps, typedKey, { ...options, isDrill: true })
  const { key, survey, contents } = surveyed
  const { folders, others } = contents
  const { lostPeers, problems } = simulateLoss(deps, surveyed, statesBeforeSurvey)

  // This machine's own findings matter only if the drill assumes that it is lost.
  const assumesLoss = lostPeers.length > 0
  const findings = assumesLoss ? await deps.findings(options) : []
  // Fail the drill if the off-site copy has ended, since all remaining machines could then be lost together.
  for (const { cause, message, mend } of findings) {
    if (cause === 'offSiteEnded') problems.push(`${message}; ${mend}`)
  }

  const awaitsConfirmation = needsConfirmation(survey)
  if (problems.length > 0) throw failedDrill(surveyed, problems, { awaitsConfirmation })

  const uncovered = await uncoveredBy(deps, contents, options)
  const unshared = assumesLoss ? unsharedIn(folders, findings, omittedChanges) : []

  return {
    id: key.id,
    state: awaitsConfirmation ? 'unconfirmed' : 'active',
    folders: folders.map(({ name, holders }) => ({ name, holders })),
    uncovered,
    others,
    holders: survey.holders,
    without: lostPeers,
    ...(unshared.length > 0 && { unshared }),
    ...trashIn(contents.trash),
  }
}

/** Finds what a restore would lack with only the holders that would survive the loss of this machine. */
function simulateLoss(
  deps: KitsDeps,
  surveyed: SurveyedKit,
  statesBeforeSurvey: Published,
): { lostPeers: PeerId[]; problems: Sentence[] } {
  const lostPeers = lostInDrill(deps.needOnline(), surveyed.survey.answers)
  const survivingContents = contentsWithout(deps, surveyed, lostPeers)

  // A folder may have changed during the survey, so the holders are up to date if they have either of its two states.
  const statesAfterSurvey = publishedHere(deps.needOnline())
  const problems = problemsWithout(surveyed.contents, survivingContents, [statesBeforeSurvey, statesAfterSurvey])
  return { lostPeers, problems }
}

/**
 * True if the kit gets no new keys until the user confirms it, because the machines that supplied them have left the
 * cluster or can no longer read a folder.
 */
function needsConfirmation(survey: Survey): boolean {
  return isOrphaned(survey.state, survey.kit) || foldersAwaiting(survey, survey.kit).length > 0
}

/** What the kit would restore after the loss of `lostPeers`. Undefined if no holder that has answered would remain. */
function contentsWithout(
  { clock }: KitsDeps,
  { key, visiting, survey }: SurveyedKit,
  lostPeers: readonly string[],
): Contents | undefined {
  const answers = survey.answers.filter(({ peer }) => !lostPeers.includes(peer))
  if (answers.length === 0) return undefined

  const survivingSurvey = { ...survey, ...surveyOf(visiting, key, answers) }
  return contentsOf(survivingSurvey, clock.nowMs(), visiting)
}

function failedDrill(
  { key, survey }: SurveyedKit,
  problems: readonly Sentence[],
  { awaitsConfirmation }: { awaitsConfirmation: boolean },
): FoldersError {
  const reasons = [...problems, ...silenceIn(survey)]
  if (awaitsConfirmation)
    reasons.push(
      advise`the kit gets no new keys until you run '${commands.kitConfirm(key.id)}' on a machine that can still read the folders`,
    )

  return new FoldersError(
    'RECOVERY_INCOMPLETE',
    advise`the kit would not restore everything: ${joinSentences(reasons, '; ')}`,
  )
}

/** The findings about changes in the kit's folders that have not reached the other machines. */
function unsharedIn(
  folders: readonly KitFolder[],
  findings: readonly FindingInfo[],
  omittedChanges: readonly FindingInfo[],
): FindingInfo[] {
  // Merge duplicates: take the message from `omittedChanges`, which names the files, and the advice from `findings`.
  const byCause = new Map<string, FindingInfo>()
  for (const finding of [...findings, ...omittedChanges]) {
    const key = `${finding.cause} ${finding.folder}`
    const first = byCause.get(key) ?? finding
    byCause.set(key, { ...first, message: finding.message })
  }

  const merged = [...byCause.values()]
  return merged.filter(({ subject, folder }) => subject === 'changes' && folders.some(({ name }) => name === folder))
}

/** The folders that this machine knows, and that the kit does not bring back. */
async function uncoveredBy(
  { needFolders }: KitsDeps,
  { folders }: Contents,
  options: KitOptions,
): Promise<KitChecked['uncovered']> {
  const known = requireConclusive(await needFolders().known(options))
  return known
    .filter(({ ids }) => !folders.some(({ id }) => ids.includes(id)))
    .map(({ name, ids }) => ({ name, private: ids.some(isPrivateId) }))
}
