// Gathers the status of a folder's directory from the components that synchronize it (disk.ts).
import * as syncAdvice from '../../advice/sync.ts'
import type { DiskStatus } from '../types.ts'
import type { Asides } from './apply/asides.ts'
import type { Puller } from './apply/puller.ts'
import type { Baseline } from './holds/baseline.ts'
import type { DiskParts } from './parts.ts'
import type { Rehash } from './scan/rehash.ts'
import type { Scanner } from './scan/scanner.ts'
import type { ScanScheduler } from './scan/scheduler.ts'
import type { Deselection } from './selection/deselection.ts'

interface StatusSources {
  scanner: Scanner
  scheduler: ScanScheduler
  puller: Puller
  asides: Asides
  baseline: Baseline
  rehash: Rehash
  deselection: Deselection
  pauseReason: string | undefined
  scanFailure: string | undefined
  writeError: unknown
}

const alteredReason = `they were changed or deleted on a receive-only machine; ${syncAdvice.revertThere}`

export function diskStatus(parts: DiskParts, sources: StatusSources): DiskStatus {
  const { root, index, exclusions, reports, localChanges, volumes } = parts
  const { scanner, scheduler, puller, asides, baseline, rehash, deselection } = sources

  const missing = puller.missing
  const altered = localChanges.missing
  const isOnlyAltered = missing.files === 0 && altered.files > 0

  const whyDiskHangs = root.silence
  const why = whyDiskHangs ?? sources.pauseReason
  const deselectedAsides = parts.mode === 'send' ? undefined : asides.deselecting

  return {
    state: why === undefined ? runningState(scheduler, missing.files) : 'paused',
    why,
    failure: sources.scanFailure,
    isWriting: hasWrites(parts, puller),
    writeError: sources.writeError,
    missing: isOnlyAltered ? { ...altered, why: alteredReason } : missing,
    extraBytes: asides.bytes,
    referencedBytes: index.leanBytes,
    ...reports.shown,
    warnings: [
      ...exclusions.warnings,
      ...parts.leftovers.warnings,
      ...parts.pendingFollowers.warnings,
      ...parts.stubs.warnings,
      ...reports.shown.warnings,
    ],
    systemFiles: exclusions.systemPatterns,
    pending: scanner.pending,
    isDeleting: parts.deletions.delayed.size > 0,
    localChanges: localChanges.shown,
    held: parts.held.shown,
    comparison: baseline.status,
    scannedAtMs: scheduler.last?.atMs,
    rehashedAtMs: rehash.doneAtMs,
    volumes: volumes.all,
    deselecting: deselection.status ?? deselectedAsides,
  }
}

function runningState(scheduler: ScanScheduler, missingFiles: number): DiskStatus['state'] {
  if (!scheduler.isScanned) return 'scanning'
  return missingFiles > 0 ? 'writing' : 'watching'
}

/** True while files remain to be written or removed. A file that has failed counts only while it is being retried. */
function hasWrites({ state, mode, exclusions }: DiskParts, puller: Puller): boolean {
  const { done: appliedState, root: currentState } = state
  const isNeverEdited = currentState === ''
  if (mode === 'send' || isNeverEdited) return false

  if (appliedState !== currentState) return true
  const hasNewIgnoreRules = exclusions.areNew
  return hasNewIgnoreRules || puller.isBusy || puller.isTrying
}
