// Combines the holders' answers about one private folder: which holders have all of it, and what a restore would lack.
// Pure.
import * as commands from '../../advice/commands.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import type { PeerId } from '../../core/peer.ts'
import { lockedText as missingKeyText } from '../../folders/private/recovery-download.ts'
import { RecoveredRecords } from '../../folders/private/recovery-records.ts'
import type { Survey } from './survey.ts'
import type { Answer, Holding } from './survey-answer.ts'

export interface KitFolder {
  id: string
  name: string
  /** The name of the directory to restore into. It is unique among the kit's folders. */
  directory: string
  records: RecoveredRecords
  /** The IDs of the folder keys that must not be trusted; see `KeyRing.rejected`. */
  rejected: ReadonlySet<string>
  /** The holders' answers, the one with the newest heads first. */
  answers: Answer[]
  /** The holders that each have the complete folder. */
  holders: PeerId[]
  /** What would be missing from a restore, as far as the survey shows. */
  problem: Sentence | undefined
}

export type FolderWithoutDirectory = Omit<KitFolder, 'directory'>

/** One holder's answer about a folder, with the figures by which the answers are ranked. */
interface RankedAnswer {
  answer: Answer
  holding: Holding
  /** The sum of the sequence numbers of its heads, the states that machines have published. Higher is newer. */
  recency: number
  /** The manifests of the groups that the holder has. */
  held: Set<string>
  /** The number of states that the holder has stored, but that no head names. */
  ungrouped: number
}

export function folderOf(survey: Survey, id: string, name: string): FolderWithoutDirectory {
  const { ring, state } = survey
  const ranked = rankedAnswers(survey, id)
  const holdings = ranked.map(({ holding }) => holding)
  const newest = holdings[0]
  const records = recordsOf(survey, id, holdings)

  // A folder is stored as groups of blocks, each identified by its manifest. The newest answer says which groups the
  // folder consists of. Together, the holders must have them all.
  const neededManifests = new Set(newest?.groups.map(({ manifest }) => manifest))
  let missingManifests = neededManifests
  for (const { held } of ranked) missingManifests = missingManifests.difference(held)

  const isPartial = missingManifests.size > 0 || (records.hasFiles && neededManifests.size === 0)
  const completeAnswers = isPartial ? [] : ranked.filter(({ held }) => neededManifests.isSubsetOf(held))

  const rejected = ring.rejected(state, id)
  const lacksKey = holdings.some(({ keyIds }) => keyIds.some((keyId) => !ring.byId(keyId) && !rejected.has(keyId)))
  // A state has no `root` if the kit cannot decrypt its hash.
  const hasUnreadableChanges = lacksKey || records.hasLockedSettings || records.ungrouped.some(({ root }) => !root)

  return {
    id,
    name,
    records,
    rejected,
    answers: ranked.map(({ answer }) => answer),
    holders: completeAnswers.map(({ answer }) => answer.peer),
    problem: problemOf({ hasUnreadableChanges, isPartial, hasGaps: newest?.hasGaps === true }),
  }
}

/** The answers that have records of a folder, the one with the newest heads first. */
function rankedAnswers(survey: Survey, id: string): RankedAnswer[] {
  const ranked: RankedAnswer[] = []

  for (const answer of survey.answers) {
    const holding = answer.folders.get(id)
    if (!holding?.frames.length) continue

    const { heads, ungrouped } = recordsOf(survey, id, [holding])
    const recency = heads.reduce((sum, { sequence = 0 }) => sum + sequence, 0)
    const held = new Set(holding.groups.filter(({ isHeld }) => isHeld).map(({ manifest }) => manifest))
    ranked.push({ answer, holding, recency, held, ungrouped: ungrouped.length })
  }

  return ranked.sort((a, b) => b.recency - a.recency || b.held.size - a.held.size || b.ungrouped - a.ungrouped)
}

function recordsOf({ ring }: Survey, id: string, holdings: readonly Holding[]): RecoveredRecords {
  const records = new RecoveredRecords(ring, id)
  for (const { frames } of holdings) {
    for (const frame of frames) records.take(frame)
  }
  return records
}

function problemOf({
  hasUnreadableChanges,
  isPartial,
  hasGaps,
}: Record<'hasUnreadableChanges' | 'isPartial' | 'hasGaps', boolean>): Sentence | undefined {
  if (hasUnreadableChanges) return missingKeyText
  if (isPartial) return 'the machines that answered do not have the whole folder'
  if (hasGaps)
    return advise`some of its files or earlier versions are on no machine, as '${commands.folderStatus()}' shows; the rest would be restored`

  return undefined
}
