// libp2p's datastore over a Table, so that the peer store and the records of the DHT survive a restart.
//
// libp2p writes all the time, and all of it can be learned from other peers again. Writes are therefore batched about
// once a second, and a crash loses the pending ones. A write moves from `#pendingWrites` to `#batchBeingWritten` and
// then to the table, and a read looks in these places in the same order.
//
// Untrusted peers control the data, so the numbers of values, peers and provider records are limited.
import { NotFoundError } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { BaseDatastore } from 'datastore-core'
import { Key, type KeyQuery, type Pair, type Query } from 'interface-datastore'
import { base32 } from 'multiformats/bases/base32'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import type { Table } from '../../../core/ports.ts'
import {
  ProviderRecordQuota,
  providerOf,
  providerRecordPrefixes,
  unnamedProvider,
} from '../dht/provider-record-limits.ts'
import { networkLimits, networkTimes } from '../limits.ts'

const peersPrefix = '/peers/'
const valuePrefixes = ['/dht/record/', '/lan-dht/record/']
export const dhtPrefixes = [...providerRecordPrefixes, ...valuePrefixes]

/**
 * Whether this peer last ran in the open network. Its own entry in the peer store lists the protocols of its last run,
 * and only the open network has the DHT of the local network.
 */
export function lastRanOpen(table: Table, self: string): boolean {
  const entry = table.get(peersPrefix + peerIdFromString(self).toCID())

  return entry !== undefined && Buffer.from(entry).includes('/ipfs/lan/kad/')
}

export interface DatastoreDeps extends ActivityDeps {
  table: Table
  clock: Clock
  log: Log
  /** Only the holders of a cluster's secret can connect, so they may store more provider records. */
  isPrivate?: boolean
}

export class TableDatastore extends BaseDatastore {
  readonly #table: Table
  readonly #clock: Clock
  readonly #log: Log
  readonly #activity: DatastoreDeps['activity']

  /** Writes that are not in the table yet. An undefined value is a deletion. */
  #pendingWrites = new Map<string, Uint8Array | undefined>()
  #pendingBytes = 0
  /** The batch that `#flushing` is writing. */
  #batchBeingWritten = new Map<string, Uint8Array | undefined>()
  #flushing: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined
  #stopWaitingForResume: (() => void) | undefined

  /** Keys of known peers, least recently updated first. */
  readonly #peers = new Lru<string, true>(networkLimits.peersKnownMax)
  /** Keys of values kept for the DHT, those stored longest ago first. */
  readonly #values = new Lru<string, true>(networkLimits.dhtValuesMax)
  readonly #providerRecords: ProviderRecordQuota
  #isRefusedValue: ((key: Uint8Array) => boolean) | undefined
  #isClosed = false

  private constructor(deps: DatastoreDeps) {
    super()
    this.#table = deps.table
    this.#clock = deps.clock
    this.#log = deps.log
    this.#activity = deps.activity
    this.#providerRecords = new ProviderRecordQuota(deps.table, { isPrivate: deps.isPrivate === true })
  }

  static open(deps: DatastoreDeps): TableDatastore {
    const datastore = new TableDatastore(deps)

    for (const [key] of entriesWithPrefix(deps.table, peersPrefix)) datastore.#peers.set(key, true)
    for (const prefix of valuePrefixes) {
      for (const [key] of entriesWithPrefix(deps.table, prefix)) datastore.#values.set(key, true)
    }
    datastore.#providerRecords.load()

    return datastore
  }

