// A user's own files, as far as a shared folder needs them: a few calls, each with absolute paths, that follow no link. Their twin in
// memory is in memory-files.ts. Nothing here replaces anything: a file takes its place only where there is none.

import { constants } from 'node:fs'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { onDisk, silentMs } from '../../../base/disk-calls.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { type AddRun, addFile } from '../../../content/files/add/add-file.ts'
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
import { syncTogether } from '../../../content/files/system/sync-together.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { fillFrom } from '../../../content/files/write/fill.ts'
import { fillWhole, removeLeftovers } from '../../../content/files/write/temporary.ts'
import { fileTimeOf } from '../../map/dates.ts'
import type { Loss } from '../../types.ts'
import { type Watcher, watchTree } from './watch-tree.ts'

/** What is seen of something without reading it. */
export interface Seen {
  kind: 'file' | 'link' | 'folder' | 'other'
  sizeBytes: number
  /** Permission bits. */
  mode: number
  /** When its bytes changed last, in whole milliseconds since 1970. */
  mtimeMs: number
  /**
   * Which one of the disk it is, and exactly when its bytes changed last, or, if it is a folder, when it was made: other disks have
   * folders of the same number. Empty for the top of a disk that tells neither.
   */
  mark: string
  /** When anything about it changed last, its name included; nobody can set this back. */
  changedMs: number
  /** The file system on which it is. */
  device: number
  /** A hint only: not every disk keeps it. */
  inode?: number | undefined
  /** Of a file, where the disk tells when it was created. Not stored. */
  bornMs?: number | undefined
  /** Of a database: identifies the state of its write-ahead log. */
  journal?: string | undefined
  /** Of a directory without a birth time: another one may have the same mark, and this one may get another. Not stored. */
  isMarkWeak?: boolean
  /** The change time of a directory. Not stored. */
  directoryChangedMs?: number | undefined
  /** What a file has that the folder's format has no place for. Not stored. */
  unsent?: readonly Loss[] | undefined
}

export interface OpenFile extends AsyncDisposable {
  /** Fewer bytes where the file ends. */
  read(offset: number, length: number): Promise<Uint8Array>
}

/** A file as blocks that are here, or come from others. */
export interface Content extends Abortable {
  reader: BlockReader
  cid: CID
}

