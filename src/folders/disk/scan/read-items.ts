// Reads what is at changed paths, and describes it as items of the folder. Blocks go to the caller's writer; nothing
// here changes the folder's content. In a lean folder, which is kept only as files, the blocks with a file's bytes are
// normally not stored.
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { AddRun } from '../../../content/files/add/add-file.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { type Part, partOf, symlinkBlock } from '../../../content/files/unixfs/unixfs.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { folderLimits } from '../../limits.ts'
import type { FolderMode, FolderState, Item, Loss } from '../../types.ts'
import { type Content, hasSameBytes, itemOf } from '../decide.ts'
import type { Inspected } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { diskLimits } from '../limits.ts'
import type { Reports } from '../reports.ts'
import type { Databases } from '../sqlite/databases.ts'
import { hasDatabaseSize } from '../sqlite/journals.ts'
import type { Storage } from '../storage.ts'
import type { Origins } from './origins.ts'

interface ReadingDeps {
  files: UserFiles
  root: Root
  storage: Storage
  databases: Databases
  origins: Origins
  reports: Reports
  clock: Clock
  state: Pick<FolderState, 'admitEarlyDates'>
  mode: FolderMode
}

export interface Read {
  inspected: Inspected
  /** The item at the path; undefined if the path is vacant or has a special file. */
  item: Item | undefined
  /** The attributes that the folder cannot represent. */
  unsent: readonly Loss[]
}

/** Errors which show that a path changed while it was read. */
const changedCodes = ['FILE_CHANGED', 'NOT_FOUND_PATH', 'SPECIAL_FILE', 'TARGET_EXISTS']
const unreadableCodes = ['PERMISSION', 'DISK_FAILED', 'FILE_IN_USE']

/**
 * Reads the paths. `busy` lists those that changed meanwhile or are locked databases. Unreadable paths are reported,
 * and are in neither list.
 */
export async function readChanged(
  deps: ReadingDeps,
  all: readonly Inspected[],
  { writer, signal }: Abortable & { writer: BlockWriter },
): Promise<{ read: Read[]; busy: string[] }> {
  const { problems } = deps.reports
  const read: Read[] = []
  const { changed, busy } = await withoutTransactions(deps, all)

  await using lanes = new Lanes(limits.filesInFlightMax, { signal })
  const options = { profile: defaultProfile, signal: lanes.signal }
  const defaultRun = new AddRun(deps.storage.writerFor(writer), options)
  const copyingRun = new AddRun(writer, options)
  const smallContents = await addSmall(deps, defaultRun, changed)

  const readOne = async (inspected: Inspected, diskStat: FileStat): Promise<void> => {
    const { path } = inspected
    // Copy databases with a log, and ignore files, into the store even in a lean folder. No file on disk has the bytes
    // of a database merged with its log, and the shared ignore rules must survive an edit of their file.
    const mustCopy = diskStat.journal !== undefined || ruleFileNames.includes(path)
    const run = mustCopy ? copyingRun : defaultRun

    try {
      let content: Content | undefined
      if (diskStat.kind !== 'folder')
        content = smallContents.get(path) ?? (await readContent(deps, run, inspected, diskStat))

      read.push(await describe(deps, inspected, diskStat, content))
      if (content) problems.delete(path)
    } catch (error) {
      const code = codeOf(error) ?? ''
      if (changedCodes.includes(code)) busy.push(path)
      else if (unreadableCodes.includes(code)) problems.set(path, whyUnreadable(diskStat, error))
      else throw error
    }
  }

  for (const inspected of changed) {
    const { diskStat } = inspected
    if (!diskStat || diskStat.kind === 'other') read.push({ inspected, item: undefined, unsent: [] })
    else await lanes.start(() => readOne(inspected, diskStat))
  }
  await lanes.idle()

  return { read: await withEarlyDates(deps, read, { signal }), busy }
}

function whyUnreadable({ isPlaceholder }: FileStat, error: unknown): string {
  const why = sentenceOf(error)
  return isPlaceholder ? `it could not be downloaded from its cloud: ${why}` : why
}

/**
 * Handles files that are dated before 1970. The folder admits such dates only if every member's version of potluck can
 * store them. Until then the files are shared with the time 0, and a later scan shares their real dates.
 */
