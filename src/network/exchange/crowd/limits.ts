// The limits and durations of crowds. crowd.ts defines the terms.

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
  /** Blocks whose takers a seeder remembers, at about 300 bytes each. */
  blocksRemembered: 16_384,
  /** Takers that a seeder remembers for one block. */
  takersMax: 32,
  /** Peers for which speeds, failures or refusals are remembered. */
  peersRemembered: 256,
  /** Helpers through which a block may pass in a row. Each adds the time of one transfer. */
  depthMax: 8,
  /** Referrals that a fetcher follows for one block before it insists on the seeder. */
  referralsMax: 3,
  /** What is requested from a helper before it has delivered, rounded up to whole blocks. */
  firstRequestBytes: 32 * KiB,
  /** Consecutive blocks that a helper may lack before it is refused. */
  missesMax: 8,
  /** Received blocks that are kept in memory for other fetchers. */
  recentBytesMax: 32 * MiB,
  /** Less memory than this is not worth waking up for. */
  releasedBytesMin: 256 * KiB,
  /** How much of a seeder's data measures its speed. */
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
  /** The delay that helpers may always cause. */
  slackMs: 750,
  /** How often a helper says that it is waiting for a block itself. */
  signEveryMs: 1_000,
  /** A helper that owes a block and sends nothing for this long is refused. */
  silentMs: 3_000,
  /** How long a waiting helper is excused, so that the fetcher right behind the cause of the delay reacts first. */
  waitingSlack: { firstMs: 3_500, perDepthMs: 750 },
  /** After this long without a block, the seeder is measured again. Its sample keeps the fetch from dropping it. */
  quietMs: 8_000,
  /** A sample has as many bytes as the fetcher has lately received in this time. */
  sampleMs: 200,
  /** A fetcher that has received only referrals for this long measures the seeder. The interval then triples. */
  measureFirstMs: 10_000,
  /** The longest that a fetcher waits for others to overtake it, and the least time between two such waits. */
  giveWay: { mostMs: 5_000, everyMs: 60_000 },
} as const
