// Presents the block files of all disks as one set. A new file goes to a disk with free space, and other calls are
// routed by the tag in the file's ID. An unreadable disk appears to have no files and is never changed. A file counts
// as lost only while its disk is present. A *pack* is a file of many small blocks, and a *clone* is a copy-on-write
// copy of a user's file. Both have an empty key.
import { codeOf } from '../../../base/errors.ts'
import { logged, useFallback } from '../../../base/failures.ts'
import type { Clone } from '../../../core/ports.ts'
import { type BlockFiles, cloneName, type FileName, type Place } from '../block-files.ts'
import type { BlockMemory } from '../block-memory.ts'
import { diskGone } from '../errors.ts'
import { tagOf } from '../file-ids.ts'
import type { StoreDisk } from './disk.ts'
import type { Disks } from './disks.ts'
import { decodePack, encodePack, inPacks, type Packable } from './packs.ts'

export type Packed = Place & { fileId: string }

const packKey = new Uint8Array(0)

export class SpreadFiles implements BlockFiles {
  readonly memory: BlockMemory
  readonly #disks: Disks
  /** The files that are written but neither in the catalog nor abandoned yet (see `settle`), by file ID. */
  readonly #unsettled = new Map<string, { disk: StoreDisk; sizeBytes: number }>()

  constructor(disks: Disks) {
    this.#disks = disks
    this.memory = disks.home.files.memory
  }

  /** True if small blocks go into packs. */
  get isSpread(): boolean {
    return this.#disks.areUsed
  }

  write(key: Uint8Array, bytes: Uint8Array): Promise<string> {
    if (!this.isSpread) return this.#disks.home.files.write(key, bytes)

    // `#write` returns undefined only for a pack, which this is not.
    return this.#write(key, bytes) as Promise<string>
  }

  /**
   * Writes small blocks as packs, and records each block's location in `places`. If one pack fails, the caller thus
   * still knows which others were written. Blocks assigned to the home directory (all of them, without added disks) are
   * not written and get no location: the caller stores them in the catalog.
   */
  async pack<T extends Packable>(blocks: readonly T[], places: Map<T, Packed>): Promise<void> {
    if (!this.isSpread) return

    const writing = Array.from(inPacks(blocks), async (members) => {
      const pack = encodePack(members)
      const fileId = await this.#write(packKey, pack)
      if (fileId === undefined) return

      for (const [index, { offset, sizeBytes }] of decodePack(pack).entries()) {
        places.set(members[index]!, { fileId, offset, sizeBytes })
      }
    })

    // Let every write end before a failure is reported.
    await Promise.allSettled(writing)
    await Promise.all(writing)
  }

  /**
   * Tries one disk after another, and returns the file's ID. A pack that is assigned to the home directory is not
   * written, and has no ID.
   */
  async #write(key: Uint8Array, bytes: Uint8Array): Promise<string | undefined> {
    const sizeBytes = bytes.byteLength
    const tried = new Set<StoreDisk>()
    /** The error of a disk that seems healthy. It says more than the lack of another disk would. */
    let healthyDiskError: unknown

