// Limits and times of the exchange alone, each with its reason. Those that other components share are in src/core/limits.ts and
// src/core/times.ts.

export const exchangeLimits = {
  /** Suppliers of one fetch, including those that have only part of the content. Beyond this, idle ones are replaced. */
  suppliersMax: 64,
  /** Fetches that share their blocks. Each block costs a lookup in each of them. */
  siblingsMax: 64,
  /** Streams that are kept for the next fetch: half of what one peer accepts. */
  idleStreamsMax: 32,
  /** For this long: more than the pause between a program's automatic saves. */
  idleStreamMs: 30_000,
  /** Only after so many fetches from one peer at shorter intervals. */
  seriesFetchesMin: 8,
  /** After so many small reads from one peer in a row, it is asked without a search. */
  guessAfterReads: 4,
  smallReadBytesMax: 64 * 1024,
  /** Blocks of such reads that wait for the cache's commit. Beyond this the reads wait too. */
  uncachedBytesMax: 8 * 1024 * 1024,
  /** Consecutive wants that are assumed to have the same holders. One sample per run costs each supplier a byte per block. */
  runBlocks: 32,
  /** Unanswered presence queries with one supplier: 36 KiB, enough to sample half of the largest frontier. */
  queriesMax: 1_024,
  /** Blocks that one fetch looks up at a time, in addition to its root. */
  blockLookupsMax: 4,
  /** Unavailable blocks that a fetch keeps waiting for while it continues with the rest: about 150 MB. */
  unavailableMax: 250_000,
  /** A fetch with hints searches only after this long, or when they do not suffice. The search costs more than a small fetch. */
  hintHeadStartMs: 500,
  /** Delay before a fetch reacts to an unavailable block, so that it handles a batch of answers together. */
  reviewMs: 25,
  /** Presence queries per second that a fetch may spend on asking again for unavailable blocks: 144 kB/s. */
  repeatedQueriesPerSecond: 4_000,

  /** A throttled stream passes this much link time in one turn, */
  sliceMs: 50,
  /** but no more than this, so that streams interleave at high rates too. */
  sliceBytesMax: 256 * 1024,
  /** Unused link time that a throttle saves up. It makes up for late timers and for the gaps between blocks. */
  burstMs: 100,
  /** The least share of one upload. Receivers drop a supplier below `stallBytes` per `stallMs`, which is 1,093 bytes per second. */
  shareBytesPerSecondMin: 1_500,
  /** Under a download limit, requests run ahead of the throttle by at most this much link time plus one block. */
  requestAheadMs: 250,
  /** Under a download limit, background fetches get one part in this many while a foreground fetch runs. */
  backgroundPartOfLimit: 5,
  /** Below this upload limit a stream holds one block at a time. Reading ahead would use up the memory budget of its peer for long. */
  readAheadBytesPerSecondMin: 8 * 1024 * 1024,
  /** Small blocks of one request that the sender verifies too. A fetch that is repeated asks for the rotten ones first. */
  checkedBlocksMax: 4,
} as const
