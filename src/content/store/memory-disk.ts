// A simulated disk for the catalog and the block files. It gives only the guarantees that they rely on: a change is
// durable once `commit` has resolved, `crash()` discards everything else, and a store that was open during a crash can
// never write again. After `losePower()`, each write in flight may also survive at random, whole or in part. It
// simulates neither bit rot nor latency.
import type { Random } from '../../base/random.ts'
import type { Clone } from '../../core/ports.ts'
import { type BlockFiles, cloneName, type FileName, type Place } from './block-files.ts'
import { BlockMemory } from './block-memory.ts'
import type { Environment } from './catalog.ts'
import type { DiskHost } from './disks/host.ts'
import { MemoryDiskHost, type MemoryVolume } from './disks/memory-host.ts'
import { StoreError } from './errors.ts'
import { homeTag, packMark, tagOf } from './file-ids.ts'
import { binaryKeys, type Keys, MemoryMap, textKeys } from './memory-map.ts'
import type { OrderedMap } from './ordered-map.ts'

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
class DiskSession {
  readonly disk: MemoryDisk
  readonly #commit: Commit
  readonly #life: number

  constructor(disk: MemoryDisk, commit: Commit) {
    this.disk = disk
    this.#commit = commit
    this.#life = disk.life
  }

  /**
   * Makes a change, which is durable when this resolves. `partialChange` applies what may survive an earlier power
   * loss. Throws STORE_FAILED after a crash.
   */
  async commit(change: () => void, partialChange = change): Promise<void> {
    this.#requireNoCrash()

    // A new closure for each write, because the set would merge identical functions.
    const write = () => partialChange()
    this.disk.underway.add(write)
    try {
      await this.#commit()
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

/** Opens a simulated disk, and returns its database, block files and host for added disks. */
export function openMemoryDisk(
  disk: MemoryDisk,
  commit: Commit,
  userFile: UserFile = () => undefined,
): { environment: Environment; files: BlockFiles; host: DiskHost } {
  const session = new DiskSession(disk, commit)
  const memory = new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), lentInMemoryMax)
  const filesOf = (tag: string): BlockFiles => new MemoryBlockFiles(session, userFile, { memory, tag })
  return {
    environment: new MemoryEnvironment(session),
    files: filesOf(homeTag),
    host: new MemoryDiskHost(disk, filesOf),
  }
}

/** A map whose types of keys and values do not matter, because it is changed through the text of its keys. */
type AnyMap = MemoryMap<unknown, never>

interface Change {
  map: AnyMap
  text: string
  /** The new value; undefined for a removal. */
  value: unknown
  /** The previous value; undefined for a new key. */
  before: unknown
}

interface QueuedTransaction {
  work: () => void
  reject: (error: unknown) => void
  resolve: () => void
}

/** The simulated database. Concurrent transactions share a commit, and readers see them before it has finished. */
class MemoryEnvironment implements Environment {
  readonly #session: DiskSession
  readonly #maps = new Map<string, AnyMap>()
  #queue: QueuedTransaction[] = []
  #running: Promise<void> | undefined
  /** The changes of the running batch. */
  #changes: Change[] | undefined

  constructor(session: DiskSession) {
    this.#session = session
  }

  openDB<Value, Key extends Uint8Array | string>({
    name,
    keyEncoding,
  }: {
    name: string
    keyEncoding?: 'binary'
  }): OrderedMap<Value, Key> {
    const durable = this.#session.disk.maps.get(name) as Map<string, Value> | undefined
    const keys = (keyEncoding === 'binary' ? binaryKeys : textKeys) as unknown as Keys<Key>
    const onChange = (text: string, value: unknown): void => this.#change(map as unknown as AnyMap, text, value)
    const map: MemoryMap<Value, Key> = new MemoryMap(name, keys, durable, onChange)

    this.#maps.set(name, map as unknown as AnyMap)
    return map
  }

  transaction<T>(work: () => T): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    let result: T

