// Computes all findings: which content would not survive which loss, and why. These are pure functions; sentences.ts
// has the texts. The first finding that is not a note is the verdict of `status`. problems/content.ts turns lasting
// findings into problems, and views.ts translates them for `wait` and `risk`. A sleeper is a machine that is often off.
// A sparse folder is one of which this machine keeps no copy that counts.
import type { LostFiles } from '../../../api/pins.ts'
import { isTemporary } from '../off-site.ts'
import type { SafetyFacts } from '../safety.ts'
import { type Cause, type CopiesCause, causes, type Finding, levelOf, usualLevelOf } from './causes.ts'
import type { FolderCopies } from './folder-copies.ts'
import { diskFindings, mountFindings, unopenedFindings } from './unshared.ts'

interface Loss {
  folder: string
  lost: LostFiles
  /** Set for a folder that is open here. */
  copies?: FolderCopies
}

const order = Object.keys(causes) as Cause[]

/**
 * The sort position. A finding with a milder level than is usual for its cause sorts with the findings of that level.
 */
function rankOf(finding: Finding): number {
  const level = levelOf(finding)
  if (level === usualLevelOf(finding.cause)) return order.indexOf(finding.cause)

  // Sort it right after a cause of its actual level, which is `note` or `pending`.
  const neighbor = level === 'note' ? 'paused' : 'sleepers'
  return order.indexOf(neighbor) + 0.5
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

  const shortages = [...ofFolders(facts), ...ofPins(facts)]
  const excuse = excuseOf(facts, { hasLosses: losses.length > 0, isShort: shortages.some(isUnsafe) })
  if (excuse) yield { cause: excuse }

  if (waiting?.isPartial) yield { cause: 'hidden', ...(excuse === 'offline' && { isExcused: true }) }
  for (const finding of shortages) {
    yield excuse && isUnsafe(finding) ? { ...finding, isExcused: true } : finding
  }

  const isCopying = waiting?.isCopying || folders.some(({ is, why }) => is === 'copying' && !why)
  if (isAlone && isCopying) yield { cause: 'unconnected' }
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

function* ofFolders(facts: SafetyFacts): Generator<Finding> {
  for (const copies of facts.folders) {
    const cause = causeOf(copies, facts)
    if (cause) yield { cause, folder: copies.name, copies }
  }
}

/** Why a folder is not safe, if it is not. The first cause that applies counts. */
function causeOf(
  { is, copies, isSparse, hasOnlyStorage }: FolderCopies,
  { machines, isStorerAway }: SafetyFacts,
): CopiesCause | undefined {
  const isSingle = copies < 2
  const needsOthers = isStorerAway || isSparse
  const canBeCopied = machines > 1 && !hasOnlyStorage

  if (is === 'unknown' && (needsOthers || canBeCopied)) return 'uncounted'
  if (hasOnlyStorage && isSingle) return 'onlyStorage'
  if (isSparse && (is === 'alone' || is === 'awaited')) return 'sparse'

  const isBlockedElsewhere = is === 'blocked' && needsOthers
  if (machines < 2 && isSingle && !isBlockedElsewhere) return 'onlyMachine'

  if (is === 'blocked' || is === 'unknown') return 'blocked'
  if (is === 'alone') return 'single'
  if (is === 'copying' || is === 'awaited') return is
  return undefined
}

/** The findings about the copies of pins, and of folders that are not open here. */
function* ofPins({ replicas, waiting }: SafetyFacts): Generator<Finding> {
  if (!replicas || !waiting) return

  const { reasons } = waiting
  const pinsWithoutCopies = pinsIn(reasons.filter((reason) => countedCopies(reason) === 0))
  const pinsWithOneCopy = pinsIn(reasons.filter((reason) => countedCopies(reason) === 1))
  const hasUnexplained = pinsIn(reasons) < waiting.pins

  if (hasUnexplained || pinsWithoutCopies > 0) yield { cause: 'pinsShort' }
  else if (pinsWithOneCopy > 0) yield { cause: 'pinsSingle', count: pinsWithOneCopy }

  if (waiting.isCopying) yield { cause: 'pinsCopying' }
}

/**
 * The copies that pins count as having, given the reason why they lack some. The reported number counts if the cluster
 * has too few members, or if two copies or more remain while members are away. Otherwise copying is blocked.
 */
function countedCopies({ cause, copies = 0 }: NonNullable<SafetyFacts['waiting']>['reasons'][number]): number {
  if (cause === 'members') return copies
  if (cause === 'away' && copies > 1) return copies
  return 0
}

export function pinsIn(reasons: readonly { pins: number }[]): number {
  return reasons.reduce((sum, { pins }) => sum + pins, 0)
}

/** True if copies are missing only because sleepers are offline. Copies missing for a day still become a problem. */
function awaitsSleepers({ areOnlySleepersAway, folders, waiting }: SafetyFacts): boolean {
  if (areOnlySleepersAway !== true) return false

  const { pins = 0, reasons = [] } = waiting ?? {}
  const harmless = reasons.filter(({ cause, copies = 0 }) => cause === 'away' || (cause === 'members' && copies > 1))
  return pinsIn(harmless) >= pins && !folders.some(({ is }) => is === 'blocked')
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
