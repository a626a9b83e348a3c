// Walks the new blocks of a DAG for dag-sizes.ts, and stops at those that earlier walks have remembered. A block's
// *bound* is an upper limit on the bytes at and below it. A *family* is a set of DAGs that share blocks.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import { isLeaf, keyOfNode } from '../../../core/walk.ts'
import { linksOf } from '../unixfs/links.ts'

export type Reader = BlockReader & Pick<BlockStore, 'sizeOf'>

export interface Family {
  /** At least the bytes of the distinct blocks of all its DAGs. */
  totalBytes: number
  /** The exact size of the DAG that began the family. */
  exactBytes: number
  latestRoot: CID
}

export interface KnownBlock {
  /** The block's bound. */
  bytes: number
  family: Family
}

/** Looks up a block that an earlier estimate has remembered. */
export type KnownOf = (key: string) => KnownBlock | undefined

/** The result of one walk, which stops at known blocks. */
export interface Survey {
  dagBytes: number
  /** The bytes of the blocks that were not known. */
  newBytes: number
  /** The bounds of all blocks that it has met, with children before their parents. */
  bounds: Map<string, number>
  /** For each family, an upper limit on the bytes that the DAG shares with it. */
  shares: Map<Family, number>
  /** A link of the root whose bound is at least half of `dagBytes`. */
  mainLink: CID | undefined
}

/** If a DAG has more unknown blocks than this, only its root is remembered. That limits the memory of a walk. */
const surveyedBlocksMax = 8 * limits.blocksRememberedMax

function distinctLinksOf(block: Block): CID[] {
  const byKey = new Map(linksOf(block).map((link) => [keyOfNode(link), link]))
  return [...byKey.values()]
}

/** Walks the unknown blocks of a DAG depth-first and computes their bounds. Undefined if there are too many. */
export async function survey(
  reader: Reader,
  root: CID,
  knownOf: KnownOf,
  { signal }: Abortable,
): Promise<Survey | undefined> {
  const walk = new SurveyWalk(root, knownOf)

  while (!walk.isFinished) {
    if (walk.blockCount > surveyedBlocksMax) return undefined

    const cid = walk.takeLink()
    if (!cid) {
      walk.leaveBlock()
      continue
    }

    const key = keyOfNode(cid)
    const bound = walk.meetKnown(key)
    if (bound !== undefined) {
      walk.addBelow(bound)
      continue
    }

    // A leaf has no links, so it need not be read if the store knows its size.
    const leafBytes = isLeaf(reader, cid) ? reader.sizeOf(cid) : undefined
    if (leafBytes !== undefined) {
      walk.enterBlock(key, leafBytes, [])
    } else {
      const block = await reader.get(cid, { signal })
      walk.enterBlock(key, block.bytes.byteLength, distinctLinksOf(block))
    }
  }

  return walk.result()
}

/** A block that the walk has entered and not yet left. */
interface OpenBlock {
  key: string
  ownBytes: number
  /** The sum of the bounds of the links that have been followed. */
  belowBytes: number
  /** The links that remain to be followed. */
  links: CID[]
}

/** The position and the sums of one survey. */
class SurveyWalk {
  readonly #knownOf: KnownOf
  readonly #bounds = new Map<string, number>()
  readonly #shares = new Map<Family, number>()
  /** The path to the current block. It begins with an imaginary block, whose only link is the root. */
  readonly #path: OpenBlock[]
  #rootLinks: CID[] | undefined
  #newBytes = 0
  /** The sum of `#shares`. */
  #knownBytes = 0

  constructor(root: CID, knownOf: KnownOf) {
    this.#knownOf = knownOf
    this.#path = [{ key: '', ownBytes: 0, belowBytes: 0, links: [root] }]
  }

  get isFinished(): boolean {
    return this.#path.length === 1 && this.#current.links.length === 0
  }

  /** The number of blocks that the walk keeps in memory. */
  get blockCount(): number {
    return this.#bounds.size + this.#path.length
  }

  get #current(): OpenBlock {
    return this.#path.at(-1)!
  }

  /** The next link of the current block; undefined if all have been followed. */
  takeLink(): CID | undefined {
    return this.#current.links.pop()
  }

  /** Returns a block's bound, or undefined if it must be walked. A remembered block adds to its family's share once. */
  meetKnown(key: string): number | undefined {
    if (this.#bounds.has(key)) return this.#bounds.get(key)
    const known = this.#knownOf(key)
    if (!known) return undefined

    const shareBefore = this.#shares.get(known.family) ?? 0
    const share = Math.min(shareBefore + known.bytes, known.family.totalBytes)
    this.#shares.set(known.family, share)
    this.#knownBytes += share - shareBefore

    this.#bounds.set(key, known.bytes)
    return known.bytes
  }

  /** Counts the bound of a child of the current block. */
  addBelow(bound: number): void {
    this.#current.belowBytes += bound
  }

  enterBlock(key: string, ownBytes: number, links: CID[]): void {
    // The first block entered is the root.
    this.#rootLinks ??= [...links]
    this.#path.push({ key, ownBytes, belowBytes: 0, links })
  }

  /** Records the bound of the current block, and returns to its parent. */
  leaveBlock(): void {
    const { key, ownBytes, belowBytes } = this.#path.pop()!
    this.#newBytes += ownBytes

    // The sum over the links counts shared blocks repeatedly. But the block cannot have more bytes below it than the
    // whole walk has met so far, so that total caps the sum.
    const walkedBytes = this.#newBytes + this.#knownBytes
    const bound = Math.min(ownBytes + belowBytes, walkedBytes)
    this.#bounds.set(key, bound)
    this.addBelow(bound)
  }

  result(): Survey {
    const bounds = this.#bounds
    const dagBytes = this.#path[0]!.belowBytes
    const mainLink = this.#rootLinks?.find((link) => 2 * bounds.get(keyOfNode(link))! >= dagBytes)
    return { dagBytes, newBytes: this.#newBytes, bounds, shares: this.#shares, mainLink }
  }
}
