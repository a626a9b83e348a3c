// Reads the contents of changed files and symbolic links into blocks, for read-items.ts. A content is returned only if
// its path still has the inspected stat afterwards, so that the two are one observation.
import { chunksOf } from '../../../base/parallel.ts'
import type { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { type Part, partOf, symlinkBlock } from '../../../content/files/unixfs/unixfs.ts'
import { limits } from '../../../core/limits.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { folderLimits } from '../../limits.ts'
import type { Content } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { wasReadAsInspected } from '../holds/bit-rot.ts'
import { changedWhileRead } from '../sqlite/databases.ts'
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

  const small = changed.filter((inspected) => isSmall(inspected) && !movedContent(deps, inspected))

  const contents = new Map<string, Content>()
  const isWorthBatching = small.length > 1
  const batches = isWorthBatching ? chunksOf(small, folderLimits.editsAtOnce) : []
  for (const batch of batches) {
    const places = batch.map(({ path }) => root.at(path))
    const parts = await files.addAll(run, places)
    const statsAfter = await files.statAll(places)

    for (const [at, inspected] of batch.entries()) {
      const part = parts[at]
      if (part && wasReadAsInspected(inspected, statsAfter[at])) contents.set(inspected.path, contentOf(part))
    }
  }

  return contents
}

/** Throws FILE_CHANGED if the path has changed since it was inspected, and read errors. */
export async function readContent(
  deps: ReadingDeps,
  run: AddRun,
  inspected: Inspected,
  diskStat: FileStat,
): Promise<Content> {
  const { files, root, databases } = deps
  const moved = movedContent(deps, inspected)
  if (moved) return moved

  // `databases.add` takes any file. For a database, it includes the commits in the write-ahead log.
  const place = root.at(inspected.path)
  const content =
    diskStat.kind === 'file'
      ? contentOf(await databases.add(run, inspected.path, diskStat))
      : await addLink(run, await files.readLink(place))

  if (!wasReadAsInspected(inspected, await files.stat(place))) throw changedWhileRead(place)
  return content
}

async function addLink(run: AddRun, target: Uint8Array): Promise<Content> {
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
