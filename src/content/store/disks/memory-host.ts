// Simulates a machine's added disks. Their files are stored in the machine's `MemoryDisk`, and each file's ID begins
// with its disk's tag (file-ids.ts). A simulation creates a volume, adds its path like any disk, and changes its
// `fault`.

import { useFallback } from '../../../base/failures.ts'
import type { BlockFiles, FileName } from '../block-files.ts'
import { tagOf } from '../file-ids.ts'
import type { DiskHost, DiskPlace, Marker, Registry, Volume } from './host.ts'

export interface MemoryVolume {
  totalBytes: number
  fault?: 'unmounted' | 'dead' | 'readonly' | undefined
  /** Set when the volume is added as a disk. */
  marker?: Marker | undefined
  /** The tag that the volume got when it was added as a disk. */
  tag?: string | undefined
}

/** The part of a MemoryDisk that is used here. */
interface Machine {
  readonly volumes: ReadonlyMap<string, MemoryVolume>
  readonly files: Map<string, FileName & { bytes: Uint8Array }>
  changes: number
}

const homeBytes = 1e12
const faultCodes = { unmounted: 'ENOENT', dead: 'EIO', readonly: 'EROFS' }

export class MemoryDiskHost implements DiskHost {
  readonly home = '/simulated/home'
  readonly #disk: Machine
  readonly #filesOf: (tag: string) => BlockFiles

  constructor(disk: Machine, filesOf: (tag: string) => BlockFiles) {
    this.#disk = disk
    this.#filesOf = filesOf
  }

  async realPath(path: string): Promise<string | undefined> {
    return path === this.home || this.#disk.volumes.has(path) ? path : undefined
  }

  async volume(path: string): Promise<Volume> {
    if (path === this.home) return { device: path, freeBytes: homeBytes, totalBytes: homeBytes }

    const { totalBytes, tag } = this.#requireVolume(path)
    let freeBytes = totalBytes
    for (const { fileId, bytes } of this.#disk.files.values()) {
      if (tagOf(fileId) === tag) freeBytes -= bytes.byteLength
    }
    return { device: path, freeBytes: Math.max(0, freeBytes), totalBytes }
  }

  async marker(path: string): Promise<Marker | undefined> {
    const volume = this.#disk.volumes.get(path)
    if (!volume || volume.fault === 'unmounted') return undefined
    return this.#requireVolume(path).marker
  }

  async hasDirectory({ path, id }: DiskPlace): Promise<boolean> {
    return (await this.marker(path))?.disk === id
  }

  async probe({ path }: DiskPlace): Promise<void> {
    this.#requireVolume(path, { writes: true })
  }

  /**
   * Marks a volume as a disk. Deletes its files if it had another tag, and the files of any other volume with this tag.
   */
  async mark({ path, tag }: DiskPlace, marker: Marker): Promise<void> {
    const volume = this.#requireVolume(path, { writes: true })
    for (const other of this.#disk.volumes.values()) {
      const isStale = other === volume ? other.tag !== tag : other.tag === tag
      if (isStale) this.#clear(other)
    }

    volume.marker = marker
    volume.tag = tag
  }

  async erase({ path }: DiskPlace): Promise<void> {
    const volume = this.#requireVolume(path, { writes: true })
    this.#clear(volume)
    volume.marker = undefined
  }

  files({ path, tag }: DiskPlace): BlockFiles {
    const files = this.#filesOf(tag)

    /** Wraps a method of the files, so that it throws while the volume has a fault that prevents the access. */
    const guarded = <A extends unknown[], R>(method: (...args: A) => Promise<R>, access = { writes: true }) => {
      return async (...args: A): Promise<R> => {
        this.#requireVolume(path, access)
        return await method.apply(files, args)
      }
    }
    const reads = { writes: false }
    const listAll = async (): Promise<FileName[][]> => await Array.fromAsync(files.list())
    const list = guarded(listAll, reads)

    return {
      memory: files.memory,
      settle: files.settle.bind(files),
      isUnderway: files.isUnderway.bind(files),
      write: guarded(files.write),
      syncShards: guarded(files.syncShards),
      remove: guarded(files.remove),
      read: guarded(files.read, reads),
      sizeOf: guarded(files.sizeOf, reads),
      readInto: files.readInto,
      quarantine: guarded(files.quarantine),
      clone: (from) => guarded(files.clone)(from).catch(useFallback),
      async *list() {
        yield* await list()
      },
    }
  }

  async isUsedBy(): Promise<boolean> {
    return false
  }

  async saveCopy(): Promise<void> {}

  async loadCopy(): Promise<Registry | undefined> {
    return undefined
  }

  #clear(volume: MemoryVolume): void {
    for (const fileId of this.#disk.files.keys()) {
      if (tagOf(fileId) === volume.tag) this.#disk.files.delete(fileId)
    }
    volume.tag = undefined
    this.#disk.changes++
  }

  /** The volume at a path. Throws the error that its fault would cause. */
  #requireVolume(path: string, { writes = false } = {}): MemoryVolume {
    const volume = this.#disk.volumes.get(path)
    if (!volume) throw faultError('unmounted', path)

    const { fault } = volume
    const isHarmless = fault === 'readonly' && !writes
    if (fault && !isHarmless) throw faultError(fault, path)
    return volume
  }
}

function faultError(fault: keyof typeof faultCodes, path: string): Error {
  const code = faultCodes[fault]
  return Object.assign(new Error(`${code}: ${path}`), { code })
}