export interface UserFiles {
  /** What the file system of a directory can do. From then on, marks on it do not depend on inodes unless those are stable. */
  capabilities(folder: string, options: { mayWrite: boolean }): Promise<Capabilities>
  /** The mount points that the system lists, bind mounts included. */
  mountPoints(): Promise<{ has(path: string): boolean }>
  /** Stays the same for as long as a device stays mounted, where the system tells. */
  mountInstanceOf?(device: number): Promise<string | undefined>
  /** For how long the disk of a path has answered no call. */
  silentMs?(path: string): number
  /** Grows whenever this process reads from a device and not from a cache. */
  deviceReads?(): number
  /** Those of the files that a program has open for writing or locked, as far as the system tells. */
  inUse(paths: string[]): Promise<ReadonlySet<string>>
  /** Those on which SQLite holds its exclusive lock, as far as the system tells. */
  lockedBySqlite(paths: string[]): Promise<ReadonlySet<string>>
  open(path: string): Promise<OpenFile>
  hasExtendedAttributes(path: string): Promise<boolean>
  /** An extended attribute as text; undefined where there is none. */
  note(path: string, name: string): Promise<string | undefined>
  /** Does nothing on a disk without extended attributes. */
  setNote(path: string, name: string, text: string | undefined): Promise<void>
  /** Gives a new file the owner, group and extended attributes of an old one; returns those that could not be set. */
  inherit(from: string, to: string): Promise<LocalAttribute[]>
  /** Undefined if nothing is there. */
  look(path: string): Promise<Seen | undefined>
  /** The same for many paths; an error where nobody can say. */
  lookAll(paths: string[]): Promise<(Seen | undefined | Error)[]>
  /** Names of what is in a folder, in no order, and how those read that are not UTF-8. */
  list(folder: string): Promise<{ names: string[]; misnamed: string[] }>
  /** A small file. Throws NOT_FOUND_PATH, and SPECIAL_FILE if it is no file or too large. */
  read(path: string, mostBytes: number): Promise<Uint8Array>
  /** Adds the file's blocks. Throws FILE_CHANGED if it is being written. */
  add(run: AddRun, path: string): Promise<Part>
  /** The same for many small ones; undefined for one that has to be added by itself. */
  addAll(run: AddRun, paths: string[]): Promise<(Part | undefined)[]>
  readLink(path: string): Promise<Uint8Array>
  /**
   * Writes a file beside its path, its blocks as they come, and gives it to `place`; what that leaves under the temporary path is
   * removed. It is on the disk for certain by then, unless `isSynced` is false.
   */
  write(
    path: string,
    content: Content,
    attributes: Attributes & { isSynced?: boolean },
    place: (temporary: string) => Promise<void>,
  ): Promise<void>
  /**
   * The same for many small files, which are not on the disk for certain, and whose temporary paths are removed by `place`. An
   * error in the place of a path: why that one could not be written.
   */
  writeAll(files: readonly SmallFile[], place: (temporaries: (string | Error)[]) => Promise<void>): Promise<void>
  /** Throws TARGET_EXISTS. */
  makeLink(target: Uint8Array, path: string): Promise<void>
  /** False if something is there. */
  makeFolder(path: string): Promise<boolean>
  /** False if something is in it. */
  removeFolder(path: string): Promise<boolean>
  /** Gives a file or link another path; false if something is there already. */
  move(from: string, to: string): Promise<boolean>
  /** The same for many, with what is at their new paths then; undefined where something was there already, null if nothing is. */
  moveAll(moves: { from: string; to: string }[]): Promise<(Seen | null | undefined | Error)[]>
  /** The same at once, to a path that nobody else uses; false if that is on another disk. */
  rename(from: string, to: string): Promise<boolean>
  /** Swaps what is at two paths of one local disk, atomically. False if that was not possible, and nothing has changed. */
  exchange(a: string, b: string): Promise<boolean>
  remove(path: string): Promise<void>
  setAttributes(path: string, attributes: Attributes): Promise<void>
  /** Resolves when a file, or the names in a folder, are on the disk for certain. */
  sync(path: string): Promise<void>
  /** The same for the bytes of many files, which is faster. */
  syncAll(paths: readonly string[]): Promise<void>
  /** Removes what a dead process had begun to write in a folder. */
  removeLeftovers(folder: string): Promise<void>
  /**
   * Tells the paths below a folder at which something changes, relative to it; undefined for "anywhere". `fail` is called when
   * that ends.
   */
  watch(folder: string, tell: (path: string | undefined) => void, fail: (error: Error) => void): Watcher
}

/** For fewer it is not worth it to ask another thread. */
const manyPaths = 16

const errorOf = (error: unknown) => error as Error

function seenOf(stats: Described, hasStableInode: boolean): Seen {
  const { mode, size, mtimeMs, ctimeMs, ino, dev } = stats
  const kind = kinds.get(mode & constants.S_IFMT) ?? 'other'
  return {
    kind,
    // The size and the time of a folder change with what is in it, and that is looked at by itself.
    sizeBytes: kind === 'folder' ? 0 : size,
    mode: mode & 0o777,
    mtimeMs: fileTimeOf(mtimeMs),
    mark: kind === 'folder' ? markOfFolder(stats) : `${hasStableInode ? ino : '-'} ${mtimeMs}`,
    changedMs: kind === 'folder' ? 0 : ctimeMs,
    device: dev,
    inode: ino,
    bornMs: kind === 'file' && hasBirthTime(stats) ? stats.birthtimeMs : undefined,
    directoryChangedMs: kind === 'folder' ? ctimeMs : undefined,
    isMarkWeak: kind === 'folder' && !hasBirthTime(stats),
    unsent: kind === 'file' ? unsentOf(stats) : kind === 'folder' && mode & 0o7000 ? ['special mode'] : undefined,
  }
}

