// Compares a directory's content with what is on the disk before anything is written, so that a refusal leaves the disk
// as it was. It visits only the names that both have. The writer checks each path again, since the disk may change.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { codecs } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import type { Tree } from '../read/diff.ts'
import { type ContentType, linksIn } from '../read/list.ts'
import { describe, readFolder } from '../system/disk.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'
import { directoryBlocked, isOnDisk, requireOverwritable, typeOf } from './already-there.ts'
import { joinNormalized } from './names.ts'
import { isGuestState, isTemporary } from './temporary.ts'

interface ClashOptions extends Abortable {
  /** Also refuse an entry on the disk that the content lacks. */
  exclusive?: boolean | undefined
  /** Files and links may be replaced, so their content is not compared. */
  overwrite?: boolean | undefined
  /** An entry of another type is no clash: the writer removes it, or reports it after it has written the rest. */
  delete?: boolean | undefined
}

/** Throws TARGET_EXISTS if the directory `path` has something that may not be replaced under a name to be written. */
export async function requireNoClash({ reader, root }: Tree, path: string, options: ClashOptions): Promise<void> {
  try {
    // The loop also visits the directories that it adds.
    const waiting = (await typeAt(reader, root, options)) === 'directory' ? [{ cid: root, path }] : []
    for (const directory of waiting) waiting.push(...(await compare(reader, directory, options)))
  } catch (error) {
    // What cannot be read or fetched is the writer's to report, after it has written the rest.
    const isRefusal = codeOf(error) === 'TARGET_EXISTS' || codeOf(error) === 'SPECIAL_FILE'
    if (isRefusal || options.exclusive || options.signal?.aborted) throw error
  }
}

/** Throws TARGET_EXISTS if `path` is a directory with entries other than potluck's own. */
export async function requireNoEntries(path: string): Promise<void> {
  if ((await namesIn(path)).size > 0) throw hasOtherEntries(path)
}

/** Compares one level, and returns the directories that both sides have. */
async function compare(
  reader: BlockReader,
  directory: { cid: CID; path: string },
  options: ClashOptions,
): Promise<{ cid: CID; path: string }[]> {
  const unmatched = await namesIn(directory.path)
  if (unmatched.size === 0) return []

  const common: { cid: CID; path: string }[] = []
  for await (const { name, cid } of linksIn(reader, await reader.get(directory.cid, options), options)) {
    // The path is built from a name that the disk has, so the content cannot lead outside the directory.
    if (!unmatched.delete(name)) continue

    const path = joinNormalized(directory.path, name)
    const stats = await describe(path)
    if (!stats) continue

    const type = await typeAt(reader, cid, options)
    if (options.delete && type !== typeOf(stats)) continue

    if (type === 'directory') {
      if (!stats.isDirectory()) throw directoryBlocked(path, stats)
      common.push({ cid, path })
      continue
    }

    const isSettled = options.overwrite && stats.isFile()
    if (!isSettled && !(await isOnDisk(reader, cid, path, options))) await requireOverwritable(path, stats, options)
  }

  if (options.exclusive && unmatched.size > 0) throw hasOtherEntries(directory.path)
  return common
}

async function typeAt(reader: BlockReader, cid: CID, options: Abortable): Promise<ContentType> {
  if (cid.code === codecs.raw) return 'file'

  const { type } = unixfsOf(await reader.get(cid, options))
  return type === 'shard' ? 'directory' : type
}

async function namesIn(path: string): Promise<Set<string>> {
  const stats = await describe(path)
  if (!stats || stats.isFile()) return new Set()

  const names = (await readFolder(path)).entries.map(({ name }) => name)
  return new Set(names.filter((name) => !isTemporary(name) && !isGuestState(name)))
}

function hasOtherEntries(path: string): FilesError {
  return new FilesError('TARGET_EXISTS', `'${path}' has other entries already; choose a new path`)
}
