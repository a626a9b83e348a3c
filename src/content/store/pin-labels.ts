// The labels of the store's own pins, as on a peer in the open network. In a cluster, a pin's label is in its record.
// Both versions of a CID share one label, as they share one pin. Each label has two rows:
//
//   pin/CID           the label
//   label/HASH/CID    empty; finds the pins of a label without reading the others
import { CID } from 'multiformats/cid'
import { sha256 } from '../../core/block.ts'
import type { TableOperation, TransactionalTable } from '../../core/ports.ts'

const labelHashBytes = 12

function pinRow(cid: CID): string {
  return `pin/${cid.toV1()}`
}

function labelPrefix(label: string): string {
  const hash = sha256(Buffer.from(label)).subarray(0, labelHashBytes)
  return `label/${Buffer.from(hash).toString('hex')}/`
}

export class PinLabels {
  readonly #table: TransactionalTable

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  of(cid: CID): string | undefined {
    const bytes = this.#table.get(pinRow(cid))
    return bytes && Buffer.from(bytes).toString()
  }

  /** The CIDs, in version 1, that have a label. A release before 0.7.0 may have unpinned some of them. */
  *with(label: string): Generator<CID> {
    const from = labelPrefix(label)

    // '~' sorts after every character of a CID.
    for (const [key] of this.#table.range({ from, to: `${from}~` })) yield CID.parse(key.slice(from.length))
  }

  /** Within a transaction: sets a pin's label, or removes it. */
  set(cid: CID, label: string | undefined): void {
    const before = this.of(cid)
    if (before === label) return

    const operations: TableOperation[] = []
    if (before !== undefined) operations.push({ delete: labelPrefix(before) + cid.toV1() })

    if (label === undefined) {
      operations.push({ delete: pinRow(cid) })
    } else {
      operations.push({ put: pinRow(cid), value: Buffer.from(label) })
      operations.push({ put: labelPrefix(label) + cid.toV1(), value: new Uint8Array() })
    }

    const writeRows = this.#table.prepare(operations)
    writeRows()
  }
}
