// Indexes the queued changes that reached the disk just before a crash. Only the queue shows that the user did not make
// them, and the next remote change of a path replaces its queued one. So this runs before anything is scanned or queued.
// aside-recovery.ts does the same for deleted files.
import type { Abortable } from '../../../base/abort.ts'
import { logged, useFallback } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import type { Item, Wanted } from '../../types.ts'
import { hasSameBytes, hasSizeAndTimeOf, itemOf, ownersMode, unappliedOf } from '../decide.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { pathIn, statsAtOnce } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { maybeWritten } from '../holds/bit-rot.ts'
import { type IndexEntry, parentOf } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import { readContent } from '../scan/read-contents.ts'
import type { ReadingDeps } from '../scan/reading.ts'

type Deps = DiskParts & ReadingDeps

/** Call it under the `turns` lock. The changes stay queued, and the puller finds their paths up to date. */
export async function recoverQueue(deps: Deps, { signal }: Abortable): Promise<void> {
  const { index, inspector, held, files, root, storage, log } = deps

  for (const queued of chunksOf(index.queuedWrites(), statsAtOnce)) {
    const inspections = await inspector.at(queued.map(({ path }) => path))

    const entries: IndexEntry[] = []
    for (const [at, inspected] of inspections.entries()) {
      if (isInaccessible(inspected) || held.has(inspected.path)) continue

      // The scan reports a path that cannot be read.
      const entry = await entryIfApplied(deps, inspected, queued[at]!, { signal }).catch(useFallback)
      if (entry) entries.push(entry)
    }
    signal?.throwIfAborted()
    if (entries.length === 0) continue

    for (const directory of new Set(entries.map(({ path }) => parentOf(path))))
      await files.sync(root.at(directory)).catch(logged(log, 'flush a directory to its disk'))
    await storage.record(entries.map(({ path, item, stat }) => storage.at(path, item, stat)))
    await index.write(entries.map((entry) => ({ entry })))
  }
}

async function entryIfApplied(
  deps: Deps,
  inspected: Inspected,
  { path, item, tag }: Wanted,
  { signal }: Abortable,
): Promise<IndexEntry | undefined> {
  const { entry, diskStat, isMount, volume } = inspected
  if (!item || diskStat?.kind !== item.type || entry?.tag === tag) return undefined

  const receivedAtMs = deps.clock.nowMs()
  if (item.type === 'folder') {
    if (entry?.item.type === 'folder')
      return hasGotModeOf(item, entry, diskStat) ? { ...entry, tag, item, stat: diskStat } : undefined
    if (!(await hasOnlyQueuedDirectories(deps, path))) return undefined

    // Like any directory that was made as a parent, it gets its version and mode when its change is applied.
    const made = itemOf(undefined, diskStat, undefined, volume)
    return { path, tag: undefined, item: made, stat: diskStat, isMount, receivedAtMs }
  }

  // The placer replaces a directory only after its contents have left the index.
  if (!deps.index.in(path).next().done) return undefined

  // A file gets its mode before its time. The puller does the rest.
  const isHalfDone = item.type === 'file' && !hasSizeAndTimeOf(item, diskStat, volume)
  if (entry && isHalfDone && hasGotModeOf(item, entry, diskStat)) return { ...entry, stat: maybeWritten(diskStat) }

  const losses = unappliedOf(item, diskStat, volume)
  if (losses.length > 0 || !hasSizeAndTimeOf(item, diskStat, volume)) return undefined

  const run = new AddRun(discardingWriter, { profile: defaultProfile, signal })
  const { cid } = await readContent(deps, run, inspected, diskStat)
  if (!cid.equals(item.cid)) return undefined

  // The mark makes the scan read the file too, which stores any blocks that are missing.
  return { path, tag, item, stat: maybeWritten(diskStat), isMount, receivedAtMs }
}

function hasGotModeOf(item: Exclude<Item, { type: 'link' }>, { stat }: IndexEntry, diskStat: FileStat): boolean {
  return hasSameBytes(stat, diskStat) && diskStat.mode !== stat.mode && diskStat.mode === ownersMode(item)
}

/** No file is placed in a directory that the puller has made and not yet indexed. */
async function hasOnlyQueuedDirectories({ inspector, index }: Deps, directory: string): Promise<boolean> {
  const { names } = await inspector.list(directory)
  return names.every((name) => isTemporary(name) || index.wanted(pathIn(directory, name))?.item?.type === 'folder')
}
