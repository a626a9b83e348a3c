// Limits on sizes and counts that several components share. A limit that a single component uses is in that component's
// limits.ts, or beside its only use. Durations are in times.ts.
//
// A peer stays below 1.25 GiB of memory, however the peers that it exchanges blocks with behave. Its own work takes
// about 300 MB. For all other peers together it keeps at most 256 MiB of messages and blocks (`heldBytesMax` in each
// direction), 128 MiB queued on connections (`waitingBytesMax`), 150 MiB more if 300 connections each use their
// guaranteed minimum, and 200 MiB of wants (`bitswapWantsMax` per connection). Those limits are in src/network/exchange
// and src/network/p2p. Not included are 8 MiB for each call stream between members (`callAnswersBytesMax`), and
// incomplete messages, which libp2p's DHT keeps for 10 s.

import { KiB, MiB } from '../base/quantities.ts'

/**
 * The number of partitions, the ranges of keys that members own. With this many, the fullest of 100 members gets 1.13
 * times the mean load. With 1,024 it would get 1.46 times.
 */
export const partitionCount = 16_384

/**
 * Replaced cluster secrets that are still accepted. A member that misses more rotations within a week must join again.
 * Each one adds an attempt when dialing a peer that has a different secret.
 */
const secretsKeptMax = 8
/** A member's proof that it knows one secret: an HMAC-SHA256. */
const proofBytes = 32

