// The row of a copy that this peer holds, and the totals over all such copies.
// holdings.ts decides when they change.
import { decode, encode } from '@ipld/dag-cbor'
import type { Leaving } from './custody/custody.ts'
import { type HeldPin, newHeld } from './held-pin.ts'
import { decodePin, encodePin } from './pin.ts'
import type { NamedRoots, Roots } from './ports.ts'

/** Sums over the pins, each by itself: whole here, to be fetched yet, and of these what was whole before. */
export type HeldTotals = Record<'held' | 'open' | 'broken', number>

/** How a row and its root are removed. */
export interface Removal {
  /** Of its row. */
  prefix: string
  /** Undefined if it needs no custody. */
  leaving: Leaving | undefined
  isBack: () => boolean
  takeBack: () => void
}

export function countHeld(totals: HeldTotals, held: HeldPin, by: 1 | -1): void {
  const { verified, isPreferred, wasHeld, sizeBytes } = held
  if (isPreferred) return
  const isHeld = held.isHeld || verified !== undefined
  totals[isHeld ? 'held' : 'open'] += by * sizeBytes
  if (wasHeld && !isHeld) totals.broken += by * sizeBytes
}

// With the size that it has here: what others say later, true or not, is not believed after a restart either.
export function encodeHeld({ pin, sizeBytes, isHeld, wasHeld }: HeldPin): Uint8Array {
  return encode([encodePin({ ...pin, sizeBytes }), isHeld, wasHeld])
}

/** `isOwn`: this peer also has a copy of its own under the key. */
export function decodeHeld(
  { roots, named }: { roots: Roots; named: NamedRoots },
  key: string,
  bytes: Uint8Array,
  isOwn: boolean,
): HeldPin {
  const [pin, isHeld, wasHeld] = decode(bytes) as [Uint8Array, boolean, boolean | undefined]
  const held = newHeld(key, decodePin(pin))
  // Older releases did not write it. A root without a copy of our own has been held.
  held.wasHeld = wasHeld ?? (roots.has(held.cid) && !isOwn)
  // A root that is gone was about to be let go when the process ended.
  const isRooted = held.pin.group ? named.kept(key)?.equals(held.cid) === true : roots.has(held.cid)
  held.isHeld = isHeld && isRooted
  if (held.pin.group && held.isHeld) held.verified = held.cid
  return held
}
