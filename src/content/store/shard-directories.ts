// Creates the *shards*, the subdirectories over which a disk's block files are spread, and makes their names durable.
// Concurrent writes share each creation and each sync.

import { mkdir, readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { DiskCalls } from '../../base/disk-calls.ts'
import { codeOf } from '../../base/errors.ts'
import { whenFree } from '../../base/open-files.ts'
import type { HomeWatch } from './home-watch.ts'
import { syncDirectory } from './sync-directory.ts'

interface ShardDirectoriesDeps {
  /** The directory that contains the shards. */
  directory: string
  /** False for an added disk, whose `directory` is never created here. */
  isInHome: boolean
  homeWatch: HomeWatch
  limitCalls: DiskCalls
}

export class ShardDirectories {
  readonly #deps: ShardDirectoriesDeps
  /** By shard name: resolves when the shard's directory exists. */
  readonly #shardCreations = new Map<string, Promise<void>>()
  /** The sync of `directory`, which makes its shard directories durable. Undefined if a new sync is needed. */
  #shardNamesSynced: Promise<void> | undefined

  constructor(deps: ShardDirectoriesDeps) {
    this.#deps = deps
  }

  /** Makes the next `create` of each shard check the disk again. */
  forgetCreated(): void {
    this.#shardCreations.clear()
  }

  /** Makes the names of the shards durable. Callers share one sync, until a new shard is used or the sync fails. */
  syncNames(): Promise<void> {
    if (this.#shardNamesSynced) return this.#shardNamesSynced

    const synced = this.#deps.limitCalls(() => syncDirectory(this.#deps.directory))
    this.#shardNamesSynced = synced

    // Forget a failed sync, unless a newer one has replaced it, so that the next caller tries again.
    synced.catch(() => {
      if (this.#shardNamesSynced === synced) this.#shardNamesSynced = undefined
    })
    return synced
  }

  /** Creates a shard's directory at its first use. All callers share the result, unless it is a failure. */
  create(shard: string): Promise<void> {
    const existing = this.#shardCreations.get(shard)
    if (existing) return existing

    const creation = this.#makeDirectories(join(this.#deps.directory, shard)).then(() => {
      // Ask for a new sync even if the directory existed: the process that created it may have died before syncing it.
      this.#shardNamesSynced = undefined
    })
    creation.catch(() => this.#shardCreations.delete(shard))
    this.#shardCreations.set(shard, creation)
    return creation
  }

  // Never creates the home directory itself: if that is gone, an empty one must not appear in its place.
  async #makeDirectories(shardPath: string): Promise<void> {
    this.#deps.homeWatch.requireBlocks()
    if (this.#deps.isInHome) {
      const wasMissing = await makeDirectory(this.#deps.directory)
      if (wasMissing) await syncDirectory(dirname(this.#deps.directory))
    }
    await makeDirectory(shardPath)
  }
}

/** Returns false if the directory already exists. */
export async function makeDirectory(path: string): Promise<boolean> {
  try {
    await mkdir(path, { mode: 0o700 })
    return true
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error
    return false
  }
}

/** The names in a directory; empty if the path is missing or is a file. */
export async function namesIn(folder: string): Promise<string[]> {
  try {
    return await whenFree(() => readdir(folder))
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR'].includes(codeOf(error) ?? '')) throw error
    return []
  }
}
