// Encodes modification times before 1970. The format's time is unsigned, so such a file is stored with time 0, and with
// its real time at the start of the item's `extension` bytes, which potluck 0.2.0 keeps without reading them. Pure.
import { mapLimits } from './limits.ts'
import type { StoredItem } from './types.ts'

/** The years 1 to 9999, which every protocol can express. */
export const fileTimes = { earliestMs: -62_135_596_800_000, latestMs: 253_402_300_799_000 } as const

/** The first byte of an extension with a date. No other extension begins with it: 0xff cannot start a CBOR value. */
const marker = 0xff
/** The marker, and the time as a signed 64-bit integer. */
const prefixBytes = 9

/** The nearest time that a file of a folder can have. */
export function fileTimeOf(timeMs: number): number {
  const clampedMs = Math.min(Math.max(Math.round(timeMs), fileTimes.earliestMs), fileTimes.latestMs)
  // This turns -0 and NaN into 0.
  return clampedMs || 0
}

export function hasEarlyDate(item: StoredItem | undefined): item is StoredItem & { type: 'file' } {
  return item?.type === 'file' && item.mtimeMs < 0
}

/** The item as it is encoded. */
export function packDate(item: StoredItem): StoredItem {
  if (!hasEarlyDate(item)) return item

  const rest = item.extension ?? new Uint8Array(0)
  if (prefixBytes + rest.byteLength > mapLimits.form2ExtensionBytesMax) return { ...item, mtimeMs: 0 }

  const extension = new Uint8Array(prefixBytes + rest.byteLength)
  extension[0] = marker
  new DataView(extension.buffer).setBigInt64(1, BigInt(item.mtimeMs))
  extension.set(rest, prefixBytes)
  return { ...item, mtimeMs: 0, extension }
}

/** Reverses `packDate`. An item that `packDate` cannot have made is left alone, so that it re-encodes identically. */
export function unpackDate(item: StoredItem): StoredItem {
  const bytes = item.extension
  if (item.type !== 'file' || item.mtimeMs !== 0) return item
  if (bytes?.[0] !== marker || bytes.byteLength < prefixBytes) return item

  const mtimeMs = Number(new DataView(bytes.buffer, bytes.byteOffset).getBigInt64(1))
  if (mtimeMs >= 0 || mtimeMs < fileTimes.earliestMs) return item

  const { extension: _, ...plain } = item
  return { ...plain, mtimeMs, ...(bytes.byteLength > prefixBytes && { extension: bytes.subarray(prefixBytes) }) }
}
