// Presents the block files of all disks as one set. A new file goes to a disk with free space (spread-writer.ts), and
// other calls are routed by the tag in the file's ID. An unreadable disk appears to have no files and is never changed.
// A file counts as lost only while its disk is present.
import { codeOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { Clone } from '../../../core/ports.ts'
import type { BlockFiles, FileName, Place } from '../block-files.ts'
import type { BlockMemory } from '../block-memory.ts'
import { diskGone } from '../errors.ts'
import { tagOf } from '../file-ids.ts'
import type { StoreDisk } from './disk.ts'
import type { Disks } from './disks.ts'
import type { Packable } from './packs.ts'
import { readAddedDisk } from './read-added-disk.ts'
import { type Packed, SpreadWriter } from './spread-writer.ts'

export class SpreadFiles implements BlockFiles {
  readonly memory: BlockMemory
  readonly #disks: Disks
  readonly #writer: SpreadWriter

  constructor(disks: Disks) {
    this.#disks = disks
    this.#writer = new SpreadWriter(disks)
    this.memory = disks.home.files.memory
  }

  /** True if added disks are in use. Small blocks then go into *packs*, which are files of many blocks. */
  get isSpread(): boolean {
    return this.#disks.areUsed
  }

  write(key: Uint8Array, bytes: Uint8Array): Promise<string> {
    if (!this.isSpread) return this.#disks.home.files.write(key, bytes)

    // The writer returns undefined only for a pack, which this is not.
    return this.#writer.write(key, bytes) as Promise<string>
  }

  pack<T extends Packable>(blocks: readonly T[], places: Map<T, Packed>): Promise<void> {
    return this.#writer.pack(blocks, places)
  }

  clone(path: string): Promise<Clone | undefined> {
    return this.#writer.clone(path)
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
    for (const { fileId } of names) this.#writer.settle(fileId)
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
    return this.#writer.isUnsettled(name.fileId) || this.#diskOf(name)?.files.isUnderway(name) === true
  }

  #diskOf({ fileId }: FileName): StoreDisk | undefined {
    return this.#disks.byTag(tagOf(fileId))
  }

  #byDisk(names: FileName[]): [StoreDisk | undefined, FileName[]][] {
    return [...Map.groupBy(names, (name) => this.#diskOf(name))]
  }

  #readFromDisk<T>(name: FileName, read: (files: BlockFiles) => Promise<T | undefined>): Promise<T | undefined> {
    const disk = this.#diskOf(name)
    return disk === this.#disks.home ? read(disk.files) : readAddedDisk(disk, read)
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
