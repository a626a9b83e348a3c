// Which group of a folder lists which block, in memory. For a private folder it uses plaintext CIDs, so it does not
// matter under which key a block was sealed (encrypted). live-set.ts keeps this index in step with the manifests, which
// list each group's blocks. In a private folder, an entry's *label* holds its encrypted plaintext CID.

import type { CID } from 'multiformats/cid'
import type { Random } from '../../../base/random.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import { keyIdIn } from '../../../core/sealed.ts'
import type { Entry, Sealing } from '../ports.ts'
import type { Contents } from './manifest.ts'

/** The group number of a block that is not in any manifest's `live` section. */
const unlisted = 0
/** Bounds the set of unknown keys, because any holder can add groups whose labels name keys that do not exist. */
const unreadableKeysMax = 1_024

interface LiveIndexDeps {
  random: Random
  sealing?: Pick<Sealing, 'plainOf' | 'openBytes'>
}

export class LiveIndex {
  /** By group key, the blocks that the group has declared missing. */
  readonly missing = new Map<string, readonly Entry[]>()
  readonly #deps: LiveIndexDeps
  /** Maps a live block to its group's position in `#keys`. If several groups list it, the lowest key wins. */
  #blocks: BlockIndex | undefined
  /** The groups' keys by their numbers. The empty string takes the position `unlisted`. */
  #keys: string[] = ['']
  /** By the ID of a folder key that has not arrived yet, one entry that needs it. */
  readonly #unreadable = new Map<string | undefined, Entry>()

  constructor(deps: LiveIndexDeps) {
    this.#deps = deps
  }

  /** False if the index must be built. That includes when a key has arrived for entries that were unreadable. */
  get isBuilt(): boolean {
    return this.#blocks !== undefined && !this.#unreadable.values().some((entry) => this.#deps.sealing?.plainOf(entry))
  }

  begin(): void {
    this.#blocks = new BlockIndex(this.#deps.random)
    this.#keys = ['']
    this.missing.clear()
    this.#unreadable.clear()
  }

  drop(): void {
    this.#blocks = undefined
  }

  groupOf(cid: CID): string | undefined {
    return this.#keys[this.#blocks?.get(cid) ?? unlisted] || undefined
  }

  add(key: string, { live, missing }: Contents): void {
    const blocks = this.#blocks
    if (!blocks) return

    if (!this.#keys.includes(key)) this.#keys.push(key)
    const number = this.#keys.indexOf(key)
    for (const { cid } of this.#plain(live)) {
      const first = this.groupOf(cid)
      if (first === undefined || key < first) blocks.set(cid, number)
    }

    if (missing.length > 0) this.missing.set(key, [...(this.missing.get(key) ?? []), ...this.#plain(missing)])
  }

  unlist(key: string, entries: readonly Entry[]): void {
    for (const { cid } of this.#plain(entries)) {
      if (this.groupOf(cid) === key) this.#blocks?.set(cid, unlisted)
    }
  }

  /** Decrypts the entries' CIDs where possible, and remembers which folder keys were lacking for the others. */
  #plain(entries: readonly Entry[]): readonly Entry[] {
    if (!this.#deps.sealing) return entries

    const plain = plainEntries(this.#deps, entries, { orSealed: true }) ?? []
    for (const [at, entry] of entries.entries()) {
      const isStillSealed = plain[at]!.cid === entry.cid
      if (!entry.label || !isStillSealed) continue
      if (this.#unreadable.size < unreadableKeysMax) this.#unreadable.set(keyIdIn(entry.label), entry)
    }

    return plain
  }
}

/**
 * The entries with the CIDs of their plaintext. If a label cannot be decrypted, returns undefined, or with `orSealed`
 * leaves that entry's CID sealed.
 */
export function plainEntries(
  { sealing }: Pick<LiveIndexDeps, 'sealing'>,
  entries: readonly Entry[],
  { orSealed = false } = {},
): readonly Entry[] | undefined {
  if (!sealing) return entries

  const plain = entries.map((entry) => ({ ...entry, cid: sealing.plainOf(entry) ?? entry.cid }))
  if (orSealed) return plain

  const areAllDecrypted = plain.every(({ cid }, at) => cid !== entries[at]!.cid)
  return areAllDecrypted ? plain : undefined
}

/** Decrypts a manifest's `basis` (see manifest.ts). On failure, returns it unchanged, so it matches no state. */
export function openBasis({ sealing }: Pick<LiveIndexDeps, 'sealing'>, basis: Uint8Array): Uint8Array {
  return sealing?.openBytes(basis) ?? basis
}
