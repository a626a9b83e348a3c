// The features of a household in the `claims` simulation, each drawn at random and independently. To show coverage, a
// run reports the pairs of features that it has used together.
import type { Random } from '../../../base/random.ts'
import { pick } from '../random.ts'

const options = {
  secrecy: ['plain', 'private', 'converted'],
  /**
   * How the laptop writes. `mounted` calls the code with which a mount saves changes, without the kernel or staging
   * files.
   */
  use: ['whole', 'lean', 'partial', 'mounted', 'bucket'],
  /** Whether the NAS has the folder open. */
  nas: ['reader', 'holder'],
  snapshots: ['snapshots', undefined],
  locks: ['locks', undefined],
  trash: ['trash', undefined],
  disks: ['one disk', 'several disks'],
  sleepers: ['sleepers', undefined],
  friend: ['friend stays', 'friend away', 'friend full', 'friend quits'],
  paper: ['kit', 'printed key', 'no paper'],
  second: ['second laptop', undefined, undefined],
  ending: ['single survivor', undefined, undefined],
  /** Whether the laptop writes a name of 255 UTF-16 units, and whether the NAS's disk can store such a name. */
  names: ['long names', 'names too long for the NAS', undefined],
} as const

export type Features = { [K in keyof typeof options]: (typeof options)[K][number] }
export type Feature = NonNullable<Features[keyof Features]>

export const pairPrefix = 'pair: '

export function drawFeatures(random: Random): Features {
  const drawn = Object.entries(options).map(([key, choices]) => [key, pick<unknown>(random, choices)])
  return Object.fromEntries(drawn) as Features
}

/**
 * All pairs of the `used` features, or of all features if `used` is not given. Two impossible pairs are left out: a
 * plain folder has no key to print, and the single-survivor test does not use the trash.
 */
export function pairsOf(used?: ReadonlySet<Feature>): string[] {
  const isUsed = (feature: Feature | undefined): boolean => feature !== undefined && (used?.has(feature) ?? true)
  const groups = Object.values(options).map((choices) => [...choices].filter(isUsed))

  const pairs: string[] = []
  for (const [at, group] of groups.entries()) {
    const laterFeatures = groups.slice(at + 1).flat()
    for (const first of group) {
      for (const second of laterFeatures) pairs.push(`${first} + ${second}`)
    }
  }

  const possible = pairs.filter((pair) => pair !== 'plain + printed key' && pair !== 'trash + single survivor')
  return possible.map((pair) => pairPrefix + pair)
}
