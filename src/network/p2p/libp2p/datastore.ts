// libp2p's datastore over a Table, so that the peer store and the records of the DHT survive a restart. libp2p writes
// all the time, and all of it can be learned from other peers again, so writes are batched about once a second. While
// this peer is idle, peer store updates wait longer. A crash loses the pending writes. Untrusted peers control the
// data, so the numbers of values, peers and records are limited.
import { NotFoundError } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { BaseDatastore } from 'datastore-core'
import { Key, type KeyQuery, type Pair, type Query } from 'interface-datastore'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { rowAfter } from '../../../core/rows.ts'
import { networkLimits, networkTimes } from '../limits.ts'

const peersPrefix = '/peers/'
const recordPrefixes = ['/dht/provider/', '/lan-dht/provider/']
const valuePrefixes = ['/dht/record/', '/lan-dht/record/']
export const dhtPrefixes = [...recordPrefixes, ...valuePrefixes]

/** The peer store's entry for this peer lists the protocols of its last run, and only the open network has this one. */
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
  #stopWaiting: (() => void) | undefined
  /** Writes that are not in the table yet. An undefined value is a deletion. */
  #pending = new Map<string, Uint8Array | undefined>()
  #pendingBytes = 0
  #writing = new Map<string, Uint8Array | undefined>()
  #flushing: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined
  /** Keys of known peers, least recently updated first. */
  readonly #peers = new Lru<string, true>(networkLimits.peersKnownMax)
  /** Keys of values kept for the DHT, those stored longest ago first. */
  readonly #values = new Lru<string, true>(networkLimits.dhtValuesMax)
  /** The number of DHT provider records per provider. */
  readonly #records = new Map<string, number>()
  #recordsInAll = 0
  /** The first provider record that has not been counted. In a private network, new records continue the count. */
  #uncounted: string | undefined = recordPrefixes[0]
  readonly #recordsFactor: number
  #isClosed = false

  private constructor(deps: DatastoreDeps) {
    super()
    this.#table = deps.table
    this.#clock = deps.clock
    this.#log = deps.log
    this.#activity = deps.activity
    this.#recordsFactor = deps.isPrivate ? networkLimits.dhtRecordsPrivateFactor : 1
  }

  static open(deps: DatastoreDeps): TableDatastore {
    const datastore = new TableDatastore(deps)
    for (const [key] of within(deps.table, peersPrefix)) datastore.#peers.set(key, true)
    for (const prefix of valuePrefixes) for (const [key] of within(deps.table, prefix)) datastore.#values.set(key, true)

    // Strangers must not get past the limits while the count is incomplete.
    do datastore.#countMore(networkLimits.dhtRecordsCountedAtStart)
    while (!deps.isPrivate && datastore.#uncounted !== undefined)
    return datastore
  }

  override async put(key: Key, value: Uint8Array): Promise<Key> {
    const name = key.toString()
    if (value.byteLength > networkLimits.datastoreValueBytesMax)
      throw new Error(
        `a value of ${value.byteLength} bytes is over the limit of ${networkLimits.datastoreValueBytesMax}`,
      )
    const owner = recordOwner(name)
    if (owner !== undefined && this.#valueOf(name) === undefined) {
      this.#countMore(limits.rowsPerSlice)
      if (!this.#hasRoom(owner))
        throw new Error(`no more records are taken from ${owner}: the limit on DHT provider records is reached`)
      if (this.#isCounted(name)) this.#count(owner, 1)
    }
    if (name.startsWith(peersPrefix)) {
      for (const [forgotten] of this.#peers.set(name, true)) this.#set(forgotten, undefined)
    }
    if (isValue(name)) {
      for (const [forgotten] of this.#values.set(name, true)) this.#set(forgotten, undefined)
    }
    this.#set(name, value)
    this.#pendingBytes += value.byteLength
    if (
      this.#pending.size >= networkLimits.datastorePendingMax ||
      this.#pendingBytes >= networkLimits.datastorePendingBytes
    )
      await this.flush()
    return key
  }

  override async get(key: Key): Promise<Uint8Array> {
    const value = this.#valueOf(key.toString())
    if (!value) throw new NotFoundError(`${key} is not in the datastore`)
    return value
  }

  override async has(key: Key): Promise<boolean> {
    return this.#valueOf(key.toString()) !== undefined
  }

  override async delete(key: Key): Promise<void> {
    const name = key.toString()
    const owner = recordOwner(name)
    if (owner !== undefined && this.#valueOf(name) !== undefined && this.#isCounted(name)) this.#count(owner, -1)
    this.#peers.delete(name)
    this.#values.delete(name)
    this.#set(name, undefined)
  }

  override async *_all({ prefix = '' }: Query): AsyncGenerator<Pair> {
    const fresh = new Map([...this.#writing, ...this.#pending].filter(([name]) => name.startsWith(prefix)))
    for (const [name, value] of within(this.#table, prefix))
      if (!fresh.has(name) && this.#isOfUse(name)) yield { key: new Key(name, false), value }
    for (const [name, value] of fresh)
      if (value !== undefined && this.#isOfUse(name)) yield { key: new Key(name, false), value }
  }

  override async *_allKeys({ prefix = '' }: KeyQuery): AsyncGenerator<Key> {
    for await (const { key } of this._all({ prefix })) yield key
  }

  /** Resolves when everything put so far is durable, or could not be written and is dropped. */
  async flush(): Promise<void> {
    await this.#flushing
    if (this.#pending.size === 0 || this.#isClosed) return
    this.#cancelTimer?.()
    this.#stopWaiting?.()
    this.#cancelTimer = this.#stopWaiting = undefined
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

  async #write(): Promise<void> {
    this.#writing = this.#pending
    this.#pending = new Map()
    this.#pendingBytes = 0
    try {
      await this.#table.write(
        [...this.#writing].map(([key, value]) => (value === undefined ? { delete: key } : { put: key, value })),
      )
    } catch (error) {
      this.#log.warn(`the data about other peers could not be written: ${sentenceOf(error)}`)
    } finally {
      this.#writing = new Map()
    }
  }

  #set(name: string, value: Uint8Array | undefined): void {
    this.#pending.set(name, value)
    // Every DHT lookup updates address timestamps in the peer store. That is not worth waking a disk, so while this
    // peer is idle, schedule the flush for when it becomes active again.
    if (this.#activity?.isIdle && name.startsWith(peersPrefix)) {
      this.#stopWaiting ??= this.#activity.onResume(() => void this.flush())
      return
    }
    this.#cancelTimer ??= this.#clock.timer(networkTimes.datastoreDelayMs, () => {
      this.#cancelTimer = undefined
      void this.flush()
    })
  }

  #valueOf(name: string): Uint8Array | undefined {
    if (this.#pending.has(name)) return this.#pending.get(name)
    if (this.#writing.has(name)) return this.#writing.get(name)
    return this.#table.get(name)
  }

  // Hides the records of providers that the peer store has evicted: kad-dht would fail every request for their keys.
  #isOfUse(name: string): boolean {
    const owner = recordOwner(name)
    if (owner === undefined || owner === anybody) return true
    try {
      return this.#valueOf(peersPrefix + peerIdFromString(owner).toCID()) !== undefined
    } catch {
      return false
    }
  }

  #hasRoom(owner: string): boolean {
    return (
      this.#recordsInAll < this.#recordsFactor * networkLimits.dhtRecordsMax &&
      (this.#records.get(owner) ?? 0) < this.#recordsFactor * networkLimits.dhtRecordsPerPeerMax
    )
  }

  #isCounted(name: string): boolean {
    return this.#uncounted === undefined || name < this.#uncounted
  }

  #countMore(limit: number): void {
    for (const prefix of recordPrefixes) {
      const to = `${prefix}\uffff`
      if (this.#uncounted === undefined || this.#uncounted > to) continue

      const from = this.#uncounted.startsWith(prefix) ? this.#uncounted : prefix
      const rows = [...this.#table.range({ from, to, limit })]
      for (const [name] of rows) this.#count(recordOwner(name) ?? anybody, 1)
      if (rows.length < limit) continue

      this.#uncounted = rowAfter(rows.at(-1)![0])
      return
    }
    this.#uncounted = undefined
  }

  #count(owner: string, by: 1 | -1): void {
    const count = (this.#records.get(owner) ?? 0) + by
    if (count > 0) this.#records.set(owner, count)
    else this.#records.delete(owner)
    this.#recordsInAll += by
  }
}

const anybody = 'anybody'

/** Entries whose key starts with the prefix: keys are ASCII, so all of them come before the prefix and U+FFFF. */
function within(table: Table, prefix: string): Iterable<[key: string, value: Uint8Array]> {
  return table.range({ from: prefix, to: `${prefix}\uffff` })
}

function isValue(name: string): boolean {
  return valuePrefixes.some((prefix) => name.startsWith(prefix))
}

/** The provider named in a provider record's key, or `anybody` if it names none. Undefined for other keys. */
function recordOwner(name: string): string | undefined {
  const [, kind, owner] = /^\/(?:lan-)?dht\/(provider)\/[^/]+(?:\/([^/]+))?$/.exec(name) ?? []
  return kind === undefined ? undefined : (owner ?? anybody)
}
