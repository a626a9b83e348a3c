// Encodes modes and modification times as in UnixFS 1.5: two optional fields at the end of a node's data, which
// programs that do not know them skip. They are written only on request, since they change the CID. Pure.
// Format: https://specs.ipfs.tech/unixfs/
import { bytesField, fields, varintField } from '../../../base/protobuf.ts'
import type { Attributes } from '../system/disk.ts'

export interface KeptAttributes {
  /** Permission bits, including setuid, setgid and sticky. */
  mode?: number | undefined
  /** Nanoseconds since 1970; negative for earlier times. */
  mtimeNs?: bigint | undefined
}

const modeField = 7
const mtimeField = 8
/** The tag of `mtimeField`, with the wire type for a nested message. */
const mtimeTag = mtimeField * 8 + 2
/** The tags inside the time's message: the seconds are a varint, and the nanoseconds four little-endian bytes. */
const secondsTag = 0x08
const nanosecondsTag = 0x15
const nsPerSecond = 1_000_000_000n

export function attributeBytes({ mode, mtimeNs }: KeptAttributes): Uint8Array {
  const pieces = mode === undefined ? [] : varintField(modeField, mode)
  if (mtimeNs !== undefined) {
    const time = timeBytes(mtimeNs)
    pieces.push(Uint8Array.of(mtimeTag, time.length, ...time))
  }
  return Buffer.concat(pieces)
}

/** The fields of a node's data that encode its attributes, with every bit of the mode and the time. */
export function attributeBytesIn(data: Uint8Array): Uint8Array {
  const pieces: Uint8Array[] = []
  for (const { number, value, bytes } of fields(data)) {
    if (number === modeField) pieces.push(...varintField(modeField, value))
    if (number === mtimeField) pieces.push(...bytesField(mtimeField, bytes))
  }
  return Buffer.concat(pieces)
}

/** Encoded attributes, in which those that `changes` has are replaced. */
export function changedAttributeBytes(before: Uint8Array, changes: KeptAttributes): Uint8Array {
  const all = [...fields(before), ...fields(attributeBytes(changes))]
  const mode = all.findLast(({ number }) => number === modeField)
  const mtime = all.findLast(({ number }) => number === mtimeField)

  const modePieces = mode ? varintField(modeField, mode.value) : []
  const mtimePieces = mtime ? bytesField(mtimeField, mtime.bytes) : []
  return Buffer.concat([...modePieces, ...mtimePieces])
}

function timeBytes(mtimeNs: bigint): number[] {
  // The fraction is never negative, even for a time before 1970.
  const nanoseconds = ((mtimeNs % nsPerSecond) + nsPerSecond) % nsPerSecond
  const seconds = (mtimeNs - nanoseconds) / nsPerSecond

  const time = [secondsTag, ...varint64(seconds)]
  if (nanoseconds > 0n) {
    const fraction = Buffer.alloc(4)
    fraction.writeUInt32LE(Number(nanoseconds))
    time.push(nanosecondsTag, ...fraction)
  }
  return time
}

/**
 * Decodes the attributes in a node's data; empty if they are absent or malformed. The node is untrusted, so the setuid,
 * setgid and sticky bits are dropped.
 */
export function attributesIn(data: Uint8Array): Attributes {
  const found: Attributes = {}
  try {
    for (const { number, value, bytes } of fields(data)) {
      if (number === modeField) found.mode = value & 0o777
      if (number === mtimeField) found.mtimeMs = timeIn(bytes)
    }
  } catch {
    return {}
  }
  return found
}

function timeIn(bytes: Uint8Array): number | undefined {
  if (bytes[0] !== secondsTag) return undefined

  // Read the seconds as a varint with a bigint, because a negative time uses all 64 bits.
  let seconds = 0n
  let at = 1
  for (let shift = 0n; at < bytes.byteLength; shift += 7n) {
    const byte = bytes[at++]!
    seconds |= BigInt(byte & 0x7f) << shift
    if (byte < 0x80) break
  }

  const hasFraction = bytes[at] === nanosecondsTag && bytes.byteLength >= at + 5
  const nanoseconds = hasFraction ? Buffer.from(bytes).readUInt32LE(at + 1) : 0
  return Number(BigInt.asIntN(64, seconds)) * 1_000 + nanoseconds / 1e6
}

function varint64(value: bigint): number[] {
  const bytes: number[] = []
  let remaining = BigInt.asUintN(64, value)
  while (remaining > 0x7fn) {
    bytes.push(Number(remaining & 0x7fn) | 0x80)
    remaining >>= 7n
  }
  return [...bytes, Number(remaining)]
}
