// Orders strings by code point, which is also the order of their UTF-8 bytes, regardless of locale. JavaScript compares
// UTF-16 code units, which sorts characters above U+FFFF before U+E000.
import { bisect } from './bisect.ts'

/** Negative if a comes before b, 0 if they are the same. */
export function compareByCodePoint(a: string, b: string): number {
  const length = Math.min(a.length, b.length)
  for (let at = 0; at < length; at++) {
    const unitOfA = a.charCodeAt(at)
    const unitOfB = b.charCodeAt(at)
    if (unitOfA !== unitOfB) return rankOf(unitOfA) - rankOf(unitOfB)
  }
  return a.length - b.length
}

// Surrogates sort after all other code units.
function rankOf(unit: number): number {
  return unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit
}

/** The index of the first key in a sorted list that is not less than `wanted`, or the list's length. */
export function firstAtLeast(keys: readonly string[], wanted: string): number {
  return bisect(0, keys.length, (at) => compareByCodePoint(keys[at]!, wanted) < 0)
}
