// Remembers how the mark phase of garbage collection has walked each DAG node, so that it repeats no walk. The map is
// exact, because skipping a node by mistake would delete its children. Its keys are those of `keyOfNode`, since the same
// bytes can have other links under another codec.
import { bytesOfText } from '../../base/bytes.ts'
import { FlagMap, type Hash } from './mark-sets.ts'

interface WalkKind {
  /** The walk marks raw leaves too. Otherwise it marks only *metadata*: the blocks that link to others. */
  isFull: boolean
  /** The walk marks the blocks as held for the cluster. */
  isHeld: boolean
}

const walkFlags = { metadata: 1, full: 2, heldMetadata: 4, heldFull: 8 }

/** The flag of this walk, and those of the lesser walks that it includes. A full, held walk sets all four. */
export function flagsOf({ isFull, isHeld }: WalkKind): number {
  let flags = walkFlags.metadata
  if (isFull) flags |= walkFlags.full
  if (isHeld) flags |= walkFlags.heldMetadata
  if (isFull && isHeld) flags |= walkFlags.heldFull
  return flags
}

export class WalkedNodes {
  readonly #flags: FlagMap

  constructor(hash: Hash) {
    this.#flags = new FlagMap(hash)
  }

  /** Records a walk of a node. Returns false if earlier walks have covered all that this one would mark. */
  begin(nodeKey: string, flags: number): boolean {
    const earlierFlags = this.#flags.set(bytesOfText(nodeKey), flags)
    return (earlierFlags & flags) !== flags
  }

  /** Whether a full walk of the node has marked its blocks as held, or only as kept. Undefined if there was none. */
  fullWalkOf(nodeKey: string): 'held' | 'kept' | undefined {
    // `set` adds flags and returns the earlier ones, so adding none reads them.
    const flags = this.#flags.set(bytesOfText(nodeKey), 0)
    if (flags & walkFlags.heldFull) return 'held'
    return flags & walkFlags.full ? 'kept' : undefined
  }
}
