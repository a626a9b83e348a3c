// How a simulation draws from its seed. The generator itself is in src/base/random.ts.
import { type Random, seededRandom } from '../../base/random.ts'

/** A generator of its own, from a draw of another: what one consumer draws does not shift what others get. */
export function fork(random: Random): Random {
  return seededRandom(Math.floor(random.unit() * 2 ** 32))
}

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[Math.floor(random.unit() * items.length)]!
}
