// Keeps a file ignored when a move separates it from its ignore rule. Suppose that the rule `/old/key` ignores a file:
// - If `old` is renamed to `new` here, no rule matches `new/key`.
// - If another machine renames it and changes the rule to `/new/key`, the rule may arrive first. Until the rename
//   follows, no rule matches `old/key`.
//
// ignore/keeper.ts lists such paths in `keeper.moved`, and they stay ignored. This module connects it to a local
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
import { closedIndex, type FileIndex, type IndexEntry } from '../index/file-index.ts'
import type { Spellings } from '../unicode/spellings.ts'
import { renamedDirectories } from './renamed-directories.ts'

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
 * Opens the keeper of a folder. Its data is stored beside the *closed index*, the index that the folder had when it was
 * last closed, so that it survives closing, moving or converting the folder.
 */
export function openKeeper({ table, index }: TreeDeps, folderId: string): IgnoreKeeper {
  const keyOf = (name: RecordName): string => ignoreRecordKey(folderId, name)
  const storage: RecordStorage = {
    read: (name) => table.get(keyOf(name)),
    write: (records) => table.write(records.map(([name, value]) => ({ put: keyOf(name), value }))),
    // A flag in the index says that the keeper has stored data. Without it, lost data would look like a new folder.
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
 * Finds the ignore rules of the last run, if their `recorded` text has no checksum (as before potluck 0.6.0) and so may
 * be wrong. The index has the hash of the right text, so this tries likely texts against it. Undefined if none matches.
 */
function lastRules(index: FileIndex, { recorded, present }: { recorded: string; present: string }): string | undefined {
  if (recorded === present) return recorded

  // `present` joins the ignore files of the disk and of the shared folder with blank lines. If a file was edited in
  // only one of these places, the other still has its earlier text.
  const presentFiles = present.split('\n\n')
  const candidates = [recorded, present, ...presentFiles]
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

      // The path may be a shared entry that has just been renamed. Ignoring it would delete it on the other machines.
      const [diskStat] = await files.statAll([root.at(path)])
      if (!diskStat || diskStat instanceof Error || !hasIdentity(diskStat)) return false

      sharedIdentities ??= identitiesOfShared(index)
      return sharedIdentities.has(identityOf(diskStat))
    },
    // Returns the present paths of the directories that the rules name. Files there may have escaped their rule.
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
  /** The paths to drop from `keeper.moved`, because the ignored file is no longer there. */
  obsoletePaths: Set<string>
}

/**
 * Keeps the ignored files of renamed directories ignored. With the rule `/old/key`, renaming `old` to `new`
 * adds `new/key` to the keeper's moved paths. True if that list has changed. Call it before sharing the renames.
 */
export async function keepIgnored(deps: Deps, renamed: Renamed): Promise<boolean> {
  const { index, keeper } = deps
  const { moved } = keeper
  // `mayApply` is false if all rules match by name alone, so that a file matches them in any directory.
  if (!moved.mayApply || renamed.size === 0) return false

  const directories = await renamedDirectories(deps, renamed)
  const search: Search = { renamed, directories, newMovedPaths: [], obsoletePaths: new Set() }
  const { newMovedPaths, obsoletePaths } = search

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
      const oldPath = pathIn(from, name)
      if (moved.has(path) && isSharedEntry(index.get(oldPath))) obsoletePaths.add(path)
    }

    await searchUnshared(deps, { from, to, names }, search)
  }

  const shouldStay = ({ path }: MovedPath): boolean => !obsoletePaths.has(path)
  return await moved.update(newMovedPaths, shouldStay)
}

/** Examines those `names` in a renamed directory that are neither indexed files nor known to be renamed. */
async function searchUnshared(
  { files, root, index, keeper: { moved }, ignores }: Deps,
  { from, to, names }: { from: string; to: string; names: readonly string[] },
  { renamed, directories, newMovedPaths, obsoletePaths }: Search,
): Promise<void> {
  const mayBeUnshared = names.filter(
    (name) => !renamed.has(pathIn(to, name)) && index.get(pathIn(from, name))?.item.type !== 'file',
  )
  const stats = await files.statAll(mayBeUnshared.map((name) => root.at(pathIn(to, name))))

  for (const [at, name] of mayBeUnshared.entries()) {
    const oldPath = pathIn(from, name)
    const path = pathIn(to, name)
    const isFolder = mayBeDirectory(stats[at])
    if (moved.has(oldPath) && !(await root.has(oldPath))) obsoletePaths.add(oldPath)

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
