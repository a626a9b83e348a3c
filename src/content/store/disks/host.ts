// What a store needs from the machine in order to use several disks. The real implementation is in system-host.ts, the
// simulated one in memory-host.ts. docs/internals/formats.md describes the stored forms.

import type { DiskSpace } from '../../../core/reserves.ts'
import type { BlockFiles } from '../block-files.ts'

/** Where the files of a disk are. */
export interface DiskPlace {
  id: string
  /** The first character of the IDs of its files; empty for the home directory. */
  tag: string
  /** The path with symbolic links resolved. */
  path: string
}

export interface DiskRecord extends DiskPlace {
  /** The size limit that the user has set. */
  sizeBytes?: number | undefined
  /**
   * The disk's capacity when the disks were last changed. The ring depends on this value, so it does not follow later
   * changes in free space.
   */
  offeredBytes: number
}

export interface Registry {
  /** The ID by which the disks' marker files refer to this store. */
  store: string
  disks: DiskRecord[]
  /** The tag of the disk whose blocks are being moved away. */
  removing?: string | undefined
}

export interface Marker {
  disk: string
  store: string
  /**
   * The home directory that last used the disk. It tells a home directory from a copy of it, which has the same
   * `store`.
   */
  home: string
}

export interface Volume extends DiskSpace {
  /** Identifies the file system. */
  device: string
}

export interface DiskHost {
  /** The home directory, with symbolic links resolved. */
  readonly home: string
  /** Resolves symbolic links. Undefined if there is no directory at the path. */
  realPath(path: string): Promise<string | undefined>
  volume(path: string): Promise<Volume>
  /**
   * Reads the marker file that identifies the disk at a path. Undefined if there is none; throws if it is unreadable.
   */
  marker(path: string): Promise<Marker | undefined>
  hasDirectory(place: DiskPlace): Promise<boolean>
  /** Writes and syncs a small file in the directory for blocks. Throws what the disk throws. */
  probe(place: DiskPlace): Promise<void>
  /** Writes the marker, and creates the directory for blocks. */
  mark(place: DiskPlace, marker: Marker): Promise<void>
  /** Deletes the marker and the directory for blocks. */
  erase(place: DiskPlace): Promise<void>
  files(place: DiskPlace): BlockFiles
  /** True if `home` is another peer's home directory and lists the disk with this ID. */
  isUsedBy(home: string, disk: string): Promise<boolean>
  /** Keeps a copy of the registry outside the catalog. */
  saveCopy(registry: Registry): Promise<void>
  loadCopy(): Promise<Registry | undefined>
}
