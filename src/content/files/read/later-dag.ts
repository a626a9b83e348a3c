// Estimates the size of a DAG from that of an earlier version, reading only the nodes in which the two differ.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { linksOf } from '../unixfs/links.ts'
import { keyOf, type MeasuredDag, Seen, type SizingReader, tooLarge } from './dag.ts'
import { type WalkRules, walk } from './walk.ts'

/**
 * An upper bound on the result of `measureDag`, for a DAG that mostly equals an earlier one. Only the nodes that differ
 * are read. It overestimates, because blocks only in the earlier DAG still count, and blocks that changed depth may
 * count twice. Throws as `walkDag` does.
 */
export async function measureLaterDag(
  reader: SizingReader,
  root: CID,
  earlier: MeasuredDag,
  options: Abortable = {},
): Promise<number> {
  const comparison = new DagComparison(reader, options)
  let earlierLevel = [earlier.root]
  let laterLevel = [root]

  // Descend both DAGs level by level. Each level has only the nodes that the other DAG lacks.
  while (laterLevel.length > 0) {
    await comparison.readEarlierLevel(earlierLevel)
    laterLevel = await comparison.countLaterLevel(laterLevel)
    earlierLevel = comparison.takeNextEarlierLevel()
  }

  return earlier.dagBytes + comparison.addedBytes
}

/** Rules for a walk that reads the given blocks without following their links. */
const onlyGivenBlocks: WalkRules<CID, Block> = { cidOf: (cid) => cid, expand: (_cid, block) => ({ gives: [block!] }) }

/** The state of `measureLaterDag`. */
class DagComparison {
  /** The bytes of the later DAG's blocks that were not found in the earlier one. */
  addedBytes = 0
  readonly #reader: SizingReader
  readonly #options: Abortable
  readonly #inEarlier = new Seen()
  readonly #counted = new Seen()
  /** The child nodes of the earlier DAG's current level, without those to which the later DAG links too. */
  readonly #nextEarlierLevel = new Map<string, CID>()

  constructor(reader: SizingReader, options: Abortable) {
    this.#reader = reader
    this.#options = options
  }

  /** Remembers the blocks to which these nodes of the earlier DAG link. */
  async readEarlierLevel(level: CID[]): Promise<void> {
    for await (const block of walk(this.#reader, level, onlyGivenBlocks, this.#options)) {
      for (const link of linksOf(block)) {
        const isNew = this.#inEarlier.add(link)
        if (isNew && link.code !== codecs.raw) this.#nextEarlierLevel.set(keyOf(link), link)
      }
    }
  }

  /** Counts these nodes of the later DAG and their new leaves. Returns their new child nodes. */
  async countLaterLevel(level: CID[]): Promise<CID[]> {
    const newNodes: CID[] = []

    for await (const block of walk(this.#reader, level, onlyGivenBlocks, this.#options)) {
      this.addedBytes += block.bytes.byteLength
      for (const link of linksOf(block)) {
        // A node that both DAGs link to has the same blocks below it, so neither DAG is read further there.
        this.#nextEarlierLevel.delete(keyOf(link))
        if (!this.#addIfNew(link)) continue

        if (link.code === codecs.raw) {
          const leafBytes = this.#reader.sizeOf?.(link) ?? (await this.#readSizeOf(link))
          this.addedBytes += leafBytes
        } else {
          newNodes.push(link)
        }
      }
    }

    return newNodes
  }

  takeNextEarlierLevel(): CID[] {
    const level = [...this.#nextEarlierLevel.values()]
    this.#nextEarlierLevel.clear()
    return level
  }

  /** Returns false for a block that the earlier DAG has, or that was counted before. */
  #addIfNew(link: CID): boolean {
    if (this.#inEarlier.has(link)) return false

    const isNew = this.#counted.add(link)
    if (isNew && this.#counted.isFull) throw tooLarge()
    return isNew
  }

  async #readSizeOf(leaf: CID): Promise<number> {
    const { bytes } = await this.#reader.get(leaf, this.#options)
    return bytes.byteLength
  }
}
