// The blocks that wait for a writer's next commit (writer.ts), and the batch that they become when it starts.
// A *location* is a place in a user's file that contains a block.

import type { BlockReference, PreparedRows } from '../../core/ports.ts'
import { cloneName, type FileName } from './block-files.ts'
import type { Packed } from './disks/spread-writer.ts'
import { storeLimits } from './limits.ts'
import type { PendingBlock } from './pending-block.ts'

/** A commit starts when this many bytes are waiting in memory, or when one of the next two limits is reached. */
const commitBytes = storeLimits.writeBytesMax / 4
const commitFileBytes = 4 * storeLimits.writeBytesMax
const commitBlocks = storeLimits.writeBlocksMax / 4

interface WaitingLocation {
  key: Uint8Array
  reference: BlockReference
  /** Why the location is kept: one of `uses`. */
  use: number
}

/** What waits for the next commit. */
export class Queue {
  readonly blocks = new Map<string, PendingBlock>()
  readonly locations: WaitingLocation[] = []
  /** The bytes of `blocks` that are in memory. */
  memoryBytes = 0
  /** The bytes of `blocks` that are in written files. Bounding them limits what a crash loses of a long fetch. */
  fileBytes = 0

  get isEmpty(): boolean {
    return this.blocks.size === 0 && this.locations.length === 0
  }

  get hasEnoughLocations(): boolean {
    return this.locations.length >= commitBlocks
  }

  get hasEnoughBlocks(): boolean {
    return this.memoryBytes >= commitBytes || this.fileBytes >= commitFileBytes || this.blocks.size >= commitBlocks
  }

  toBatch(writeRows: PreparedRows | undefined): Batch {
    return {
      blocks: [...this.blocks.values()],
      locations: this.locations,
      bytes: this.memoryBytes,
      writeRows,
      packed: new Map(),
      newBytes: 0,
    }
  }
}

/** The work of one commit. */
export interface Batch {
  readonly blocks: readonly PendingBlock[]
  readonly locations: readonly WaitingLocation[]
  /** The bytes of `blocks` that are in memory. */
  readonly bytes: number
  /** Writes the caller's rows, in the same transaction. */
  readonly writeRows: PreparedRows | undefined
  /** Where the commit has put those small blocks that go into packs. */
  readonly packed: Map<PendingBlock & { kind: 'inline' }, Packed>
  /** What the commit has added to the lease's `newBytes`. */
  newBytes: number
}

/** The blocks that go into packs if the store has added disks. Nodes stay in the catalog. */
export function smallLeavesOf(blocks: readonly PendingBlock[]): (PendingBlock & { kind: 'inline' })[] {
  return blocks.filter((pending) => pending.kind === 'inline').filter(({ isNode }) => !isNode)
}

export function clonesOf(blocks: readonly PendingBlock[]): FileName[] {
  const fileIds = new Set<string>()
  for (const pending of blocks) {
    if (pending.kind === 'cloned') fileIds.add(pending.fileId)
  }
  return Array.from(fileIds, cloneName)
}
