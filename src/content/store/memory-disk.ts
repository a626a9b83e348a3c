// A simulated disk for the catalog and the block files. It gives only the guarantees that they rely on: a change is
// durable once `commit` has resolved, `crash()` discards everything else, and a store that was open during a crash can
// never write again. After `losePower()`, each write in flight may also survive at random, whole or in part. It
// simulates neither bit rot nor latency.
import type { Random } from '../../base/random.ts'
import type { FileName } from './block-files.ts'
import type { MemoryVolume } from './disks/memory-host.ts'
import { StoreError } from './errors.ts'

/** Awaited for every write. It may delay the write, throw (code ENOSPC simulates a full disk), or crash the disk. */
export type Commit = () => Promise<void>

/** The state of a simulated disk, which outlives the stores that are opened on it. */
export class MemoryDisk {
  /** The maps of the database, by name. */
  readonly maps = new Map<string, Map<string, unknown>>()
  /** The durable block files, by file ID. */
  readonly files = new Map<string, FileName & { bytes: Uint8Array }>()
  /** Files whose bytes are durable, and whose names are not yet. */
  readonly unnamed = new Map<string, FileName & { bytes: Uint8Array }>()
  /** The machine's other disks, by path. */
  readonly volumes = new Map<string, MemoryVolume>()
  /** The writes in flight. Each function applies the part of its write that may survive a power loss. */
  readonly underway = new Set<() => void>()
  /** Grows with every file, so that no two have the same id. */
  filesMade = 0
  /** Grows with every crash. */
  life = 0
  /** Counts durable changes, except changes to tables. A checker uses it to skip a disk that has not changed. */
  changes = 0

  /** Loses what is not durable. Stores that are open on the disk can no longer write; open another one. */
  crash(): void {
    this.life++
    this.underway.clear()
    this.unnamed.clear()
  }

  /** Loses a random part of what is not durable. Pending commits never resolve, so no writer sees a false success. */
  losePower(random: Random): void {
    // Cut off the open stores. Their further writes could otherwise survive the next power loss.
    this.life++

    const survives = () => random.unit() < 0.5
    for (const write of this.underway) {
      if (survives()) write()
    }
    for (const [fileId, file] of this.unnamed) {
      if (survives()) this.files.set(fileId, file)
    }

    this.changes++
    this.underway.clear()
    this.unnamed.clear()
  }
}

/** One store's access to a disk. It accepts writes until the disk crashes. */
export class DiskSession {
  readonly disk: MemoryDisk
  readonly #waitForDisk: Commit
  readonly #life: number

  constructor(disk: MemoryDisk, waitForDisk: Commit) {
    this.disk = disk
    this.#waitForDisk = waitForDisk
    this.#life = disk.life
  }

  /**
   * Makes a change, which is durable when this resolves. If the power fails before that, `partialChange` may be applied
   * instead. Throws STORE_FAILED after a crash.
   */
  async commit(change: () => void, partialChange = change): Promise<void> {
    this.#requireNoCrash()

    // A new closure for each write, because the set would merge identical functions.
    const write = () => partialChange()
    this.disk.underway.add(write)
    try {
      await this.#waitForDisk()
      this.#requireNoCrash()
    } finally {
      this.disk.underway.delete(write)
    }

    change()
  }

  #requireNoCrash(): void {
    if (this.disk.life !== this.#life)
      throw new StoreError('STORE_FAILED', 'the disk has crashed since this store was opened; open it again')
  }
}

/** Reads a user's file on the same disk; undefined if it does not exist, or if the disk cannot clone files. */
export type UserFile = (path: string) => Uint8Array | undefined

/** The number of pooled block buffers. It is small, since a simulation opens hundreds of stores. */
export const lentInMemoryMax = 2
