// The table of sealed-index.ts. It has one row for each plaintext block of a private folder. The row's value is the
// concatenated digests of the block's *names*, which are the CIDs of its sealed (encrypted) forms.

import type { CID } from 'multiformats/cid'
import { sameBytes } from '../../../base/bytes.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { BlockIndex } from '../../../core/block-index.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore, Table, TableOperation } from '../../../core/ports.ts'
import { plainCid, sealedCid } from '../../../core/sealed.ts'
import type { Entry } from '../ports.ts'
import { groupLimits } from './limits.ts'

const digestBytes = 32

interface Deps {
  store: Pick<BlockStore, 'has'>
  table: Table
  plainOf: (entry: Entry) => CID | undefined
}

export class SealedNames {
  readonly #deps: Deps

  constructor(deps: Deps) {
    this.#deps = deps
  }

  /** The names of a plaintext block, oldest first. */
  of(block: CID): CID[] {
    const value = this.#deps.table.get(rowKeyOf(block)) ?? new Uint8Array(0)
    return Array.from({ length: value.byteLength / digestBytes }, (_, at) =>
      sealedCid(value.slice(at * digestBytes, (at + 1) * digestBytes)),
    )
  }

  /** True if a row's plaintext block is not stored here, and none of its sealed names is `listed`. */
  isUnused(rowKey: string, listed: BlockIndex): boolean {
    const block = plainCid(Buffer.from(rowKey, 'base64url'))
    return !this.#deps.store.has(block) && !this.of(block).some((name) => listed.has(name))
  }

  /**
   * Adds the names in a manifest's entries. Returns false if the plaintext CID of some entry could not be decrypted.
   */
  async add(entries: readonly Entry[]): Promise<boolean> {
    const { table, plainOf } = this.#deps

    let isComplete = true
    for (const batch of chunksOf(entries, limits.tableBatchMax)) {
      const rows = new Map<string, Uint8Array>()
      for (const entry of batch) {
        const block = plainOf(entry)
        if (!block) {
          isComplete = false
          continue
        }

        const rowKey = rowKeyOf(block)
        const { digest } = entry.cid.multihash
        const storedNames = rows.get(rowKey) ?? table.get(rowKey) ?? new Uint8Array(0)
        if (isNewName(storedNames, digest)) rows.set(rowKey, Buffer.concat([storedNames, digest]))
      }

      const writes = Array.from(rows, ([put, value]): TableOperation => ({ put, value }))
      if (writes.length > 0) await table.write(writes, { isDeferred: true })
    }
    return isComplete
  }
}

/**
 * True if a name is unknown, well-formed and within `namesMax`. Earlier names are never evicted, or a writer could hide
 * a block behind false ones.
 */
function isNewName(storedNames: Uint8Array, digest: Uint8Array): boolean {
  for (let at = 0; at < storedNames.byteLength; at += digestBytes) {
    if (sameBytes(storedNames.subarray(at, at + digestBytes), digest)) return false
  }

  return digest.byteLength === digestBytes && storedNames.byteLength < groupLimits.namesMax * digestBytes
}

function rowKeyOf({ multihash }: CID): string {
  return Buffer.from(multihash.digest).toString('base64url')
}
