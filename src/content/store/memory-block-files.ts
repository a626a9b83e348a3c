// The block files on a simulated disk (memory-disk.ts). As on a real disk, a file's bytes are durable after `write`,
// but its name only after `syncShards`.
import type { Clone } from '../../core/ports.ts'
import { type BlockFiles, cloneName, type FileName, type Place } from './block-files.ts'
import type { BlockMemory } from './block-memory.ts'
import { packMark, tagOf } from './file-ids.ts'
import type { DiskSession, UserFile } from './memory-disk.ts'

export class MemoryBlockFiles implements BlockFiles {
  readonly #session: DiskSession
  readonly #userFile: UserFile
  /** The IDs of the files that are being written, or for which `settle` has not been called yet. */
  readonly #unsettled = new Set<string>()
  readonly #tag: string
  readonly memory: BlockMemory

  constructor(session: DiskSession, userFile: UserFile, { memory, tag }: { memory: BlockMemory; tag: string }) {
    this.memory = memory
    this.#tag = tag
    this.#session = session
    this.#userFile = userFile
  }

  async clone(path: string): Promise<Clone | undefined> {
    const bytes = this.#userFile(path)
    if (!bytes) return undefined

    const { key: emptyKey } = cloneName('')
    const fileId = await this.#write(emptyKey, bytes, this.#tag)
    return { fileId, path }
  }

  write(key: Uint8Array, bytes: Uint8Array): Promise<string> {
    // A pack holds many blocks, so it has no key of its own.
    const isPack = key.byteLength === 0
    const prefix = isPack ? this.#tag + packMark : this.#tag
    return this.#write(key, bytes, prefix)
  }

  async #write(key: Uint8Array, bytes: Uint8Array, prefix: string): Promise<string> {
    const { disk } = this.#session
    disk.filesMade++
    const fileId = prefix + disk.filesMade.toString(16).padStart(12 - prefix.length, '0')
    this.#unsettled.add(fileId)

    // A pooled buffer is reused, so its bytes must be copied. Do so as late as a real disk reads them, so that
    // releasing the buffer too early corrupts the file.
    const firstBytes = (length: number) => (this.memory.has(bytes) ? bytes.slice(0, length) : bytes.subarray(0, length))
    const writeWhole = () => disk.unnamed.set(fileId, { key, fileId, bytes: firstBytes(bytes.byteLength) })
    // A power loss during the write may leave a truncated file with a durable name.
    const writeHalf = () => disk.files.set(fileId, { key, fileId, bytes: firstBytes(bytes.byteLength >>> 1) })

    try {
      await this.#session.commit(writeWhole, writeHalf)
    } catch (error) {
      this.#unsettled.delete(fileId)
      throw error
    }
    return fileId
  }

  async syncShards(names: FileName[]): Promise<void> {
    if (names.length === 0) return

    const { unnamed, files } = this.#session.disk
    const keepNames = () => {
      for (const { fileId } of names) {
        const file = unnamed.get(fileId)
        if (file) files.set(fileId, file)
        unnamed.delete(fileId)
      }
      this.#session.disk.changes++
    }
    await this.#session.commit(keepNames, () => {})
  }

  settle(names: FileName[]): void {
    for (const { fileId } of names) this.#unsettled.delete(fileId)
  }

  async sizeOf(name: FileName): Promise<number | undefined> {
    return (await this.read(name))?.byteLength
  }

  async read({ fileId }: FileName, place?: Place): Promise<Uint8Array | undefined> {
    const { unnamed, files } = this.#session.disk
    const bytes = (unnamed.get(fileId) ?? files.get(fileId))?.bytes
    return place ? bytes?.subarray(place.offset, place.offset + place.sizeBytes) : bytes
  }

  /** Always undefined, because simulated files have no change time. Callers fall back to `read`. */
  async readInto(): Promise<undefined> {}

  async remove(names: FileName[]): Promise<void> {
    if (names.length === 0) return

    const { unnamed, files } = this.#session.disk
    await this.#session.commit(() => {
      for (const { fileId } of names) {
        unnamed.delete(fileId)
        files.delete(fileId)
      }
      this.#session.disk.changes++
    })
  }

  async quarantine(name: FileName): Promise<void> {
    await this.remove([name])
  }

  async *list(): AsyncGenerator<FileName[]> {
    const { unnamed, files } = this.#session.disk
    yield [...files.values(), ...unnamed.values()].filter(({ fileId }) => tagOf(fileId) === this.#tag)
  }

  isUnderway({ fileId }: FileName): boolean {
    return this.#unsettled.has(fileId)
  }
}
