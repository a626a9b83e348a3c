// Tracks which snapshots of a folder have been removed. A folder's states are not signed, so the removals are listed in
// a record that only admins can write, and every machine applies them to its own state.
//
// Each machine caches that record on disk, together with its own *observations* of the snapshots. A *mass change* is
// the deletion or rewriting of many files; the state before one is kept as a snapshot.

import type { Abortable } from '../../base/abort.ts'
import { Turns } from '../../base/turns.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { equalRights, may, type Rights } from '../../core/rights.ts'
import { count, flag, list, map, message, row, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { mapLimits } from '../map/limits.ts'
import type { FolderRecords } from '../registry/records.ts'
import { snapshotLimits } from './limits.ts'

export interface RemovalsDeps {
  records: Pick<FolderRecords, 'access'>
  membership: Pick<Membership, 'self'>
  /** The members' roles. By default, every member is an admin. */
  rights?: Rights | undefined
  table: Table
}

const snapshotId = text('ID', mapLimits.snapshotIdDigits)

// The replicated record.
const recordFields = {
  /** The IDs of the removed snapshots, in the order of their removal. */
  removed: list('list of IDs', snapshotId, snapshotLimits.removalsMax),
  /** When an admin last dismissed the report of a mass change, by that admin's clock. */
  dismissedMs: count('time'),
}
const recordCodec = message(map('removals', recordFields), { bytesMax: limits.recordValueBytesMax, refuse: invalid })
type RecordValue = ReturnType<typeof recordCodec.decode>

const observation = row('observation', {
  id: snapshotId,
  /** When this machine first saw the snapshot, on its count of elapsed time (`PassedTime`) and not the wall clock. */
  sinceMs: count('time'),
  /** The mass change after the snapshot has been undone. */
  isUndone: flag,
})
export type Observation = TypeOf<typeof observation>

// The local cache: the record's fields and the observations.
const cacheFields = { ...recordFields, observed: list('list of snapshots', observation, Number.POSITIVE_INFINITY) }
const cacheCodec = message(row('snapshots', cacheFields), { refuse: invalid })
type Cache = ReturnType<typeof cacheCodec.decode>

const recordPrefix = 'folder-snapshots/'
export const snapshotsKey = (folderId: string): string => `snapshots/${folderId}`

export class Removals {
  readonly #deps: RemovalsDeps
  readonly #folder: { options: { id: string; isView?: boolean | undefined }; ids: readonly string[] }
  readonly #turns = new Turns()
  #cache: Cache
  #removed: ReadonlySet<string>

  constructor(
    deps: RemovalsDeps,
    folder: { options: { id: string; isView?: boolean | undefined }; ids: readonly string[] },
  ) {
    this.#deps = deps
    this.#folder = folder
    const cached = deps.table.get(snapshotsKey(folder.options.id))
    this.#cache = cached ? cacheCodec.decode(cached) : { removed: [], dismissedMs: 0, observed: [] }
    this.#removed = new Set(this.#cache.removed)
  }

  get removed(): ReadonlySet<string> {
    return this.#removed
  }

  get dismissedMs(): number {
    return this.#cache.dismissedMs
  }

  get observed(): readonly Observation[] {
    return this.#cache.observed
  }

  get mayRemove(): boolean {
    return may(this.#deps.rights ?? equalRights, this.#deps.membership.self, 'removeSnapshot')
  }

  /** Calls `listener` when the record of removals changes. Returns a function that unsubscribes. */
  watch(folderId: string, listener: () => void): () => void {
    return this.#deps.records.access.watch(recordPrefix + folderId, listener)
  }

  /**
   * Reads and caches the record. With `repairs`, an admin also publishes the cached removals that the record lacks,
   * such as those made by a former admin.
   */
  refresh({ repairs = false, ...options }: Abortable & { repairs?: boolean } = {}): Promise<void> {
    return this.#turns.run(async () => {
      const stored = await this.#read(options)
      const published = new Set(stored.flatMap(({ removed }) => removed))
      const hasLaterDismissal = stored.some(({ dismissedMs }) => dismissedMs > this.dismissedMs)
      const hasNewRemovals = !published.isSubsetOf(this.#removed)
      if (hasLaterDismissal || hasNewRemovals) await this.#save(merged([this.#cache, ...stored]))

      // A full record lacks old removals because it has dropped them, which needs no repair.
      const isRecordFull = published.size >= snapshotLimits.removalsMax
      const needsRepair = !isRecordFull && !this.#removed.isSubsetOf(published)
      if (repairs && needsRepair && this.mayRemove) await this.#publish(this.#cache, options)
    })
  }

  /** Publishes removals. The caller must check `mayRemove`. Throws if the record cannot be written. */
  add(
    ids: readonly string[],
    { dismissedMs, ...options }: Abortable & { dismissedMs?: number | undefined },
  ): Promise<void> {
    return this.#turns.run(async () => {
      const stored = await this.#read(options)
      const all = merged([this.#cache, ...stored, { removed: ids, dismissedMs: 0 }])
      const next = { ...all, dismissedMs: dismissedMs ?? all.dismissedMs }
      await this.#publish(next, options)
      await this.#save(next)
    })
  }

  observe(change: (observed: readonly Observation[]) => readonly Observation[]): Promise<void> {
    return this.#turns.run(async () => {
      const observed = change(this.observed)
      if (observed !== this.observed) await this.#save({ observed })
    })
  }

  /** Reads the removals that current admins have written. Former admins are ignored: they could backdate a write. */
  async #read(options: Abortable): Promise<RecordValue[]> {
    const { records, rights = equalRights } = this.#deps
    const found = await Promise.all(this.#folder.ids.map((id) => records.access.get(recordPrefix + id, options)))
    const siblings = found.flatMap((read) => acceptPartial(read).siblings)

    const removals: RecordValue[] = []
    for (const { value, author } of siblings) {
      try {
        if (value && may(rights, author, 'removeSnapshot')) removals.push(recordCodec.decode(value))
      } catch {
        // A malformed value is ignored.
      }
    }
    return removals
  }

  async #publish(value: RecordValue, options: Abortable): Promise<void> {
    for (const id of this.#folder.ids)
      await this.#deps.records.access.put(recordPrefix + id, recordCodec.encode(value), options)
  }

  async #save(change: Partial<Cache>): Promise<void> {
    const { id, isView } = this.#folder.options
    const next = { ...this.#cache, ...change }
    if (!isView) await this.#deps.table.write([{ put: snapshotsKey(id), value: cacheCodec.encode(next) }])
    this.#cache = next
    this.#removed = new Set(next.removed)
  }
}

function merged(all: readonly RecordValue[]): RecordValue {
  return {
    removed: [...new Set(all.flatMap(({ removed }) => removed))].slice(-snapshotLimits.removalsMax),
    dismissedMs: Math.max(...all.map(({ dismissedMs }) => dismissedMs)),
  }
}
