// Chooses the RUN in the ID of a dot, `STORE~GENERATION.RUN` (dots.ts). A dot's field `store` has this whole ID.
//
// Each ID takes an entry in the version vector of every key that it writes, and those entries are limited. At the
// limit, a run reuses one of the key's earlier IDs. A run that was rolled back may have issued unknown counts under
// that ID, and a write with a lower count would be dropped. So before its first reuse, a run advances its count to the
// wall clock.

import { runLimits } from './limits.ts'
import type { Dot, StoreId, Vector } from './version.ts'

export interface Run {
  readonly id: string
  /** A random number in [0, 1) that selects which of a key's earlier IDs to reuse. */
  readonly draw: number
  /** True once this run has advanced the count to the wall clock. */
  hasSkipped: boolean
}

/** Completes the ID of a dot with a run: this one, or an earlier one if the key's version vector is full. */
export function withRun({ store: generationId, count }: Dot, run: Run, seen: Vector): Dot {
  const ownId = `${generationId}.${run.id}`
  if (seen.has(ownId) || hasRoom(seen, generationId)) return { store: ownId, count }

  const earlierIds = runsIn(seen, generationId).sort()
  const reusedId = earlierIds[Math.floor(run.draw * earlierIds.length)]
  if (reusedId === undefined) return { store: ownId, count }

  // Only a rolled-back run or a forged version can have reached this count under the reused ID.
  const isTaken = (seen.get(reusedId) ?? 0) >= count
  return { store: isTaken ? ownId : reusedId, count }
}

/** The IDs in a key's version vector that begin with `generationId`, which has the form `STORE~GENERATION`. */
function runsIn(seen: Vector, generationId: StoreId): StoreId[] {
  return [...seen.keys()].filter((id) => id.startsWith(`${generationId}.`))
}

/** True if a key's version vector can take the ID of another run of this generation. */
export function hasRoom(seen: Vector, generationId: StoreId): boolean {
  if (seen.size >= runLimits.idsMax) return false

  // A vector this small cannot have too many runs, which saves counting them.
  if (seen.size < runLimits.ownIdsMax) return true
  return runsIn(seen, generationId).length < runLimits.ownIdsMax
}
