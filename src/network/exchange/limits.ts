// The limits and durations that only the block exchange uses. Shared ones are in src/core/limits.ts and
// src/core/times.ts. A "supplier" is a peer from which a fetch gets blocks, and a "want" is a request for one block.
// A want is "unmet" if we lack the block. A "background" fetch is one for which no user waits.

import { KiB, MiB } from '../../base/quantities.ts'

export const exchangeLimits = {
  /**
   * Suppliers of one fetch, including those that have only part of the content. Beyond this, idle ones are replaced.
   */
  suppliersMax: 64,
  /** Concurrent fetches that share received blocks with each other. Each block costs a lookup in every such fetch. */
  siblingsMax: 64,
  /** The most idle streams kept open for later fetches. It is half of `blocksStreamsMax`, which one peer accepts. */
  idleStreamsMax: 32,
  /** How long an idle stream is kept: longer than the pause between a program's automatic saves. */
  idleStreamMs: 30_000,
  /** Fetches from one peer, less than `idleStreamMs` apart, after which its stream is kept for reuse. */
  seriesFetchesMin: 8,
  /** Consecutive small reads from one peer after which it is asked directly, without a search. */
  guessAfterReads: 4,
  /** The largest read that counts as small. */
  smallReadBytesMax: 64 * 1024,
  /** Bytes of small reads that may be waiting to be committed to the cache. Beyond this, reads wait for the commit. */
  uncachedBytesMax: 8 * 1024 * 1024,
  /**
   * The length of a "run": consecutive wanted blocks that are assumed to be stored on the same peers. Querying a
   * supplier about one CID per run costs about a byte per block.
   */
  runBlocks: 32,
  /**
   * The most unanswered "do you have this block" queries to one supplier, which take 36 KiB. With one query per run,
   * they cover half of the blocks that a fetch may want at a time (`limits.fetchFrontierMax`).
   */
  queriesMax: 1_024,
  /** Blocks that one fetch looks up at a time, in addition to its root. */
  blockLookupsMax: 4,
  /**
   * Unavailable blocks that a fetch keeps waiting for while it continues with the rest. Tracking them takes about 150
   * MB of memory.
   */
  unavailableMax: 250_000,
  /**
   * A fetch whose caller has suggested peers searches for providers only after this long, or when those peers do not
   * suffice. The search costs more than a small fetch.
   */
  hintHeadStartMs: 500,
  /** Delay before a fetch reacts to an unavailable block, so that it handles a batch of answers together. */
  reviewMs: 25,
  /** Presence queries per second that a fetch may spend on asking again for unavailable blocks: 144 kB/s. */
  repeatedQueriesPerSecond: 4_000,

  /** In each turn, a throttled stream passes as many bytes as the rate limit allows in this time. */
  sliceMs: 50,
  /** The most bytes that a throttled stream passes per turn, so that streams interleave at high rates too. */
  sliceBytesMax: 256 * 1024,
  /** A throttle may catch up on this much unused time. That makes up for late timers and for gaps between blocks. */
  burstMs: 100,
  /** The minimum rate of one upload. Receivers drop a supplier below `stallBytes` per `stallMs`, or 1,093 bytes/s. */
  shareBytesPerSecondMin: 1_500,
  /** Under a download limit, a fetch requests at most the bytes that the limit allows in this time, plus one block. */
  requestAheadMs: 250,
  /** While a foreground fetch runs, the rate guaranteed to background fetches is at most 1/n of the download limit. */
  backgroundPartOfLimit: 5,
  /**
   * Below this upload limit, a stream reads one block at a time from the store. Blocks read ahead would occupy the
   * requesting peer's memory budget for too long.
   */
  readAheadBytesPerSecondMin: 8 * 1024 * 1024,
  /**
   * How many small blocks at the start of a request the sender verifies, in addition to the receiver. That is enough
   * for the sender to discover its corrupt blocks, since a retried fetch asks for them first.
   */
  checkedBlocksMax: 4,
  /** The longest CID accepted in a Bitswap message: an identity CID's data plus its prefix, as in boxo. */
  cidBytesMax: 168,

  /** Size of a Bitswap message in either direction: the limit of go-bitswap and Helia. */
  bitswapMessageBytesMax: 4 * MiB,
  /** Queued answers per Bitswap peer, and also its unmet wants. The same limit as in go-bitswap and Helia. */
  bitswapWantsMax: 1_024,
  /**
   * The most wants that we list at one Bitswap peer. It is below the peer's limit, because the peer may still count
   * wants that it has already answered.
   */
  bitswapListedMax: 768,
  /** Wants are sent again after this long without a byte from the peer. */
  bitswapRepeatMs: 4_000,
  /** Concurrent requests of one fetch to a provider that speaks HTTPS. Kubo's figure. */
  gatewayRequestsMax: 16,
  /** How many addresses of an HTTPS provider are tried. */
  gatewayUrlsMax: 3,
  /** How long each of those addresses has to answer. */
  gatewayProbeMs: 8_000,
  /** How often one block is requested from one address. */
  gatewayAttempts: 4,
  /** The pause after a busy HTTPS provider has not said how long to wait. */
  gatewayPauseMs: 1_000,
  /** A fetch waits for a busy provider or router if the pause ends within this time after its last block. */
  pausesMs: 300_000,
  /** In the open network, a search that is still running after this long does not hold up the next one. */
  searchOverlapMs: 10_000,
  /** Unreadable wants, blocks and presences that are skipped in one Bitswap message, before it counts as malformed. */
  bitswapUnreadableMax: 64,
  /** How many providers a fetch tries before it may give up. The DHT still names a provider two days after it left. */
  providersTriedMax: 100,
  /** Unreachable providers whose current addresses one fetch looks up at a time. */
  addressLookupsMax: 2,
  /** Unmet wants kept for all Bitswap peers, about 600 bytes each. The rest are dropped; peers resend their wants. */
  bitswapUnmetMax: 32_768,
  /** Memory for all peers' unhandled messages, and the same again for answers that they have not read. */
  heldBytesMax: 128 * MiB,
  /** One peer's share of `heldBytesMax`: two fetches at full speed, each with eight blocks read ahead. */
  heldBytesPerPeer: 16 * MiB,
  /** Wants in one request frame of the block protocol. */
  blocksRequestWantsMax: 1_024,
  /** Bytes that a fetch has asked of one peer and not received: covers 1 Gbit/s at 60 ms. */
  fetchWindowBytes: 8 * MiB,
  /** Outstanding block requests of a fetch to one peer, however small the blocks. */
  fetchWindowBlocks: 1_024,
  /** Outstanding bytes of a fetch over all its suppliers. It may have to hold that much in memory. */
  fetchBytesMax: 24 * MiB,
  /** The least round-trip time at which windows are widened. Below it, the ordinary ones carry over 1 Gbit/s. */
  longLinkMs: 25,
  /**
   * The bytes that long links may add to the ordinary windows (extra-window.ts). With `fetchBytesMax`, a fetch has 48
   * MiB. One peer's part keeps a stream that is not read below the backlog at which its whole connection pauses.
   */
  extraBytesMax: { all: 64 * MiB, perFetch: 24 * MiB, perPeer: 16 * MiB },
  /**
   * Incoming Bitswap streams per connection. High, because other implementations open one per message; the memory
   * budget slows them down first.
   */
  bitswapStreamsMax: 1_000,
  /** Streams of our block protocol that one connection may have open: one for each fetch of that peer. */
  blocksStreamsMax: 64,
  /** Connected peers that are asked whether they have a block. */
  askedPeersMax: 32,
  /**
   * The most peers that one fetch uses or dials at a time. Silent suppliers count, but suppliers that have lacked a
   * block do not. The value is the number of providers that one search returns.
   */
  fetchPeersTriedMax: 20,
  /** Background fetches get 1/n of the rate of running foreground fetches, which slows those by about a tenth. */
  backgroundPart: 10,
  /** The rate left to background fetches while foreground fetches run: a fifth of a 10 Mbit/s link. */
  backgroundBytesPerSecond: 256 * KiB,
  /** If a dial or a supplier's first answer takes longer than this, further providers are tried. */
  firstAnswerMs: 1_000,
  /** Like `firstAnswerMs`, for a supplier that has delivered. Longer, because our own link may just be busy. */
  nextAnswerMs: 5_000,
  /**
   * While no supplier sends any bytes, the number of extra suppliers asked for a block about doubles at this interval.
   */
  askMoreMs: 500,
  /** While no complete block arrives, each such interval allows one more supplier to be asked for the same block. */
  takeOverMs: 2_500,
  /** Foreground fetches that have received nothing for this long no longer slow down background fetches. */
  foregroundQuietMs: 1_000,
} as const
