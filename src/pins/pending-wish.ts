// A wish on its way to the records, as a durable row. If the process ends meanwhile, the next one finds out whether the records
// have it, and otherwise restores what was here before.
import { decode, encode } from '@ipld/dag-cbor'
import type { Table, TableOperation } from '../core/ports.ts'
import { decodePin, encodePin, type Pin } from './pin.ts'

export interface PendingWish {
  readonly key: string
  readonly id: string
  readonly before: Pin | undefined
  readonly hadRoot: boolean
}

const prefix = 'pending/'

export function pendingWishes(table: Table): PendingWish[] {
  return Array.from(table.range({ from: prefix, to: 'pending0' }), ([row, bytes]) => {
    const [key, pin, hadRoot] = decode(bytes) as [string, Uint8Array | null, boolean]
    return { key, id: row.slice(prefix.length), before: pin ? decodePin(pin) : undefined, hadRoot }
  })
}

export function putPendingWish({ key, id, before, hadRoot }: PendingWish): TableOperation {
  return { put: prefix + id, value: encode([key, before ? encodePin(before) : null, hadRoot]) }
}

export function deletePendingWish(id: string): TableOperation {
  return { delete: prefix + id }
}
