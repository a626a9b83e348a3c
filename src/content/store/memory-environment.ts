// The catalog's database on a simulated disk (memory-disk.ts). A transaction changes the maps in memory at once, and
// the disk when its commit ends. If the commit fails, the changes in memory are undone.
import type { Environment } from './catalog.ts'
import type { DiskSession } from './memory-disk.ts'
import { binaryKeys, type Keys, MemoryMap, textKeys } from './memory-map.ts'
import type { OrderedMap } from './ordered-map.ts'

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
export class MemoryEnvironment implements Environment {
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
