// What a quorum is worth: one machine writes, some machines go away and others come back, and another one reads. Does it see what
// was written? Each of the three owners of a record is away with the same chance, at both times by itself.
import { type Random, seededRandom } from '../../../base/random.ts'

export interface Quorum {
  /** Owners that must have written, and that must answer a read. */
  write: number
  read: number
}

export interface Outcome {
  /** Parts of 1: reads that were possible after a write that was, and those of them that gave the last value. */
  possible: number
  fresh: number
}

const owners = 3
const tries = 20_000

/** `away`: the chance that an owner is not there. */
export function tryQuorum({ write, read }: Quorum, { away, seed }: { away: number; seed: number }): Outcome {
  const random = seededRandom(seed)
  let [possible, fresh] = [0, 0]
  for (let attempt = 0; attempt < tries; attempt++) {
    const writers = there(random, away)
    const readers = there(random, away)
    if (writers.length < write || readers.length < read) continue
    possible++
    // The rest hears of it later: whoever asks at once can count on those only that have acknowledged.
    const written = writers.slice(0, write)
    if (readers.slice(0, read).some((owner) => written.includes(owner))) fresh++
  }
  return { possible: possible / tries, fresh: possible === 0 ? 1 : fresh / possible }
}

/** Those that are there, in the order in which they answer. */
function there(random: Random, away: number): number[] {
  const present: { owner: number; afterMs: number }[] = []
  for (let owner = 0; owner < owners; owner++) {
    const afterMs = random.unit()
    if (random.unit() >= away) present.push({ owner, afterMs })
  }
  return present.sort((a, b) => a.afterMs - b.afterMs).map(({ owner }) => owner)
}
