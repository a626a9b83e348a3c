// When the store's own pins end, as on a peer in the open network. In a cluster, a pin's expiry is in its record. Both
// versions of a CID share one expiry, as they share one pin. Each expiry has two rows:
//
//   pin/CID        the time, and the tag of a name for which it does not wait
//   due/TIME/CID   empty; lists the pins in the order in which they end
import { CID } from 'multiformats/cid'
import { limits } from '../../core/limits.ts'
import type { TableOperation, TransactionalTable } from '../../core/ports.ts'
import type { Expiry } from '../../core/roots.ts'
import { rowsBelow, slicesOf } from '../../core/rows.ts'
import { count, maybe, message, row, text } from '../../core/shapes.ts'
import { StoreError } from './errors.ts'
import type { Pin } from './gc-root-rows.ts'

/** Enough for every time that a `Date` can have. */
const timeDigits = 16

const expiries = message(row('expiry', { atMs: count('time'), tag: maybe(text('tag', limits.tableKeyBytesMax)) }), {
  refuse: (what) => new StoreError('STORE_FAILED', `the expiry of a pin has ${what}`),
})

const pinRow = (cid: CID): string => `pin/${cid.toV1()}`
const dueRow = (cid: CID, { atMs }: Expiry): string => `due/${`${atMs}`.padStart(timeDigits, '0')}/${cid.toV1()}`

/** The expiry of content that is pinned again: the later one applies, and none if either pin has none. Pure. */
export function laterExpiry(
  before: { pin: Pick<Pin, 'isForNames' | 'isForRequests'> | undefined; expiry: Expiry | undefined },
  wanted: Expiry | undefined,
): Expiry | undefined {
  if (!wanted || !before.pin || before.pin.isForNames || before.pin.isForRequests) return wanted
  if (!before.expiry) return undefined

  return before.expiry.atMs > wanted.atMs ? before.expiry : wanted
}

export class PinExpiries {
  /** Called when a pin has got an expiry. */
  onAdded = (): void => {}
  readonly #table: TransactionalTable

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  of(cid: CID): Expiry | undefined {
    const bytes = this.#table.get(pinRow(cid))
    return bytes && expiries.decode(bytes)
  }

  /** The pins that expire, in version 1, the earliest first. */
  *inOrder(): Generator<{ cid: CID; atMs: number }> {
    for (const slice of slicesOf(this.#table, rowsBelow('due/'))) {
      for (const [key] of slice) {
        const [, time, cid] = key.split('/')
        yield { cid: CID.parse(cid!), atMs: Number(time) }
      }
    }
  }

  /** Within a transaction: sets a pin's expiry, or removes it. */
  set(cid: CID, expiry: Expiry | undefined): void {
    const before = this.of(cid)
    const operations: TableOperation[] = []
    if (before) operations.push({ delete: pinRow(cid) }, { delete: dueRow(cid, before) })

    if (expiry) {
      operations.push({ put: pinRow(cid), value: expiries.encode(expiry) })
      operations.push({ put: dueRow(cid, expiry), value: new Uint8Array() })
    }

    const writeRows = this.#table.prepare(operations)
    writeRows()
  }
}
