// Builds the balanced tree of a file from its leaves, filling inner nodes from the left. Leaves are added one by one,
// and inner nodes are returned as they are completed, so a file of any size needs only one unfinished node per level in
// memory. It does no I/O.
import type { Block } from '../../../core/block.ts'
import type { Profile } from './profiles.ts'
import { fileBlock, type Part, partOf } from './unixfs.ts'

export class FileLayout {
  readonly #profile: Profile
  /** The unfinished node of each level; leaves are level 0. */
  readonly #levels: Part[][] = []

  constructor(profile: Profile) {
    this.#profile = profile
  }

  /** Adds the next leaf, and returns the inner nodes that were closed to make room for it. */
  add(leaf: Part): Block[] {
    const closedBlocks: Block[] = []
    this.#addAt(0, leaf, closedBlocks)
    return closedBlocks
  }

  /**
   * Returns the root and the remaining inner nodes. At least one leaf must have been added. `attributes` is the encoded
   * mode and time for the root, and is ignored if the root is a leaf.
   */
  finish(attributes?: Uint8Array): { root: Part; done: Block[] } {
    const done: Block[] = []
    for (let level = 0; ; level++) {
      const parts = this.#levels[level] ?? []
      const isRoot = level === this.#levels.length - 1
      if (isRoot && parts.length === 1) return { root: parts[0]!, done }

      const closed = this.#close(level, done, isRoot ? attributes : undefined)
      this.#addAt(level + 1, closed, done)
    }
  }

  // A full node is closed only when the next part arrives. If none does, the node may be the root, which `finish` must
  // build with the file's mode and time.
  #addAt(level: number, part: Part, closedBlocks: Block[]): void {
    if (!this.#levels[level]) this.#levels[level] = []
    const isFull = this.#levels[level].length === this.#profile.linksMax
    if (isFull) this.#addAt(level + 1, this.#close(level, closedBlocks), closedBlocks)
    this.#levels[level].push(part)
  }

  /** Turns the parts of a level into an inner node, appends its block to `closedBlocks`, and empties the level. */
  #close(level: number, closedBlocks: Block[], attributes?: Uint8Array): Part {
    const parts = this.#levels[level]!
    this.#levels[level] = []

    const block = fileBlock(this.#profile, parts, attributes)
    closedBlocks.push(block)

    const sizeBytes = parts.reduce((sum, part) => sum + part.sizeBytes, 0)
    return partOf(block, sizeBytes, parts)
  }
}
