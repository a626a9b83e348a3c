// Files of large blocks: `blocks/SHARD/HASH-ID`. A *shard* is one of the subdirectories over which the files are
// spread. Every write gets a new ID, so deleting an old file can never remove one that was just written for the same
// block. No temporary name is needed: a file counts only once the catalog, the store's database, refers to it. A file
// without a catalog entry is an orphan, which `adoptOrphans` adopts or deletes.
//
// Clones, `blocks/clones/ID`, are copy-on-write copies of users' files. They share disk space with the originals, which
// btrfs, XFS and ZFS support on Linux. Each holds many blocks; see clones.ts.
//
// An added disk has the same layout in its own directory, and also packs (files of many small blocks),
// `packs-SHARD/ID`. Each added disk has a *tag*, a letter with which the IDs of its files begin (file-ids.ts).

import { constants } from 'node:fs'
import { chmod, copyFile, lstat, mkdir, open, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { boundedCalls, type DiskCalls, onDisk, unbounded } from '../../base/disk-calls.ts'
import { codeOf } from '../../base/errors.ts'
import { useFallback } from '../../base/failures.ts'
import { whenFree } from '../../base/open-files.ts'
import { platform } from '../../base/platform.ts'
import { isOpenInProgram } from '../../base/program-locks.ts'
import type { Random } from '../../base/random.ts'
import { sharingRetry } from '../../base/sharing-retry.ts'
import type { Clone } from '../../core/ports.ts'
import { fileName, parseFileName, shardOf } from './block-file-names.ts'
import { BlockMemory } from './block-memory.ts'
import { BlockReads, readBytes } from './block-reads.ts'
import { DurableFiles } from './durable-files.ts'
import { StoreError, writeError } from './errors.ts'
import { homeTag, isPack, newFileId } from './file-ids.ts'
import type { HomeWatch } from './home-watch.ts'
import { storeLimits } from './limits.ts'
import { makeDirectory, namesIn, ShardDirectories } from './shard-directories.ts'
import { syncDirectory } from './sync-directory.ts'

/** Identifies a block's file by the block's catalog key and the file's ID. */
export interface FileName {
  key: Uint8Array
  fileId: string
}

/** A clone holds many blocks, so its name has an empty key. */
export function cloneName(fileId: string): FileName {
  return { key: new Uint8Array(0), fileId }
}

/** True for a file that holds many blocks: a clone, but also a pack. `isPack` tells the two apart. */
export function isClone({ key }: FileName): boolean {
  return key.byteLength === 0
}

/** The byte range of a block within a clone or pack. */
export interface Place {
  offset: number
  sizeBytes: number
}

export interface BlockFiles {
  /** The buffer pool for blocks. Blocks in its buffers can be written without an extra copy. */
  readonly memory: BlockMemory
  /** Writes a file, which is durable after `syncShards`. Returns the id of the file. An empty key makes it a pack. */
  write(key: Uint8Array, bytes: Uint8Array): Promise<string>
  /**
   * Makes a copy-on-write clone of a user's file. The clone's name is durable after `syncShards`. Undefined if the file
   * cannot be cloned.
   */
  clone(path: string): Promise<Clone | undefined>
  /** Makes written files and their names durable. */
  syncShards(names: FileName[]): Promise<void>
  /** Marks files as no longer in flight, because they are in the catalog or have been abandoned. */
  settle(names: FileName[]): void
  /** The file's size in bytes; undefined if it does not exist. */
  sizeOf(name: FileName): Promise<number | undefined>
  /** Reads the whole file, or the range `place`. Undefined if there is no such file. */
  read(name: FileName, place?: Place): Promise<Uint8Array | undefined>
  /** Fills `bytes` from `offset` on. Returns the later of the file's ctime and mtime; undefined if it is too short. */
  readInto(bytes: Uint8Array, name: FileName, offset: number): Promise<number | undefined>
  remove(names: FileName[]): Promise<void>
  /** Moves a damaged file to the quarantine directory, where the user can inspect it. */
  quarantine(name: FileName): Promise<void>
  /** Every file that is there, shard by shard. */
  list(): AsyncIterable<FileName[]>
  /** True from the start of a file's write until `settle` is called for it. */
  isUnderway(name: FileName): boolean
}

/**
 * Error codes that rule out cloning for a whole file system: it is unsupported, or source and target are on different
 * ones. Other errors may concern only one file.
 */
const cannotClone = ['ENOTSUP', 'EOPNOTSUPP', 'EXDEV', 'ENOTTY', 'ENOSYS']

const retryOnWindowsLock = sharingRetry()
/** Files deleted at a time. */
const concurrentRemovals = 64

export interface DiskFilesDeps {
  random: Random
  home: HomeWatch
  /** The buffer pool, which all disks of a store share. */
  memory?: BlockMemory
  /** Makes files and directories durable with one flush of the drive, or returns false. */
  trySyncWithOneFlush?: ((paths: string[]) => Promise<boolean>) | undefined
}

export class DiskFiles implements BlockFiles {
  readonly #directory: string
  readonly #quarantine: string
  readonly #random: Random
  /** Its `requireBlocks` throws if the home directory has been removed or replaced. */
  readonly #homeWatch: HomeWatch
  readonly #tag: string
  readonly memory: BlockMemory
  readonly #durable: DurableFiles
  readonly #reads = new BlockReads()
  readonly #syncTogether: DiskFilesDeps['trySyncWithOneFlush']
  /**
   * Limits concurrent calls to an added disk, in case it hangs. The home directory needs no limit: if it hangs, so does
   * the peer.
   */
  readonly #limitCalls: DiskCalls
  readonly #shards: ShardDirectories
  /** IDs of files that are written but not yet in the catalog, and must not be taken for orphans. */
  readonly #underway = new Set<string>()
  /** Device numbers of the file systems whose files cannot be cloned to this disk. */
  readonly #uncloneableDevices = new Set<number>()

  /** The directory `blocks` must exist already. The directory of an `added` disk is never created here. */
  constructor(deps: DiskFilesDeps, home: string, added?: { directory: string; tag: string }) {
    this.#directory = added?.directory ?? join(home, 'blocks')
    this.#quarantine = join(added?.directory ?? home, 'quarantine')
    this.#tag = added?.tag ?? homeTag
    this.memory = deps.memory ?? new BlockMemory(storeLimits.fileWritesMax)
    this.#limitCalls = added ? boundedCalls() : unbounded
    this.#durable = new DurableFiles(this.memory)
    this.#syncTogether = platform.syncFlushesDrive ? deps.trySyncWithOneFlush : undefined
    this.#random = deps.random
    this.#homeWatch = deps.home
    this.#shards = new ShardDirectories({
      directory: this.#directory,
      isInHome: this.#tag === homeTag,
      homeWatch: this.#homeWatch,
      limitCalls: this.#limitCalls,
    })
  }

  async write(key: Uint8Array, bytes: Uint8Array): Promise<string> {
    const fileId = newFileId(this.#random, this.#tag, { isPack: key.byteLength === 0 })
    const name = { key, fileId }
    this.#underway.add(fileId)

    try {
      await this.#limitCalls(() => this.#writeTo(shardOf(name), this.#path(name), bytes))
    } catch (error) {
      this.#underway.delete(fileId)
      throw writeError(error, this.#directory)
    }
    return fileId
  }

  async #writeTo(shard: string, path: string, bytes: Uint8Array): Promise<void> {
    await this.#shards.create(shard)
    try {
      await this.#durable.write(path, bytes)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      // The shard directory was deleted, so recreate it. Later reads and checks detect the loss of its files.
      this.#shards.forgetCreated()
      await this.#shards.create(shard)
      await this.#durable.write(path, bytes)
    }
  }

  async clone(path: string): Promise<Clone | undefined> {
    const stats = await onDisk(path, () => lstat(path)).catch(useFallback)
    if (!stats || this.#uncloneableDevices.has(stats.dev)) return undefined
    if (await isOpenInProgram(path)) return undefined

    return await this.#limitCalls(() => this.#clone(path, stats.dev))
  }

  async #clone(path: string, device: number): Promise<Clone | undefined> {
    const fileId = newFileId(this.#random, this.#tag)
    const name = cloneName(fileId)
    const to = this.#path(name)
    this.#underway.add(fileId)

    try {
      await this.#shards.create(shardOf(name))
      await whenFree(() => copyFile(path, to, constants.COPYFILE_FICLONE_FORCE))
      await chmod(to, 0o600)

      await using file = await whenFree(() => open(to, 'r+'))
      await file.sync()
      return { fileId, path: to }
    } catch (error) {
      // On any error the caller falls back to an ordinary copy, which either succeeds or reports the cause.
      if (cannotClone.includes(codeOf(error) ?? '')) this.#uncloneableDevices.add(device)

      // A file that stays is an orphan, which a later collection removes.
      await rm(to, { force: true }).catch(() => {})
      this.#underway.delete(fileId)
      return undefined
    }
  }

  async syncShards(names: FileName[]): Promise<void> {
    try {
      await this.#syncFilesAndNames(names)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw writeError(error, this.#directory)

      // Throws HOME_GONE if that is the cause.
      this.#homeWatch.requireBlocks()
      const why = `files were deleted from ${this.#directory} while they were written; try again`
      throw new StoreError('STORE_FAILED', why, { retryable: true, cause: error })
    }
  }

  async #syncFilesAndNames(names: FileName[]): Promise<void> {
    // A clone's content was synced when it was made.
    const needsSync = (name: FileName): boolean => !isClone(name) || isPack(name.fileId)
    const written = names.filter(needsSync)
    const paths = written.map((name) => this.#path(name))
    const shards = Array.from(new Set(names.map(shardOf)), (shard) => join(this.#directory, shard))

    // Where every sync flushes the whole drive, try to make all of them durable with a single flush.
    const syncTogether = this.#syncTogether
    if (syncTogether && paths.length > 1) {
      const isSynced = await this.#limitCalls(() => syncTogether([...paths, ...shards, this.#directory]))
      if (isSynced) return
    }

    await this.#durable.sync(paths, this.#limitCalls)
    await this.#shards.syncNames()
    await Promise.all(shards.map((shard) => this.#limitCalls(() => syncDirectory(shard))))
  }

  settle(names: FileName[]): void {
    for (const { fileId } of names) this.#underway.delete(fileId)
  }

  async sizeOf(name: FileName): Promise<number | undefined> {
    try {
      return (await this.#limitCalls(() => lstat(this.#path(name)))).size
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      this.#homeWatch.requireBlocks()
      return undefined
    }
  }

  read(name: FileName, place?: Place): Promise<Uint8Array | undefined> {
    return this.#limitCalls(() => this.#read(name, place))
  }

  async #read(name: FileName, place: Place | undefined): Promise<Uint8Array | undefined> {
    try {
      return await readBytes(this.#path(name), place)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      this.#homeWatch.requireBlocks()
      return undefined
    }
  }

  readInto(bytes: Uint8Array, name: FileName, offset: number): Promise<number | undefined> {
    // A clone has been read through the page cache when it was added, and a pack has only small blocks.
    const mayBypassCache = !isClone(name) && this.memory.has(bytes)
    return this.#limitCalls(() => this.#reads.readInto(bytes, this.#path(name), { offset, mayBypassCache }))
  }

  async remove(names: FileName[]): Promise<void> {
    // If the home directory was replaced, the files belong to its replacement and must not be deleted.
    if (names.length > 0) this.#homeWatch.requireBlocks()

    const removeFile = (name: FileName) =>
      retryOnWindowsLock(() => this.#limitCalls(() => rm(this.#path(name), { force: true })))
    for (let start = 0; start < names.length; start += concurrentRemovals) {
      await Promise.all(names.slice(start, start + concurrentRemovals).map(removeFile))
    }
  }

  async quarantine(name: FileName): Promise<void> {
    this.#homeWatch.requireBlocks()

    const isMoved = await this.#moveToQuarantine(name)
    if (isMoved) return

    const wasDirectoryMissing = await makeDirectory(this.#quarantine)
    if (wasDirectoryMissing) await this.#moveToQuarantine(name)
  }

  /** Returns false if either the file or the quarantine directory is missing. */
  async #moveToQuarantine(name: FileName): Promise<boolean> {
    try {
      await retryOnWindowsLock(() => rename(this.#path(name), join(this.#quarantine, fileName(name))))
      return true
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      return false
    }
  }

  // Files whose names do not follow the store's pattern are skipped.
  async *list(): AsyncGenerator<FileName[]> {
    const shards = await this.#limitCalls(() => namesIn(this.#directory))
    for (const shard of shards) {
      const names = shard === 'quarantine' ? [] : await this.#limitCalls(() => namesIn(join(this.#directory, shard)))
      yield names.map((name) => parseFileName(name, this.#tag)).filter((name) => name !== undefined)
    }
  }

  isUnderway({ fileId }: FileName): boolean {
    return this.#underway.has(fileId)
  }

  #path(name: FileName): string {
    return join(this.#directory, shardOf(name), fileName(name))
  }
}

/** Creates the directory for blocks if it is missing. */
export async function makeBlocksDirectory(home: string): Promise<void> {
  await mkdir(join(home, 'blocks'), { recursive: true, mode: 0o700 })
  await syncDirectory(home)
}
