// Helpers for byte arrays: comparing them by content, converting them to map keys, and allocating, copying and freeing
// them cheaply.

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.byteLength === b.byteLength && Buffer.compare(a, b) === 0
}

const { latin1Slice } = Buffer.prototype as { latin1Slice(this: Uint8Array): string }

/** Converts bytes to a string with one character per byte, for use as a map key. It sorts as the bytes do. */
export function textOf(bytes: Uint8Array): string {
  // `Buffer.toString` calls this internally. Wrapping the bytes in a Buffer first would cost three times as much.
  return latin1Slice.call(bytes)
}

/** The size of the buffer that small arrays share. It is small because one live array keeps all of it in memory. */
const slabBytes = 4_096
let slab = new ArrayBuffer(slabBytes)
let slabUsed = 0

/**
 * Allocates zeroed bytes. Small arrays get separate ranges of a shared ArrayBuffer, because allocating and collecting
 * an ArrayBuffer takes microseconds: longer than all other work on a hash or a database row.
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

/** An independent copy of a range of the bytes. */
export function copyOf(bytes: Uint8Array, from = 0, to = bytes.length): Uint8Array {
  const copy = newBytes(to - from)

  // Creating a view costs as much as copying 64 bytes one by one.
  if (to - from > 64) copy.set(new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from))
  else for (let at = from; at < to; at++) copy[at - from] = bytes[at]!
  return copy
}

/** The inverse of `textOf`. */
export function bytesOfText(text: string): Uint8Array {
  const bytes = newBytes(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

/**
 * Frees the memory of an array at once, which leaves the array empty. Does nothing if the array is small, or covers
 * only part of its buffer. No other code may still use the array. JavaScript's garbage collector would free it only
 * after dozens more megabytes were allocated.
 */
export function free(bytes: Uint8Array): void {
  const { byteLength } = bytes
  if (byteLength <= slabBytes) return

  const ownsBuffer = byteLength === bytes.buffer.byteLength
  if (ownsBuffer) (bytes.buffer as ArrayBuffer).transfer(0)
}
