// The workers that check a folder's files against their hashes and against the store.
// Both wait for the next change or batch of checks while the directory is idle.
import type { Clock } from '../../base/clock.ts'
import { type StepResult, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import type { Rehash } from './rehash.ts'
import type { Scanning } from './scanning.ts'
import { rehashPauseMs } from './schedule.ts'
import type { Storage } from './storage.ts'

export async function repairStorage(storage: Storage, scanning: Scanning, signal: AbortSignal): Promise<StepResult> {
  if (!scanning.mayWrite) return { next: 'later', delayMs: times.folderBusyMs }
  if (storage.needsRepair) await storage.repair({ signal })
  return whileActive(times.folderRootMs, { unless: storage.needsRepair })
}

export async function rehashSlice(
  clock: Clock,
  rehash: Rehash,
  scanning: Scanning,
  signal: AbortSignal,
): Promise<StepResult> {
  const beganMs = clock.monotonicMs()
  if (scanning.isScanned) await rehash.slice({ signal })
  return whileActive(rehashPauseMs(clock.monotonicMs() - beganMs), { unless: rehash.isOverdue })
}
