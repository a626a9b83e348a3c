// The store as other machines see it once there are private folders. A sealed block that has an alias (a link to its
// stored plaintext) is encrypted when it is read, so a reader holds, serves and proves ciphertext without storing it.
// The plaintext itself, which is stored under secret local CIDs (hidden-store.ts), does not exist in this view.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { free } from '../../base/bytes.ts'
import { missingBlock } from '../../base/failures.ts'
import type { Aliases } from '../../content/store/aliases.ts'
import { StoreError } from '../../content/store/errors.ts'
import { Block, hiddenCode, isSealed, type LentMemory } from '../../core/block.ts'
import type { BlockStore, BlockWriter, Lease, LeaseOptions, Passing } from '../../core/ports.ts'
import { type FolderKey, sealingBytes } from '../../core/sealed.ts'

export interface SealedBlocksDeps {
  store: BlockStore
  aliases: Aliases
  keyOf: (id: string) => FolderKey | undefined
}

export class SealedBlocks implements BlockStore {
  readonly #deps: SealedBlocksDeps
  readonly #isSealedOnly: boolean

  /** `sealedOnly`: the view also hides all unencrypted blocks. */
  constructor(deps: SealedBlocksDeps, { sealedOnly }: { sealedOnly: boolean }) {
    this.#deps = deps
    this.#isSealedOnly = sealedOnly
  }

  has(cid: CID): boolean {
    return this.sizeOf(cid) !== undefined
  }

  sizeOf(cid: CID): number | undefined {
    if (!this.#isVisible(cid)) return undefined

    const source = this.sourceOf(cid)
    const sizeBytes = this.#deps.store.sizeOf(source?.hidden ?? cid)
    return source && sizeBytes !== undefined ? sizeBytes + sealingBytes : sizeBytes
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#isVisible(cid) && this.#deps.store.isKnownLeaf?.(cid) === true
  }

  isReference(cid: CID): boolean {
    return this.#deps.store.isReference?.(this.sourceOf(cid)?.hidden ?? cid) === true
  }

  async get(cid: CID, options: Abortable & Passing = {}): Promise<Block> {
    this.#requireVisible(cid)
    const source = this.sourceOf(cid)
    if (!source) return await this.#deps.store.get(cid, options)

    // Use a verified read: no other bytes may ever be encrypted under this block's key.
    const plain = await this.#deps.store.get(source.hidden, { ...options, isPassing: true }).catch((error: unknown) => {
      options.signal?.throwIfAborted()
      throw new StoreError(
        'NOT_FOUND',
        `encrypted block ${cid} is unavailable: this machine computes it from a plaintext block, which cannot be read`,
        { cause: error },
      )
    })

    try {
      // A hidden CID ends with the SHA-256 of the plaintext.
      const plainDigest = source.hidden.multihash.digest.subarray(-32)
      return Block.known(cid, source.key.seal(plain.bytes, plainDigest))
    } finally {
      plain.memory?.release()
    }
  }

  async unverified(cid: CID, options?: Abortable): Promise<Uint8Array> {
    this.#requireVisible(cid)
    if (!this.sourceOf(cid)) return await this.#deps.store.unverified(cid, options)

    const { bytes } = await this.get(cid, options)
    return bytes
  }

  async lendUnverified(cid: CID): Promise<LentMemory | undefined> {
    if (!this.#isVisible(cid)) return undefined
    if (!this.sourceOf(cid)) return await this.#deps.store.lendUnverified?.(cid)

    const { bytes } = await this.get(cid)
    return ownedMemory(bytes)
  }

  async canDerive(cid: CID): Promise<boolean> {
    const source = this.sourceOf(cid)
    const plain = source && (await this.#deps.store.get(source.hidden, { isPassing: true }).catch(missingBlock))
    plain?.memory?.release()
    return plain !== undefined
  }

  takeFresh(cid: CID): boolean {
    return this.#deps.store.takeFresh?.(this.sourceOf(cid)?.hidden ?? cid) === true
  }

  lease(reason: string, options?: LeaseOptions): Lease {
    return this.#deps.store.lease(reason, options)
  }

  writer(lease: Lease): BlockWriter {
    const { store, aliases } = this.#deps
    const writer = store.writer(lease)
    let hasAliases = false

    return {
      lend: (sizeBytes) => writer.lend?.(sizeBytes),
      put: (block, options) => writer.put(block, options),
      putReference: (block, reference, options) => writer.putReference(block, reference, options),
      expect: (leftBytes) => writer.expect?.(leftBytes),
      notePassing: (cid) => writer.notePassing?.(cid),
      touch: (cid) => {
        const source = this.sourceOf(cid)
        hasAliases ||= source !== undefined
        return this.#isVisible(cid) && writer.touch(source?.hidden ?? cid)
      },
      flush: async (options) => {
        if (hasAliases) await Promise.all([writer.flush(options), aliases.flush()])
        else await writer.flush(options)
      },
      [Symbol.asyncDispose]: () => writer[Symbol.asyncDispose](),
    }
  }

  /**
   * The plaintext and key from which a sealed block is derived. Undefined if the ciphertext itself is stored, or if its
   * alias or key is missing.
   */
  sourceOf(cid: CID): { hidden: CID; key: FolderKey } | undefined {
    const { store, aliases, keyOf } = this.#deps
    const alias = isSealed(cid) && !store.has(cid) ? aliases.get(cid) : undefined
    const key = alias && keyOf(alias.keyId)
    return key && { hidden: alias.hidden, key }
  }

  #isVisible(cid: CID): boolean {
    return this.#isSealedOnly ? isSealed(cid) : cid.multihash.code !== hiddenCode
  }

  #requireVisible(cid: CID): void {
    if (!this.#isVisible(cid)) throw new StoreError('NOT_FOUND', `block ${cid} is not in this store`)
  }
}

/**
 * Frees ciphertext as soon as it has been sent. Leaving that to JavaScript's garbage collector costs more than the
 * encryption.
 */
function ownedMemory(bytes: Uint8Array): LentMemory {
  let holderCount = 1
  return {
    bytes,
    hold() {
      holderCount++
    },
    release() {
      holderCount--
      if (holderCount === 0) free(bytes)
    },
  }
}
