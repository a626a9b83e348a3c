// Which snapshots have been removed. States are not signed, so a removal is a record that only admins can write, and
// every machine applies it to its own state. What a machine has read is cached on disk, together with its
// *observations*: when it first saw each snapshot, and whether the mass change after it has been undone.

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

const id = text('ID', mapLimits.snapshotIdDigits)
const removal = {
  /** The IDs of the removed snapshots, in the order of their removal. */
  removed: list('list of IDs', id, snapshotLimits.removalsMax),
  /** When a mass change was last dismissed, by that admin's clock. */
  dismissedMs: count('time'),
}
const recordValues = message(map('removals', removal), { bytesMax: limits.recordValueBytesMax, refuse: invalid })
type Removal = ReturnType<typeof recordValues.decode>

/** `sinceMs`: the elapsed time by `PassedTime` when this machine first saw the snapshot. */
const observation = row('observation', { id, sinceMs: count('time'), isUndone: flag })
export type Observation = TypeOf<typeof observation>
const observed = list('list of snapshots', observation, Number.POSITIVE_INFINITY)
const rows = message(row('snapshots', { ...removal, observed }), { refuse: invalid })
type Row = ReturnType<typeof rows.decode>

const recordPrefix = 'folder-snapshots/'
export const snapshotsKey = (folderId: string): string => `snapshots/${folderId}`

export class Removals {
  readonly #deps: RemovalsDeps
  readonly #folder: { options: { id: string; isView?: boolean | undefined }; ids: readonly string[] }
  readonly #turns = new Turns()
  #row: Row
  #removed: ReadonlySet<string>

  constructor(
    deps: RemovalsDeps,
    folder: { options: { id: string; isView?: boolean | undefined }; ids: readonly string[] },
  ) {
    this.#deps = deps
    this.#folder = folder
    const cached = deps.table.get(snapshotsKey(folder.options.id))
    this.#row = cached ? rows.decode(cached) : { removed: [], dismissedMs: 0, observed: [] }
    this.#removed = new Set(this.#row.removed)
  }

  get removed(): ReadonlySet<string> {
    return this.#removed
  }

  get dismissedMs(): number {
    return this.#row.dismissedMs
  }

  get observed(): readonly Observation[] {
    return this.#row.observed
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
      const hasChanged =
        stored.some(({ dismissedMs }) => dismissedMs > this.dismissedMs) || !published.isSubsetOf(this.#removed)
      if (hasChanged) await this.#save(merged([this.#row, ...stored]))

      const isLacking = published.size < snapshotLimits.removalsMax && !this.#removed.isSubsetOf(published)
      if (repairs && isLacking && this.mayRemove) await this.#publish(this.#row, options)
    })
  }

  /** Publishes removals. The caller must check `mayRemove`. Throws if the record cannot be written. */
  add(
    ids: readonly string[],
    { dismissedMs, ...options }: Abortable & { dismissedMs?: number | undefined },
  ): Promise<void> {
    return this.#turns.run(async () => {
      const stored = await this.#read(options)
      const all = merged([this.#row, ...stored, { removed: ids, dismissedMs: 0 }])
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
  async #read(options: Abortable): Promise<Removal[]> {
    const { records, rights = equalRights } = this.#deps
    const found = await Promise.all(this.#folder.ids.map((id) => records.access.get(recordPrefix + id, options)))
    const siblings = found.flatMap((read) => acceptPartial(read).siblings)

    const removals: Removal[] = []
    for (const { value, author } of siblings) {
      try {
        if (value && may(rights, author, 'removeSnapshot')) removals.push(recordValues.decode(value))
      } catch {
        // A malformed value is ignored.
      }
    }
    return removals
  }

  async #publish(removal: Removal, options: Abortable): Promise<void> {
    for (const id of this.#folder.ids)
      await this.#deps.records.access.put(recordPrefix + id, recordValues.encode(removal), options)
  }

  async #save(change: Partial<Row>): Promise<void> {
    const { id, isView } = this.#folder.options
    const next = { ...this.#row, ...change }
    if (!isView) await this.#deps.table.write([{ put: snapshotsKey(id), value: rows.encode(next) }])
    this.#row = next
    this.#removed = new Set(next.removed)
  }
}

function merged(all: readonly Removal[]): Removal {
  return {
    removed: [...new Set(all.flatMap(({ removed }) => removed))].slice(-snapshotLimits.removalsMax),
    dismissedMs: Math.max(...all.map(({ dismissedMs }) => dismissedMs)),
  }
}
