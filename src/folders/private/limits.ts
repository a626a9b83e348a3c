// The limits and times of private folders, each with its reason.
// None of them is part of the stored format.
const hourMs = 3_600_000

export const privateLimits = {
  /** Blocks that are read at a time to be encrypted or decrypted: enough to hide the disk. */
  blocksAtOnce: 8,
  /** How often names and aliases of deleted blocks are removed. It reads all of them. */
  sweepMs: 24 * hourMs,
  /** An alias is added just before its plaintext is stored, so one without plaintext is looked at again after this long. */
  aliasGraceMs: 600_000,
  /** How often a failed opening, or the notice of a forgotten reader, is tried again. */
  retryMs: 30_000,
  /** How long a read-only machine waits for a writer to accept what only its own state has. */
  rejectedMs: 60_000,
  /** A recovery gives up a holder that sends nothing for this long. The holder may be fetching blocks from others. */
  holderSilenceMs: 5 * 60_000,
  /** Blocks that a holder looks for in a drill between two signs of life. At 100 seeks a second they take 20 s. */
  drillBlocks: 2_048,
} as const
