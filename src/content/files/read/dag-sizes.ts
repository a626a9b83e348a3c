// Estimates the size of a DAG that extends an earlier one, by reading only its new nodes. Sizes follow from the CIDs
// alone, so what is remembered never becomes wrong.
//
// For each recent block it remembers a *bound*: an upper limit on the bytes at and below that block. Adding up bounds
// would count shared blocks many times. So each block also belongs to a *family* of related DAGs, and the family's
// total size caps the sum. For example, a directory of ten snapshots of one 1 GB folder has ten links with a bound of
// 1 GB each. All ten belong to one family of little more than 1 GB, so that is the estimate.
//
// When an estimate strays too far from the family's last exact size, the DAG is measured in full and begins a new
// family. That costs a constant amount per byte of growth.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { linksOf } from '../unixfs/links.ts'
import { measureDag } from './dag.ts'

type Reader = BlockReader & Pick<BlockStore, 'sizeOf'>

export interface DagEstimate {
  /** At least the bytes of the distinct blocks, and at most a quarter more than at the last full measurement. */
  dagBytes: number
  /** An earlier root with which the DAG shares most of its bytes. */
  base?: CID | undefined
}

interface Family {
  /** At least the bytes of the distinct blocks of all its DAGs. */
  totalBytes: number
  /** The exact size of the DAG that began the family. */
  exactBytes: number
  latestRoot: CID
}

interface KnownBlock {
  /** The block's bound. */
  bytes: number
  family: Family
}

/** A family, and an upper limit on the bytes that a DAG shares with it. */
interface Share {
  family: Family
  sharedBytes: number
}

/** Looks up a block that an earlier estimate has remembered. */
type KnownOf = (key: string) => KnownBlock | undefined

/** The result of one walk, which stops at known blocks. */
interface Survey {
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
/** The keys of raw blocks begin with this (see `keyOfNode`). */
const rawPrefix = `${codecs.raw.toString(36)} `
const nothingKnown: KnownOf = () => undefined

export class DagSizes {
  readonly #knownBlocks = new Lru<string, KnownBlock>(limits.blocksRememberedMax)

  /** Throws as `measureDag` does. */
  async estimate(reader: Reader, root: CID, options: Abortable): Promise<DagEstimate> {
    const partialSurvey = await survey(reader, root, (key) => this.#knownBlocks.get(key), options)
    const largest = partialSurvey && largestShare(partialSurvey)
    // The survey gave up, or it met no known block and is therefore exact already.
    if (!partialSurvey || !largest) return await this.#beginFamily(reader, root, partialSurvey, options)

    const { family } = largest
    const { dagBytes } = partialSurvey
    const base = baseOf(partialSurvey, largest)

    const hasStrayed = dagBytes > 1.25 * family.exactBytes || dagBytes < family.exactBytes / 2
    if (!hasStrayed) {
      this.#joinFamily(root, partialSurvey, largest)
      return { dagBytes, base }
    }

    const full = await survey(reader, root, nothingKnown, options)
    const exact = await this.#beginFamily(reader, root, full, options)
    // A DAG that has shrunk to less than half no longer counts as an extension of the earlier one.
    const keepsBase = 2 * exact.dagBytes >= family.exactBytes
    return { ...exact, base: keepsBase ? base : exact.base }
  }

  /** Adds a DAG to a family, which grows by all the bytes that it did not have yet. */
  #joinFamily(root: CID, { newBytes, shares, bounds }: Survey, { family, sharedBytes }: Share): void {
    const knownBytes = shares.values().reduce((sum, bytes) => sum + bytes, 0)
    const bytesFromOtherFamilies = knownBytes - sharedBytes

    family.totalBytes += newBytes + bytesFromOtherFamilies
    family.latestRoot = root
    this.#remember(bounds, family)
  }

  /** Begins a family. `full` is a survey that has met no known block, or undefined if the DAG is too large for one. */
  async #beginFamily(reader: Reader, root: CID, full: Survey | undefined, options: Abortable): Promise<DagEstimate> {
    const { dagBytes } = full ?? (await measureDag(reader, root, options))
    const isTooSmallToRemember = full && full.bounds.size < limits.rememberedFromBlocks
    if (isTooSmallToRemember) {
      const base = dagBytes > limits.smallPinBytesMax ? full.mainLink : undefined
      return { dagBytes, base }
    }

    const family = { totalBytes: dagBytes, exactBytes: dagBytes, latestRoot: root }
    const bounds = full?.bounds ?? new Map([[keyOfNode(root), dagBytes]])
    this.#remember(bounds, family)
    return { dagBytes, base: full?.mainLink }
  }

  /** The nodes nearest to the root come last, so that they stay longest. */
  #remember(bounds: ReadonlyMap<string, number>, family: Family): void {
    const { leaves = [], nodes = [] } = Object.groupBy(bounds, ([key]) =>
      key.startsWith(rawPrefix) ? 'leaves' : 'nodes',
    )
    // Leaves and nodes together fill at most half of the cache, so that one DAG does not evict all others.
    const perKindMax = limits.blocksRememberedMax / 4

    const kept = [...leaves.slice(-perKindMax), ...nodes.slice(-perKindMax)]
    for (const [key, bytes] of kept) this.#knownBlocks.set(key, { bytes, family })
  }
}

/** The family with which a surveyed DAG shares the most bytes; undefined if the survey has met no known block. */
function largestShare({ shares }: Survey): Share | undefined {
  let largest: Share | undefined
  for (const [family, sharedBytes] of shares) {
    if (!largest || sharedBytes > largest.sharedBytes) largest = { family, sharedBytes }
  }
  return largest
}

/**
 * The earlier root that a DAG extends. If the family has at least half of the DAG's bytes, that is the family's latest
 * root. Otherwise the DAG may be a new directory around an earlier root, which is then its main link.
 */
function baseOf({ dagBytes, mainLink }: Survey, { family, sharedBytes }: Share): CID | undefined {
  const isMostlyShared = 2 * sharedBytes >= dagBytes
  return isMostlyShared ? family.latestRoot : mainLink
}

function distinctLinksOf(block: Block): CID[] {
  const byKey = new Map(linksOf(block).map((link) => [keyOfNode(link), link]))
  return [...byKey.values()]
}

/** Walks the unknown blocks of a DAG depth-first and computes their bounds. Undefined if there are too many. */
async function survey(reader: Reader, root: CID, knownOf: KnownOf, { signal }: Abortable): Promise<Survey | undefined> {
  const walk = new SurveyWalk(root, knownOf)

  while (!walk.isFinished) {
    if (walk.blockCount > surveyedBlocksMax) return undefined

    const cid = walk.takeLink()
    if (!cid) {
      walk.leaveBlock()
      continue
    }

    const key = keyOfNode(cid)
    const bound = walk.boundOf(key)
    if (bound !== undefined) {
      walk.addBelow(bound)
      continue
    }

    // A raw leaf has no links, so it need not be read if the store knows its size.
    const leafBytes = cid.code === codecs.raw ? reader.sizeOf(cid) : undefined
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

  /** The bound of a block that needs no walk. The first meeting with a known block adds to its family's share. */
  boundOf(key: string): number | undefined {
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
