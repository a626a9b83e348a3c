// Keeps files ignored when their rule no longer matches them, because their directory was moved on this machine or the
// rule was updated ahead of a move.
//
// ignore/keeper.ts makes the decisions, and keeps the list of such "moved paths". This module connects it to a local
// directory and its index, which has the last known state of each path.

import { codeOf } from '../../../base/errors.ts'
import { sha256 } from '../../../core/block.ts'
import type { Table } from '../../../core/ports.ts'
import { IgnoreKeeper, type LocalTree } from '../../ignore/keeper.ts'
import type { Ignores } from '../../ignore/left-out.ts'
import type { MovedPath } from '../../ignore/moved-paths.ts'
import type { RecordName, RecordStorage } from '../../ignore/records.ts'
import { ignoreRecordKey } from '../../ignore/records.ts'
import type { FolderState } from '../../types.ts'
import { pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { closedIndex, type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import type { Spellings } from '../unicode/spellings.ts'

interface TreeDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  spellings: Spellings
  state: Pick<FolderState, 'traceDirectories'>
  table: Table
}

interface Deps extends TreeDeps {
  keeper: IgnoreKeeper
  ignores: Ignores
}

/** The old entries of renamed paths, by their new paths. */
export type Renamed = ReadonlyMap<string, { entry: IndexEntry }>

/**
 * Loads the moved ignored paths. They are stored with `closedIndex`, to survive closing, moving or converting the
 * folder.
 */
export function openKeeper({ table, index }: TreeDeps, folderId: string): IgnoreKeeper {
  const keyOf = (name: RecordName): string => ignoreRecordKey(folderId, name)
  const storage: RecordStorage = {
    read: (name) => table.get(keyOf(name)),
    write: (records) => table.write(records.map(([name, value]) => ({ put: keyOf(name), value }))),
    // The index notes that there are records, so that their loss is noticed.
    marker: {
      get isSet() {
        return index.hasIgnoreRecords || closedIndex(table, folderId).hasIgnoreRecords
      },
      set: () => index.write([{ hasIgnoreRecords: true }]),
    },
  }

  return new IgnoreKeeper(storage, (recorded, present) => lastRules(index, { recorded, present }))
}

/**
 * Finds the rules under which the disk was last processed, when the `recorded` ones have no checksum and may be wrong.
 * The index has the hash of the right rules, so this tries the likely texts against it. Undefined if none matches.
 */
function lastRules(index: FileIndex, { recorded, present }: { recorded: string; present: string }): string | undefined {
  if (recorded === present) return recorded

  // After an edit of an ignore file, the present rules include its earlier version, set off by a blank line.
  const candidates = [recorded, present, ...present.split('\n\n')]
  return candidates.find((rules) => hashOfRules(rules) === index.rules)
}

/** Only an entry that is part of the shared folder has a version tag. */
function isSharedEntry(entry: IndexEntry | undefined): boolean {
  return entry?.tag !== undefined
}

export function hashOfRules(text: string): string {
  return text === '' ? '' : Buffer.from(sha256(Buffer.from(text))).toString('base64url')
}

/** The keeper's view of the directory. Make one for each search, because it caches what the index has. */
export function localTree(deps: TreeDeps, folderId: string): LocalTree {
  const { files, index, root, table } = deps
  let sharedIdentities: Set<string> | undefined

  return {
    async list(directory) {
      const names = await namesIn(deps, directory)
      if (!names) return undefined

      const paths = names.map((name) => pathIn(directory, name))
      const notKnownFiles = paths.filter((path) => index.get(path)?.item.type !== 'file')
      const stats = await files.statAll(notKnownFiles.map((path) => root.at(path)))
      const directories = new Set(notKnownFiles.filter((_, at) => mayBeDirectory(stats[at])))

      return paths.map((path) => ({ path, isFolder: directories.has(path) }))
    },
    async isShared(path) {
      // After the folder was opened again or moved, its files are only in the closed index at first.
      const entry = index.get(path) ?? closedIndex(table, folderId).get(path)
      if (isSharedEntry(entry)) return true

      // Holding back a shared entry that has just been renamed would delete it on the other machines.
      const [diskStat] = await files.statAll([root.at(path)])
      if (!diskStat || diskStat instanceof Error || !hasIdentity(diskStat)) return false

      sharedIdentities ??= identitiesOfShared(index)
      return sharedIdentities.has(identityOf(diskStat))
    },
    // Where the directories that the rules name have been moved. Files there may have escaped their rule.
    async suspects({ directories }) {
      const moves = (await deps.state.traceDirectories?.(directories)) ?? []

      return moves.map(({ to }) => to).filter((path) => index.get(path))
    },
    // Throws if the disk is gone, since the listings would then have been wrongly empty.
    async confirm() {
      await root.require()
    },
  }
}

function identitiesOfShared(index: FileIndex): Set<string> {
  const shared = index.all().filter(isSharedEntry)
  return new Set(shared.map(({ stat }) => identityOf(stat)))
}

/** True if a fingerprint identifies an entry across renames. It starts with `-` if the disk has no stable inodes. */
export function hasIdentity({ fingerprint, isFingerprintWeak }: FileStat): boolean {
  return !isFingerprintWeak && !fingerprint.startsWith('-')
}

function identityOf({ kind, fingerprint, sizeBytes, mtimeMs }: FileStat): string {
  return kind === 'folder' ? fingerprint : `${fingerprint} ${sizeBytes} ${mtimeMs}`
}

function mayBeDirectory(stat: FileStat | Error | undefined): boolean {
  return stat instanceof Error || stat?.kind === 'folder'
}

/** The state of one call of `keepIgnored`. */
interface Search {
  renamed: Renamed
  /** The old paths of the directories to search, by their new paths. */
  directories: Map<string, string>
  /** The paths that must stay ignored although no rule matches them now. */
  newMovedPaths: MovedPath[]
  /** The earlier moved paths that no longer have their ignored entry. */
  vacated: Set<string>
}

/**
 * Keeps the ignored files of renamed directories ignored. With the rule `/old/key`, renaming `old` to `new`
 * adds `new/key` to the keeper's moved paths. True if that list has changed. Call it before sharing the renames.
 */
export async function keepIgnored(deps: Deps, renamed: Renamed): Promise<boolean> {
  const { index, keeper } = deps
  const { moved } = keeper
  if (!moved.mayApply || renamed.size === 0) return false

  const directories = await directoriesOf(deps, renamed)
  const search: Search = { renamed, directories, newMovedPaths: [], vacated: new Set() }
  const { newMovedPaths, vacated } = search

  // `searchUnshared` adds subdirectories to `directories`, so the loop visits them too.
  for (const [to, from] of directories) {
    const names = await namesIn(deps, to)
    if (!names) {
      await keeper.searchLater([to])
      continue
    }

    // Stop ignoring a path if the move has put a shared entry there in place of the ignored one.
    for (const name of names) {
      const path = pathIn(to, name)
      if (moved.has(path) && isSharedEntry(index.get(pathIn(from, name)))) vacated.add(path)
    }

    await searchUnshared(deps, { from, to, names }, search)
  }

  const shouldStay = ({ path }: MovedPath): boolean => !vacated.has(path)
  return await moved.update(newMovedPaths, shouldStay)
}

/** Examines those `names` in a renamed directory that are neither indexed files nor known to be renamed. */
async function searchUnshared(
  { files, root, index, keeper: { moved }, ignores }: Deps,
  { from, to, names }: { from: string; to: string; names: readonly string[] },
  { renamed, directories, newMovedPaths, vacated }: Search,
): Promise<void> {
  const mayBeUnshared = names.filter(
    (name) => !renamed.has(pathIn(to, name)) && index.get(pathIn(from, name))?.item.type !== 'file',
  )
  const stats = await files.statAll(mayBeUnshared.map((name) => root.at(pathIn(to, name))))

  for (const [at, name] of mayBeUnshared.entries()) {
    const oldPath = pathIn(from, name)
    const path = pathIn(to, name)
    const isFolder = mayBeDirectory(stats[at])
    if (moved.has(oldPath) && !(await root.has(oldPath))) vacated.add(oldPath)

    // `after` returns an entry for the list if the path was ignored before the move, and no rule matches it now.
    const movedPath = moved.after(oldPath, path, isFolder)
    if (movedPath) {
      newMovedPaths.push(movedPath)
    } else if (isFolder && !ignores(path, isFolder)) {
      // Search this subdirectory too. If it has only ignored files, the scan has left it out of `renamed`.
      directories.set(path, oldPath)
    }
  }
}

/** The names in a directory, as a scan spells them. None if it is missing, and undefined if it is unreadable. */
async function namesIn({ files, root, spellings }: TreeDeps, directory: string): Promise<string[] | undefined> {
  try {
    const { names } = await files.list(root.at(directory))
    return names.map((name) => spellings.listed(directory, name))
  } catch (error) {
    return codeOf(error) === 'NOT_FOUND_PATH' ? [] : undefined
  }
}

/** Maps renamed directories' new paths to their old ones. Without stable inodes, only their files reveal the move. */
async function directoriesOf({ files, index, root }: Deps, renamed: Renamed): Promise<Map<string, string>> {
  const directories = new Map<string, string>()
  const parents = new Map<string, string>()
  for (const [path, { entry }] of renamed) {
    if (entry.item.type === 'folder') directories.set(path, entry.path)
    if (nameOf(path) === nameOf(entry.path)) parents.set(parentOf(path), parentOf(entry.path))
  }

  // If `a/x` has become `b/x`, then `a` was probably renamed to `b`. The loop adds the parents of such directories to
  // `parents` in the same way, and so visits them too.
  for (const [to, from] of parents) {
    if (to === '' || from === '') continue

    const isKnown = directories.has(to) || index.get(to) !== undefined
    if (isKnown) continue

    // A directory whose old path still exists has not moved. A weak fingerprint is the exception, since the directory
    // there may then be a new one.
    const [stat] = await files.statAll([root.at(from)])
    const hasStayed = stat && !(stat instanceof Error) && !stat.isFingerprintWeak
    if (hasStayed) continue

    directories.set(to, from)
    if (nameOf(to) === nameOf(from)) parents.set(parentOf(to), parentOf(from))
  }
  return directories
}
