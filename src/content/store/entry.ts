// The catalog entry of one block and its encoding: where the bytes are, when the block was written, and whether it is held for
// the cluster. Entries of earlier catalog versions decode as they are.
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { BlockReference } from '../../core/ports.ts'

interface Life {
  sizeBytes: number
  /** The catalog's generation (a counter of collections and losses) when the block was last written or touched. */
  generation: number
  /**
   * A generation in which the store already had the block. It is encoded times two, in the field where older versions
   * of potluck kept their garbage collection mark.
   */
  since: number
  /** Set if the block counts against the space that this peer offers to its cluster. */
  held?: Held | undefined
}

export interface Held {
  generation: number
  /**
   * True if `held` was set by a write under a lease, for content that this peer is about to hold; false if a garbage
   * collection set it.
   */
  isLeased: boolean
}

export type Entry = Life &
  /** Its bytes are in the catalog, under `slot` if it has one, and otherwise under its own key. */
  (
    | { kind: 'inline'; slot?: number }
    | { kind: 'file'; fileId: string }
    /** It is only in users' files (references.ts). Before version 3, the entry itself held its one location. */
    | { kind: 'reference'; broken: boolean; legacy?: BlockReference }
    /** Its bytes are in a clone or pack, a file that holds many blocks. */
    | { kind: 'cloned'; fileId: string; offset: number }
  )

const kinds = ['inline', 'file', 'reference', 'cloned'] as const
const idLength = 12
const utf8 = new TextEncoder()
const text = new TextDecoder()

/** The space that a block takes in the store. */
export function ownBytesOf({ kind, sizeBytes }: Entry): number {
  return kind === 'reference' ? 0 : sizeBytes
}

/** True if both entries name the same stored bytes. */
export function isSameCopy(now: Entry | undefined, before: Entry): boolean {
  const fileOf = (entry: Entry | undefined) => entry && 'fileId' in entry && entry.fileId
  return now?.kind === before.kind && fileOf(now) === fileOf(before)
}

export function encodeEntry(entry: Entry): Uint8Array {
  const head = [kinds.indexOf(entry.kind), entry.sizeBytes, entry.generation, 2 * entry.since].map(varintBytes)
  const held = heldNumber(entry.held)
  if (entry.kind === 'file' || entry.kind === 'cloned') head.push(utf8.encode(entry.fileId))
  if (entry.kind === 'cloned') head.push(varintBytes(entry.offset))
  if (entry.kind === 'reference') {
    head.push(varintBytes(2 * held + (entry.broken ? 1 : 0)))
    if (entry.legacy) {
      const { path, offset, length, mtimeMs } = entry.legacy
      head.push(varintBytes(offset), varintBytes(length))
      head.push(new Uint8Array(Float64Array.of(mtimeMs).buffer), utf8.encode(path))
    }
  } else if (entry.kind === 'inline' && entry.slot) head.push(varintBytes(held), varintBytes(entry.slot))
  // `held` comes last, where older versions that do not know the field ignore it.
  else if (held > 0) head.push(varintBytes(held))
  return Buffer.concat(head)
}

function heldNumber(held: Held | undefined): number {
  return held ? 2 * held.generation + (held.isLeased ? 1 : 0) : 0
}

function heldOf(number: number): Pick<Life, 'held'> {
  return number === 0 ? {} : { held: { generation: Math.floor(number / 2), isLeased: number % 2 === 1 } }
}

export function decodeEntry(bytes: Uint8Array): Entry {
  let at = 0
  const number = () => {
    const { value, next } = readVarint(bytes, at)
    at = next
    return value
  }
  const kind = kinds[number()]
  const life = { sizeBytes: number(), generation: number(), since: Math.floor(number() / 2) }
  const rest = () => (at < bytes.byteLength ? heldOf(number()) : {})
  if (kind === 'inline') return Object.assign(life, { kind }, rest(), at < bytes.byteLength ? { slot: number() } : {})
  if (kind === 'file' || kind === 'cloned') {
    const fileId = text.decode(bytes.subarray(at, at + idLength))
    at += idLength
    return kind === 'file'
      ? { ...life, kind, fileId, ...rest() }
      : { ...life, kind, fileId, offset: number(), ...rest() }
  }
  const state = number()
  const entry = { ...life, ...heldOf(Math.floor(state / 2)), kind: 'reference', broken: state % 2 === 1 } as const
  if (at === bytes.byteLength) return entry
  const offset = number()
  const length = number()
  const mtimeMs = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).readDoubleLE(at)
  const path = text.decode(bytes.subarray(at + 8))
  return { ...entry, legacy: { path, offset, length, mtimeMs } }
}