    for (;;) {
      // `claim` chooses a disk that has not been tried, and reserves the space. It throws when none is left.
      const disk = await this.#disks.claim(sizeBytes, tried).catch((error: unknown) => {
        throw healthyDiskError ?? error
      })

      let fileId: string | undefined
      try {
        const isPackAtHome = key.byteLength === 0 && disk === this.#disks.home
        if (!isPackAtHome) fileId = await this.#writeTo(disk, { key, bytes }, tried)
        return fileId
      } catch (error) {
        tried.add(disk)
        if (codeOf(error) === 'HOME_GONE') throw error
        // A full or slow disk is simply skipped. After any other error, check whether the disk has failed.
        if (codeOf(error) === 'STORE_FULL' || disk.isSlow) continue

        await disk.checkAfterError()
        if (disk.state === 'ok') healthyDiskError = error
      } finally {
        // Release the reserved space at once if nothing was written. Otherwise `settle` releases it later.
        if (fileId === undefined) disk.pendingBytes -= sizeBytes
        else this.#unsettled.set(fileId, { disk, sizeBytes })
      }
    }
  }

  /** Writes a file to one disk. If that disk is slow, it gives up as soon as a faster one has room for the file. */
  async #writeTo(
    disk: StoreDisk,
    { key, bytes }: { key: Uint8Array; bytes: Uint8Array },
    tried: ReadonlySet<StoreDisk>,
  ): Promise<string> {
    const { files } = disk
    const writing = files.write(key, bytes)
    const hasFasterDisk = (): boolean => this.#disks.hasPromptRoom(bytes.byteLength, tried)

    try {
      return await disk.wait(writing, hasFasterDisk)
    } catch (error) {
      // The abandoned write may still finish, from a buffer that holds another block by then, so delete its file.
      const discard = (fileId: string): Promise<void> =>
        files.remove([{ key, fileId }]).finally(() => files.settle([{ key, fileId }]))
      writing.then(discard).catch(logged(this.#disks.log, 'write a block to a disk'))
      throw error
    }
  }

  /**
   * Tries each writable disk that is not slow. Only a disk on the file's own file system can clone it. The others
   * remember their failure and skip that file system from then on.
   */
  async clone(path: string): Promise<Clone | undefined> {
    if (!this.isSpread) return await this.#disks.home.files.clone(path)

    const disks = this.#disks.writable().filter(({ isSlow }) => !isSlow)
    for (const disk of disks) {
      const clone = await disk.files.clone(path)
      if (!clone) continue

      const name = cloneName(clone.fileId)
      const sizeBytes = await disk.files.sizeOf(name).catch(useFallback)
      if (sizeBytes !== undefined && this.#isWithinLimit(disk, sizeBytes)) {
        disk.pendingBytes += sizeBytes
        this.#unsettled.set(clone.fileId, { disk, sizeBytes })
        return clone
      }

      await disk.files.remove([name]).catch(logged(this.#disks.log, 'delete unused block files'))
      disk.files.settle([name])
    }
    return undefined
  }

  /** True if a further file of this size keeps the disk within the size that the user has set. */
  #isWithinLimit(disk: StoreDisk, sizeBytes: number): boolean {
    const limitBytes = this.#disks.recordOf(disk)?.sizeBytes ?? Number.POSITIVE_INFINITY
    return this.#disks.usedBytes(disk) + disk.pendingBytes + sizeBytes <= limitBytes
  }

  async syncShards(names: FileName[]): Promise<void> {
    const syncing = this.#byDisk(names).map(async ([disk, namesOnDisk]) => {
      if (disk === this.#disks.home) return await disk.files.syncShards(namesOnDisk)
      if (!disk?.isReadable) throw diskGone()

      await disk.wait(disk.files.syncShards(namesOnDisk)).catch(async (error: unknown) => {
        await disk.checkAfterError()
        throw disk.state === 'ok' ? error : diskGone()
      })
    })

    await Promise.all(syncing)
  }

  settle(names: FileName[]): void {
    for (const [disk, namesOnDisk] of this.#byDisk(names)) disk?.files.settle(namesOnDisk)

    for (const { fileId } of names) {
      const pending = this.#unsettled.get(fileId)
      if (pending) pending.disk.pendingBytes -= pending.sizeBytes
      this.#unsettled.delete(fileId)
    }
  }

  sizeOf(name: FileName): Promise<number | undefined> {
    return this.#readFromDisk(name, (files) => files.sizeOf(name))
  }

  read(name: FileName, place?: Place): Promise<Uint8Array | undefined> {
    return this.#readFromDisk(name, (files) => files.read(name, place))
  }

  async readInto(bytes: Uint8Array, name: FileName, offset: number): Promise<number | undefined> {
    const disk = this.#diskOf(name)
    // Do not read from a slow disk. The caller could not give up waiting, because the read would still fill the buffer
    // later, when it may hold something else.
    return disk?.isSlow ? undefined : await disk?.files.readInto(bytes, name, offset)
  }

  async remove(names: FileName[]): Promise<void> {
    for (const [disk, namesOnDisk] of this.#byDisk(names))
      await this.#changeOnDisk(disk, (files) => files.remove(namesOnDisk))
  }

  /** Deletes files that the catalog does not list. Never rejects: a later collection removes those that stay. */
  removeUnused(names: FileName[]): Promise<void> {
    return this.remove(names).catch(logged(this.#disks.log, 'delete unused block files'))
  }

  quarantine(name: FileName): Promise<void> {
    return this.#changeOnDisk(this.#diskOf(name), (files) => files.quarantine(name))
  }

  async *list(only?: StoreDisk): AsyncGenerator<FileName[]> {
    const disks = only ? [only] : this.#disks.all()
    for (const disk of disks) {
      try {
        if (disk === this.#disks.home || disk.isReadable) yield* disk.files.list()
      } catch (error) {
        if (disk === this.#disks.home) throw error
        await disk.checkAfterError()
      }
    }
  }

  isUnderway(name: FileName): boolean {
    return this.#unsettled.has(name.fileId) || this.#diskOf(name)?.files.isUnderway(name) === true
  }

  #diskOf({ fileId }: FileName): StoreDisk | undefined {
    return this.#disks.byTag(tagOf(fileId))
  }

  #byDisk(names: FileName[]): [StoreDisk | undefined, FileName[]][] {
    return [...Map.groupBy(names, (name) => this.#diskOf(name))]
  }

  #readFromDisk<T>(name: FileName, read: (files: BlockFiles) => Promise<T | undefined>): Promise<T | undefined> {
    const disk = this.#diskOf(name)
    return disk === this.#disks.home ? read(disk.files) : readFrom(disk, read)
  }

  /**
   * Applies `change` to a disk's files. Skips an added disk that is not `ok`, and ignores an added disk's errors except
   * HOME_GONE. A file that could not be deleted remains as an orphan, which a later collection finds.
   */
  async #changeOnDisk(disk: StoreDisk | undefined, change: (files: BlockFiles) => Promise<void>): Promise<void> {
    if (disk === this.#disks.home) return await change(disk.files)
    if (disk?.state !== 'ok') return

    await disk.wait(change(disk.files)).catch(async (error: unknown) => {
      if (codeOf(error) === 'HOME_GONE') throw error
      await disk.checkAfterError()
    })
  }
}

/**
 * Reads from an added disk; undefined if the file is missing or the disk is unreadable. There are two attempts, since
 * the disk may have been gone only during the first.
 */
async function readFrom<T>(
  disk: StoreDisk | undefined,
  read: (files: BlockFiles) => Promise<T | undefined>,
): Promise<T | undefined> {
  for (const attempt of ['first', 'second'] as const) {
    if (!disk?.isReadable) break

    try {
      const result = await disk.wait(read(disk.files))
      // Only a read of content resets the disk's count of errors.
      if (result instanceof Uint8Array) disk.noteRead()
      if (result !== undefined) return result

      // The file was not found. The check reveals whether the disk has been unmounted.
      await disk.check()
    } catch (error) {
      if (codeOf(error) === 'HOME_GONE') throw error

      if (attempt === 'first') {
        // Check the disk with a test write before trying again.
        await disk.checkAfterError()
        continue
      }

      // A repeated error counts against the disk, and too many make it unreadable. The file then appears to be missing.
      disk.noteRead(error)
      if (disk.isReadable) throw error
    }
  }
  return undefined
}
