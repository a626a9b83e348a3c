// Files of large blocks: `blocks/SHARD/HASH-ID`. The id is new for every write, so that a file which is being deleted can
// never be one that was just written for the same block. For the same reason bytes go straight to the final name: a file
// counts only once the catalog names it, and one that no entry names is an orphan, with which `adoptOrphans` deals.
//
// Beside them are clones, `blocks/clones/ID`: files of users as they were at a moment, whose bytes lie on the disk once where the file
// system can do that (btrfs, XFS and ZFS on Linux). Each holds many blocks; see clones.ts.
//
// An added disk has the same layout in its own directory, and also packs, `packs-SHARD/ID`.

import { constants } from 'node:fs'
import { chmod, copyFile, lstat, mkdir, open, readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { boundedCalls, type DiskCalls, onDisk, unbounded } from '../../base/disk-calls.ts'
import { codeOf } from '../../base/errors.ts'
import { whenFree } from '../../base/open-files.ts'
import type { Random } from '../../base/random.ts'
import { sharingRetry } from '../../base/sharing-retry.ts'
import { limits } from '../../core/limits.ts'
import type { Clone } from '../../core/ports.ts'
import { BlockMemory } from './block-memory.ts'
import { DurableFiles } from './durable-files.ts'
import { StoreError, writeError } from './errors.ts'
import { homeTag, isPack, newFileId, tagOf } from './file-ids.ts'
import type { HomeWatch } from './home-watch.ts'
import { syncDirectory } from './sync-directory.ts'

/** Where a block's file lies: its key in the catalog and its id. */
export interface FileName {
  key: Uint8Array
  fileId: string
}

/** A clone has an id alone: it holds many blocks. */
export function cloneName(fileId: string): FileName {
  return { key: new Uint8Array(0), fileId }
}

export function isClone({ key }: FileName): boolean {
  return key.byteLength === 0
}

/** Where in a clone a block lies. */
export interface Place {
  offset: number
  sizeBytes: number
}

export interface BlockFiles {
  /** What is to be written had better lie here. */
  readonly memory: BlockMemory
  /** Writes a file, which is durable after `syncShards`. Returns the id of the file. An empty key makes it a pack. */
  write(key: Uint8Array, bytes: Uint8Array): Promise<string>
  /**
   * Copies a user's file so that both share their bytes, until one of them is changed. Its name is durable after `syncShards`.
   * Undefined where the disk cannot do that.
   */
  clone(path: string): Promise<Clone | undefined>
  /** Makes written files and their names durable. */
  syncShards(names: FileName[]): Promise<void>
  /** The files are in the catalog, or given up. */
  settle(names: FileName[]): void
  /** Bytes of the file; undefined if there is none. */
  sizeOf(name: FileName): Promise<number | undefined>
  /** All of it, or what is at a place in it. Undefined if there is no such file. */
  read(name: FileName, place?: Place): Promise<Uint8Array | undefined>
  /** Fills memory with what is there from `offset` on. Gives when the file was changed; undefined if it does not have as much. */
  readInto(bytes: Uint8Array, name: FileName, offset: number): Promise<number | undefined>
  remove(names: FileName[]): Promise<void>
  /** Moves a damaged file out of the way, for whoever wants to look at it. */
  quarantine(name: FileName): Promise<void>
  /** Every file that is there, shard by shard. */
  list(): AsyncIterable<FileName[]>
  /** Written and not yet in the catalog. */
  isUnderway(name: FileName): boolean
}

/** The file system has no clones, or the two are on different ones. Other failures may concern one file alone. */
const cannotClone = ['ENOTSUP', 'EOPNOTSUPP', 'EXDEV', 'ENOTTY', 'ENOSYS']

const retry = sharingRetry()

export interface DiskFilesDeps {
  random: Random
  home: HomeWatch
  /** Shared by all disks of a store. */
  memory?: BlockMemory
}

export class DiskFiles implements BlockFiles {
  readonly #directory: string
  readonly #quarantine: string
  readonly #random: Random
  readonly #home: HomeWatch
  readonly #tag: string
  readonly memory: BlockMemory
  readonly #durable: DurableFiles
  /** Nothing goes on without the home, so only an added disk is bounded. */
  readonly #calls: DiskCalls
  readonly #shards = new Map<string, Promise<void>>()
  /** Makes the names of all shards durable that have been used so far; undefined while some is not. */
  #shardNamesSynced: Promise<void> | undefined
  /** Written and not yet in the catalog: no orphans. */
  readonly #underway = new Set<string>()
  /** Disks whose files cannot be cloned to here. */
  readonly #strange = new Set<number>()

  /** `blocks` is there already. The directory of an `added` disk is never created here. */
  constructor(deps: DiskFilesDeps, home: string, added?: { directory: string; tag: string }) {
    this.#directory = added?.directory ?? join(home, 'blocks')
    this.#quarantine = join(added?.directory ?? home, 'quarantine')
    this.#tag = added?.tag ?? homeTag
    this.memory = deps.memory ?? new BlockMemory(limits.fileWritesMax)
    this.#calls = added ? boundedCalls() : unbounded
    this.#durable = new DurableFiles(this.memory)
    this.#random = deps.random
    this.#home = deps.home
  }

  async write(key: Uint8Array, bytes: Uint8Array): Promise<string> {
    const fileId = newFileId(this.#random, this.#tag, { isPack: key.byteLength === 0 })
    this.#underway.add(fileId)
    try {
      await this.#calls(() => this.#writeTo(shardOf({ key, fileId }), this.#path({ key, fileId }), bytes))
    } catch (error) {
      this.#underway.delete(fileId)
      throw writeError(error, this.#directory)
    }
    return fileId
  }

  async #writeTo(shard: string, path: string, bytes: Uint8Array): Promise<void> {
    await this.#makeShard(shard)
    try {
      await this.#durable.write(path, bytes)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      // Somebody has deleted the folder. What was in it is found missing by whoever looks for it.
      this.#shards.clear()
      await this.#makeShard(shard)
      await this.#durable.write(path, bytes)
    }
  }

  async clone(path: string): Promise<Clone | undefined> {
    const disk = (await onDisk(path, () => lstat(path)).catch(() => undefined))?.dev
    if (disk === undefined || this.#strange.has(disk)) return undefined
    return await this.#calls(() => this.#clone(path, disk))
  }

  async #clone(path: string, disk: number): Promise<Clone | undefined> {
    const fileId = newFileId(this.#random, this.#tag)
    const name = cloneName(fileId)
    const to = this.#path(name)
    this.#underway.add(fileId)
    try {
      await this.#makeShard(shardOf(name))
      await whenFree(() => copyFile(path, to, constants.COPYFILE_FICLONE_FORCE))
      await chmod(to, 0o600)
      await using file = await whenFree(() => open(to, 'r+'))
      await file.sync()
      return { fileId, path: to }
    } catch (error) {
      // Whatever it was: to read and write the bytes will do, or tell why not.
      if (cannotClone.includes(codeOf(error) ?? '')) this.#strange.add(disk)
      await rm(to, { force: true }).catch(() => {})
      this.#underway.delete(fileId)
      return undefined
    }
  }

  async syncShards(names: FileName[]): Promise<void> {
    try {
      const written = names.filter((name) => !isClone(name) || isPack(name.fileId))
      await this.#durable.sync(
        written.map((name) => this.#path(name)),
        this.#calls,
      )
      await this.#syncShardNames()
      const shards = new Set(names.map(shardOf))
      await Promise.all(Array.from(shards, (shard) => this.#calls(() => syncDirectory(join(this.#directory, shard)))))
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw writeError(error, this.#directory)
      this.#home.requireBlocks()
      const why = `files were deleted from ${this.#directory} while they were written; try again`
      throw new StoreError('STORE_FAILED', why, { retryable: true, cause: error })
    }
  }

  settle(names: FileName[]): void {
    for (const { fileId } of names) this.#underway.delete(fileId)
  }

  async sizeOf(name: FileName): Promise<number | undefined> {
    try {
      return (await this.#calls(() => lstat(this.#path(name)))).size
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      this.#home.requireBlocks()
      return undefined
    }
  }

  read(name: FileName, place?: Place): Promise<Uint8Array | undefined> {
    return this.#calls(() => this.#read(name, place))
  }

  async #read(name: FileName, place: Place | undefined): Promise<Uint8Array | undefined> {
    try {
      await using file = await retry(() => whenFree(() => open(this.#path(name), 'r')))
      const { size } = await file.stat()
      // One that has grown past any block has rotted, and reading some of it shows that as well.
      const bytes = Buffer.allocUnsafeSlow(place?.sizeBytes ?? Math.min(size, limits.blockBytesMax + 1))
      const { bytesRead } = await file.read(bytes, 0, bytes.byteLength, place?.offset ?? 0)
      return bytes.subarray(0, bytesRead)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      this.#home.requireBlocks()
      return undefined
    }
  }

  readInto(bytes: Uint8Array, name: FileName, offset: number): Promise<number | undefined> {
    return this.#calls(() => this.#readInto(bytes, name, offset))
  }

  async #readInto(bytes: Uint8Array, name: FileName, offset: number): Promise<number | undefined> {
    await using file = await retry(() => whenFree(() => open(this.#path(name), 'r')))
    // Before the bytes: what changes them later has another time.
    const { ctimeMs, mtimeMs } = await file.stat()
    const { bytesRead } = await file.read(bytes, 0, bytes.byteLength, offset)
    return bytesRead === bytes.byteLength ? Math.max(ctimeMs, mtimeMs) : undefined
  }

  async remove(names: FileName[]): Promise<void> {
    // Those of another home are not ours to delete.
    if (names.length > 0) this.#home.requireBlocks()
    for (let at = 0; at < names.length; at += 64)
      await Promise.all(
        names.slice(at, at + 64).map((name) => retry(() => this.#calls(() => rm(this.#path(name), { force: true })))),
      )
  }

  async quarantine(name: FileName): Promise<void> {
    this.#home.requireBlocks()
    const move = () =>
      retry(() => rename(this.#path(name), join(this.#quarantine, fileName(name)))).catch((error) => {
        if (codeOf(error) !== 'ENOENT') throw error
        return 'gone'
      })
    if ((await move()) === 'gone' && (await makeFolder(this.#quarantine))) await move()
  }

  // Files with other names are not ours and are passed over.
  async *list(): AsyncGenerator<FileName[]> {
    for (const shard of await this.#calls(() => namesIn(this.#directory))) {
      const names = shard === 'quarantine' ? [] : await this.#calls(() => namesIn(join(this.#directory, shard)))
      yield names.map((name) => parseFileName(name, this.#tag)).filter((name) => name !== undefined)
    }
  }

  isUnderway({ fileId }: FileName): boolean {
    return this.#underway.has(fileId)
  }

  #syncShardNames(): Promise<void> {
    const synced = this.#shardNamesSynced ?? this.#calls(() => syncDirectory(this.#directory))
    this.#shardNamesSynced = synced
    synced.catch(() => {
      if (this.#shardNamesSynced === synced) this.#shardNamesSynced = undefined
    })
    return synced
  }

  #makeShard(shard: string): Promise<void> {
    let made = this.#shards.get(shard)
    if (!made) {
      made = this.#makeFolders(join(this.#directory, shard)).then(() => {
        // Also for one that was there: whoever made it may have died before its name was durable.
        this.#shardNamesSynced = undefined
      })
      made.catch(() => this.#shards.delete(shard))
      this.#shards.set(shard, made)
    }
    return made
  }

  // Never the home itself: where that is gone, another one must not appear.
  async #makeFolders(shard: string): Promise<void> {
    this.#home.requireBlocks()
    if (this.#tag === homeTag && (await makeFolder(this.#directory))) await syncDirectory(dirname(this.#directory))
    await makeFolder(shard)
  }

  #path(name: FileName): string {
    return join(this.#directory, shardOf(name), fileName(name))
  }
}

// The multihash itself may begin alike for all blocks (its code and length), so the shard comes from its end.
function shardOf({ key, fileId }: FileName): string {
  if (key.byteLength > 0) return Buffer.from(key.subarray(-1)).toString('hex')
  return isPack(fileId) ? `packs-${fileId.at(-1)}` : 'clones'
}

function fileName({ key, fileId }: FileName): string {
  const id = fileId.slice(tagOf(fileId).length)
  return key.byteLength === 0 ? id : `${Buffer.from(key).toString('base64url')}-${id}`
}

function parseFileName(text: string, tag: string): FileName | undefined {
  const match = (tag === homeTag ? /^(?:([\w-]+)-)?([0-9a-f]{12})$/ : /^(?:([\w-]+)-)?([0-9a-z]{11})$/).exec(text)
  return match ? { key: new Uint8Array(Buffer.from(match[1] ?? '', 'base64url')), fileId: tag + match[2]! } : undefined
}

/** Makes the folder for blocks if it is missing. */
export async function makeBlocksFolder(home: string): Promise<void> {
  await mkdir(join(home, 'blocks'), { recursive: true, mode: 0o700 })
  await syncDirectory(home)
}

/** False if it is there already. */
async function makeFolder(path: string): Promise<boolean> {
  try {
    await mkdir(path, { mode: 0o700 })
    return true
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error
    return false
  }
}

/** Names in a folder; none if it is gone, or is a file. */
async function namesIn(folder: string): Promise<string[]> {
  try {
    return await whenFree(() => readdir(folder))
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR'].includes(codeOf(error) ?? '')) throw error
    return []
  }
}
