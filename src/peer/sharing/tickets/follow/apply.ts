// Applies downloaded (*staged*) changes to a followed directory: one that this machine, the *follower*, keeps equal to
// a link of another person, the *owner*. It only moves files, and never over another one:
// - A file that is potluck's (ownership.ts) goes to the trash, which keeps it for 30 days, unless it was renamed.
// - Anything else is the follower's own. It stays, under a new name if the owner's version needs its place.
import { rm } from 'node:fs/promises'
import { dirname, join, parse } from 'node:path'
import { useFallback } from '../../../../base/failures.ts'
import { FilesError } from '../../../../content/files/errors.ts'
import {
  describe,
  makeFolder,
  makeFolders,
  markAt,
  moveNew,
  readFolder,
  remove,
  removeFolder,
  syncPath,
} from '../../../../content/files/system/disk.ts'
import { ownMarkAt } from '../../../../content/files/write/own-file.ts'
import { followDirectory } from '../../../../content/files/write/temporary.ts'
import { clearParking, parkSources } from './moves.ts'
import type { Change, Versions } from './plan.ts'
import { stagedNameOf, stagingOf } from './stage.ts'

const trashOf = (top: string): string => join(top, followDirectory, 'trash')

/** A name is cut to this many characters before it gets a suffix, so that it fits in 255 bytes. */
const stemCharactersMax = 50
const extensionCharactersMax = 10

/**
 * Returns the new paths of the follower's files that were renamed. After a failure it applies the other changes, and
 * then throws.
 */
export async function applyChanges(versions: Versions, changes: readonly Change[], nowMs: number): Promise<string[]> {
  const { top, signal } = versions
  const trash = join(trashOf(top), new Date(nowMs).toISOString().replaceAll(':', '_'))
  const setAside: string[] = []
  const failures: unknown[] = []
  const parked = await parkSources(versions, changes, nowMs)

  for (const change of changes) {
    signal.throwIfAborted()
    try {
      await requireRealParents(top, change.names)
      if (change.source && !parked.has(change))
        throw new FilesError('FILE_CHANGED', `'${change.source.path}' was changed while it was being moved`)

      const path = join(top, ...change.names)
      const staged = parked.get(change) ?? join(stagingOf(top), stagedNameOf(change))
      const place = () => (change.isBareDirectory ? ensureDirectory(path) : moveNew(staged, path))
      if (change.isRestoration) {
        // If the path is taken again, a program was only saving the file.
        await place()
        continue
      }

      await removeOwnersVersion(versions, change, trash)
      // What still takes the path belongs to the follower, so rename it and try again.
      while (change.after && !(await place())) setAside.push(await renameAsOwn(path))
    } catch (error) {
      failures.push(error)
    }
  }
  if (failures.length > 0) throw failures[0]

  // Make the changes durable. The caller will record the new version, and never look at these paths again.
  const parents = new Set(changes.map(({ names }) => dirname(join(top, ...names))))
  for (const directory of parents) {
    // A file may have replaced one of its parents.
    const stats = await describe(directory).catch(useFallback)
    if (stats?.isDirectory()) await syncPath(directory)
  }

  await versions.edits.noteApplied(versions, changes, nowMs)
  await clearParking(top, trash)
  await rm(stagingOf(top), { recursive: true, force: true })
  return setAside
}

/** On a disk that ignores case, an earlier change may have put a symbolic link in the place of a parent. */
async function requireRealParents(top: string, names: readonly string[]): Promise<void> {
  for (let depth = 1; depth < names.length; depth++) {
    const parent = join(top, ...names.slice(0, depth))
    if (!(await describe(parent))?.isDirectory())
      throw new FilesError('FILE_CHANGED', `'${parent}' is no longer a directory`)
  }
}

/** Removes an empty directory, or moves a file to the trash if it is potluck's. */
async function removeOwnersVersion(
  { top, stored, signal }: Versions,
  { names, before }: Change,
  trash: string,
): Promise<void> {
  const path = join(top, ...names)
  const found = markAt(path)
  if (!found) return
  if (found.isFolder) {
    await removeFolder(path)
    return
  }

  const claims = before.map((cid) => ({ cid }))
  const mark = await ownMarkAt(stored, path, claims, { signal })
  if (mark === undefined) return

  const trashPath = join(trash, ...names)
  await makeFolders(dirname(trashPath))
  if (markAt(path)?.mark === mark) await moveNew(path, trashPath)
}

/** False if something else takes the path. */
async function ensureDirectory(path: string): Promise<boolean> {
  return (await makeFolder(path)) || (await describe(path))?.isDirectory() === true
}

async function renameAsOwn(path: string): Promise<string> {
  const { dir, name, ext } = parse(path)
  const stem = [...name].slice(0, stemCharactersMax).join('')

  for (let number = 1; ; number++) {
    const suffix = number > 1 ? ` ${number}` : ''
    const newPath = join(dir, `${stem} (my version${suffix})${ext.slice(0, extensionCharactersMax)}`)
    if (await moveNew(path, newPath)) return newPath
  }
}

/** Deletes what went to the trash before this time, and not before `fromMs`. */
export async function emptyTrash(top: string, beforeMs: number, { fromMs = 0 } = {}): Promise<void> {
  const trash = trashOf(top)
  if (!(await describe(trash))?.isDirectory()) return

  for (const { name } of (await readFolder(trash)).entries) {
    const trashedMs = Date.parse(name.replaceAll('_', ':'))
    if (trashedMs >= fromMs && trashedMs < beforeMs) await removeUnedited(join(trash, name), trashedMs)
  }
}

/**
 * Keeps a file that was written after it went to the trash. It has an edit of the follower, for example from a program
 * that had it open.
 */
async function removeUnedited(path: string, trashedMs: number): Promise<void> {
  const stats = await describe(path)
  if (!stats) return

  if (stats.isDirectory()) {
    for (const { name } of (await readFolder(path)).entries) await removeUnedited(join(path, name), trashedMs)
    await removeFolder(path)
    return
  }

  const isUnedited = Math.floor(stats.mtimeMs) <= trashedMs
  if (isUnedited) await remove(path)
}
