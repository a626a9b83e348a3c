// Estimates how often a read returns the latest write, for given quorum sizes. Each of a record's three owners is
// offline with the same probability, independently at the time of the write and of the read.
import { type Random, seededRandom } from '../../../base/random.ts'

export interface Quorum {
  /** The number of owners that must acknowledge a write. */
  write: number
  /** The number of owners that must answer a read. */
  read: number
}

export interface Outcome {
  /** The fraction of trials in which enough owners are online for both the write and the read. */
  possible: number
  /** Among the possible trials, the fraction in which the read returns the write. */
  fresh: number
}

const owners = 3
const tries = 20_000

/** `away`: the probability that an owner is offline. */
export function tryQuorum({ write, read }: Quorum, { away, seed }: { away: number; seed: number }): Outcome {
  const random = seededRandom(seed)
  let possible = 0
  let fresh = 0

  for (let attempt = 0; attempt < tries; attempt++) {
    const writers = onlineOwners(random, away)
    const readers = onlineOwners(random, away)
    if (writers.length < write || readers.length < read) continue

    possible++
    // An immediate read can rely only on the owners that acknowledged. The others receive the write later.
    const written = writers.slice(0, write)
    if (readers.slice(0, read).some((owner) => written.includes(owner))) fresh++
  }

  return { possible: possible / tries, fresh: possible === 0 ? 1 : fresh / possible }
}

/** Picks the owners that are online, in the order in which they respond. */
function onlineOwners(random: Random, away: number): number[] {
  const present: { owner: number; afterMs: number }[] = []
  for (let owner = 0; owner < owners; owner++) {
    const afterMs = random.unit()
    if (random.unit() >= away) present.push({ owner, afterMs })
  }
  return present.sort((a, b) => a.afterMs - b.afterMs).map(({ owner }) => owner)
}
