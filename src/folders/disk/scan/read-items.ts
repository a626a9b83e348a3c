// Reads what is at changed paths, and describes it as items of the folder. Blocks go to the caller's writer; nothing
// here changes the folder's content. In a lean folder, which is kept only as files, the blocks with a file's bytes are
// normally not stored.
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import type { Loss } from '../../types.ts'
import { type Content, itemOf } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { diskLimits } from '../limits.ts'
import { withEarlyDates } from './early-dates.ts'
import { addSmall, readContent } from './read-contents.ts'
import type { Read, ReadingDeps } from './reading.ts'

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
  // In a lean folder, `defaultRun` drops the blocks with a file's bytes. `copyingRun` always stores them.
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
      // Reading a file or link shows that it is readable again. For a directory, only walk.ts can tell.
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
  const isDirectory = !content
  if (isDirectory && !volume.modes) {
    const listing = await files.list(place).catch(() => ({ names: [] }))
    childNames = listing.names
  }
  const identity = content ?? childNames
  const previousEntry = origins.of(inspected, diskStat, identity)
  const item = itemOf(previousEntry, diskStat, content, volume)

  // Directories inherit the setgid bit, so only the topmost one is reported.
  if (diskStat.kind === 'folder' && inspected.parent?.unsent?.includes('special mode'))
    return { inspected, item, unsent: [] }

  const unsent: Loss[] = [...(diskStat.unsent ?? [])]
  if (diskStat.kind === 'file' && (await files.hasExtendedAttributes(place))) unsent.push('local attributes')
  return { inspected, item, unsent }
}
