// The limits and times of private folders, each with its reason.
// None of them is part of the stored format.

import { hourMs } from '../../base/quantities.ts'

export const privateLimits = {
  /** Blocks that are read at a time to be encrypted or decrypted: enough to hide the disk's latency. */
  blocksAtOnce: 8,
  /** How often the index entries and aliases of deleted blocks are removed. A sweep reads all of them. */
  sweepMs: 24 * hourMs,
  /**
   * An alias (a sealed CID's link to its plaintext block) is added just before that block is stored. An alias without
   * plaintext is therefore rechecked after this long before it is removed.
   */
  aliasGraceMs: 600_000,
  /**
   * How often a read-only machine checks whether its state has changes that no writer has accepted. If two checks in a
   * row find some, it starts over from the writers' state.
   */
  rejectedMs: 60_000,
  /**
   * A recovery abandons a holder that sends nothing for this long. It is generous, because the holder may be fetching
   * blocks from other members.
   */
  holderSilenceMs: 5 * 60_000,
  /**
   * Blocks that a holder checks in a recovery drill (a test of a kit) between two keep-alive frames. At 100 disk seeks
   * a second they take 20 seconds.
   */
  drillBlocks: 2_048,
} as const
