// The limits and durations of crowds. A "crowd" is the peers ("fetchers") that fetch the same blocks from one peer, the
// "seeder", at about the same time. Instead of sending a block again, the seeder may answer with a "referral" to a
// fetcher that has asked for it earlier, the "helper". A fetcher "refuses" a helper that has served it badly.

import { KiB, MiB } from '../../../base/quantities.ts'

export const crowdLimits = {
  /** A request for fewer blocks and fewer bytes is served at once, because a referral would cost more than it saves. */
  bulk: { blocks: 16, bytes: 64 * KiB },
  /** Smaller blocks are never referred. */
  blockBytesMin: 256,
  /** A seeder that sends one fetcher this much gains nothing from helpers. */
  fastBytesPerSecond: 40_000_000,
  /** The speed that is assumed for a seeder until it has been measured. */
  assumedBytesPerSecond: 5_000_000,
  /** For how many blocks a seeder remembers the peers that have asked ("takers"). Each costs about 300 bytes. */
  blocksRemembered: 16_384,
  /** How many takers a seeder remembers for one block. */
  takersMax: 32,
  /** Peers for which speeds, failures or refusals are remembered. */
  peersRemembered: 256,
  /** Helpers through which a block may pass in a row. Each adds the time of one transfer. */
  depthMax: 8,
  /** Referrals that a fetcher follows for one block before it insists on the seeder. */
  referralsMax: 3,
  /** How many bytes are requested from a helper that has not delivered yet, rounded up to whole blocks. */
  firstRequestBytes: 32 * KiB,
  /** Consecutive blocks that a helper may lack before it is refused. */
  missesMax: 8,
  /** Received blocks that are kept in memory for other fetchers. */
  recentBytesMax: 32 * MiB,
  /** A timer for releasing a crowd's memory is set only once this much is in use. Less is not worth waking up for. */
  releasedBytesMin: 256 * KiB,
  /** The size of a "sample": the data that a fetcher receives from a seeder to measure its speed. */
  sampleBytes: { least: 48 * KiB, most: 1 * MiB },
} as const

export const crowdTimes = {
  /** How long after its last request a fetcher is still named as a helper, and keeps blocks in memory. */
  lingerMs: 30_000,
  /** How long the measured speed of a seeder is valid after it was last used. */
  speedMs: 60_000,
  /** How long a helper is refused after it was slow, wrong or unknown. */
  refusal: { firstMs: 30_000, mostMs: 600_000 },
  /** How often a fetcher checks whether its helpers keep up. */
  checkMs: 250,
  /** A helper is asked for as much as it delivers in this time. */
  queueMs: 1_000,
  /** A fetcher always tolerates this much delay from its helpers, compared with the seeder's speed. */
  slackMs: 750,
  /** How often a helper says that it is waiting for a block itself. */
  signEveryMs: 1_000,
  /** A helper that owes a block and sends nothing for this long is refused. */
  silentMs: 3_000,
  /**
   * The extra delay that is tolerated from a helper that waits for a block itself. It grows with the number of helpers
   * that the block passes, so that the fetcher closest to the cause of the delay reacts first.
   */
  waitingSlack: { firstMs: 3_500, perDepthMs: 750 },
  /**
   * After this long without a block, the seeder is measured again. The sample also shows the fetch that it is alive.
   */
  quietMs: 8_000,
  /** A sample has as many bytes as the fetcher has lately received in this time. */
  sampleMs: 200,
  /** A fetcher that has received only referrals for this long measures the seeder. The interval then triples. */
  measureFirstMs: 10_000,
  /**
   * A fetcher that is ahead of the others but cannot help them is made to wait, so that they overtake it. These are the
   * longest wait and the least time between two waits.
   */
  giveWay: { mostMs: 5_000, everyMs: 60_000 },
} as const
