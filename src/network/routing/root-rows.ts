// The format of the table in roots.ts. Positions and times are written in hexadecimal.
//
// The table has these rows:
// - `root/POSITION`: the time at which the root is due to be announced.
// - `due/TIME/POSITION`: the number of the next attempt in one byte, then the root's key. A region's roots are due
//   together, so finding them takes one range scan per due time.
// - `held/POSITION`: the DHT servers that have the root's provider record. Written only if follower.ts is in use.
// - `accepted/POSITION`: when a server last accepted that record. Written like `held/`.
// - `counts`: how many roots there are, and how many of them are waiting.
import { encode } from '@ipld/dag-cbor'
import type { TableOperation } from '../../core/ports.ts'
import { hexOf, hexRange, type Prefix } from './keyspace.ts'
import type { Root } from './sweep.ts'

// Twelve hex digits last for 8,900 years, and the fixed width makes keys sort by time.
const stampDigits = 12

export function hexTime(timeMs: number): string {
  return Math.floor(timeMs).toString(16).padStart(stampDigits, '0')
}

export function rootRow(position: Uint8Array): string {
  return `root/${hexOf(position)}`
}

export function heldRow(position: Uint8Array): string {
  return `held/${hexOf(position)}`
}

export function acceptedRow(position: Uint8Array): string {
  return `accepted/${hexOf(position)}`
}

export function putTime(row: string, timeMs: number): TableOperation {
  return { put: row, value: Buffer.from(hexTime(timeMs)) }
}

export function timeIn(value: Uint8Array | undefined): number | undefined {
  return value && Number.parseInt(Buffer.from(value).toString(), 16)
}

export function putHolders({ position, holders, acceptedMs }: Root): TableOperation[] {
  const operations: TableOperation[] = []
  if (holders) operations.push({ put: heldRow(position), value: encode(holders) })
  if (acceptedMs !== undefined) operations.push(putTime(acceptedRow(position), acceptedMs))
  return operations
}

function dueRow({ dueMs, position }: Root): string {
  return `due/${hexTime(dueMs)}/${hexOf(position)}`
}

export function putRoot(root: Root): TableOperation[] {
  return [
    putTime(rootRow(root.position), root.dueMs),
    { put: dueRow(root), value: Uint8Array.of(root.attempt, ...root.key) },
  ]
}

export function dropRoot(root: Root): TableOperation[] {
  return [{ delete: rootRow(root.position) }, { delete: dueRow(root) }]
}

export function rootOf(dueMs: number, positionHex: string, value: Uint8Array): Root {
  const position = Uint8Array.from(Buffer.from(positionHex, 'hex'))
  return { dueMs, position, attempt: value[0]!, key: value.slice(1) }
}

/** The `root/` rows of the region `prefix` that follow `position`, or all of them without a position. */
export function rootRowsAfter(position: Uint8Array | undefined, prefix: Prefix): { from: string; to: string } {
  const region = hexRange(prefix)

  // With a digit appended, the key sorts after the position's own row and before the next one.
  const afterPosition = position ? `${hexOf(position)}0` : ''
  const isPastRegionStart = afterPosition > region.from
  const start = isPastRegionStart ? afterPosition : region.from
  return { from: `root/${start}`, to: `root/${region.to}` }
}

export function positionInRootRow(row: string): Uint8Array {
  return Buffer.from(row.slice('root/'.length), 'hex')
}

export function dueRowsBetween(fromMs: number, toMs: number): { from: string; to: string } {
  // 'g' follows the last hexadecimal digit.
  const end = toMs === Number.POSITIVE_INFINITY ? 'g' : hexTime(toMs)
  return { from: `due/${hexTime(fromMs)}`, to: `due/${end}` }
}

export function timeInDueRow(row: string): number {
  const start = 'due/'.length
  return Number.parseInt(row.slice(start, start + stampDigits), 16)
}
