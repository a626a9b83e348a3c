// Computes all findings: which content would not survive which loss, and why. Pure; sentences.ts has the texts. The
// first finding that is not a note is the verdict of `status`. problems/content.ts turns lasting findings into problems,
// and views.ts translates them for `wait` and `risk`.
import type { LostFiles } from '../../../api/pins.ts'
import { isTemporary } from '../off-site.ts'
import type { SafetyFacts } from '../safety.ts'
import { type Cause, type CopiesCause, causes, type Finding, levelOf } from './causes.ts'
import type { FolderCopies } from './folder-copies.ts'
import { diskFindings, mountFindings, unopenedFindings } from './unshared.ts'

const order = Object.keys(causes) as Cause[]

/**
 * The sort position. A finding with a milder level than is usual for its cause sorts with the findings of that level.
 */
function rankOf(finding: Finding): number {
  const level = levelOf(finding)
  if (level === causes[finding.cause][0]) return order.indexOf(finding.cause)
  return order.indexOf(level === 'note' ? 'paused' : 'sleepers') + 0.5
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
  const { folders, machines, waiting, isOffline, isAlone } = facts
  const losses = [
    ...folders.flatMap((copies) => (copies.lost ? { folder: copies.name, lost: copies.lost, copies } : [])),
    ...(facts.lost ?? []).map(({ name, ...lost }) => ({ folder: name, lost })),
  ]
  for (const one of losses)
    yield { ...one, cause: isOffline || isOnSleepers(one.lost, facts) ? 'asleep' : 'unreadable' }
  const found = [...folders.flatMap((copies) => ofFolder(copies, facts)), ...ofPins(facts)]
  const isUnsafe = ({ cause }: Finding): boolean => causes[cause][0] === 'unsafe'
  const canBeCopied = machines > 1 && !folders.some(({ hasOnlyStorage }) => hasOnlyStorage)
  const isShort = found.some(isUnsafe)
  const awaitsNetwork = isOffline && (losses.length > 0 || (canBeCopied && (isShort || waiting?.isPartial)))
  const isAwaited = isShort && canBeCopied && awaitsSleepers(facts)
  if (awaitsNetwork) yield { cause: 'offline' }
  else if (isAwaited) yield { cause: 'sleepers' }
  if (waiting?.isPartial) yield { cause: 'hidden', ...(awaitsNetwork && { isExcused: true }) }
  for (const one of found) yield isUnsafe(one) && (awaitsNetwork || isAwaited) ? { ...one, isExcused: true } : one
  if (isAlone && (waiting?.isCopying || folders.some(({ is, why }) => is === 'copying' && !why)))
    yield { cause: 'unconnected' }
}

function ofFolder(copies: FolderCopies, { machines, isStorerAway }: SafetyFacts): Finding[] {
  const { name: folder, is, isSparse, hasOnlyStorage } = copies
  const isSingle = copies.copies < 2
  const conditions: [CopiesCause, boolean | undefined][] = [
    ['uncounted', is === 'unknown' && (isStorerAway || isSparse || (machines > 1 && !hasOnlyStorage))],
    ['onlyStorage', hasOnlyStorage && isSingle],
    ['sparse', isSparse && (is === 'alone' || is === 'awaited')],
    ['onlyMachine', machines < 2 && isSingle && !(is === 'blocked' && (isStorerAway || isSparse))],
    ['blocked', is === 'blocked' || is === 'unknown'],
    ['single', is === 'alone'],
    ['copying', is === 'copying'],
    ['awaited', is === 'awaited'],
  ]
  const [cause] = conditions.find(([, holds]) => holds) ?? []
  return cause ? [{ cause, folder, copies }] : []
}

/** The findings about the copies of pins, and of folders that are not open here. */
function* ofPins({ replicas, waiting }: SafetyFacts): Generator<Finding> {
  if (!replicas || !waiting) return
  const { reasons } = waiting
  const held = reasons.map(({ cause, copies = 0, pins }) => ({
    pins,
    copies: cause === 'members' || (cause === 'away' && copies > 1) ? copies : 0,
  }))
  const count = pinsIn(held.filter(({ copies }) => copies === 1))
  if (pinsIn(reasons) < waiting.pins || pinsIn(held.filter(({ copies }) => copies === 0)) > 0)
    yield { cause: 'pinsShort' }
  else if (count > 0) yield { cause: 'pinsSingle', count }
  if (waiting.isCopying) yield { cause: 'pinsCopying' }
}

export function pinsIn(reasons: readonly { pins: number }[]): number {
  return reasons.reduce((sum, { pins }) => sum + pins, 0)
}

/** True if copies are missing only because sleepers are offline. Copies missing for a day still become a problem. */
function awaitsSleepers({ areOnlySleepersAway, folders, waiting }: SafetyFacts): boolean {
  const { pins = 0, reasons = [] } = waiting ?? {}
  const harmless = reasons.filter(({ cause, copies = 0 }) => cause === 'away' || (cause === 'members' && copies > 1))
  return areOnlySleepersAway === true && pinsIn(harmless) >= pins && !folders.some(({ is }) => is === 'blocked')
}

/** Findings for content whose copies are all in one zone although the cluster has another. */
function* ofSites({ offSite }: SafetyFacts): Generator<Finding> {
  for (const lack of offSite?.missing ?? [])
    if (!lack.accepted) yield { cause: isTemporary(lack) ? 'offSitePending' : 'offSite', folder: lack.folder, lack }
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
