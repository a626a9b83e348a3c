// The file system port of the sync engine; sim/folders/memory-files.ts simulates it. Calls take absolute paths and
// follow no symbolic links. `move` and `moveAll` never overwrite a file.

import { constants } from 'node:fs'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { onDisk, silentMs } from '../../../base/disk-calls.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { addFile } from '../../../content/files/add/add-file.ts'
import type { AddRun } from '../../../content/files/add/add-run.ts'
import { hasBirthTime } from '../../../content/files/system/birth-time.ts'
import { type Capabilities, probeCapabilities } from '../../../content/files/system/capabilities.ts'
import {
  type Attributes,
  closeFile,
  describe,
  describeOpen,
  makeFolder,
  makeLink,
  moveNew,
  openToRead,
  readAt,
  readFolder,
  readLink,
  readSmall,
  remove,
  removeFolder,
  rename,
  setAttributes,
  syncPath,
} from '../../../content/files/system/disk.ts'
import { exchangePaths } from '../../../content/files/system/exchange.ts'
import type { FileId } from '../../../content/files/system/file-id.ts'
import {
  hasExtendedAttributes,
  inheritAttributes,
  type LocalAttribute,
  readNote,
  writeNote,
} from '../../../content/files/system/local-attributes.ts'
import {
  addAll,
  type Described,
  describeAll,
  filesInUse,
  filesLockedBySqlite,
  moveAll,
  type SmallFile,
  writeAll,
} from '../../../content/files/system/many-files.ts'
import { mountInstanceOf, readMounts } from '../../../content/files/system/mounts.ts'
import { isPlaceholder, lacksBlocks } from '../../../content/files/system/placeholders.ts'
import { syncTogether } from '../../../content/files/system/sync-together.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { fillFrom } from '../../../content/files/write/fill.ts'
import { fillWhole, removeLeftovers } from '../../../content/files/write/temporary.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { fileTimeOf } from '../../map/dates.ts'
import type { Loss } from '../../types.ts'
import { type ChangeListener, type Watcher, watchTree } from './watch-tree.ts'

/** The metadata of a directory entry. */
export interface FileStat {
  kind: 'file' | 'link' | 'folder' | 'other'
  sizeBytes: number
  /** Permission bits. */
  mode: number
  /** The modification time, in whole milliseconds since 1970. */
  mtimeMs: number
  /**
   * Text by which a later scan recognizes the entry:
   * - For a file, its inode (if stable) and exact modification time.
   * - For a directory, its inode and its birth time or device, since other disks use the same inodes.
   * - Empty for the root of a file system that provides no identity.
   *
   * Inodes above 2^53 are rounded, to match existing indexes. `hasSameBytes` also compares the exact ones.
   */
  fingerprint: string
  /** The ctime, which a rename also updates and no program can set back. 0 for a directory. */
  changedMs: number
  /** In the index: the ctime, if a mark has taken its place in `changedMs` (holds/bit-rot.ts). */
  changedBeforeMarkMs?: number | undefined
  /** The device number of its file system. */
  device: number
  /** The inode number. It is only a hint, since not every disk keeps it stable. */
  inode?: FileId | undefined
  /** The birth time of a file, if available. Index entries written by older versions have none, or an upper bound. */
  bornMs?: number | undefined
  /** For a database, identifies the state of its write-ahead log. */
  journal?: string | undefined
  /** Set for a directory without a birth time, whose fingerprint is neither unique nor stable. Not stored. */
  isFingerprintWeak?: boolean
  /** The change time of a directory. Not stored. */
  directoryChangedMs?: number | undefined
  /** Its content is only in a cloud, and reading would download it. Not stored. */
  isPlaceholder?: boolean
  /** Attributes that the folder format cannot represent. Not stored. */
  unsent?: readonly Loss[] | undefined
}

/** The file's stat after a move. Undefined if the target existed, and null if the file vanished after the move. */
type MoveResult = FileStat | null | undefined

