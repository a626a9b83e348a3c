// Looks up many paths of a folder's map together, so that each directory on the way is read only once.
import type { RelatedRows } from './related.ts'
import type { Shown } from './shown.ts'
import type { Directory } from './types.ts'

/** A path to look up, and the names that it consists of. */
interface SoughtPath {
  path: string
  names: string[]
}

/** Adds the items at the `sought` paths to `found`. The first `level` names of each path lead to `directory`. */
export async function findShown(
  related: RelatedRows,
  directory: Directory | undefined,
  sought: SoughtPath[],
  level: number,
  found: Map<string, Shown>,
): Promise<void> {
  if (!directory) return

  const pathsByName = Map.groupBy(sought, ({ names }) => names[level]!)
  const items = await related.shown(directory, pathsByName.keys())
  const shownByName = new Map(items.map((shown) => [shown.name, shown]))

  for (const [name, paths] of pathsByName) {
    const shown = shownByName.get(name)
    if (!shown) continue

    const deeper: SoughtPath[] = []
    for (const candidate of paths) {
      const endsHere = candidate.names.length === level + 1
      if (endsHere) found.set(candidate.path, shown)
      else deeper.push(candidate)
    }
    if (deeper.length > 0) await findShown(related, shown.below, deeper, level + 1, found)
  }
}
