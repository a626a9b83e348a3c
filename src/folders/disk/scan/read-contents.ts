// Reads the contents of changed files and symbolic links into blocks, for read-items.ts.
import { chunksOf } from '../../../base/parallel.ts'
import type { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { type Part, partOf, symlinkBlock } from '../../../content/files/unixfs/unixfs.ts'
import { limits } from '../../../core/limits.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { folderLimits } from '../../limits.ts'
import { type Content, hasSameBytes } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { hasDatabaseSize } from '../sqlite/journals.ts'
import type { ReadingDeps } from './reading.ts'

/** Reads small files in batches, and returns their contents by path. The caller reads any omitted file by itself. */
export async function addSmall(
  deps: ReadingDeps,
  run: AddRun,
  changed: readonly Inspected[],
): Promise<Map<string, Content>> {
  const { files, root } = deps
  const isSmall = ({ path, diskStat, journals }: Inspected): boolean =>
    diskStat?.kind === 'file' &&
    !ruleFileNames.includes(path) &&
    diskStat.sizeBytes <= limits.inlineBytesMax &&
    journals.paths.length === 0

  const smallPaths = changed
    .filter((inspected) => isSmall(inspected) && !movedContent(deps, inspected))
    .map(({ path }) => path)

  const contents = new Map<string, Content>()
  const isWorthBatching = smallPaths.length > 1
  const batches = isWorthBatching ? chunksOf(smallPaths, folderLimits.editsAtOnce) : []
  for (const paths of batches) {
    const places = paths.map((path) => root.at(path))
    const parts = await files.addAll(run, places)
    for (const [at, part] of parts.entries()) {
      if (part) contents.set(paths[at]!, contentOf(part))
    }
  }

  // Drop possible databases that have changed since they were inspected, because a transaction may have begun.
  const possibleDatabases = changed.filter(({ path, diskStat }) => contents.has(path) && hasDatabaseSize(diskStat!))
  const latestStats = await files.statAll(possibleDatabases.map(({ path }) => root.at(path)))
  for (const [at, { path, diskStat }] of possibleDatabases.entries()) {
    const stat = latestStats[at]
    if (!stat || stat instanceof Error || !hasSameBytes(diskStat!, stat)) contents.delete(path)
  }

  return contents
}

export async function readContent(
  deps: ReadingDeps,
  run: AddRun,
  inspected: Inspected,
  diskStat: FileStat,
): Promise<Content> {
  const { files, root, databases } = deps
  if (diskStat.kind === 'file') {
    // `databases.add` takes any file. For a database, it includes the commits in the write-ahead log.
    return movedContent(deps, inspected) ?? contentOf(await databases.add(run, inspected.path, diskStat))
  }

  const target = await files.readLink(root.at(inspected.path))
  const block = symlinkBlock(defaultProfile, target)
  await run.put(block)
  return { cid: block.cid, dagBytes: partOf(block, 0).tsize, sizeBytes: target.byteLength }
}

/** The content of a file that need not be read, because only a directory above it was renamed. */
function movedContent({ origins, storage }: ReadingDeps, inspected: Inspected): Content | undefined {
  const moved = origins.unchanged(inspected)?.item
  if (moved?.type !== 'file' || !storage.hasContent(moved.cid)) return undefined
  return { cid: moved.cid, sizeBytes: moved.sizeBytes, dagBytes: moved.dagBytes }
}

export function contentOf({ cid, tsize, sizeBytes }: Part): Content {
  return { cid, dagBytes: tsize, sizeBytes }
}
