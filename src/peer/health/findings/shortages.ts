// The findings about folders and pins that have too few copies. list.ts combines them with all other findings. Pure.
// `facts.waiting` counts the pins in the cluster that lack copies, and gives the reasons.

import type { CopiesCause, Finding } from '../../findings/causes.ts'
import type { FolderCopies } from '../../findings/folder-copies.ts'
import type { SafetyFacts } from '../safety.ts'

type ShortageReason = NonNullable<SafetyFacts['waiting']>['reasons'][number]

export function* folderShortages(facts: SafetyFacts): Generator<Finding> {
  for (const copies of facts.folders) {
    const cause = causeOf(copies, facts)
    if (cause) yield { cause, folder: copies.name, copies }
    else if (copies.copies === 1) yield { cause: 'oneCopy', folder: copies.name }
  }
}

/** Why a folder is not safe, if it is not. The first cause that applies counts. `FolderCopies` explains `is`. */
function causeOf(
  { is: status, copies, isSparse, hasOnlyStorage }: FolderCopies,
  { machines, isStorerAway }: SafetyFacts,
): CopiesCause | undefined {
  const isSingle = copies < 2
  // A machine that keeps copies is offline, or this machine keeps no copy of the folder that counts.
  const dependsOnOthers = isStorerAway || isSparse
  const canBeCopied = machines > 1 && !hasOnlyStorage

  // Other machines may have copies, but none reports on them.
  if (status === 'unknown' && (dependsOnOthers || canBeCopied)) return 'uncounted'

  // The way in which the cluster or the folder is set up explains the shortage.
  if (hasOnlyStorage && isSingle) return 'onlyStorage'
  if (isSparse && (status === 'alone' || status === 'awaited')) return 'sparse'
  const isBlockedByOthers = status === 'blocked' && dependsOnOthers
  if (machines < 2 && isSingle && !isBlockedByOthers) return 'onlyMachine'

  // Otherwise the status itself is the cause.
  if (status === 'blocked' || status === 'unknown') return 'blocked'
  if (status === 'alone') return 'single'
  if (status === 'copying' || status === 'awaited') return status
  return undefined
}

/** The findings about the copies of pins, and of folders that are not open here. */
export function* pinShortages({ replicas, waiting, hasSingleCopies }: SafetyFacts): Generator<Finding> {
  if (!replicas || !waiting) return

  const { reasons } = waiting
  const pinsWithoutCopies = pinsIn(reasons.filter((reason) => countedCopies(reason) === 0))
  const pinsWithOneCopy = pinsIn(reasons.filter((reason) => countedCopies(reason) === 1))
  const hasUnexplained = pinsIn(reasons) < waiting.pins

  if (hasUnexplained || pinsWithoutCopies > 0) yield { cause: 'pinsShort' }
  else if (pinsWithOneCopy > 0) yield { cause: 'pinsSingle', count: pinsWithOneCopy }

  if (waiting.isCopying) yield { cause: 'pinsCopying' }
  if (hasSingleCopies) yield { cause: 'oneCopy' }
}

/**
 * How many copies the verdict credits to pins that lack some for this reason. Their copies count if the cluster merely
 * has too few members, or if members are away and at least two copies remain. For any other reason, none count.
 */
function countedCopies({ cause, copies = 0 }: ShortageReason): number {
  if (cause === 'members') return copies
  if (cause === 'away' && copies > 1) return copies
  return 0
}

export function pinsIn(reasons: readonly { pins: number }[]): number {
  return reasons.reduce((sum, { pins }) => sum + pins, 0)
}

/** True if copies are missing only because sleepers are offline. Copies missing for a day still become a problem. */
export function awaitsSleepers({ areOnlySleepersAway, folders, waiting }: SafetyFacts): boolean {
  if (areOnlySleepersAway !== true) return false

  const { pins = 0, reasons = [] } = waiting ?? {}
  const harmless = reasons.filter(({ cause, copies = 0 }) => cause === 'away' || (cause === 'members' && copies > 1))
  return pinsIn(harmless) >= pins && !folders.some(({ is }) => is === 'blocked')
}