export interface OpenFile extends AsyncDisposable {
  /** Returns fewer than `length` bytes at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>
}

/** A file's content as local or remote blocks. */
export interface Content extends Abortable {
  reader: BlockReader
  cid: CID
}

export interface UserFiles {
  /** Probes a directory's file system. Afterwards, its files' fingerprints include inodes only if those are stable. */
  capabilities(folder: string, options: { mayWrite: boolean }): Promise<Capabilities>
  /** The mount points that the system lists, bind mounts included. */
  mountPoints(): Promise<{ has(path: string): boolean }>
  /** An ID that is constant while a device stays mounted, if the system provides one. */
  mountInstanceOf?(device: number): Promise<string | undefined>
  /** For how long the disk of a path has answered no call. */
  silentMs?(path: string): number
  /** Grows whenever this process reads from a device and not from a cache. */
  deviceReads?(): number
  /** The files that a program has locked or open for writing, as far as the system reports. */
  inUse(paths: string[]): Promise<ReadonlySet<string>>
  /** The files on which SQLite holds its exclusive lock, as far as the system reports. */
  lockedBySqlite(paths: string[]): Promise<ReadonlySet<string>>
  open(path: string): Promise<OpenFile>
  hasExtendedAttributes(path: string): Promise<boolean>
  /** An extended attribute as text; undefined where there is none. */
  note(path: string, name: string): Promise<string | undefined>
  /** Sets an extended attribute, or removes it if `text` is undefined. Does nothing on a disk without them. */
  setNote(path: string, name: string, text: string | undefined): Promise<void>
  /** Gives a new file the owner, group and extended attributes of an old one; returns those that could not be set. */
  inherit(from: string, to: string): Promise<LocalAttribute[]>
  /** Undefined if nothing is there. */
  stat(path: string): Promise<FileStat | undefined>
  /** `stat` for many paths. Errors are returned per path. */
  statAll(paths: string[]): Promise<(FileStat | undefined | Error)[]>
  /** The names in a directory, unordered. `misnamed` has printable forms of those that are not UTF-8. */
  list(folder: string): Promise<{ names: string[]; misnamed: string[] }>
  /** Reads a small file. Throws NOT_FOUND_PATH, and SPECIAL_FILE if it is too large or not a regular file. */
  read(path: string, mostBytes: number): Promise<Uint8Array>
  /** Adds the file's blocks. Throws FILE_CHANGED if it is being written. */
  add(run: AddRun, path: string): Promise<Part>
  /** `add` for many small files; undefined for one that must be added individually. */
  addAll(run: AddRun, paths: string[]): Promise<(Part | undefined)[]>
  readLink(path: string): Promise<Uint8Array>
  /**
   * Streams content to a temporary file beside `path`, syncs it unless `isSynced` is false, and calls `place`. The
   * temporary file is removed if `place` leaves it.
   */
  write(
    path: string,
    content: Content,
    attributes: Attributes & { isSynced?: boolean },
    place: (temporary: string) => Promise<void>,
  ): Promise<void>
  /**
   * `write` for many small files, without syncing. `place` gets a temporary path or an error for each, and must remove
   * unused files.
   */
  writeAll(files: readonly SmallFile[], place: (temporaries: (string | Error)[]) => Promise<void>): Promise<void>
  /** Throws TARGET_EXISTS. */
  makeLink(target: Uint8Array, path: string): Promise<void>
  /** False if the path exists. */
  makeFolder(path: string): Promise<boolean>
  /** False if the directory is not empty. */
  removeFolder(path: string): Promise<boolean>
  /** Moves a file or link; false if the target exists. */
  move(from: string, to: string): Promise<boolean>
  /** `move` for many files. Errors are returned per file. */
  moveAll(moves: { from: string; to: string }[]): Promise<(MoveResult | Error)[]>
  /** Renames atomically, to a path that no other program uses; false if that is on another file system. */
  rename(from: string, to: string): Promise<boolean>
  /**
   * Swaps what is at two paths of one local disk, atomically. False if that was not possible, and nothing has changed.
   */
  exchange(a: string, b: string): Promise<boolean>
  remove(path: string): Promise<void>
  setAttributes(path: string, attributes: Attributes): Promise<void>
  /** Makes a file, or the entries of a directory, durable. */
  sync(path: string): Promise<void>
  /** Makes the content of many files durable, faster than `sync` on each. */
  syncAll(paths: readonly string[]): Promise<void>
  /** Removes the temporary files that a dead process left in a directory. */
  removeLeftovers(folder: string): Promise<void>
  /**
   * Reports changed paths relative to the directory; undefined means that anything may have changed. Calls `fail` if
   * watching stops.
   */
  watch(folder: string, onChange: ChangeListener, fail: (error: Error) => void): Watcher
}

/** From this many paths on, `statAll` is worth a call to a worker thread. */
const manyPaths = 16

const errorOf = (error: unknown) => error as Error

function statOf(stats: Described, hasStableInode: boolean): FileStat {
  const { mode, size, mtimeMs, ctimeMs, ino, dev } = stats
  const kind = kinds.get(mode & constants.S_IFMT) ?? 'other'
  return {
    kind,
    // A directory's size and times change with its entries, which are checked separately.
    sizeBytes: kind === 'folder' ? 0 : size,
    mode: mode & 0o777,
    mtimeMs: fileTimeOf(mtimeMs),
    fingerprint: kind === 'folder' ? directoryFingerprint(stats) : fileFingerprint(stats, hasStableInode),
    changedMs: kind === 'folder' ? 0 : ctimeMs,
    device: dev,
    inode: ino,
    bornMs: kind === 'file' && hasBirthTime(stats) ? stats.birthtimeMs : undefined,
    directoryChangedMs: kind === 'folder' ? ctimeMs : undefined,
    isFingerprintWeak: kind === 'folder' && !hasBirthTime(stats),
    unsent: unsentOf(kind, stats),
  }
}

function unsentOf(kind: FileStat['kind'], { mode, nlink }: Described): Loss[] | undefined {
  const hasSpecialMode = (mode & 0o7000) !== 0
  if (kind === 'folder' && hasSpecialMode) return ['special mode']
  if (kind !== 'file') return undefined

  const unsent: Loss[] = []
  if (hasSpecialMode) unsent.push('special mode')
  if (nlink > 1) unsent.push('hard links')
  return unsent
}

function fileFingerprint({ ino, mtimeMs }: Described, hasStableInode: boolean): string {
  const inode = hasStableInode ? Number(ino) : '-'
  return `${inode} ${mtimeMs}`
}

function directoryFingerprint(stats: Described): string {
  const { birthtimeMs, dev } = stats
  const ino = Number(stats.ino)
  if (hasBirthTime(stats)) return `${ino} ${birthtimeMs}`

  // The root of every memory card has inode 1, so that inode identifies nothing and gives an empty fingerprint.
  return ino === 1 ? '' : `${ino} on ${dev}`
}

const kinds = new Map<number, FileStat['kind']>([
  [constants.S_IFREG, 'file'],
  [constants.S_IFDIR, 'folder'],
  [constants.S_IFLNK, 'link'],
])

export interface UserFilesDeps {
  random: Random
  /** Temporary files of downloads that will be resumed. */
  begun?: (() => ReadonlySet<string>) | undefined
}

export function userFiles({ random, begun: resumableDownloads }: UserFilesDeps): UserFiles {
  const unstableDevices = new Set<number>()
  const toFileStat = (stats: Described): FileStat => statOf(stats, !unstableDevices.has(stats.dev))

  return {
    async capabilities(folder, { mayWrite }) {
      const [capabilities, stats] = await Promise.all([
        readMounts().then(() => probeCapabilities(folder, { random, mayWrite })),
        describe(folder),
      ])

      if (stats && capabilities.stableInodes) unstableDevices.delete(stats.dev)
      else if (stats) unstableDevices.add(stats.dev)
      return capabilities
    },
    mountPoints: readMounts,
    mountInstanceOf,
    silentMs,
    deviceReads: () => process.resourceUsage().fsRead,
    inUse: filesInUse,
    lockedBySqlite: filesLockedBySqlite,
    open: openFile,
    hasExtendedAttributes: (path) => onDisk(path, () => hasExtendedAttributes(path)),
    inherit: (from, to) => onDisk(from, () => inheritAttributes(from, to)),
    note: readNote,
    setNote: writeNote,
    async stat(path) {
      const stats = await describe(path)
      if (!stats) return undefined
      return lacksBlocks(stats) ? await withPlaceholder(path, stats, toFileStat(stats)) : toFileStat(stats)
    },
    async statAll(paths) {
      if (paths.length < manyPaths) return await Promise.all(paths.map((path) => this.stat(path).catch(errorOf)))
      return await statMany(paths, toFileStat)
    },
    async list(folder) {
      const { entries, misnamed } = await readFolder(folder)
      return { names: entries.map(({ name }) => name), misnamed }
    },
    read: readSmall,
    add: (run, path) => addFile(run, path, { reference: false }),
    addAll,
    readLink,
    write: (path, { reader, cid, signal }, attributes, place) =>
      fillWhole({ random }, path, (file) => fillFrom(reader, cid, file, { signal }), { ...attributes, place }),
    writeAll: (files, place) => writeAll({ random }, files, place),
    makeLink,
    makeFolder,
    removeFolder,
    move: moveNew,
    async moveAll(moves) {
      const results = await moveAll(moves)
      const moved = results.map((result) => (isDescribed(result) ? toFileStat(result) : result))

      // Retry failed moves one by one, because the batch uses hard links, which this disk may not support.
      for (const [at, { from, to }] of moves.entries()) {
        if (moved[at] instanceof Error) moved[at] = await moveAndStat(this, from, to).catch(errorOf)
      }

      return moved
    },
    rename: renameOnOneDisk,
    exchange: exchangePaths,
    remove,
    setAttributes: setKeepingBits,
    sync: syncPath,
    syncAll: (paths) => syncTogether(paths.map((path) => ({ at: path, path }))),
    async removeLeftovers(folder) {
      await removeLeftovers(folder, resumableDownloads?.())
    },
    watch: watchTree,
  }
}

function isDescribed(result: Described | Error | null | undefined): result is Described {
  return !!result && 'ino' in result
}

/** `moveAll` for one file. */
async function moveAndStat(files: UserFiles, from: string, to: string): Promise<MoveResult> {
  const isMoved = await files.move(from, to)
  if (!isMoved) return undefined
  return (await files.stat(to)) ?? null
}

async function withPlaceholder(path: string, stats: Described, stat: FileStat): Promise<FileStat> {
  return { ...stat, isPlaceholder: await isPlaceholder(path, stats) }
}

async function statMany(paths: string[], stat: (stats: Described) => FileStat): ReturnType<UserFiles['statAll']> {
  const all: (FileStat | undefined | Error)[] = []
  for (const [at, found] of (await describeAll(paths)).entries()) {
    if (!found || found instanceof Error) all.push(found)
    else if (lacksBlocks(found)) all.push(await withPlaceholder(paths[at]!, found, stat(found)))
    else all.push(stat(found))
  }
  return all
}

async function renameOnOneDisk(from: string, to: string): Promise<boolean> {
  try {
    await rename(from, to)
    return true
  } catch (error) {
    if (codeOf((error as Error).cause) !== 'EXDEV') throw error
    return false
  }
}

/**
 * Sets the mode and time. A directory keeps its set-group-ID and sticky bits, which decide who owns and may delete the
 * files in it on this machine.
 */
async function setKeepingBits(path: string, { mode, mtimeMs }: Attributes): Promise<void> {
  const stats = await describe(path)
  const specialBits = stats?.isDirectory() ? stats.mode & 0o7000 : 0
  const needsNoChmod = mode === undefined || (stats !== undefined && (stats.mode & 0o777) === mode)
  await setAttributes(path, { mode: needsNoChmod ? undefined : mode | specialBits, mtimeMs })
}

async function openFile(path: string): Promise<OpenFile> {
  const descriptor = await openToRead(path)
  return {
    async read(offset, length) {
      const whole = await readAt(descriptor, path, offset, length)
      if (whole) return whole

      // `readAt` returns nothing if the file ends within the range, so read again up to its end.
      const { size } = await describeOpen(descriptor, path)
      const remainingBytes = Math.max(0, size - offset)
      const rest = await readAt(descriptor, path, offset, Math.min(length, remainingBytes))
      return rest ?? new Uint8Array(0)
    },
    [Symbol.asyncDispose]: () => closeFile(descriptor, path),
  }
}
