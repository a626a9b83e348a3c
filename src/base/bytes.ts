// Bytes as values, and the memory in which they lie. Two arrays that say the same are the same, wherever that is. What the bytes mean
// is for whoever uses them.

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.byteLength === b.byteLength && Buffer.compare(a, b) === 0
}

const { latin1Slice } = Buffer.prototype as { latin1Slice(this: Uint8Array): string }

/** One character for each byte: a key for maps, which sorts as the bytes do. */
export function textOf(bytes: Uint8Array): string {
  // What `toString` calls. To make a Buffer of the bytes first would cost three times as much.
  return latin1Slice.call(bytes)
}

/** Small, since a single piece that is kept keeps all of it. */
const slabBytes = 4_096
let slab = new ArrayBuffer(slabBytes)
let slabUsed = 0

/**
 * Zeros. Small pieces share an ArrayBuffer, and none is given out twice: to make one for each and to collect it takes microseconds,
 * more than all that is done with a hash or a row.
 */
export function newBytes(length: number): Uint8Array {
  if (length > slabBytes / 4) return new Uint8Array(length)
  if (slabUsed + length > slabBytes) {
    slab = new ArrayBuffer(slabBytes)
    slabUsed = 0
  }
  slabUsed += length
  return new Uint8Array(slab, slabUsed - length, length)
}

/** Bytes that stay as they are, whatever happens to these. */
export function copyOf(bytes: Uint8Array, from = 0, to = bytes.length): Uint8Array {
  const copy = newBytes(to - from)
  // A view costs as much as copying so many one by one.
  if (to - from > 64) copy.set(new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from))
  else for (let at = from; at < to; at++) copy[at - from] = bytes[at]!
  return copy
}

/** The bytes that `textOf` has made this text of. */
export function bytesOfText(text: string): Uint8Array {
  const bytes = newBytes(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

/**
 * Gives the memory of large bytes back now, unless others lie in it too; they are empty from then on. For their only owner. The garbage
 * collector would do it some dozen megabytes later.
 */
export function free(bytes: Uint8Array): void {
  const { byteLength } = bytes
  if (byteLength > slabBytes && byteLength === bytes.buffer.byteLength) (bytes.buffer as ArrayBuffer).transfer(0)
}
