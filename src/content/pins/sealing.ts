// What the groups of a private folder need of its readers. A manifest lists sealed blocks, each with a label from which
// a reader can tell the plaintext that it stands for. Types only; src/folders/private implements them.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { BlockStore, Losses } from '../../core/ports.ts'

/** A block as a manifest lists it. */
export interface Entry {
  readonly cid: CID
  readonly sizeBytes: number
  /** For a sealed block: lets a reader derive the CID of its plaintext. */
  readonly label?: Uint8Array
}

export interface Sealing {
  readonly index?: { repair(): Promise<boolean> }
  /**
   * Both stores serve the folder's plaintext blocks by their plaintext CIDs, and sealed blocks by their sealed CIDs.
   */
  readonly store: BlockStore & Losses & { readonly readable: BlockStore }
  /**
   * Encrypts blocks that are here, and returns their entries in the same order. Those that cannot be read are left out.
   */
  seal(entries: readonly Entry[], options: Abortable): Promise<Entry[]>
  /** Entries for blocks that no machine has. */
  placeholders(entries: readonly Entry[]): Promise<Entry[]>
  /** Undefined while this machine lacks the key. */
  plainOf(entry: Entry): CID | undefined
  /** For each block, the sealed blocks that manifests list for it. */
  namesOf(blocks: readonly CID[], options: Abortable): Promise<CID[][]>
  sealBytes(plain: Uint8Array): Promise<Uint8Array>
  openBytes(sealed: Uint8Array): Uint8Array | undefined
  /** See `StoredSet.stateOf`. */
  stateOf(subject: CID, earlier: readonly CID[], options: Abortable): Promise<CID>
}