  /** As `Dht.refuseValues`. */
  refuseValues(isRefused: (key: Uint8Array) => boolean): void {
    this.#isRefusedValue = isRefused

    for (const [name] of [...this.#values].filter(([name]) => this.#isRefused(name))) {
      this.#values.delete(name)
      this.#queueWrite(name, undefined)
    }
  }

  override async put(key: Key, value: Uint8Array): Promise<Key> {
    const name = key.toString()
    if (this.#isRefused(name)) throw new Error('this peer does not store the value of this key')
    if (value.byteLength > networkLimits.datastoreValueBytesMax)
      throw new Error(
        `a value of ${value.byteLength} bytes is over the limit of ${networkLimits.datastoreValueBytesMax}`,
      )

    const provider = providerOf(name)
    if (provider !== undefined && !this.#isStored(name)) this.#providerRecords.admit(name, provider)
    if (name.startsWith(peersPrefix)) this.#makeRoom(this.#peers, name)
    if (isDhtValueKey(name)) this.#makeRoom(this.#values, name)

    this.#queueWrite(name, value)
    this.#pendingBytes += value.byteLength

    if (this.#isBatchFull()) await this.flush()
    return key
  }

  override async get(key: Key): Promise<Uint8Array> {
    const value = this.#valueOf(key.toString())
    if (!value || this.#isRefused(key.toString())) throw new NotFoundError(`${key} is not in the datastore`)
    return value
  }

  override async has(key: Key): Promise<boolean> {
    return this.#isStored(key.toString())
  }

  override async delete(key: Key): Promise<void> {
    const name = key.toString()

    const provider = providerOf(name)
    if (provider !== undefined && this.#isStored(name)) this.#providerRecords.release(name, provider)
    this.#peers.delete(name)
    this.#values.delete(name)

    this.#queueWrite(name, undefined)
  }

  override async *_all({ prefix = '' }: Query): AsyncGenerator<Pair> {
    const unwritten = new Map(
      [...this.#batchBeingWritten, ...this.#pendingWrites].filter(([name]) => name.startsWith(prefix)),
    )

    for (const [name, value] of entriesWithPrefix(this.#table, prefix)) {
      if (!unwritten.has(name) && this.#isOfUse(name)) yield { key: new Key(name, false), value }
    }

    for (const [name, value] of unwritten) {
      if (value !== undefined && this.#isOfUse(name)) yield { key: new Key(name, false), value }
    }
  }

  override async *_allKeys({ prefix = '' }: KeyQuery): AsyncGenerator<Key> {
    for await (const { key } of this._all({ prefix })) yield key
  }

  /** Resolves when everything put so far is durable, or could not be written and is dropped. */
  async flush(): Promise<void> {
    await this.#flushing
    if (this.#pendingWrites.size === 0 || this.#isClosed) return

    this.#cancelScheduledFlush()

    this.#flushing ??= this.#write().finally(() => {
      this.#flushing = undefined
    })
    await this.#flushing
  }

  /** Flushes for the last time. libp2p still updates its own addresses a second after it has stopped. */
  async close(): Promise<void> {
    await this.flush()
    this.#isClosed = true
  }

  #cancelScheduledFlush(): void {
    this.#cancelTimer?.()
    this.#stopWaitingForResume?.()
    this.#cancelTimer = undefined
    this.#stopWaitingForResume = undefined
  }

  async #write(): Promise<void> {
    this.#batchBeingWritten = this.#pendingWrites
    this.#pendingWrites = new Map()
    this.#pendingBytes = 0

    try {
      const changes = [...this.#batchBeingWritten].map(([key, value]) =>
        value === undefined ? { delete: key } : { put: key, value },
      )
      await this.#table.write(changes)
    } catch (error) {
      this.#log.warn(`the data about other peers could not be written: ${sentenceOf(error)}`)
    } finally {
      this.#batchBeingWritten = new Map()
    }
  }

  /** Marks `name` as the most recent key, and deletes the entries that this evicts. */
  #makeRoom(keys: Lru<string, true>, name: string): void {
    for (const [evicted] of keys.set(name, true)) this.#queueWrite(evicted, undefined)
  }

  #isBatchFull(): boolean {
    const { datastorePendingMax, datastorePendingBytes } = networkLimits
    return this.#pendingWrites.size >= datastorePendingMax || this.#pendingBytes >= datastorePendingBytes
  }

  #queueWrite(name: string, value: Uint8Array | undefined): void {
    this.#pendingWrites.set(name, value)

    // Every DHT lookup updates address timestamps in the peer store. That is not worth waking a disk, so while this
    // peer is idle, schedule the flush for when it becomes active again.
    if (this.#activity?.isIdle && name.startsWith(peersPrefix)) {
      this.#stopWaitingForResume ??= this.#activity.onResume(() => void this.flush())
      return
    }

    this.#cancelTimer ??= this.#clock.timer(networkTimes.datastoreDelayMs, () => {
      this.#cancelTimer = undefined
      void this.flush()
    })
  }

  #valueOf(name: string): Uint8Array | undefined {
    if (this.#pendingWrites.has(name)) return this.#pendingWrites.get(name)
    if (this.#batchBeingWritten.has(name)) return this.#batchBeingWritten.get(name)
    return this.#table.get(name)
  }

  #isRefused(name: string): boolean {
    if (!this.#isRefusedValue || !isDhtValueKey(name)) return false
    return this.#isRefusedValue(base32.baseDecode(name.slice(name.lastIndexOf('/') + 1)))
  }

  #isStored(name: string): boolean {
    return this.#valueOf(name) !== undefined
  }

  // Hides the records of providers that the peer store has evicted: kad-dht would fail every request for their keys.
  #isOfUse(name: string): boolean {
    const provider = providerOf(name)
    if (provider === undefined || provider === unnamedProvider) return true

    try {
      return this.#isStored(peersPrefix + peerIdFromString(provider).toCID())
    } catch {
      return false
    }
  }
}

/** Entries whose key starts with the prefix: keys are ASCII, so all of them come before the prefix and U+FFFF. */
function entriesWithPrefix(table: Table, prefix: string): Iterable<[key: string, value: Uint8Array]> {
  return table.range({ from: prefix, to: `${prefix}\uffff` })
}

function isDhtValueKey(name: string): boolean {
  return valuePrefixes.some((prefix) => name.startsWith(prefix))
}
