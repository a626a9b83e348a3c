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
import { codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { measureDag } from './dag.ts'
import { type Family, type KnownBlock, type KnownOf, type Reader, type Survey, survey } from './dag-survey.ts'

export interface DagEstimate {
  /** At least the bytes of the distinct blocks, and at most a quarter more than at the last full measurement. */
  dagBytes: number
  /** An earlier root with which the DAG shares most of its bytes. */
  base?: CID | undefined
}

/** A family, and an upper limit on the bytes that a DAG shares with it. */
interface Share {
  family: Family
  sharedBytes: number
}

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
    if (!partialSurvey || !largest) return await this.#measureExactly(reader, root, partialSurvey, options)

    const { family } = largest
    const { dagBytes } = partialSurvey
    const base = baseOf(partialSurvey, largest)

    const hasStrayed = dagBytes > 1.25 * family.exactBytes || dagBytes < family.exactBytes / 2
    if (!hasStrayed) {
      this.#joinFamily(root, partialSurvey, largest)
      return { dagBytes, base }
    }

    const full = await survey(reader, root, nothingKnown, options)
    const exact = await this.#measureExactly(reader, root, full, options)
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

  /**
   * Returns a DAG's exact size, and begins a family with it unless it has few blocks. `full` is a survey that has met
   * no known block, or undefined if the DAG is too large for one.
   */
  async #measureExactly(reader: Reader, root: CID, full: Survey | undefined, options: Abortable): Promise<DagEstimate> {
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

  /** The nodes with the most bytes below them, which are nearest to the root, come last, and so stay longest. */
  #remember(bounds: ReadonlyMap<string, number>, family: Family): void {
    const { leaves = [], nodes = [] } = Object.groupBy(bounds, ([key]) =>
      key.startsWith(rawPrefix) ? 'leaves' : 'nodes',
    )
    // Leaves and nodes together fill at most half of the cache, so that one DAG does not evict all others.
    const perKindMax = limits.blocksRememberedMax / 4

    nodes.sort(([, one], [, other]) => one - other)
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
