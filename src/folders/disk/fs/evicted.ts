// Recognizes files and directories that iCloud has evicted, that is, replaced with a stub. They were not deleted, and
// writing them could replace content that only iCloud has.
import { platform } from '../../../base/platform.ts'
import { stubOf } from '../../../content/files/system/placeholders.ts'
import type { Inaccessible, Inspected, InspectorDeps } from './inspected.ts'

/** Replaces each of the `results` whose path is vacant and has a stub by an `Inaccessible`. */
export async function markEvicted(
  { files, root, index }: Pick<InspectorDeps, 'files' | 'root' | 'index'>,
  results: (Inspected | Inaccessible)[],
  batchSize: number,
): Promise<void> {
  const vacant = pathsWhere(results, ({ diskStat, parent }) => !diskStat && parent !== undefined)

  while (vacant.length > 0) {
    const batch = vacant.splice(-batchSize)
    const stubs = await files.statAll(batch.map(({ path }) => root.at(stubOf(path))))

    for (const [at, { position, path }] of batch.entries()) {
      const stub = stubs[at]
      if (stub instanceof Error || stub?.kind !== 'file') continue

      // Except on a Mac, ignore a stub that was received from another machine: potluck 0.4 shared stubs as ordinary
      // files. On a Mac, such a stub could also be iCloud's own.
      if (platform.name !== 'darwin' && index.get(stubOf(path))?.receivedAtMs !== undefined) continue

      const why = `'${path}' is only in iCloud, and is updated once you download it`
      results[position] = { path, why, isEvicted: true }
    }
  }
}

/** The paths of the accessible results that match, with their positions in `results`. */
export function pathsWhere(
  results: readonly (Inspected | Inaccessible)[],
  matches: (inspected: Inspected) => boolean,
): { position: number; path: string }[] {
  const found: { position: number; path: string }[] = []
  for (const [position, result] of results.entries()) {
    if ('why' in result) continue
    if (matches(result)) found.push({ position, path: result.path })
  }
  return found
}