async function withEarlyDates({ state, mode }: ReadingDeps, all: Read[], options: Abortable): Promise<Read[]> {
  // An item keeps its shared time while the file is unchanged, so the item may have 0 where the disk has an early date.
  const isEarly = ({ inspected, item }: Read): boolean =>
    item?.type === 'file' && item.mtimeMs <= 0 && inspected.diskStat!.mtimeMs < 0
  if (mode === 'receive' || !all.some(isEarly)) return all

  const isAdmitted = (await state.admitEarlyDates?.(options)) ?? true
  return all.map((read) => {
    const { inspected, item, unsent } = read
    if (item?.type !== 'file' || !isEarly(read)) return read
    if (!isAdmitted) return { ...read, item: { ...item, mtimeMs: 0 }, unsent: ['early date', ...unsent] }

    const wasSharedWithoutDate = item.mtimeMs === 0
    const mtimeMs = wasSharedWithoutDate ? inspected.diskStat!.mtimeMs : item.mtimeMs
    return { ...read, item: { ...item, mtimeMs } }
  })
}

/** True if a locked database changed so recently that it is worth waiting for its transaction to end. */
export function mayCommitSoon({ diskStat }: Pick<Inspected, 'diskStat'>, clock: Clock): boolean {
  return Math.abs(clock.nowMs() - diskStat!.changedMs) < diskLimits.databaseLockWaitMs
}

/**
 * Filters out the databases that SQLite is writing. They are `busy`, and so polled, since a commit releases its lock
 * without an event. After `databaseLockWaitMs` they are reported as a problem instead.
 */
async function withoutTransactions(
  { databases, reports, clock }: ReadingDeps,
  all: readonly Inspected[],
): Promise<{ changed: Inspected[]; busy: string[] }> {
  // A journal is "hot" while its transaction is open.
  const hot = all.filter(({ journals }) => journals.isHot).map(({ path }) => path)
  const locked = new Set([...hot, ...(await databases.inTransaction(all))])

  const busy: string[] = []
  for (const { path, diskStat } of all.filter(({ path }) => locked.has(path))) {
    if (mayCommitSoon({ diskStat }, clock)) busy.push(path)
    else
      reports.problems.set(
        path,
        'the database may be in the middle of a transaction; it is shared once its program releases the lock',
      )
  }

  return { changed: all.filter(({ path }) => !locked.has(path)), busy }
}

async function describe(
  { files, root, origins }: ReadingDeps,
  inspected: Inspected,
  diskStat: FileStat,
  content: Content | undefined,
): Promise<Read> {
  const { path, volume } = inspected
  const place = root.at(path)

  // Find the item's previous index entry, even if it was renamed, because that has the attributes that this disk cannot
  // store. A file is recognized by its content. A directory is recognized by the names in it, which matters only on a
  // disk without permission bits (`modes`).
  let childNames: string[] = []
  if (!content && !volume.modes) {
    const listing = await files.list(place).catch(() => ({ names: [] }))
    childNames = listing.names
  }
  const previousEntry = origins.of(inspected, diskStat, content ?? childNames)
  const item = itemOf(previousEntry, diskStat, content, volume)

  // Directories inherit the setgid bit, so only the topmost one is reported.
  if (diskStat.kind === 'folder' && inspected.parent?.unsent?.includes('special mode'))
    return { inspected, item, unsent: [] }

  const unsent: Loss[] = [...(diskStat.unsent ?? [])]
  if (diskStat.kind === 'file' && (await files.hasExtendedAttributes(place))) unsent.push('local attributes')
  return { inspected, item, unsent }
}

/** Reads small files in batches, and returns their contents by path. The caller reads any omitted file by itself. */
async function addSmall(deps: ReadingDeps, run: AddRun, changed: readonly Inspected[]): Promise<Map<string, Content>> {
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

async function readContent(deps: ReadingDeps, run: AddRun, inspected: Inspected, diskStat: FileStat): Promise<Content> {
  const { files, root, databases } = deps
  if (diskStat.kind === 'file')
    return movedContent(deps, inspected) ?? contentOf(await databases.add(run, inspected.path, diskStat))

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
