// Remembers which files each sender has sent to an upload link, so that one that is sent again counts once. Every
// sender has rows of its own. Otherwise the room that a link has left would tell one sender what another has sent.
import { createHash } from 'node:crypto'
import type { PreparedRows, TransactionalTable } from '../../../core/ports.ts'
import { keyOf } from './link-table.ts'

export interface Delivery {
  secret: string
  sender: string
  names: readonly string[]
  cid: string
}

export class SentBefore {
  readonly #table: TransactionalTable

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  has(delivery: Delivery): boolean {
    return this.#table.get(rowOf(delivery)) !== undefined
  }

  /** The row becomes durable with the link's totals, which are written next. */
  async add(delivery: Delivery): Promise<void> {
    await this.#table.write([{ put: rowOf(delivery), value: new Uint8Array() }], { isDeferred: true })
  }

  /** Prepares the deletion of a link's rows, for a transaction of the caller. */
  removal(secret: string): PreparedRows {
    // `0` is the character after the slash.
    const rows = this.#table.range({ from: `${keyOf(secret)}/`, to: `${keyOf(secret)}0` })
    return this.#table.prepare(Array.from(rows, ([key]) => ({ delete: key })))
  }
}

/** Only those who know the link's secret and the sender can compute it. */
export function deliveryId({ secret, sender, names, cid }: Delivery): string {
  return createHash('sha256')
    .update(JSON.stringify([secret, sender, names, cid]))
    .digest('hex')
}

const rowOf = (delivery: Delivery): string => `${keyOf(delivery.secret)}/${deliveryId(delivery)}`
