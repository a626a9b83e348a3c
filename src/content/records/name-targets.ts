// Finds the local names that point at given content, so that removing a pin need not list all names. The index is in
// memory. The first lookups build it in slices, and every change of a name then updates it.
import type { CID } from 'multiformats/cid'
import { compareByCodePoint } from '../../base/code-points.ts'
import { parseRef } from '../../core/ref.ts'
import { recordLimits } from './limits.ts'
import type { SiblingSet } from './version.ts'

export const namePrefix = 'name/'

interface LocalNames {
  keys(prefix: string, after: string | undefined): Iterable<string>
  read(key: string): { set: SiblingSet } | undefined
}

/** The CID at which a name's value begins. Undefined if the value is other text. */
export function targetOf(value: string): CID | undefined {
  try {
    return parseRef(value.trim()).root.toV1()
  } catch {
    return undefined
  }
}

/**
 * The last 30 bits of a CID's hash. An integer this small needs no memory allocation. Other content may have the same
 * fingerprint.
 */
export function fingerprintOf({ multihash }: CID): number {
  return multihash.bytes.subarray(-4).reduce((sum, byte) => (sum * 256 + byte) % 2 ** 30, 0)
}

function fingerprintsIn(set: SiblingSet | undefined): number[] {
  const fingerprints: number[] = []
  for (const { write } of set?.siblings ?? []) {
    const target = write.value && targetOf(Buffer.from(write.value).toString())
    if (target) fingerprints.push(fingerprintOf(target))
  }
  return fingerprints
}

export class NameTargets {
  readonly #names: LocalNames
  /** By fingerprint, the key or keys of the names that point at such content. */
  readonly #keys = new Map<number, string | Set<string>>()
  /** The last key that the index was built for. */
  #builtUpTo: string | undefined
  #isBuilt = false

  constructor(names: LocalNames) {
    this.#names = names
  }

  /** Call once a change of a record is durable. */
  replace(key: string, before: SiblingSet, after: SiblingSet): void {
    const hasBuildBegun = this.#isBuilt || this.#builtUpTo !== undefined
    if (!hasBuildBegun || !key.startsWith(namePrefix)) return

    for (const fingerprint of fingerprintsIn(before)) this.#delete(fingerprint, key)
    for (const fingerprint of fingerprintsIn(after)) this.#add(fingerprint, key)
  }

  /**
   * One page of the keys after `after` that may point at content with this fingerprint, in order. While the index is
   * incomplete, the page covers only the indexed keys, and `more` is true.
   */
  find(fingerprint: number, after: string): { keys: string[]; more: boolean } {
    this.#buildBeyond(after)

    const keys = this.#keysOf(fingerprint)
      .filter((key) => isAfter(key, after))
      .sort(compareByCodePoint)
    const lastIndexed = this.#builtUpTo
    if (this.#isBuilt || lastIndexed === undefined) return { keys, more: false }

    // The caller continues after the last key of a page. So end it with the last indexed key, even if that is no match.
    const matches = keys.filter((key) => compareByCodePoint(key, lastIndexed) < 0)
    return { keys: [...matches, lastIndexed], more: true }
  }

  /** Indexes at least one more slice of names, and goes on until the index reaches beyond `key` or is complete. */
  #buildBeyond(key: string): void {
    this.#buildSlice()
    while (!this.#isBuilt && !isAfter(this.#builtUpTo, key)) this.#buildSlice()
  }

  #buildSlice(): void {
    if (this.#isBuilt) return

    const unindexed = this.#names.keys(namePrefix, this.#builtUpTo)
    const keys = Iterator.from(unindexed).take(recordLimits.namesIndexed).toArray()
    for (const key of keys) {
      const set = this.#names.read(key)?.set
      for (const fingerprint of fingerprintsIn(set)) this.#add(fingerprint, key)
    }

    this.#builtUpTo = keys.at(-1)
    this.#isBuilt = keys.length < recordLimits.namesIndexed
  }

  #keysOf(fingerprint: number): string[] {
    const keys = this.#keys.get(fingerprint) ?? []
    return typeof keys === 'string' ? [keys] : [...keys]
  }

  // Most content has one name, and a set would take several times the memory of that key.
  #add(fingerprint: number, key: string): void {
    const keys = this.#keys.get(fingerprint)
    if (keys instanceof Set) keys.add(key)
    else if (keys === undefined) this.#keys.set(fingerprint, key)
    else if (keys !== key) this.#keys.set(fingerprint, new Set([keys, key]))
  }

  #delete(fingerprint: number, key: string): void {
    const keys = this.#keys.get(fingerprint)
    if (keys instanceof Set) keys.delete(key)

    const isEmptied = keys instanceof Set ? keys.size === 0 : keys === key
    if (isEmptied) this.#keys.delete(fingerprint)
  }
}

function isAfter(key: string | undefined, other: string): boolean {
  return key !== undefined && compareByCodePoint(key, other) > 0
}
