// Creates block files on whichever disk has room. Their space stays reserved until they are *settled*: entered in the
// catalog, or abandoned. A *pack* is a file of many small blocks, and a *clone* is a copy-on-write copy of a user's
// file.
import { codeOf } from '../../../base/errors.ts'
import { logged, useFallback } from '../../../base/failures.ts'
import type { Clone } from '../../../core/ports.ts'
import { cloneName, type Place } from '../block-files.ts'
import type { StoreDisk } from './disk.ts'
import type { Disks } from './disks.ts'
import { decodePack, encodePack, inPacks, type Packable } from './packs.ts'

export type Packed = Place & { fileId: string }

/** A pack is not one block, so its key is empty. */
const packKey = new Uint8Array(0)
const isPack = (key: Uint8Array): boolean => key.byteLength === 0

export class SpreadWriter {
  readonly #disks: Disks
  /** By file ID. */
  readonly #unsettled = new Map<string, { disk: StoreDisk; sizeBytes: number }>()

  constructor(disks: Disks) {
    this.#disks = disks
  }

  /**
   * Writes small blocks as packs, and records each block's location in `places`. If one pack fails, the caller thus
   * still knows which others were written. Blocks assigned to the home directory (all of them, without added disks) are
   * not written and get no location: the caller stores them in the catalog.
   */
  async pack<T extends Packable>(blocks: readonly T[], places: Map<T, Packed>): Promise<void> {
    if (!this.#disks.areUsed) return

    const writing = Array.from(inPacks(blocks), async (members) => {
      const pack = encodePack(members)
      const fileId = await this.write(packKey, pack)
      if (fileId === undefined) return

      // Decoding the pack yields the position of each block in it.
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
  async write(key: Uint8Array, bytes: Uint8Array): Promise<string | undefined> {
    const sizeBytes = bytes.byteLength
    const tried = new Set<StoreDisk>()
    // If no disk is left, the write error of a working disk is reported, since it tells the user more than "no disk".
    let healthyDiskError: unknown

    for (;;) {
      // `claim` chooses a disk that has not been tried, and reserves the space. It throws when none is left.
      const disk = await this.#disks.claim(sizeBytes, tried).catch((error: unknown) => {
        throw healthyDiskError ?? error
      })

      let fileId: string | undefined
      try {
        const isPackAtHome = isPack(key) && disk === this.#disks.home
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
    if (!this.#disks.areUsed) return await this.#disks.home.files.clone(path)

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

  /** Releases the space that was reserved for a file. */
  settle(fileId: string): void {
    const pending = this.#unsettled.get(fileId)
    if (pending) pending.disk.pendingBytes -= pending.sizeBytes
    this.#unsettled.delete(fileId)
  }

  isUnsettled(fileId: string): boolean {
    return this.#unsettled.has(fileId)
  }
}
