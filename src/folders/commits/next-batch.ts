// Chooses which of the waiting changes go into the next commit (committer.ts). The others keep their order, and wait
// for a later one.
import type { PendingChange } from './changes.ts'
import { commitLimits } from './limits.ts'

/** The batch has at most one change of each key, the oldest first. Changes that were aborted are rejected. */
export function splitBatch(waiting: readonly PendingChange[]): { batch: PendingChange[]; postponed: PendingChange[] } {
  const batch = new Map<string, PendingChange>()
  const postponed: PendingChange[] = []
  // The draft itself needs a manifest, besides those of content that is already staged.
  let manifestCount = 1

  for (const pending of waiting) {
    if (pending.signal.aborted) {
      pending.done.reject(pending.signal.reason)
      continue
    }

    // One commit should take only a fraction of the room in the register.
    const hasManyManifests = batch.size > 0 && manifestCount >= commitLimits.stagedMax / 4
    const isFull = batch.size >= commitLimits.changesMax || hasManyManifests
    if (isFull || batch.has(pending.change.key)) {
      postponed.push(pending)
      continue
    }

    manifestCount += pending.staged?.manifests.length ?? 0
    batch.set(pending.change.key, pending)
  }

  return { batch: [...batch.values()], postponed }
}
