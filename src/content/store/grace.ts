// Blocks that no root keeps yet, but that somebody is counting on: acknowledged writes that await their pin, and what an
// unfinished fetch has brought. Automatic collections spare them for a *grace period*. It ends early only if the user
// requests a collection, or if the disk has no room for something else. A released version of a followed name has one
// too, which only the lack of room ends early. So has what was removed from Kubo's file tree.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { Log } from '../../base/log.ts'
import { hourMs } from '../../base/quantities.ts'
import { sha256 } from '../../core/block.ts'
import type { Table, TransactionalTable, UnfinishedFetch } from '../../core/ports.ts'
import type { Catalog } from './catalog.ts'
import { storeLimits, storeTimes } from './limits.ts'
import { MarkPhase, type MarkPhaseDeps } from './mark-phase.ts'
import { FingerprintSet, seededHash } from './mark-sets.ts'
import { CatalogTable, deleteRows, hasRows, rowBatches } from './table.ts'

interface GraceDeps {
  catalog: Catalog
  clock: Clock
  log: Log
}

/** Unfinished fetches whose blocks are on the same disk, but not in this store. */
export interface KeptBeside {
  readonly bytes: number
  /** Deletes those whose grace period is over. */
  expire(): Promise<void>
  end(): Promise<void>
}

export type GraceKind = 'released' | 'fetches' | 'removed' | 'writes'

/** A time at the start of a row's key, so that the rows sort by it. */
const sortable = (ms: number): string => String(Math.floor(ms)).padStart(16, '0')

/** Ends the key of a row whose blocks were written for a pin, which may not reach all of them. */
const forPinSuffix = '/pin'

const rowOf = (text: string): string => Buffer.from(sha256(Buffer.from(text))).toString('base64url')

export class Grace {
  beside: KeptBeside | undefined
  readonly #deps: GraceDeps
  /** By their end: the keys of the blocks of one commit, each after its length. */
  readonly #writes: TransactionalTable
  /** By their end and root: the roots of what the user has removed. */
  readonly #removed: TransactionalTable
  /** By purpose and root: the end of a fetch's grace period, and its root. */
  readonly #fetches: TransactionalTable
  /** By root: the same for released versions. */
  readonly #released: TransactionalTable
  readonly #forgotten: string[] = []
  #rowCount = 0
  /** The blocks for `hasWrite`. Undefined until it is asked. */
  #unpinned: FingerprintSet | undefined

  constructor(deps: GraceDeps) {
    this.#deps = deps
    this.#writes = new CatalogTable(deps.catalog, 'grace-writes')
    this.#fetches = new CatalogTable(deps.catalog, 'grace-fetches')
    this.#released = new CatalogTable(deps.catalog, 'grace-released')
    this.#removed = new CatalogTable(deps.catalog, 'grace-removed')
    if (!this.isEmpty) this.detachFromLeases()
  }

