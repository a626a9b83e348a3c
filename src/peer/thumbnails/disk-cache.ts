// An LRU cache of thumbnails in the home directory, with one file for each CID and size. Its layout may change freely:
// any file may be missing or damaged, and a failed write only means that the thumbnail is made again.

import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CID } from 'multiformats/cid'
import { logged, useFallback } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { silentLog } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { Turns } from '../../base/turns.ts'
import { diskSpace } from '../../content/store/disk-space.ts'
import { fitsBesideReserve } from '../../core/reserves.ts'
import type { ThumbnailSize } from './sizes.ts'

const diskBlockBytes = 4096

export class DiskCache {
  readonly #log: Log
  readonly #directory: string
  readonly #limits: { diskBytesMax: number; diskFreeBytesMin: number }
  readonly #writes = new Turns()
  /** File sizes by name, in LRU order. Loaded at the first write, so reads never wait for the directory listing. */
  #sizes: Lru<string, number> | undefined

  constructor(directory: string, limits: { diskBytesMax: number; diskFreeBytesMin: number }, log: Log = silentLog) {
    this.#log = log
    this.#directory = directory
    this.#limits = limits
  }

  async get(cid: CID, size: ThumbnailSize): Promise<Uint8Array | undefined> {
    const name = nameOf(cid, size)
    const bytes = await readFile(join(this.#directory, name)).catch(useFallback)
    // A WebP file states at byte 4 how many bytes follow the first 8. Check that, because files are not synced, so a
    // power cut can leave them short or zeroed.
    const isIntact = bytes && bytes.byteLength >= 12 && bytes.readUInt32LE(4) === bytes.byteLength - 8
    if (!isIntact) return undefined

    // Mark the file as recently used.
    this.#sizes?.get(name)
    return bytes
  }

  /** Caches a thumbnail, unless the disk is nearly full. Never rejects. */
  put(cid: CID, size: ThumbnailSize, bytes: Uint8Array): Promise<void> {
    return this.#writes.run(async () => {
      const name = nameOf(cid, size)
      const temporary = join(this.#directory, 'new')
      try {
        // Do not create parent directories, or a home directory that was removed would be created again. Ignore errors:
        // the directory usually exists, and after any other error the next step fails too.
        await mkdir(this.#directory, { mode: 0o700 }).catch(() => {})
        const space = { ...(await diskSpace(this.#directory)), reserveBytes: this.#limits.diskFreeBytesMin }
        if (!fitsBesideReserve(space, 0)) return

        this.#sizes ??= await this.#load()
        await writeFile(temporary, bytes, { mode: 0o600 })
        await rename(temporary, join(this.#directory, name))
        for (const [evicted] of this.#sizes.set(name, bytes.byteLength)) await this.#remove(evicted)
      } catch (error) {
        logged(this.#log, 'cache a thumbnail')(error)
        await this.#remove('new')
      }
    })
  }

  /** Deletes the thumbnails of all pictures for which `isKept` is false. */
  keepOnly(isKept: (cid: CID) => boolean): Promise<void> {
    return this.#writes.run(async () => {
      for (const name of await this.#names()) {
        const cid = cidIn(name)
        if (!cid || !isKept(cid)) await this.#remove(name)
      }
    })
  }

  /** Resolves when the writes so far have ended. */
  settled(): Promise<void> {
    return this.#writes.run(async () => {})
  }

  async #load(): Promise<Lru<string, number>> {
    const weigh = (bytes: number): number => Math.ceil(bytes / diskBlockBytes) * diskBlockBytes
    const sizes = new Lru<string, number>(this.#limits.diskBytesMax, weigh)

    const files: { name: string; size: number; mtimeMs: number }[] = []
    for (const name of await this.#names()) {
      // This fails if the file was deleted meanwhile.
      const found = await stat(join(this.#directory, name)).catch(() => undefined)
      if (found) files.push({ name, size: found.size, mtimeMs: found.mtimeMs })
    }

    files.sort((a, b) => a.mtimeMs - b.mtimeMs)
    for (const { name, size } of files) {
      for (const [evicted] of sizes.set(name, size)) await this.#remove(evicted)
    }

    return sizes
  }

  #names(): Promise<string[]> {
    return readdir(this.#directory).catch(() => [])
  }

  async #remove(name: string): Promise<void> {
    this.#sizes?.delete(name)
    await rm(join(this.#directory, name), { force: true }).catch(logged(this.#log, 'delete a thumbnail'))
  }
}

/** Uses CIDv1, which is lowercase and so is safe on case-insensitive file systems. */
function nameOf(cid: CID, size: ThumbnailSize): string {
  return `${cid.toV1()}.${size}.webp`
}

function cidIn(name: string): CID | undefined {
  try {
    return CID.parse(name.split('.')[0]!)
  } catch {
    return undefined
  }
}
