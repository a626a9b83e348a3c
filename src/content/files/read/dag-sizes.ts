// Measures DAGs that extend earlier ones, by reading only their new nodes. It remembers an upper bound for the DAG below
// each recent block. Shared blocks would inflate a sum of those bounds, so each also belongs to a *family* of DAGs, whose
// total caps the sum. When a bound strays too far from the family's last exact size, the DAG is measured in full, which
// costs a constant amount per byte of growth. Sizes follow from the CIDs alone, so they never become wrong.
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
  exactBytes: number
  latestRoot: CID
}

interface Known {
  bytes: number
  family: Family
}

/** The result of one walk, which stops at known blocks. */
interface Survey {
  dagBytes: number
  /** The bytes of the blocks that were not known. */
  newBytes: number
  /** The bounds of all blocks that it has met, with children before their parents. */
  bounds: Map<string, number>
  /** By family, at least the bytes below its known blocks. */
  shares: Map<Family, number>
  /** A link of the root with most of the bytes below it. */
  mainLink: CID | undefined
}

/** Of a larger DAG only the root is remembered, which bounds the memory of a walk. */
const surveyedBlocksMax = 8 * limits.blocksRememberedMax
const rawPrefix = `${codecs.raw.toString(36)} `

export class DagSizes {
  readonly #known = new Lru<string, Known>(limits.blocksRememberedMax)

  /** Throws as `measureDag` does. */
  async estimate(reader: Reader, root: CID, options: Abortable): Promise<DagEstimate> {
    const quick = await survey(reader, root, (key) => this.#known.get(key), options)
    const largest = quick && largestShare(quick)
    if (!quick || !largest) return await this.#exact(reader, root, quick, options)

    const { family, sharedBytes } = largest
    const { dagBytes, newBytes, shares, bounds } = quick
    const isMostlyShared = 2 * sharedBytes >= dagBytes
    const base = isMostlyShared ? family.latestRoot : quick.mainLink

    const hasStrayed = dagBytes > 1.25 * family.exactBytes || dagBytes < family.exactBytes / 2
    if (hasStrayed) {
      const full = await survey(reader, root, () => undefined, options)
      const exact = await this.#exact(reader, root, full, options)
      const keepsBase = 2 * exact.dagBytes >= family.exactBytes
      return { ...exact, base: keepsBase ? base : exact.base }
    }

    // The family gains the new blocks, and those that were known from other families.
    const knownBytes = shares.values().reduce((sum, bytes) => sum + bytes, 0)
    family.totalBytes += newBytes + knownBytes - sharedBytes
    family.latestRoot = root
    this.#remember(bounds, family)
    return { dagBytes, base }
  }

  /** Begins a family. `full` is a survey that has met no known block, or undefined if the DAG is too large for one. */
  async #exact(reader: Reader, root: CID, full: Survey | undefined, options: Abortable): Promise<DagEstimate> {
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
    const most = limits.blocksRememberedMax / 4

    const kept = [...leaves.slice(-most), ...nodes.slice(-most)]
    for (const [key, bytes] of kept) this.#known.set(key, { bytes, family })
  }
}

/** The family with which a surveyed DAG shares the most bytes; undefined if the survey has met no known block. */
function largestShare({ shares }: Survey): { family: Family; sharedBytes: number } | undefined {
  let largest: { family: Family; sharedBytes: number } | undefined
  for (const [family, sharedBytes] of shares) {
    if (!largest || sharedBytes > largest.sharedBytes) largest = { family, sharedBytes }
  }
  return largest
}

function distinctLinksOf(block: Block): CID[] {
  const byKey = new Map(linksOf(block).map((link) => [keyOfNode(link), link]))
  return [...byKey.values()]
}

/** Undefined if there are too many unknown blocks. */
async function survey(
  reader: Reader,
  root: CID,
  knownOf: (key: string) => Known | undefined,
  { signal }: Abortable,
): Promise<Survey | undefined> {
  const bounds = new Map<string, number>()
  const shares = new Map<Family, number>()
  const bytes = { new: 0, known: 0 }
  // The bottom of the stack stands for a parent of the root.
  const stack = [{ key: '', ownBytes: 0, belowBytes: 0, links: [root] }]
  let rootLinks: CID[] | undefined

  const boundOf = (key: string): number | undefined => {
    if (bounds.has(key)) return bounds.get(key)
    const known = knownOf(key)
    if (!known) return undefined

    const shareBefore = shares.get(known.family) ?? 0
    const share = Math.min(shareBefore + known.bytes, known.family.totalBytes)
    shares.set(known.family, share)
    bytes.known += share - shareBefore
    bounds.set(key, known.bytes)
    return known.bytes
  }

  for (let top = stack[0]!; stack.length > 1 || top.links.length > 0; top = stack.at(-1)!) {
    if (bounds.size + stack.length > surveyedBlocksMax) return undefined

    const cid = top.links.pop()
    if (!cid) {
      // All blocks below a node have been counted by now, so their total is a bound too.
      bytes.new += top.ownBytes
      const nodeBound = Math.min(top.ownBytes + top.belowBytes, bytes.new + bytes.known)
      bounds.set(top.key, nodeBound)
      stack.pop()
      stack.at(-1)!.belowBytes += nodeBound
      continue
    }

    const key = keyOfNode(cid)
    const bound = boundOf(key)
    if (bound !== undefined) {
      top.belowBytes += bound
      continue
    }

    const leafBytes = cid.code === codecs.raw ? reader.sizeOf(cid) : undefined
    const block = leafBytes === undefined ? await reader.get(cid, { signal }) : undefined
    const links = block ? distinctLinksOf(block) : []
    rootLinks ??= [...links]
    stack.push({ key, ownBytes: block?.bytes.byteLength ?? leafBytes ?? 0, belowBytes: 0, links })
  }

  const dagBytes = stack[0]!.belowBytes
  const mainLink = rootLinks?.find((link) => 2 * bounds.get(keyOfNode(link))! >= dagBytes)
  return { dagBytes, newBytes: bytes.new, bounds, shares, mainLink }
}
