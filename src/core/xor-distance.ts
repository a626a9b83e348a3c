// Kademlia's distance: the bitwise XOR of two positions in the keyspace, read as a number. Positions are SHA-256
// hashes, so all have the same length.

/** The length in bits of the common prefix of two positions. A longer prefix means a smaller distance. */
export function sharedBits(a: Uint8Array, b: Uint8Array): number {
  for (let at = 0; at < a.byteLength; at++) {
    const difference = a[at]! ^ b[at]!
    // `clz32` counts leading zeros in 32 bits, of which a byte has only the last 8.
    if (difference !== 0) return at * 8 + Math.clz32(difference) - 24
  }
  return a.byteLength * 8
}

/** Negative if `a` is nearer to the target than `b`, positive if farther. */
export function compareDistance(target: Uint8Array, a: Uint8Array, b: Uint8Array): number {
  for (let at = 0; at < target.byteLength; at++) {
    if (a[at] !== b[at]) return (a[at]! ^ target[at]!) - (b[at]! ^ target[at]!)
  }
  return 0
}
