// The files that hold written bytes until those bytes are in the folder. The files are sparse: each byte has the offset
// that it has in the user's file. Reads and writes are synchronous, since they go to the page cache and must not
// interleave with changes of extents. If the home directory lacks space, a file is stored on an added disk, with a
// symbolic link in the staging directory.

import {
  closeSync,
  copyFileSync,
  existsSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  statfsSync,
  statSync,
  symlinkSync,
  writeSync,
} from 'node:fs'
import { open, readlink, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { reservedOf, reserves } from '../../core/reserves.ts'
import { errno } from './errno.ts'
import { isStaged, stagedPrefix } from './extents.ts'
import { mountLimits } from './limits.ts'

export interface StagedFile {
  readonly name: string
  /** Open only while the file accepts writes. */
  fd: number | undefined
  /** An upper bound of the file's disk usage. */
  bytes: number
  /** The offset of the end of the last byte written. */
  endBytes: number
  unsyncedWrites: number
  /** The file's directory, if it is on an added disk. */
  spill?: string | undefined
}

export class StagedFiles {
  readonly directory: string
  readonly #files = new Map<string, StagedFile>()
  #lastNumber = 0
  /** The bytes that `take` may still grant before it checks the disk's free space again. */
  #reservedBytes = 0
  /** The number of files created since the staging directory was last synced. */
  #unsyncedNames = 0
  /** The directory on an added disk for new files. Undefined while they are created in `directory`. */
  #addedDiskDirectory: string | undefined

  constructor(directory: string) {
    this.directory = directory
    if (!existsSync(directory)) mkdirSync(directory, { mode: 0o700 })

    // Take over the files of an earlier process, which may not have synced them.
    for (const name of readdirSync(directory).filter(isStaged)) {
      const { blocks = 0, size = 0 } = statSync(join(directory, name), { throwIfNoEntry: false }) ?? {}
      this.#files.set(name, { name, fd: undefined, bytes: 512 * blocks, endBytes: size, unsyncedWrites: 1 })
      this.#lastNumber = Math.max(this.#lastNumber, Number(name.slice(stagedPrefix.length)) || 0)
    }
  }

  create(): StagedFile {
    const name = stagedPrefix + ++this.#lastNumber
    const place = join(this.directory, name)

    const spill = this.#addedDiskDirectory
    const target = spill && join(spill, `${basename(this.directory)}-${name}`)
    const fd = openSync(target ?? place, target ? 'w+' : 'wx+', 0o600)
    if (target) symlinkSync(target, place)

    const file = { name, fd, bytes: 0, endBytes: 0, unsyncedWrites: 0, spill }
    this.#files.set(name, file)
    this.#unsyncedNames++
    return file
  }

  /** False if staging has switched disks since the file was created, so that further writes need a new file. */
  takesWrites({ spill }: StagedFile): boolean {
    return spill === this.#addedDiskDirectory
  }

  /** Hard-links or copies an immutable file into the staging directory, and returns its name there. */
  adopt(path: string): string {
    const name = stagedPrefix + ++this.#lastNumber
    try {
      linkSync(path, join(this.directory, name))
    } catch {
      copyFileSync(path, join(this.directory, name))
    }

    this.#files.set(name, { name, fd: undefined, bytes: 0, endBytes: 0, unsyncedWrites: 1 })
    this.#unsyncedNames++
    return name
  }

  /**
   * Chooses where new files are staged: beside `blocks` (an added disk's block directory) if that exists and has more
   * free space than the home directory, and otherwise in the home directory.
   */
  spillTo(blocks: string | undefined): void {
    const isBetter =
      blocks !== undefined && existsSync(blocks) && this.space(blocks).freeBytes > this.space(this.directory).freeBytes
    this.#addedDiskDirectory = isBetter ? `${blocks}-staging` : undefined
    if (this.#addedDiskDirectory && !existsSync(this.#addedDiskDirectory))
      mkdirSync(this.#addedDiskDirectory, { mode: 0o700 })
    this.#reservedBytes = 0
  }

  /** Returns how many bytes were written. */
  write(file: StagedFile, bytes: Uint8Array, offset: number): number {
    const written = writeSync(file.fd!, bytes, 0, bytes.byteLength, offset)

    file.unsyncedWrites++
    file.endBytes = Math.max(file.endBytes, offset + written)
    file.bytes = Math.min(file.bytes + written, file.endBytes)
    return written
  }

  read(name: string, into: Uint8Array, offset: number): void {
    const openFd = this.#files.get(name)?.fd
    const fd = openFd ?? openSync(join(this.directory, name), 'r')
    try {
      if (readSync(fd, into, 0, into.byteLength, offset) < into.byteLength) throw errno('EIO')
    } finally {
      if (openFd === undefined) closeSync(fd)
    }
  }

  close(file: StagedFile | undefined): void {
    if (file?.fd === undefined) return
    closeSync(file.fd)
    file.fd = undefined
  }

  /** Syncs the named files and the staging directory to disk. Calls must not overlap. */
  async sync(names: Iterable<string>): Promise<void> {
    const unsyncedNames = this.#unsyncedNames
    await eachOf(this.#unsynced(names), 4, async (file) => {
      const writes = file.unsyncedWrites
      await syncPath(join(this.directory, file.name))
      if (file.spill) await syncPath(file.spill)
      file.unsyncedWrites -= writes
    })

    if (unsyncedNames > 0) await syncPath(this.directory)
    this.#unsyncedNames -= unsyncedNames
  }

  /** A synchronous variant of `sync`, so that no write can interleave. */
  syncNow(names: Iterable<string>): void {
    const unsynced = this.#unsynced(names).map((file) => file.name)
    for (const name of [...unsynced, '.']) {
      const fd = openSync(join(this.directory, name), 'r')
      try {
        fsyncSync(fd)
      } finally {
        closeSync(fd)
      }
    }
  }

  async removeExcept(needed: ReadonlySet<string>): Promise<void> {
    const unneeded = [...this.#files.values()].filter(({ name, fd }) => fd === undefined && !needed.has(name))
    await eachOf(unneeded, 2, async ({ name }) => {
      // Most staged files are not links.
      const target = await readlink(join(this.directory, name)).catch(() => undefined)
      // The disk of the target may be gone, which must not block the journal.
      if (target) await rm(target, { force: true }).catch(() => {})
      await rm(join(this.directory, name), { force: true })
      this.#files.delete(name)
    })
  }

  /** The disk's size and the space left for writes. Each byte counts twice, since sharing copies it into the store. */
  space(directory = this.#currentDirectory()): { totalBytes: number; freeBytes: number } {
    const { blocks, bavail, bsize } = statfsSync(directory)
    // Subtract the reserve, and the space that the staged files will take in the store.
    const reserveBytes = reservedOf(blocks * bsize, reserves.mount)
    const promisedBytes = this.#files.values().reduce((sum, { bytes }) => sum + bytes, reserveBytes)

    const unpromisedBytes = bavail * bsize - promisedBytes
    return { totalBytes: blocks * bsize, freeBytes: Math.max(0, Math.floor(unpromisedBytes / 2)) }
  }

  #currentDirectory(): string {
    return this.#addedDiskDirectory && existsSync(this.#addedDiskDirectory) ? this.#addedDiskDirectory : this.directory
  }

  /** Reserves space for a write. Returns false if the disk has too little. */
  take(bytes: number): boolean {
    if (this.#reservedBytes < bytes) {
      if (this.#addedDiskDirectory && !existsSync(this.#addedDiskDirectory)) this.#addedDiskDirectory = undefined
      this.#reservedBytes = Math.min(this.space().freeBytes, bytes + mountLimits.uncheckedBytesMax)
    }
    if (this.#reservedBytes < bytes) return false

    this.#reservedBytes -= bytes
    return true
  }

  #unsynced(names: Iterable<string>): StagedFile[] {
    return [...names].flatMap((name) => this.#files.get(name) ?? []).filter((file) => file.unsyncedWrites > 0)
  }
}

export async function syncPath(path: string): Promise<void> {
  await using handle = await open(path, 'r').catch((error: unknown) => {
    throw codeOf(error) === 'ENOENT' ? errno('EIO') : error
  })
  await handle.datasync()
}
