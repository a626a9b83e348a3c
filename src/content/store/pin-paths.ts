// The blocks that lead to a pin of `ROOT/path`: the directories above it, and the shards in which its names are looked
// up. Each is kept on its own, without its other children, and ends with the last pin that it leads to. The rows are:
//
//   pin/PIN/BLOCK     the block's CID
//   block/BLOCK/PIN   empty; finds out whether a block leads to any pin
//   released/BLOCK    the CID of a block whose pin has ended, until its announcement has been withdrawn
import { CID } from 'multiformats/cid'
import { sha256 } from '../../core/block.ts'
import type { PreparedRows, TableOperation, TransactionalTable } from '../../core/ports.ts'
import { rowsBelow, slicesOf } from '../../core/rows.ts'
import { hasRows } from './table.ts'

/** A hash, because a CID can be too long for a key. Both versions of a CID have the same ID. */
const idOf = (cid: CID): string => Buffer.from(sha256(cid.toV1().bytes)).toString('base64url')

export class PinPaths {
  readonly #table: TransactionalTable
  readonly #isPinned: (cid: CID) => boolean
  /** False only if the table is known to be empty. A store without such pins pays nothing for them. */
  #mayHaveRows: boolean | undefined

  constructor(table: TransactionalTable, isPinned: (cid: CID) => boolean) {
    this.#table = table
    this.#isPinned = isPinned
  }

  get #isEmpty(): boolean {
    this.#mayHaveRows ??= hasRows(this.#table)
    return !this.#mayHaveRows
  }

  /** The blocks of all paths by which a CID was pinned. */
  to(pin: CID): CID[] {
    return this.#isEmpty ? [] : [...this.#cidsBelow(`pin/${idOf(pin)}/`)]
  }

  /** Whether a block leads to a pin. */
  has(block: CID): boolean {
    if (this.#isEmpty) return false

    const [row] = this.#table.range({ ...rowsBelow(`block/${idOf(block)}/`), limit: 1 })
    return row !== undefined
  }

  /** Yields a block once for each pin that it leads to. */
  all(): Generator<CID> {
    return this.#cidsBelow('pin/')
  }

  /** Returns the rows that keep leased blocks for a pin. They have no effect if the pin has ended by then. */
  prepareKeep(pin: CID, blocks: readonly CID[]): PreparedRows {
    const pinId = idOf(pin)
    const writeRows = this.#table.prepare(
      blocks.flatMap((block) => [
        { put: `pin/${pinId}/${idOf(block)}`, value: block.bytes },
        { put: `block/${idOf(block)}/${pinId}`, value: new Uint8Array() },
      ]),
    )

    this.#mayHaveRows = true
    return () => {
      if (this.#isPinned(pin)) writeRows()
    }
  }

  /** Within a transaction: releases the paths to a pin. */
  release(pin: CID): void {
    const operations = this.to(pin).flatMap((block): TableOperation[] => [
      { delete: `pin/${idOf(pin)}/${idOf(block)}` },
      { delete: `block/${idOf(block)}/${idOf(pin)}` },
      { put: `released/${idOf(block)}`, value: block.bytes },
    ])

    const writeRows = this.#table.prepare(operations)
    writeRows()
  }

  /** Passes each released block to `handle`, and then forgets it. It may still lead to another pin. */
  async drainReleased(handle: (block: CID) => Promise<void>): Promise<void> {
    if (this.#isEmpty) return

    for (const block of this.#cidsBelow('released/')) {
      await handle(block)
      await this.#table.write([{ delete: `released/${idOf(block)}` }], { isDeferred: true })
    }
  }

  *#cidsBelow(prefix: string): Generator<CID> {
    for (const slice of slicesOf(this.#table, rowsBelow(prefix))) {
      for (const [, bytes] of slice) yield CID.decode(bytes)
    }
  }
}
