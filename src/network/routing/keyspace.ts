// Kademlia's keyspace: 256-bit positions compared by XOR. A subtree is written as the common bit prefix of its
// positions ('' is everything, '01' a quarter). The position of a key or a server is the SHA-256 of the key or the
// PeerId. Pure, except that `preimageOf` uses randomness.
import { base58btc } from 'multiformats/bases/base58'
import type { Random } from '../../base/random.ts'
import { sha256 } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'

/** The bits that all positions of a subtree begin with: a text of '0' and '1'. */
export type Prefix = string

export function positionOf(key: Uint8Array): Uint8Array {
  return sha256(key)
}

export function positionOfPeer(peer: PeerId): Uint8Array {
  return sha256(base58btc.baseDecode(peer))
}

export function hexOf(position: Uint8Array): string {
  return Buffer.from(position.buffer, position.byteOffset, position.byteLength).toString('hex')
}

/** The first `count` bits of a position; all without `count`. */
export function prefixOf(position: Uint8Array, count = position.byteLength * 8): Prefix {
  let bits = ''
  for (let at = 0; at * 8 < count; at++) bits += position[at]!.toString(2).padStart(8, '0')
  return bits.slice(0, count)
}

/** The other half of the parent subtree. The prefix must not be empty. */
export function siblingOf(prefix: Prefix): Prefix {
  return prefix.slice(0, -1) + (prefix.endsWith('0') ? '1' : '0')
}

export function isWithin(position: Uint8Array, prefix: Prefix): boolean {
  for (let at = 0; at < prefix.length; at++) {
    // Bit number `at`, counted from the most significant bit of the first byte.
    const bit = (position[at >> 3]! >> (7 - (at & 7))) & 1
    const wanted = prefix[at] === '1' ? 1 : 0
    if (bit !== wanted) return false
  }
  return true
}

/** The range of a subtree's positions as hex strings: `from` is inclusive and `to` exclusive. */
export function hexRange(prefix: Prefix): { from: string; to: string } {
  const digits = Math.ceil(prefix.length / 4)
  const paddedHex = (fill: string) => hexOfBits(prefix.padEnd(digits * 4, fill))

  // For example, the prefix '01' gives the range from '4' to '7g'. 'g' follows the last hexadecimal digit, so all
  // positions that begin with '7' sort before '7g'.
  return { from: paddedHex('0'), to: `${paddedHex('1')}g` }
}

/** Converts each four bits to a hex digit. */
function hexOfBits(bits: string): string {
  return bits.replaceAll(/.{4}/g, (nibble) => Number.parseInt(nibble, 2).toString(16))
}

export function lastPositionIn(prefix: Prefix): Uint8Array {
  const octets = prefix.padEnd(256, '1').match(/.{8}/g)!
  return Uint8Array.from(octets, (bits) => Number.parseInt(bits, 2))
}

/** Where a subtree begins, as a part of the keyspace: 0 <= start < 1. */
export function startOf(prefix: Prefix): number {
  return Number.parseInt(prefix.slice(0, 32).padEnd(32, '0'), 2) / 2 ** 32
}

/** Finds a key whose position is in the subtree by brute force, in about 2^length attempts. */
export function preimageOf(prefix: Prefix, random: Random): Uint8Array {
  const candidate = random.bytes(16)
  const counter = new DataView(candidate.buffer, candidate.byteOffset)
  for (let tried = 0; ; tried++) {
    counter.setUint32(0, tried)
    if (isWithin(positionOf(candidate), prefix)) return candidate
  }
}
