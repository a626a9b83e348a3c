// Lists and measures what the store has of one version. It reads only the nodes, and trusts no size that they state.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { missingBlock } from '../../../base/failures.ts'
import { keyOf, tooLarge } from '../../../content/files/read/dag.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { impliedBytes } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'

type Reader = Pick<BlockStore, 'get' | 'sizeOf' | 'isKnownLeaf'>

/** A block and all below it. A block counts each time that it is linked, as it does when the files are written. */
interface Extent {
  bytes: number
  blocks: number
}

interface Measured extends Extent {
  ownBytes: number
}

export class StoredVersion {
  /** Only the blocks below which nothing is missing. */
  readonly #complete = new Map<string, Measured>()
  readonly #nodes = new Set<string>()

  /** Without a root it is empty. Throws DAG_TOO_LARGE. */
  static async of(reader: Reader, root: CID | undefined, options: Abortable): Promise<StoredVersion> {
    const version = new StoredVersion()
    if (root) await version.#measure(reader, root, options)
    return version
  }

  /** True if the version has this block, and the store has it with all below it. */
  has(cid: CID): boolean {
    return this.#complete.has(keyOf(cid))
  }

  extentOf(cid: CID): Extent {
    return this.#complete.get(keyOf(cid)) ?? { bytes: 0, blocks: 0 }
  }

  /** The size of the distinct blocks, without those that `other` has too. */
  bytes(other = new StoredVersion()): number {
    let sum = 0
    for (const [key, { ownBytes }] of this.#complete) if (!other.#complete.has(key)) sum += ownBytes
    return sum
  }

  async #measure(reader: Reader, cid: CID, options: Abortable): Promise<Measured | undefined> {
    const key = keyOf(cid)
    if (this.#complete.has(key) || this.#nodes.has(key)) return this.#complete.get(key)

    const measured = isLeaf(reader, cid) ? measureLeaf(reader, cid) : await this.#measureNode(reader, cid, options)
    if (measured) this.#complete.set(key, measured)
    return measured
  }

  async #measureNode(reader: Reader, cid: CID, options: Abortable): Promise<Measured | undefined> {
    if (this.#nodes.size >= limits.walkNodesMax) throw tooLarge()
    this.#nodes.add(keyOf(cid))

    const block = await reader.get(cid, options).catch(missingBlock)
    options.signal?.throwIfAborted()
    if (!block) return undefined

    const measured = single(block.bytes.byteLength)
    let isComplete = true
    for (const link of linksOf(block)) {
      const below = await this.#measure(reader, link, options)
      isComplete &&= below !== undefined
      measured.bytes += below?.bytes ?? 0
      measured.blocks += below?.blocks ?? 0
    }
    return isComplete ? measured : undefined
  }
}

function measureLeaf(reader: Reader, cid: CID): Measured | undefined {
  const sizeBytes = impliedBytes(cid)?.byteLength ?? reader.sizeOf(cid)
  return sizeBytes === undefined ? undefined : single(sizeBytes)
}

function single(sizeBytes: number): Measured {
  return { ownBytes: sizeBytes, bytes: sizeBytes, blocks: 1 }
}
