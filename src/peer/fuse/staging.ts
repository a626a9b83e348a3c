// The files that hold written bytes until those bytes are in the folder. The files are sparse: each byte has the offset
// that it has in the user's file. Reads and writes are synchronous, since they go to the page cache and must not
// interleave with changes of extents. If the home directory lacks space, a file is *spilled*: it is stored on an added
// disk, with a symbolic link in the staging directory.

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
import { reserves, spaceOf, spareOf } from '../../core/reserves.ts'
import { errno } from './errno.ts'
import { isStaged, stagedPrefix } from './extents.ts'
import { mountLimits } from './limits.ts'

/** The unit in which `stat` counts a file's blocks. */
const statBlockBytes = 512
const syncsAtOnce = 4
const removalsAtOnce = 2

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
  #allowanceBytes = 0
  /** The number of files created since the staging directory was last synced. */
  #unsyncedNames = 0
  /** The directory on an added disk for new files. Undefined while they are created in `directory`. */
  #spillDirectory: string | undefined

  constructor(directory: string) {
    this.directory = directory
    if (!existsSync(directory)) mkdirSync(directory, { mode: 0o700 })

    // Take over the files of an earlier process, which may not have synced them.
    for (const name of readdirSync(directory).filter(isStaged)) {
      const { blocks = 0, size = 0 } = statSync(join(directory, name), { throwIfNoEntry: false }) ?? {}
      this.#files.set(name, { name, fd: undefined, bytes: statBlockBytes * blocks, endBytes: size, unsyncedWrites: 1 })
      this.#lastNumber = Math.max(this.#lastNumber, Number(name.slice(stagedPrefix.length)) || 0)
    }
  }

  create(): StagedFile {
    const name = stagedPrefix + ++this.#lastNumber
    const spill = this.#spillDirectory
    const fd = spill ? this.#createSpilled(spill, name) : openSync(join(this.directory, name), 'wx+', 0o600)

    const file = { name, fd, bytes: 0, endBytes: 0, unsyncedWrites: 0, spill }
    this.#files.set(name, file)
    this.#unsyncedNames++
    return file
  }

  /** Creates a file on an added disk, and a link to it in the staging directory. Returns the file descriptor. */
  #createSpilled(spillDirectory: string, name: string): number {
    const target = join(spillDirectory, `${basename(this.directory)}-${name}`)
    const fd = openSync(target, 'w+', 0o600)
    symlinkSync(target, join(this.directory, name))
    return fd
  }

  /** False if staging has switched disks since the file was created, so that further writes need a new file. */
  takesWrites({ spill }: StagedFile): boolean {
    return spill === this.#spillDirectory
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
   * Chooses where new files are staged: beside the block directory of an added disk if that exists and has more
   * free space than the home directory, and otherwise in the home directory.
   */
  spillTo(blockDirectory: string | undefined): void {
    const hasMoreSpace = (path: string): boolean => this.space(path).freeBytes > this.space(this.directory).freeBytes
    const isBetter = blockDirectory !== undefined && existsSync(blockDirectory) && hasMoreSpace(blockDirectory)

    const spill = isBetter ? `${blockDirectory}-staging` : undefined
    this.#spillDirectory = spill
    if (spill && !existsSync(spill)) mkdirSync(spill, { mode: 0o700 })
    this.#allowanceBytes = 0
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
    // Subtract from the counters instead of resetting them, because files are written and created during the sync.
    const unsyncedNames = this.#unsyncedNames
    await eachOf(this.#unsynced(names), syncsAtOnce, async (file) => {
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
    await eachOf(unneeded, removalsAtOnce, async ({ name }) => {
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
    const space = spaceOf(statfsSync(directory))
    // The files that are staged already will need this much more in the store.
    const stagedBytes = this.#files.values().reduce((sum, { bytes }) => sum + bytes, 0)

    const usableBytes = spareOf(space, reserves.mount) - stagedBytes
    return { totalBytes: space.totalBytes, freeBytes: Math.max(0, Math.floor(usableBytes / 2)) }
  }

  #currentDirectory(): string {
    return this.#spillDirectory && existsSync(this.#spillDirectory) ? this.#spillDirectory : this.directory
  }

  /** Reserves space for a write. Returns false if the disk has too little. */
  take(bytes: number): boolean {
    if (this.#allowanceBytes < bytes) {
      if (this.#spillDirectory && !existsSync(this.#spillDirectory)) this.#spillDirectory = undefined
      this.#allowanceBytes = Math.min(this.space().freeBytes, bytes + mountLimits.uncheckedBytesMax)
    }
    if (this.#allowanceBytes < bytes) return false

    this.#allowanceBytes -= bytes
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
