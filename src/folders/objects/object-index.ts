// The keys of a folder's objects in byte order. The map is ordered by hash, so listings read this table instead. It is
// updated from the differences between the last indexed state and the current one, and can be rebuilt at any time.
// Two roots in the store track the progress: `done` is the last indexed state, and `next` the one being indexed.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import type { NamedRoots } from '../../core/roots.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { readState } from '../state/state.ts'
import { indexChanges } from './index-changes.ts'
import { rangeFrom, type Space, tableValues, withoutHash } from './index-rows.ts'
import type { ObjectInfo } from './rows.ts'

export interface Indexed {
  key: string
  bytes: Buffer
  /** Available only for keys in the `live` space. */
  object(): ObjectInfo
}

export const indexRootPrefix = 'object-index/'
/** Marks the index format. An index without this table row is older, and lacks the markers of empty directories. */
const revisionRow = 'revision/2'

export class ObjectIndex {
  readonly #folder: OpenFolder
  readonly #table: Table
  readonly #turns = new Turns()

  /** `table` is shared by the indexes of all folders. */
  constructor(table: Table, folder: OpenFolder) {
    this.#folder = folder
    this.#table = prefixed(table, `${folder.options.id}/`)
  }

  get isCurrent(): boolean {
    return !this.#isOutdated && this.#root('done')?.toString() === this.#folder.state.cid?.toString()
  }

  get #isOutdated(): boolean {
    return !this.#table.get(revisionRow) && this.#root('done') !== undefined
  }

  /** Resolves once the index reflects the state at the time of the call, or a later one. */
  update(options: Abortable): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#isOutdated) await clearIndex(this.#table, this.#folder.store.pins, this.#folder.options.id)
      try {
        await this.#follow(options)
      } catch (error) {
        // Lost blocks of a superseded state are never repaired, so rebuild the index from scratch.
        if (codeOf(error) !== 'NOT_FOUND' && codeOf(error) !== 'CORRUPT') throw error
        await clearIndex(this.#table, this.#folder.store.pins, this.#folder.options.id)
        await this.#follow(options)
      }
    })
  }

  /** Iterates in order over the keys that sort at or after `first`. */
  *from(space: Space, first: Buffer): Generator<Indexed> {
    const sorted = (keys: Indexed[]): Indexed[] =>
      keys.filter(({ bytes }) => bytes.compare(first) >= 0).sort((a, b) => a.bytes.compare(b.bytes))

    // Long keys with the same start (their stem) are adjacent in the table, but not in order. Sort each such group.
    let group: Indexed[] = []
    let groupStem = ''
    for (const [tableKey, value] of this.#table.range(rangeFrom(space, first))) {
      const stem = withoutHash(tableKey)
      if (stem !== groupStem) {
        yield* sorted(group)
        group = []
        groupStem = stem
      }
      group.push(decodeIndexed(value))
    }
    yield* sorted(group)
  }

  async #follow(options: Abortable): Promise<void> {
    // Finish an interrupted pass first. It has written some rows of its target state, which no other diff would
    // correct.
    const interrupted = this.#root('next')
    if (interrupted && !this.#isIndexed(interrupted)) await this.#indexUpTo(interrupted, options)

    const current = this.#folder.state.cid
    if (current && !this.#isIndexed(current)) await this.#indexUpTo(current, options)
  }

  #isIndexed(root: CID): boolean {
    return this.#root('done')?.equals(root) === true
  }

  /** One pass: applies the differences between the last indexed state and the state `next`. */
  async #indexUpTo(next: CID, options: Abortable): Promise<void> {
    const { store } = this.#folder
    const done = this.#root('done')
    await store.pins.keep(this.#rootName('next'), next, { metadataOnly: true })
    const [before, now] = await Promise.all([done && readState(store, done, options), readState(store, next, options)])

    const batch: TableOperation[] = []
    const isNewIndex = !done
    if (isNewIndex) batch.push({ put: revisionRow, value: Uint8Array.of(1) })

    for await (const operation of indexChanges(this.#folder, before, now)) {
      options.signal?.throwIfAborted()
      batch.push(operation)
      if (batch.length === limits.tableBatchMax) await this.#table.write(batch.splice(0))
    }
    await this.#table.write(batch)

    // In one change, make this state the `done` root and release the `next` root.
    await store.pins.keep(this.#rootName('done'), next, { metadataOnly: true, drops: this.#rootName('next') })
  }

  #root(name: 'next' | 'done'): CID | undefined {
    return this.#folder.store.pins.kept(this.#rootName(name))
  }

  #rootName(name: 'next' | 'done'): string {
    return `${indexRootPrefix}${this.#folder.options.id}/${name}`
  }
}

function decodeIndexed(value: Uint8Array): Indexed {
  const { key, object: stored } = tableValues.decode(value)
  const object = (): ObjectInfo => ({ ...stored!, key, cid: CID.decode(stored!.cid) })
  return { key, bytes: Buffer.from(key), object }
}

/**
 * Deletes one folder's index from its `table`. The `next` root is released last, so that an interrupted removal is
 * noticed and repeated.
 */
export async function clearIndex(table: Table, roots: NamedRoots, id: string): Promise<void> {
  await roots.release([`${indexRootPrefix}${id}/done`], { kind: 'cache' })
  for (;;) {
    const rows = Array.from(table.range({ limit: limits.tableBatchMax }), ([row]) => ({ delete: row }))
    if (rows.length === 0) break
    await table.write(rows)
  }
  await roots.release([`${indexRootPrefix}${id}/next`], { kind: 'cache' })
}
