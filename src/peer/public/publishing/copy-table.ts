// The state of each published DAG on a serving member, in a table. A change applies at once, even on a full disk, and
// becomes durable with the next `flush`, which turns a burst of changes into few commits.
import { CID } from 'multiformats/cid'
import { chunksOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import { limits } from '../../../core/limits.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'

/** `needed`: an unpublished copy is the last one of its pin, so it stays for repair. */
const obstacleKinds = ['room', 'local', 'network', 'needed'] as const

export interface Obstacle {
  kind: (typeof obstacleKinds)[number]
  why: string
}

export interface CopyRow {
  /** As it was published. */
  cid: string
  isPublished: boolean
  /** The copy has yet to be completed or, if it is not published, released. */
  isQueued: boolean
  /** Why the last attempt at that did not succeed. */
  obstacle?: Obstacle | undefined
}

export const copyIdOf = (cid: CID): string => cid.toV1().toString()

/** The bounds of all rows that begin with a prefix, after the one that continues with `after`. */
export function rowsUnder(prefix: string, after = ''): { from: string; to: string } {
  // No character of a row's key sorts before a space or after a tilde.
  return { from: `${prefix}${after} `, to: `${prefix}~` }
}

export class CopyTable {
  /** Called when a copy is queued. */
  onQueued = (_id: string): void => {}
  readonly #table: Table
  /** The changes that are not durable yet. Undefined stands for a removal. */
  readonly #changes = new Map<string, { row: CopyRow | undefined }>()
  readonly #flushes = new Turns()

  constructor(table: Table) {
    this.#table = table
  }

  get(id: string): CopyRow | undefined {
    const change = this.#changes.get(id)
    if (change) return change.row

    const value = this.#table.get(`copy/${id}`)
    return value && decodeRow(value)
  }

  isPublished(id: string): boolean {
    return this.get(id)?.isPublished === true
  }

  /** Does nothing for a copy that is published already. */
  publish(cid: CID): void {
    const id = copyIdOf(cid)
    if (!this.isPublished(id)) this.#queue(id, { cid: cid.toString(), isPublished: true })
  }

  /** Stops serving at once. */
  unpublish(id: string): void {
    const row = this.get(id)
    if (row?.isPublished) this.#queue(id, { cid: row.cid, isPublished: false })
  }

  /** Queues a copy again. */
  recheck(id: string): void {
    const row = this.get(id)
    if (row) this.#queue(id, row)
  }

  /** Queues a copy that has met an obstacle, and forgets that obstacle, so that only the new result is reported. */
  retry(id: string): void {
    const row = this.get(id)
    if (row?.obstacle) this.#queue(id, { ...row, obstacle: undefined })
  }

  /** Records the result of an attempt. A copy that has been released loses its row. */
  finish(id: string, obstacle: Obstacle | undefined): void {
    const row = this.get(id)
    const remains = row !== undefined && (row.isPublished || obstacle !== undefined)

    this.#changes.set(id, { row: remains ? { ...row, isQueued: false, obstacle } : undefined })
  }

  /** The IDs of all copies after `after`, in order. Like the next two, it sees only what has been flushed. */
  *ids(after = ''): Generator<string> {
    for (let last = after; ;) {
      const ids = this.#idsUnder('copy/', last, limits.tableBatchMax)
      yield* ids
      if (ids.length < limits.tableBatchMax) return
      last = ids.at(-1)!
    }
  }

  queued(limit: number): string[] {
    return this.#idsUnder('queued/', '', limit)
  }

  obstructed(kind: Obstacle['kind'], { after = '', limit }: { after?: string | undefined; limit: number }): string[] {
    return this.#idsUnder(`${kind}/`, after, limit)
  }

  /** The kinds of obstacle that some copy has, each with one such copy. */
  obstacles(): (Obstacle & { cid: string })[] {
    return obstacleKinds.flatMap((kind) => {
      const [id] = this.obstructed(kind, { limit: 1 })
      const row = id === undefined ? undefined : this.get(id)
      return row?.obstacle ? [{ ...row.obstacle, cid: row.cid }] : []
    })
  }

  flush(): Promise<void> {
    return this.#flushes.run(async () => {
      for (const batch of chunksOf([...this.#changes], limits.tableBatchMax)) {
        await this.#table.write(batch.flatMap(([id, { row }]) => operationsFor(id, row)))

        // A copy that has changed again during the write waits for the next flush.
        for (const [id, change] of batch) if (this.#changes.get(id) === change) this.#changes.delete(id)
      }
    })
  }

  #queue(id: string, row: Omit<CopyRow, 'isQueued'>): void {
    this.#changes.set(id, { row: { ...row, isQueued: true } })
    this.onQueued(id)
  }

  #idsUnder(prefix: string, after: string, limit: number): string[] {
    const rows = this.#table.range({ ...rowsUnder(prefix, after), limit })
    return Array.from(rows, ([key]) => key.slice(prefix.length))
  }
}

export function rootOf({ cid }: CopyRow): CID {
  return CID.parse(cid)
}

function decodeRow(value: Uint8Array): CopyRow {
  return JSON.parse(Buffer.from(value).toString()) as CopyRow
}

/** Writes a copy's row, and the empty rows by which queued and obstructed copies are found. */
function operationsFor(id: string, row: CopyRow | undefined): TableOperation[] {
  const mark = (prefix: string, isSet: boolean | undefined): TableOperation =>
    isSet ? { put: `${prefix}/${id}`, value: new Uint8Array() } : { delete: `${prefix}/${id}` }

  return [
    row ? { put: `copy/${id}`, value: Buffer.from(JSON.stringify(row)) } : { delete: `copy/${id}` },
    mark('queued', row?.isQueued),
    ...obstacleKinds.map((kind) => mark(kind, row?.obstacle?.kind === kind)),
  ]
}