    this.#queue.push({
      work: () => {
        result = work()
      },
      resolve: () => resolve(result),
      reject,
    })

    this.#running ??= this.#run()
    return promise
  }

  /** Transactions resolve only when they are durable. */
  get flushed(): Promise<void> {
    return Promise.resolve()
  }

  async close(): Promise<void> {
    await this.#running
  }

  async #run(): Promise<void> {
    // Never run the work synchronously in the caller, since a real database does not either.
    await Promise.resolve()

    while (this.#queue.length > 0) {
      const batch = this.#queue
      this.#queue = []

      const changes: Change[] = []
      const succeeded: QueuedTransaction[] = []
      for (const transaction of batch) {
        if (this.#tryWork(transaction, changes)) succeeded.push(transaction)
      }

      try {
        const persistAll = () => {
          for (const { map, text, value } of changes) this.#persist(map.name, text, value)
        }
        if (succeeded.length > 0) await this.#session.commit(persistAll)
        for (const { resolve } of succeeded) resolve()
      } catch (error) {
        undo(changes, 0)
        for (const { reject } of succeeded) reject(error)
      }
    }
    this.#running = undefined
  }

  /** Runs one transaction's work and appends its changes. If it throws, undoes them, rejects it and returns false. */
  #tryWork({ work, reject }: QueuedTransaction, changes: Change[]): boolean {
    const before = changes.length
    this.#changes = changes
    try {
      work()
      return true
    } catch (error) {
      undo(changes, before)
      reject(error)
      return false
    } finally {
      this.#changes = undefined
    }
  }

  #change(map: AnyMap, text: string, value: unknown): void {
    if (!this.#changes) throw new Error('cannot change the database outside a transaction')

    const before = map.set(text, value)
    this.#changes.push({ map, text, value, before })
  }

  #persist(name: string, text: string, value: unknown): void {
    const { maps } = this.#session.disk
    // Do not count changes to tables: they say nothing about blocks, and happen all the time.
    if (name !== 'tables') this.#session.disk.changes++

    const durable = maps.get(name) ?? new Map<string, unknown>()
    maps.set(name, durable)
    if (value === undefined) durable.delete(text)
    else durable.set(text, value)
  }
}

/** Reverts and removes the changes from index `to` on, the latest first. */
function undo(changes: Change[], to: number): void {
  for (const { map, text, before } of changes.splice(to).reverse()) map.set(text, before)
}

/** The number of pooled block buffers. It is small, since a simulation opens hundreds of stores. */
export const lentInMemoryMax = 2

/**
 * Simulated block files. As on a real disk, a file's name is durable only after `syncShards`. Its bytes are durable
 * after `write`.
 */
class MemoryBlockFiles implements BlockFiles {
  readonly #session: DiskSession
  readonly #userFile: UserFile
  readonly #underway = new Set<string>()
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

    const fileId = await this.#write(cloneName('').key, bytes, this.#tag)
    return { fileId, path }
  }

  write(key: Uint8Array, bytes: Uint8Array): Promise<string> {
    const isPack = key.byteLength === 0
    const prefix = isPack ? this.#tag + packMark : this.#tag
    return this.#write(key, bytes, prefix)
  }

  async #write(key: Uint8Array, bytes: Uint8Array, prefix: string): Promise<string> {
    const { disk } = this.#session
    disk.filesMade++
    const fileId = prefix + disk.filesMade.toString(16).padStart(12 - prefix.length, '0')
    this.#underway.add(fileId)

    // Copy the bytes as late as a real disk reads them, so that releasing a buffer too early corrupts the file.
    const firstBytes = (length: number) => (this.memory.has(bytes) ? bytes.slice(0, length) : bytes.subarray(0, length))
    const writeWhole = () => disk.unnamed.set(fileId, { key, fileId, bytes: firstBytes(bytes.byteLength) })
    const writeHalf = () => disk.files.set(fileId, { key, fileId, bytes: firstBytes(bytes.byteLength >>> 1) })

    try {
      await this.#session.commit(writeWhole, writeHalf)
    } catch (error) {
      this.#underway.delete(fileId)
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
    for (const { fileId } of names) this.#underway.delete(fileId)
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
    return this.#underway.has(fileId)
  }
}
