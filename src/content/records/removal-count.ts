// Counts how often a key has been removed, so that a reader who saw neither the removal nor the writes around it can
// tell a later value from a changed one. The count is an entry of the version vector under an ID that no store has. Every
// release merges such an entry and hands it on to later writes. It is forgotten with the record. Pure.
import type { Version } from './version.ts'

const counterId = '#removals'

export function removalsIn({ seen }: Pick<Version, 'seen'>): number {
  return seen.get(counterId) ?? 0
}

/** The context for a removal of this version. */
export function withRemoval(version: Version): Version {
  return { ...version, seen: new Map(version.seen).set(counterId, removalsIn(version) + 1) }
}