  get isEmpty(): boolean {
    const tables = [this.#writes, this.#fetches, this.#released, this.#removed]
    return !tables.some((table) => hasRows(table)) && !this.beside?.bytes
  }

  /** About how much the end of all grace periods would free. */
  get bytes(): number {
    return this.#deps.catalog.counts.graceBytes + (this.beside?.bytes ?? 0)
  }

  /** True if a grace period has ended since the last collection. */
  get hasExpired(): boolean {
    const nowMs = this.#deps.clock.nowMs()
    if (hasRows(this.#writes, { to: sortable(nowMs) })) return true
    if (hasRows(this.#removed, { to: sortable(nowMs) })) return true

    for (const table of [this.#fetches, this.#released])
      for (const [, value] of table.range({})) if (decodeFetch(value).untilMs <= nowMs) return true
    return false
  }

  /**
   * Within a transaction: starts the grace period of written blocks, which have added `addedBytes` to the store. Returns
   * its row.
   */
  noteWritten(keys: readonly Uint8Array[], addedBytes: number, { isForPin = false } = {}): string | undefined {
    if (keys.length === 0) return undefined

    const { catalog, clock } = this.#deps
    // Periods end on the hour, so that steady writes do not cause steady collections.
    const untilMs = Math.ceil((clock.nowMs() + storeTimes.writeGraceMs) / hourMs) * hourMs
    const row = `${sortable(untilMs)}/${catalog.generation}/${this.#rowCount++}${isForPin ? forPinSuffix : ''}`
    if (!isForPin) for (const key of keys) this.#unpinned?.add(key)

    const value = Buffer.concat(keys.flatMap((key) => [varintBytes(key.byteLength), key]))
    this.#writes.prepare([{ put: row, value }])()
    catalog.counts.graceBytes += addedBytes
    return row
  }

  /** The next collection ends these periods. It has room for that even on a full disk. */
  forget(rows: readonly string[]): void {
    for (const row of rows) this.#forgotten.push(row)
  }

  /** Whether a block is in the grace period of a write that has asked for no pin. */
  hasWrite(key: Uint8Array): boolean {
    if (!this.#unpinned) {
      this.#unpinned = new FingerprintSet(seededHash(this.#deps.catalog.generation))
      for (const [row, value] of this.#writes.range({}))
        if (!row.endsWith(forPinSuffix)) for (const written of keysIn(value)) this.#unpinned.add(written)
    }

    return this.#unpinned.has(key)
  }

  /** The row is committed with the fetch's first blocks, so that it also covers a crash. */
  beginFetch(purpose: string, root: CID): UnfinishedFetch {
    const { catalog, log } = this.#deps
    const row = rowOf(`${root} ${purpose}`)
    const earlier = this.#fetches.get(row)

    const set = (value: Uint8Array | undefined): Promise<void> =>
      this.#fetches
        .write([value ? { put: row, value } : { delete: row }], { isDeferred: true })
        .catch(logged(log, 'note an unfinished fetch'))
    const renew = (): Promise<void> => set(this.#periodFromNow(root))

    const begun = renew()
    return {
      end: async (outcome, fetchedBytes) => {
        await begun
        if (outcome === 'finished') return await set(undefined)
        if (outcome === 'canceled' || fetchedBytes === 0) return await set(earlier)

        catalog.counts.graceBytes += fetchedBytes
        this.detachFromLeases()
        await renew()
      },
    }
  }

  /** Call before a root is released, and not during a collection. `ownBytes` are those that no other root keeps. */
  async spareReleased(root: CID, ownBytes: number): Promise<void> {
    this.#deps.catalog.counts.graceBytes += ownBytes
    await this.#released.write([{ put: rowOf(`${root}`), value: this.#periodFromNow(root) }])
    this.detachFromLeases()
  }

  /** The rows become durable no later than the release of a root that follows. */
  async spareRemoved(roots: readonly CID[], ownBytes: number): Promise<void> {
    const { catalog, clock } = this.#deps
    const untilMs = Math.ceil((clock.nowMs() + storeTimes.removedGraceMs) / hourMs) * hourMs
    const rows = roots.map((root) => ({ put: `${sortable(untilMs)}/${rowOf(`${root}`)}`, value: root.bytes }))

    catalog.counts.graceBytes += ownBytes
    await this.#removed.write(rows, { isDeferred: true })
    this.detachFromLeases()
  }

  #periodFromNow(root: CID): Uint8Array {
    return Buffer.concat([varintBytes(Math.floor(this.#deps.clock.nowMs()) + storeTimes.fetchGraceMs), root.bytes])
  }

  /** Starts a new generation. Later leases would otherwise protect the blocks too, and could not displace them. */
  detachFromLeases(): void {
    this.#deps.catalog.generation++
  }

  /** Ends the grace periods of one kind. False if there were none. */
  async end(kind: GraceKind): Promise<boolean> {
    const table = { released: this.#released, fetches: this.#fetches, removed: this.#removed, writes: this.#writes }[
      kind
    ]
    const beside = kind === 'fetches' ? this.beside : undefined
    const hadAny = hasRows(table) || Boolean(beside?.bytes)

    await beside?.end()
    await deleteRows(table, rowBatches(table))
    this.#unpinned = undefined
    return hadAny
  }

  /** Ends those of writes and fetches. */
  async endUnfinished(): Promise<void> {
    await this.end('fetches')
    await this.end('writes')
  }

  /** For a collection: drops the periods that have ended, and returns a test for the blocks of the others. */
  async mark(deps: MarkPhaseDeps, { signal }: Abortable): Promise<(key: Uint8Array) => boolean> {
    const { catalog, clock } = this.#deps
    const nowMs = clock.nowMs()
    const hash = seededHash(catalog.generation)

    await this.beside?.expire()
    if (this.#forgotten.length > 0) await this.#writes.write(this.#forgotten.splice(0).map((row) => ({ delete: row })))
    await deleteRows(this.#writes, rowBatches(this.#writes, { to: sortable(nowMs) }))
    this.#unpinned = undefined
    const written = new FingerprintSet(hash)
    for (const batch of rowBatches(this.#writes, { limit: storeLimits.graceRowsBatch })) {
      for (const [, value] of batch) for (const key of keysIn(value)) written.add(key)
      await catalog.pause()
      signal?.throwIfAborted()
    }

    const fetched = new MarkPhase(deps, hash, { signal })
    for (const table of [this.#fetches, this.#released]) {
      for (const [row, value] of [...rowBatches(table)].flat()) {
        const { untilMs, root } = decodeFetch(value)
        if (untilMs <= nowMs) await deleteUnlessRenewed(table, row, value)
        else await fetched.mark({ cid: root, recursive: true, isNamed: true }, false)
      }
    }

    await deleteRows(this.#removed, rowBatches(this.#removed, { to: sortable(nowMs) }))
    for (const batch of rowBatches(this.#removed)) {
      const roots = batch.map(([, value]) => CID.decode(Uint8Array.from(value)))
      for (const cid of roots) await fetched.mark({ cid, recursive: true, isNamed: true }, false)
    }

    return (key) => written.has(key) || fetched.isMarked(key)
  }
}

async function deleteUnlessRenewed(table: Table, row: string, value: Uint8Array): Promise<void> {
  const current = table.get(row)
  if (current && Buffer.compare(current, value) === 0) await table.write([{ delete: row }], { isDeferred: true })
}

function decodeFetch(value: Uint8Array): { untilMs: number; root: CID } {
  const { value: untilMs, next } = readVarint(value, 0)
  return { untilMs, root: CID.decode(value.subarray(next)) }
}

function* keysIn(value: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < value.byteLength;) {
    const { value: length, next } = readVarint(value, at)
    at = next + length
    yield value.subarray(next, at)
  }
}
