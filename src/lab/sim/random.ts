// Helpers for seeded random choices in simulations. The generator itself is in src/base/random.ts.
import { type Random, seededRandom } from '../../base/random.ts'

/** Derives an independent generator, so that one consumer's draws do not change the numbers that others get. */
export function fork(random: Random): Random {
  return seededRandom(Math.floor(random.unit() * 2 ** 32))
}

export function pick<T>(random: Random, items: readonly T[]): T {
  return items[Math.floor(random.unit() * items.length)]!
}
