// Exponential backoff for retries. The delay grows with each consecutive failure to spare the failing service, and has
// a maximum so that a recovery is noticed.
import type { Random } from './random.ts'

export interface BackOff {
  firstMs: number
  mostMs: number
}

/** `firstMs` after the first failure, twice as long after each further one, `mostMs` at most. */
export function backOffMs(failures: number, { firstMs, mostMs }: BackOff): number {
  return Math.min(firstMs * 2 ** Math.max(0, failures - 1), mostMs)
}

/** Shortens a delay by a random amount of up to a quarter, so that peers that failed together do not retry together. */
export function withJitter(waitMs: number, random: Random): number {
  return waitMs * (0.75 + random.unit() / 4)
}
