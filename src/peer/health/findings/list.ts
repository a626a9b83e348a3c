// Computes all findings: which content would not survive which loss, and why. These are pure functions; sentences.ts
// has the texts. The first finding that is not a note is the verdict of `status`. problems/content.ts turns lasting
// findings into problems, and views.ts translates them for `wait` and `risk`. A sleeper is a machine that is often off.
// `facts.waiting` describes the content in the whole cluster that is waiting for copies.
import type { LostFiles } from '../../../api/pins.ts'
import { type Cause, causes, type Finding, levelOf, usualLevelOf } from '../../findings/causes.ts'
import type { FolderCopies } from '../../findings/folder-copies.ts'
import { diskFindings, mountFindings, unopenedFindings } from '../../findings/unshared.ts'
import { isTemporary } from '../off-site.ts'
import type { SafetyFacts } from '../safety.ts'
import { awaitsSleepers, folderShortages, pinShortages } from './shortages.ts'

interface Loss {
  folder: string
  lost: LostFiles
  /** Set for a folder that is open here. */
  copies?: FolderCopies
}

const causesByUrgency = Object.keys(causes) as Cause[]

/** The sort position of a finding, which is normally that of its cause. */
function rankOf(finding: Finding): number {
  const level = levelOf(finding)
  if (level === usualLevelOf(finding.cause)) return causesByUrgency.indexOf(finding.cause)

  // This finding is milder than its cause usually is. Sort it with the findings of its actual level: just after
  // `paused`, which is a note, or just after `sleepers`, which is pending.
  const predecessor = level === 'note' ? 'paused' : 'sleepers'
  return causesByUrgency.indexOf(predecessor) + 0.5
}

/** The most urgent first. */
export function findingsOf(facts: SafetyFacts): Finding[] {
  const all = [
    ...ofMachine(facts),
    ...ofCopies(facts),
    ...ofSites(facts),
    ...ofDisks(facts),
    ...(facts.protections ?? []),
  ]
  return all.sort((a, b) => rankOf(a) - rankOf(b))
}

/**
 * True if some absent machines may have the files, and all of those are sleepers that have not been offline for too
 * long.
 */
export function isOnSleepers({ away }: LostFiles, { sleepers = [] }: SafetyFacts): boolean {
  return away.length > 0 && away.every((peer) => sleepers.includes(peer))
}

function* ofMachine({ exclusion, hasMetNobody, hasLostCatalog, machines, waiting }: SafetyFacts): Generator<Finding> {
  if (exclusion) yield { cause: 'excluded', trouble: exclusion }
  if (hasMetNobody) yield { cause: 'unmet' }
  // Report a lost catalog only on a lone machine. In a larger cluster, the other members' evidence of their copies
  // shows whether the content is safe.
  if (hasLostCatalog && machines < 2) yield { cause: 'catalog' }
  if (waiting?.doubt) yield { cause: 'doubt', doubt: waiting.doubt, unreached: waiting.unreached }
}

function* ofCopies(facts: SafetyFacts): Generator<Finding> {
  const { folders, waiting, isOffline, isAlone } = facts

  const losses = lossesIn(facts)
  for (const loss of losses) {
    const isAsleep = isOffline || isOnSleepers(loss.lost, facts)
    yield { ...loss, cause: isAsleep ? 'asleep' : 'unreadable' }
  }

  const shortages = [...folderShortages(facts), ...pinShortages(facts)]
  const excuse = excuseOf(facts, { hasLosses: losses.length > 0, isShort: shortages.some(isUnsafe) })
  if (excuse) yield { cause: excuse }

  if (waiting?.isPartial) yield excuse === 'offline' ? { cause: 'hidden', isExcused: true } : { cause: 'hidden' }
  for (const finding of shortages) {
    if (excuse && isUnsafe(finding)) yield { ...finding, isExcused: true }
    else yield finding
  }

  const isCopying = waiting?.isCopying || folders.some(isCopyingWithoutObstacle)
  if (isAlone && isCopying) yield { cause: 'unconnected' }
}

function isCopyingWithoutObstacle(folder: FolderCopies): boolean {
  return folder.is === 'copying' && !folder.why
}

function isUnsafe({ cause }: Finding): boolean {
  return usualLevelOf(cause) === 'unsafe'
}

/**
 * Why missing copies count only as pending, if they do: this machine is offline, or only sleepers are away. They are
 * not excused if no other machine could store them anyway.
 */
function excuseOf(
  facts: SafetyFacts,
  { hasLosses, isShort }: { hasLosses: boolean; isShort: boolean },
): 'offline' | 'sleepers' | undefined {
  const { folders, machines, waiting, isOffline } = facts
  if (isOffline && hasLosses) return 'offline'

  const canBeCopied = machines > 1 && !folders.some(({ hasOnlyStorage }) => hasOnlyStorage)
  if (!canBeCopied) return undefined

  if (isOffline && (isShort || waiting?.isPartial)) return 'offline'
  if (isShort && awaitsSleepers(facts)) return 'sleepers'
  return undefined
}

/** The folders and pins with files that cannot be read. */
function lossesIn(facts: SafetyFacts): Loss[] {
  const losses: Loss[] = []

  for (const copies of facts.folders) {
    if (copies.lost) losses.push({ folder: copies.name, lost: copies.lost, copies })
  }
  for (const { name, ...lost } of facts.lost ?? []) losses.push({ folder: name, lost })

  return losses
}

/** Findings for content whose copies are all in one zone although the cluster has another. */
function* ofSites({ offSite }: SafetyFacts): Generator<Finding> {
  for (const lack of offSite?.missing ?? []) {
    if (lack.accepted) continue

    const cause = isTemporary(lack) ? 'offSitePending' : 'offSite'
    yield { cause, folder: lack.folder, lack }
  }
}

function* ofDisks({ unopened = [], revoked = [], mounts = [], folders }: SafetyFacts): Generator<Finding> {
  yield* unopenedFindings(unopened)
  for (const folder of revoked) yield { cause: 'revoked', folder }
  yield* mountFindings(mounts)

  for (const { name: folder, disk, lostVersions } of folders) {
    if (lostVersions) yield { cause: 'versions', folder }
    if (disk) yield* diskFindings(folder, disk)
  }
}
