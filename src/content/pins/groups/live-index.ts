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
const missingFolderKeysMax = 1_024

interface LiveIndexDeps {
  random: Random
  sealing?: Pick<Sealing, 'plainOf' | 'openBytes'>
}

export class LiveIndex {
  /** By group key, the blocks that the group has declared missing. */
  readonly missing = new Map<string, readonly Entry[]>()
  readonly #deps: LiveIndexDeps
  /** Maps a live block to its group's position in `#groupKeys`. If several groups list it, the lowest key wins. */
  #blocks: BlockIndex | undefined
  /** The groups' keys by their numbers. The empty string takes the position `unlisted`. */
  #groupKeys: string[] = ['']
  /** By the ID of a folder key that has not arrived yet, one entry that needs it. */
  readonly #unreadable = new Map<string | undefined, Entry>()

  constructor(deps: LiveIndexDeps) {
    this.#deps = deps
  }

  /** False if the index must be built. That includes when a key has arrived for entries that were unreadable. */
  get isBuilt(): boolean {
    if (!this.#blocks) return false

    const hasFolderKeyArrived = this.#unreadable.values().some((entry) => this.#deps.sealing?.plainOf(entry))
    return !hasFolderKeyArrived
  }

  begin(): void {
    this.#blocks = new BlockIndex(this.#deps.random)
    this.#groupKeys = ['']
    this.missing.clear()
    this.#unreadable.clear()
  }

  drop(): void {
    this.#blocks = undefined
  }

  groupOf(cid: CID): string | undefined {
    const number = this.#blocks?.get(cid) ?? unlisted
    return this.#groupKeys[number] || undefined
  }

  add(groupKey: string, { live, missing }: Contents): void {
    const blocks = this.#blocks
    if (!blocks) return

    if (!this.#groupKeys.includes(groupKey)) this.#groupKeys.push(groupKey)
    const number = this.#groupKeys.indexOf(groupKey)
    for (const { cid } of this.#plain(live)) {
      const first = this.groupOf(cid)
      if (first === undefined || groupKey < first) blocks.set(cid, number)
    }

    if (missing.length > 0) this.missing.set(groupKey, [...(this.missing.get(groupKey) ?? []), ...this.#plain(missing)])
  }

  unlist(groupKey: string, entries: readonly Entry[]): void {
    for (const { cid } of this.#plain(entries)) {
      if (this.groupOf(cid) === groupKey) this.#blocks?.set(cid, unlisted)
    }
  }

  /** Decrypts the entries' CIDs where possible, and remembers which folder keys were lacking for the others. */
  #plain(entries: readonly Entry[]): readonly Entry[] {
    const { sealing } = this.#deps
    if (!sealing) return entries

    return entries.map((entry) => {
      const plainCid = sealing.plainOf(entry)
      if (!plainCid) this.#noteUnreadable(entry)
      return { ...entry, cid: plainCid ?? entry.cid }
    })
  }

  #noteUnreadable(entry: Entry): void {
    if (entry.label && this.#unreadable.size < missingFolderKeysMax) this.#unreadable.set(keyIdIn(entry.label), entry)
  }
}

/** The entries with the CIDs of their plaintext. Undefined if any label cannot be decrypted. */
export function plainEntries(
  { sealing }: Pick<LiveIndexDeps, 'sealing'>,
  entries: readonly Entry[],
): readonly Entry[] | undefined {
  if (!sealing) return entries

  const plainCids = entries.map((entry) => sealing.plainOf(entry))
  if (plainCids.includes(undefined)) return undefined
  return entries.map((entry, at) => ({ ...entry, cid: plainCids[at]! }))
}

/** Decrypts a manifest's `basis` (see manifest.ts). On failure, returns it unchanged, so it matches no state. */
export function openBasis({ sealing }: Pick<LiveIndexDeps, 'sealing'>, basis: Uint8Array): Uint8Array {
  return sealing?.openBytes(basis) ?? basis
}