function unsentOf({ mode, nlink }: Described): Loss[] {
  const unsent: Loss[] = []
  if (mode & 0o7000) unsent.push('special mode')
  if (nlink > 1) unsent.push('hard links')
  return unsent
}

function markOfFolder(stats: Described): string {
  const { ino, birthtimeMs, dev } = stats
  if (hasBirthTime(stats)) return `${ino} ${birthtimeMs}`
  // So is the top of every memory card.
  return ino === 1 ? '' : `${ino} on ${dev}`
}

const kinds = new Map<number, Seen['kind']>([
  [constants.S_IFREG, 'file'],
  [constants.S_IFDIR, 'folder'],
  [constants.S_IFLNK, 'link'],
])

export interface UserFilesDeps {
  random: Random
  /** Temporary files that somebody will go on with. */
  begun?: (() => ReadonlySet<string>) | undefined
}

export function userFiles({ random, begun }: UserFilesDeps): UserFiles {
  const unstableDevices = new Set<number>()
  const seen = (stats: Described): Seen => seenOf(stats, !unstableDevices.has(stats.dev))
  const seenOrNot = (found: Described | undefined | Error) => (found && 'ino' in found ? seen(found) : found)
  return {
    async capabilities(folder, { mayWrite }) {
      const [capabilities, stats] = await Promise.all([
        readMounts().then(() => probeCapabilities(folder, { random, mayWrite })),
        describe(folder),
      ])
      if (stats) unstableDevices[capabilities.stableInodes ? 'delete' : 'add'](stats.dev)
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
    ...{ note: readNote, setNote: writeNote },
    async look(path) {
      const stats = await describe(path)
      return stats && seen(stats)
    },
    async lookAll(paths) {
      if (paths.length < manyPaths) return await Promise.all(paths.map((path) => this.look(path).catch(errorOf)))
      return (await describeAll(paths)).map(seenOrNot)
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
      const moved = (await moveAll(moves)).map((found) => found && seenOrNot(found))
      // No second names on this disk.
      for (const [at, { from, to }] of moves.entries())
        if (moved[at] instanceof Error)
          moved[at] = await this.move(from, to)
            .then(async (isMoved) => (isMoved ? ((await this.look(to)) ?? null) : undefined))
            .catch(errorOf)
      return moved
    },
    rename: renameOnOneDisk,
    exchange: exchangePaths,
    remove,
    setAttributes: setKeepingBits,
    sync: syncPath,
    syncAll: (paths) => syncTogether(paths.map((path) => ({ at: path, path }))),
    removeLeftovers: async (folder) => void (await removeLeftovers(folder, begun?.())),
    watch: watchTree,
  }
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

/** A directory keeps its set-group-ID and sticky bits, which decide who owns and may delete the files in it on this machine. */
async function setKeepingBits(path: string, { mode, mtimeMs }: Attributes): Promise<void> {
  const stats = await describe(path)
  const kept = stats?.isDirectory() ? stats.mode & 0o7000 : 0
  const isSet = mode === undefined || (stats !== undefined && (stats.mode & 0o777) === mode)
  await setAttributes(path, { mode: isSet ? undefined : mode | kept, mtimeMs })
}

async function openFile(path: string): Promise<OpenFile> {
  const descriptor = await openToRead(path)
  return {
    async read(offset, length) {
      const whole = await readAt(descriptor, path, offset, length)
      if (whole) return whole
      const rest = Math.min(length, Math.max(0, (await describeOpen(descriptor, path)).size - offset))
      return (await readAt(descriptor, path, offset, rest)) ?? new Uint8Array(0)
    },
    [Symbol.asyncDispose]: () => closeFile(descriptor, path),
  }
}