export const limits = {
  /** A block that we store or accept. Bitswap peers refuse more than 2 MiB plus its protobuf envelope. */
  blockBytesMax: 2 * MiB,
  /** The values of one `dag.putAll`, and their size. They are in memory until all have been checked. */
  batchValuesMax: 100_000,
  batchBytesMax: 64 * MiB,
  /**
   * The largest block that is stored inside the catalog. Up to this size, a separate file would be more expensive
   * (measured at 4 and 256 KiB).
   */
  inlineBytesMax: 32 * KiB,
  /**
   * A table key in UTF-8, including the table's name. The database allows 1,978 bytes, and escapes some bytes as two.
   */
  tableKeyBytesMax: 960,
  /** The content embedded in an identity CID. Larger ones could be used to exhaust memory. Kubo has the same limit. */
  identityBytesMax: 128,
  /** Characters of a CID that is read: the longest identity CID written in base 2 has 1,100. */
  cidCharactersMax: 1_100,

  /** Directory levels below a root: deeper is an attack or an accident. */
  pathDepthMax: 512,
  /**
   * Garbage collection starts when a store reaches this fraction of its limit, which leaves room for incoming blocks.
   */
  highWaterPart: 0.9,
  /**
   * Garbage collection starts when less than this fraction of the disk is free: file systems slow down and users worry.
   */
  diskFreePart: 0.05,

  /**
   * DAG levels below a root. This is ample: 6 levels of 1,024 links reach 2^60 bytes, and a sharded directory adds 8.
   */
  dagDepthMax: 1_024,
  /** A name of a directory entry in bytes: what every file system allows. */
  nameBytesMax: 255,
  /** A name in UTF-16 units, as APFS, NTFS and exFAT limit it. Longer names are kept in DAGs but cannot be exported. */
  nameUnitsMax: 255,

  /** Blocks that are requested in advance when a file is read in order. */
  readAheadBlocks: 8,
  /** Bytes in flight on one stream: enough for 1 Gbit/s at 30 ms. A paused reader may still receive this much. */
  streamWindowBytes: 4 * MiB,
  /**
   * Files read or written at the same time. This hides the disk's latency, and is far below the limit on open files.
   */
  filesInFlightMax: 16,
  /** Levels of one file's DAG. With 174 links per node, 2^53 bytes need 6; no other layout comes near this limit. */
  fileDepthMax: 64,
  /** Links that a DAG walk has found but not followed yet. Enough for 25 nodes with as many links as fit a block. */
  walkItemsMax: 1_000_000,
  /**
   * Nodes with links that a walk remembers in order to visit each only once, at about 100 bytes per node. Enough for 4
   * PiB of 1 MiB leaves.
   */
  walkNodesMax: 4_000_000,
  /**
   * A transfer that moves this much per `times.stallMs` is slow, but not stalled. The largest block then takes 32 min.
   */
  stallBytes: 16 * KiB,
  /** Peers from which one fetch takes blocks at a time. More would add connections but no speed. */
  fetchPeersMax: 8,
  /** Wanted CIDs that a fetch holds in memory; the rest of the DAG is found again when there is room. */
  fetchFrontierMax: 65_536,
  /** Circuits that this peer relays, and connections through one relay. Each may buffer 4 MiB in each direction. */
  circuitsMax: 512,
  /** Peers dialed at a time in the background. */
  dialsInBackgroundMax: 8,

  /** Providers after which a search stops, from all sources together. Also the most that it accepts from one source. */
  providersMax: 20,
  /** Addresses accepted for one peer. */
  addressesPerPeerMax: 32,
  /** Servers that hold one provider record: Kademlia's k, the same for everyone in IPFS. */
  dhtReplicas: 20,
  /** Roots that are looked up in one batch in the announcer's table, for example after a start. */
  announcedAtOnce: 1_000,
  /** An IPNS record. The specification allows implementations to refuse larger ones. */
  ipnsRecordBytesMax: 10 * KiB,
  /** The length of a chain of names that point to other names. A longer one is an accident or an attack. */
  ipnsDepthMax: 16,
  /** Hubs asked in one search, configured ones first. More hubs would not find more providers. */
  hubsMax: 8,
  /** Records read from a hub's answer. The specification asks servers not to send more. */
  hubRecordsMax: 100,
  /**
   * Streams over one connection that may be open at a time for each of a hub's small protocols: asking for its HTTP
   * routing port, and renewing its key.
   */
  hubStreamsMax: 4,
  /** Addresses in an invite: enough for each of a peer's networks, while the invite stays short enough to paste. */
  inviteAddressesMax: 8,
  /** The length of a typed size, duration or date. It bounds the time spent matching patterns. */
  typedValueCharactersMax: 200,
  /**
   * A pasted message that is searched for an invite. Bounds the search, which checks a candidate at each line break.
   */
  inviteMessageCharactersMax: 65_536,

  /** Members of a cluster. Every peer stores a few hundred bytes for each, and computes the ring from all of them. */
  membersMax: 1_000,
  /** Forgotten peers. An entry of 200 bytes is kept forever for each, so that it cannot rejoin. */
  forgottenMax: 2_000,
  /** Characters of a PeerId: Ed25519 ones have 52. */
  peerIdCharactersMax: 64,
  /** A zone's name in bytes: a word or two. */
  zoneBytesMax: 64,
  /** A machine's name in bytes: what people call it, shown in every list. */
  machineNameBytesMax: 64,
  /** An address in characters: a relayed one with two PeerIds and a DNS name has some 200. */
  addressCharactersMax: 256,
  secretsKeptMax,
  proofBytes,
  /** One proof for each secret that is still accepted. */
  proofsBytesMax: (1 + secretsKeptMax) * proofBytes,
  /** The largest request or answer between members. It bounds what a peer must buffer for one message. */
  callBytesMax: 2 * MiB,
  /** Unanswered requests that a peer may have sent to this one over one connection. */
  callsInFlightMax: 512,
  /** Requests queued for one peer. Beyond this the peer is too slow, and further calls fail. */
  callsWaitingMax: 4_096,
  /** Call streams of one protocol on one connection: the current stream, and a few broken ones that are closing. */
  callStreamsMax: 4,
  /** Memory for running requests and unsent answers on one stream. Beyond this, reading of requests pauses. */
  callAnswersBytesMax: 8 * MiB,
  /**
   * A write of requests or answers is full at this many payload bytes. Larger batches gain nothing, and would cost more
   * to copy into one buffer.
   */
  callBatchBytes: 64 * KiB,
  /** Smaller payloads are copied, so that they do not keep their whole 64 KiB chunk in memory. */
  callCopiedBytesMax: 16 * KiB,
  /** Characters of a refusal: a code and a sentence. */
  refusalCharactersMax: 1_024,

  /** Table rows in one transaction of a bulk write or deletion. */
  tableBatchMax: 1_024,
  /** The most copies that can be requested, since a quorum of that many machines must answer. */
  copiesMax: 16,
  /** A name that users set. Longer ones are impractical to type or read. */
  nameKeyBytesMax: 400,

  /** The size of a record's value. Names and pins are small, and larger content is referred to by its CID. */
  recordValueBytesMax: 64 * KiB,
  /** Key of a record, in bytes. Keys are paths that people type, and must fit into `tableKeyBytesMax`. */
  recordKeyBytesMax: 512,
  /**
   * Concurrent values of one key. A key gets more only if a program writes without reading first. Sixteen values of the
   * largest size take 1 MiB.
   */
  recordSiblingsMax: 16,
  /**
   * The most concurrent values of one key that peers exchange. It exceeds `recordSiblingsMax`, because each side of a
   * network split can have added that many.
   */
  recordSiblingsHeldMax: 256,
  /**
   * Rings (assignments of keys to members) that are cached, at a few hundred KB each. Several coexist during a join.
   */
  ringsKept: 8,

  /** A pin's label, which may be as long as a file name. */
  pinLabelCharactersMax: 255,
  /** How many folders without an off-site copy a report names. A household has fewer; any others are only counted. */
  oneSiteListed: 200,
  /** Lost files that a status names. */
  lostPathsNamed: 100,
  /** The most links that one machine can have. Listing them reads them all. */
  linksMax: 10_000,
  /** Addresses at which a machine tests whether its links are reachable. */
  linkPlacesMax: 8,
  /** The length of the REF or name for which a link is created. */
  refCharactersMax: 4_096,
  /** The most that is read of a folder's ignore rules. */
  folderRulesBytesMax: MiB,
  /** A writer ID in a folder: the machine's name with a random suffix. */
  folderWriterCharactersMax: 64,
  /** Pins up to this size cost more in requests and commits than in bytes, and are handled in batches. */
  smallPinBytesMax: 64 * KiB,
  /**
   * Pins that need no work and still stay in memory, at some 4 KB each. A table with this many rows also gets a stored
   * summary (summary/summarized-table.ts).
   */
  rowsInMemoryMax: 1_024,
  /**
   * Blocks whose DAGs are remembered as complete. As many have their DAG's size remembered. Each list takes some 5 MB.
   */
  blocksRememberedMax: 32_768,
  /** The result of a walk is remembered only from this many blocks on. A shorter walk is cheaper to repeat. */
  rememberedFromBlocks: 32,
  /** Rows that a pass over a large table handles without a break: about 10 ms of work. */
  rowsPerSlice: 256,
} as const
