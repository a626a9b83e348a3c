// Every limit on sizes and counts, with its reason. A queue, map, batch, message or retry without a limit here is a defect.
// Durations are in times.ts.
//
// A peer stays below 1.25 GiB of memory, whatever those do that it exchanges blocks with. Its own work takes some 300 MB. For all
// others together it keeps at most 256 MiB of messages and blocks (`heldBytesMax`, each way), 128 MiB that waits on connections
// (`waitingBytesMax`), 150 MiB more if each of 300 connections has the least that is always allowed, and 200 MiB of wants
// (`bitswapWantsMax` for each of them). Two things come on top: 8 MiB for each line on which members ask each other
// (`callAnswersBytesMax`), and what libp2p's DHT keeps of half a message, for 10 s.

import { openAtMost } from '../base/open-files.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** Partitions of the ring: with 1,024 the greatest load of 100 members is 1.46 times the mean, with these 1.13. */
export const partitionCount = 16_384

/**
 * Secrets of a cluster that were replaced and still connect: who sleeps through more rotations in a week has to join again.
 * Each costs a question more when somebody is dialed who has another secret.
 */
const secretsKeptMax = 8
/** What a member shows of itself for one secret: an HMAC-SHA256. */
const proofBytes = 32

export const limits = {
  /** A block that we store or accept. Bitswap peers refuse more than 2 MiB plus its protobuf envelope. */
  blockBytesMax: 2 * MiB,
  /** A block kept inside the catalog: below this a file of its own costs more than it saves (measured at 4 and 256 KiB). */
  inlineBytesMax: 32 * KiB,
  /**
   * Addresses that are kept free for the catalog's file. When it outgrows them it is mapped once more, and what was read by then counts
   * twice as memory.
   */
  catalogMappedBytes: 8 * 1024 * MiB,
  /** A key of a table in UTF-8, with the name of its table: the database takes 1,978 and makes two of some. */
  tableKeyBytesMax: 960,
  /** Bytes that one writer may have on their way to the disk: twice what is being written at a time, so that the disk never waits. */
  writeBytesMax: 16 * MiB,
  /** Blocks that one writer may have on their way to the disk: bounds the cost of many tiny ones. */
  writeBlocksMax: 8_192,
  /** Blocks in a clone whose list was lost: as the default profile cuts files. */
  clonedBlockBytes: MiB,
  /** Files of blocks written and synced at a time: keeps an SSD busy; each holds 1 MiB. */
  fileWritesMax: 8,
  /** Blocks of which the store remembers that they were whole a moment ago: 4 GiB of a large file, in a megabyte. */
  hashedBlocksMax: 4_096,
  /** Blocks of up to 1 MiB in memory that is used again: what one writer has on its way to the disk, and reads ahead meanwhile. */
  lentBlocksMax: 22,
  /** An identity CID carries its bytes in itself; larger ones are a way to fill memory. Kubo's figure. */
  identityBytesMax: 128,
  /** Bytes of a CID that others send: those of an identity CID, and the numbers before them. */
  cidBytesMax: 160,
  /** Characters of a CID that is read: the longest identity CID written in base 2 has 1,100. */
  cidCharactersMax: 1_100,
  /** Cache of CIDs in pins that have been parsed before: some 100 KB. */
  pinCidsKnown: 1_024,

  /** Directory levels below a root: deeper is an attack or an accident. */
  pathDepthMax: 512,
  /** A store that fills this part of what it may have is collected by itself: some room is left for what is on its way. */
  highWaterPart: 0.9,
  /** So is one on a disk of which less than this part is free: below it file systems slow down and people worry. */
  diskFreePart: 0.05,
  /** After a garbage collection that frees less than 1/100 of the store, the next one waits longer. */
  collectPart: 100,
  /** Block files whose existence is checked at a time: a few show that a folder was emptied, in some milliseconds; */
  filesLookedForLeast: 256,
  /** and so many at most, within a tenth of a second. */
  filesLookedForMost: 4_096,
  /** Blocks that a scrub reads in one go. */
  scrubStepBytes: 8 * MiB,
  /** Speed of a scrub at most: a twentieth of a slow disk; it still gets through 20 TiB in a cycle. */
  scrubBytesPerSecond: 8 * MiB,
  /** A smaller block counts as this much for that speed: a slow disk seeks 500 times a second at most. */
  scrubBlockBytes: 16 * KiB,

  /** DAG levels below a root: 1,024 links a node reach 2^60 bytes in 6 levels, HAMT 8 bits a level in 8 more. */
  dagDepthMax: 1_024,
  /** A name of a directory entry in bytes: what every file system allows. */
  nameBytesMax: 255,
  /** The same in UTF-16 units on APFS, NTFS and exFAT. Longer ones are kept in DAGs but cannot be exported. */
  nameUnitsMax: 255,
  /** Header of a CAR: some thousand roots. */
  carHeaderBytesMax: 1 * MiB,

  /** Blocks asked ahead when a file is read in order. */
  readAheadBlocks: 8,
  /** Blocks of one file that are asked for or written at the same time: covers what a fetch has on its way, in blocks of 256 KiB. */
  leavesInFlightMax: 32,
  /** Files read or written at the same time: hides the disk's latency, and stays far from the limit of open files. */
  filesInFlightMax: 16,
  /** Files of one block that are asked for together. */
  leafGroupFiles: 128,
  /** A group of them is full with so many bytes too. */
  leafGroupBytes: 1 * MiB,
  /** Such groups on their way: they fill the window of a fetch. */
  leafGroupsInFlight: 8,
  /** Files of users that all operations together have open, to read and to write, each: the store needs others to go on. */
  userFilesOpenMax: openAtMost(100_000, 1 / 8),
  /** Files of a folder that another thread reads at once, if they are small: 2 MiB at most. */
  filesReadTogether: 64,
  /** Small files that are made durable together: a second's worth. */
  filesPlacedTogether: 1_000,
  /** And their bytes, which wait in memory. */
  bytesPlacedTogether: 4 * MiB,
  /** Bytes of files in memory while they are added or written: eight of the largest blocks. */
  fileBytesInFlightMax: 16 * MiB,
  /** Chunks of one file read ahead of the one being hashed: reading from a cached disk is faster than hashing. */
  fileChunksAhead: 4,
  /** Levels of one file: with 174 links a node, 2^53 bytes take 6; other layouts are deeper, none by this much. */
  fileDepthMax: 64,
  /** Links that the walk of a DAG has found and not followed yet: those of 25 nodes as wide as a block allows. */
  walkItemsMax: 1_000_000,
  /** Nodes with links that a walk remembers, so that it follows each once (some 100 bytes each): 4 PiB of 1 MiB leaves. */
  walkNodesMax: 4_000_000,
  /** Leaves that a walk remembers, so that it gives each once; past that a repeated leaf is given again. */
  walkLeavesMax: 1_000_000,
  /** Symbolic links that an export keeps for its end. */
  exportSymlinksMax: 1_000_000,

  /** Message of Bitswap, either way: what go-bitswap and Helia accept. */
  bitswapMessageBytesMax: 4 * MiB,
  /** Wants of a Bitswap peer that are being answered, and that wait for blocks to come: go-bitswap's and Helia's figure. */
  bitswapWantsMax: 1_024,
  /** Wants of all Bitswap peers that wait for blocks to come, some 600 bytes each: others ask again from time to time. */
  bitswapUnmetMax: 32_768,
  /** Bytes kept for all peers that exchange blocks with us, each way: what they have sent, and what they have not taken. */
  heldBytesMax: 128 * MiB,
  /** The same for one of them: two fetches at full speed, each with eight blocks read ahead. */
  heldBytesPerPeer: 16 * MiB,
  /** Wants in one request frame of the block protocol. */
  blocksRequestWantsMax: 1_024,
  /** Bytes that a fetch has asked of one peer and not received: covers 1 Gbit/s at 60 ms. */
  fetchWindowBytes: 8 * MiB,
  /** Wants that a fetch has with one peer, however small. */
  fetchWindowBlocks: 1_024,
  /** Bytes that a fetch has on their way from all its peers together: it may hold as much in memory. */
  fetchBytesMax: 24 * MiB,
  /** Bitswap streams that one connection may have open to us: others open one for each message, and are held back before. */
  bitswapStreamsMax: 1_000,
  /** Bytes within the time of a stall that make a slow supplier of one that stalls: a largest block then takes 32 min. */
  stallBytes: 16 * KiB,
  /** Streams of our block protocol that one connection may have open: one for each fetch of that peer. */
  blocksStreamsMax: 64,
  /** Connected peers that are asked whether they have a block. */
  askedPeersMax: 32,
  /** Peers that one fetch takes blocks from at a time: more adds connections, not speed. */
  fetchPeersMax: 8,
  /** Peers that one fetch is connected to or dials at a time, those that bring nothing included: all that one search finds. */
  fetchPeersTriedMax: 20,
  /** Wanted CIDs that a fetch holds in memory; the rest of the DAG is found again when there is room. */
  fetchFrontierMax: 65_536,
  /** Beside fetches of people, background ones get a part in so many of their speed: people then lose a tenth or so. */
  backgroundPart: 10,
  /** Background fetches get this much per second at least, whoever else fetches: a fifth of a line of 10 Mbit/s. */
  backgroundBytesPerSecond: 256 * KiB,

  /** Bytes that a socket may have to send: a few large blocks, so that it is never idle. It asks for more when all are gone. */
  socketWriteBytesMax: 1 * MiB,
  /** What is read from a socket before it is decrypted: more would not stay in the processor's cache. */
  socketReadBytesMax: 512 * KiB,

  /** Bytes on their way on one stream: covers 1 Gbit/s at 30 ms. A paused reader gets this much on top. */
  streamWindowBytes: 4 * MiB,
  /** What a stream has taken is reported from so many bytes on; its window has 256 KiB at least. */
  streamUpdateBytesMin: 16 * KiB,
  /** Bytes that a stream may have unread before it is paused. */
  channelReadBytesMax: 2 * MiB,
  /** The same for a stream that others have opened: they ask for little at a time. */
  servedUnreadBytesMax: 256 * KiB,
  /** Streams of one connection that ended at the other side and wait for us: past that nothing more is read from it. */
  endedStreamsMax: 128,
  /** What an open stream counts for, in bytes, though nothing waits on it. */
  streamBytes: 8 * KiB,
  /** Bytes that wait on all connections: unread, or not taken off the wire. */
  waitingBytesMax: 128 * MiB,
  /** Past this nothing more is read from a connection, */
  connectionWaitingBytesMax: 32 * MiB,
  /** and less is always allowed: what 64 idle streams count for. */
  connectionWaitingBytesMin: 512 * KiB,
  /** Streams that we open of one protocol over one connection: what runs over them has tighter limits of its own. */
  streamsOutMax: 256,
  /** Pings under way over one connection, each way: ours, the other side's, and those of the DHT. */
  pingStreamsMax: 8,
  /**
   * Connections, both ways. js-libp2p's figure, or three of eight files that may be open: the rest is for files and commands.
   * When more come, those go that are of least use.
   */
  connectionsMax: openAtMost(300, 3 / 8),
  /** Those of one address that proved nothing, past which it gives way to others when all are taken. */
  connectionsPerSite: 32,
  /** Connections past which discovered peers are not dialed: the DHT makes those that it needs by itself. */
  connectionsWanted: 32,
  /** The same in a private network, where members do so too: enough to hang together, and to find the rest. */
  connectionsWantedPrivate: 8,
  /**
   * Connections of a private network past which idle ones are closed: the lines of a member, the neighbours in the DHT and
   * some further away. Kubo has 32 to 96.
   */
  connectionsKept: 40,
  /** New connections per second and address: a whole cluster behind one NAT, or on one machine, may start at once. */
  connectionsInPerSecond: 64,
  /** Connections in the middle of their handshake. When more come the oldest goes, of the address that has most of them. */
  handshakesMax: openAtMost(128, 1 / 8),
  /** Local ports that a dial tries before it leaves the choice to the system: one in some hundred is taken. */
  dialPortsTried: 3,
  /** Message of hole punching: what its specification lets everybody refuse to exceed. */
  punchMessageBytesMax: 4 * KiB,
  /** Addresses dialed for one hole: those of two families on some networks. More are a way to have us knock elsewhere. */
  punchAddressesMax: 8,
  /** Tries for one hole. The specification's figure. */
  punchTries: 3,
  /** Refusals after which one side waits to be dialed: on a longer way the second or third attempts have met. */
  punchRefusalsMax: 3,
  /** Holes that we ask for at a time. */
  punchesInFlight: 8,
  /** Holes that are asked of us at a time: nobody should be turned away who comes with a whole cluster. */
  punchesAnsweredMax: 32,
  /** Times that one peer may ask us for a hole within `punchAnswersWithinMs`: all its tries, twice. */
  punchAnswersMax: 6,
  /** Peers of which it is remembered when a hole was tried, and when they asked for one. */
  punchPeersRemembered: 1_024,
  /** A message of a relay: its addresses, and a voucher. */
  circuitMessageBytesMax: 16 * KiB,
  /** Circuits through this peer as a relay, and connections that one relay brings: each may keep 4 MiB waiting each way at worst. */
  circuitsMax: 512,
  /** Circuits from or to one peer: it may talk with a whole cluster through us. */
  circuitsPerPeerMax: 256,
  /** Peers that have a place here, as a relay of their own network. */
  relayReservationsMax: 1_024,
  /** What strangers get from a relay in the open network, go-libp2p's and js-libp2p's figures: places, */
  strangerReservationsMax: 15,
  /** circuits from or to one of them, */
  strangerCircuitsPerPeerMax: 16,
  /** and bytes through one circuit in each direction. */
  strangerCircuitBytes: 128 * KiB,
  /** Relays at which a peer behind a NAT has a place: one may die and another refuse, and it is still reached. */
  relaysWanted: 3,
  /** Addresses of one relay under which this peer is announced: more only fill claims. */
  relayAddressesMax: 3,
  /** Clocks that differ by more are worth telling: some seconds are lost on the way, and nobody sets a clock by hand better. */
  clockSkewMs: 30_000,
  /** A question or answer about addresses. */
  dialBackBytesMax: 8 * KiB,
  /** Addresses that are tried for a peer that asks: it listens at some, and its router may map a port. */
  dialBackAddressesMax: 8,
  /** How often one peer may ask for that in a minute, */
  dialBacksPerMinute: 6,
  /** how many are tried at a time for everybody, */
  dialBacksAtATime: 8,
  /** and of how many peers it is remembered that they asked. */
  dialBackPeersMax: 1_024,
  /** Peers whose dial back is asked for: some may be in the same network, and say nothing about the world. */
  dialBackAskedMax: 4,
  /** Those that are asked beyond that because they are in another network than all the others. */
  dialBackNetworksMax: 4,
  /** Addresses that others have found to work and that are announced. */
  confirmedAddressesMax: 4,
  /** Addresses remembered because they have failed. */
  failedAddressesMax: 4_096,
  /** Discovered peers waiting to be dialed. */
  discoveredMax: 256,
  /** Peers dialed at a time in the background. */
  dialsInBackgroundMax: 8,

  /** Providers that a search finds before it stops, whichever ways name them, and that each way names at most. */
  providersMax: 20,
  /** Addresses believed of one peer. */
  addressesPerPeerMax: 32,
  /** Peers remembered with their addresses (some 500 bytes each); whoever was heard of longest ago is forgotten. */
  peersKnownMax: 20_000,
  /** Servers that a lookup in a private network asks at a time: one or two that are gone do not hold it up. */
  dhtQuestionsMax: 4,
  /** The same in the open network, where many servers are gone and some lie: as many as Kubo asks. */
  openDhtQuestionsMax: 10,
  /** Servers at one distance in a routing table: Kademlia's k. Twice as far are twice as many, so a table stays small. */
  dhtServersPerDistance: 20,
  /** Those of them that are dialed for the table, and stay connected; a connection costs both sides time and memory. */
  dhtDialedPerDistance: 4,
  /** Lookups of our own place after a start, or after nobody was known. */
  neighbourLookups: 2,
  /** Records that this peer keeps for the DHT, from all peers (some 150 bytes each): 150 MB of disk at most. */
  dhtRecordsMax: 1_000_000,
  /** Records from one peer: one that announces more is a network of its own, or fills our disk. */
  dhtRecordsPerPeerMax: 200_000,
  /** Keys announced to a server before it must answer: some 150 KB, far below what it buffers (4 MiB). */
  dhtBatchKeys: 1_000,
  /** An answer of a DHT server: 40 peers with many addresses. */
  dhtMessageBytesMax: 1 * MiB,
  /** DHT servers of which we know where they were found. */
  dhtServersRemembered: 4_096,
  /** A value that libp2p keeps: a peer's entry, or a record of the DHT. */
  datastoreValueBytesMax: 64 * KiB,
  /** Writes of libp2p that wait to be made durable together, */
  datastorePendingMax: 4_096,
  /** and their bytes: strangers choose some of them. */
  datastorePendingBytes: 4 * MiB,
  /** Servers that hold one provider record: Kademlia's k, the same for everyone in IPFS. */
  dhtReplicas: 20,
  /** Kept roots that are looked up together in the table of what is announced, after a start. */
  announcedAtOnce: 1_000,
  /** Servers of the DHT that announcing remembers (some 500 bytes each), to tell them of what is new without a lookup. */
  serversKnownMax: 10_000,
  /** New roots that wait to be announced by themselves, a lookup each: people share a few things at a time. */
  newRootsMax: 8,
  /** Roots announced to the servers of a region at a time: some 600 KB for each server. */
  sweepRootsMax: 4_096,
  /** Servers being told of roots at a time. */
  sweepServersInFlight: 8,
  /** Lookups for one region: an honest one takes two to four. */
  exploreLookupsMax: 32,
  /** Bits of a region's prefix: a key for it is found by trying (2^16 hashes, 60 ms); 1,300,000 servers have such regions. */
  exploreBitsMax: 16,
  /** An IPNS record: what its specification lets everybody refuse to exceed. */
  ipnsRecordBytesMax: 10 * KiB,
  /** Names that lead to each other, from one to content: more are an accident or an attack. */
  ipnsDepthMax: 16,
  /** Publishers whose newest record is remembered, so that an older one cannot come back. */
  ipnsRemembered: 1_024,
  /** Values of others that this peer keeps for the DHT: 100 MB at most; the one stored longest ago goes first. */
  dhtValuesMax: 10_000,
  /** Hubs asked in one search, configured ones first: more know no more. */
  hubsMax: 8,
  /** An answer of a hub: a hundred peers with as many addresses as we believe have less. */
  hubAnswerBytesMax: 1 * MiB,
  /** One record in a hub's answer, in characters: as many addresses as we believe, of the longest kind, and as much again. */
  hubRecordCharactersMax: 16 * KiB,
  /** Records in a hub's answer that are looked at: what the specification asks servers not to exceed. */
  hubRecordsMax: 100,
  /** Peers whose hub's port is remembered. */
  hubsRemembered: 256,
  /** Streams over one connection on which a peer may ask a hub for the port of its index at a time. */
  hubStreamsMax: 4,
  /** Gossip message. */
  gossipBytesMax: 1 * MiB,
  /** What gossipsub packs together for a peer: some of the largest messages. */
  gossipPacketBytesMax: 4 * MiB,
  /** Gossip waiting for one slow peer: what is more is dropped for it. */
  gossipQueueBytesMax: 16 * MiB,
  /** Addresses in an invite line: some of one peer on each of its networks, and the line still pastes well. */
  inviteAddressesMax: 8,
  /** Those of its rendezvous and of other members, and their characters: the line must still fit into a QR code. */
  inviteFurtherMax: 4,
  inviteFurtherCharactersMax: 800,
  /** Characters of an invite line, when one is read. */
  inviteCharactersMax: 4_096,
  /** Of a typed size, duration or date; bounds the time spent matching patterns. */
  typedValueCharactersMax: 200,
  /** Of a pasted message that is searched for an invite, and of the invites in it: each is checked at every line break. */
  inviteMessageCharactersMax: 65_536,
  invitesInMessageMax: 8,

  /** Members of a cluster: each is some hundred bytes at everyone, and the ring is computed from all. */
  membersMax: 1_000,
  /** Peers that were forgotten: a line of 200 bytes each, kept for ever, so that they stay out. */
  forgottenMax: 2_000,
  /** Characters of a PeerId: Ed25519 ones have 52. */
  peerIdCharactersMax: 64,
  /** A zone's name in bytes: a word or two. */
  zoneBytesMax: 64,
  /** A machine's name in bytes: what people call it, shown in every list. */
  machineNameBytesMax: 64,
  /** Times that a peer overrules claims in its name that it has not made, before it concludes that a copy of it runs. */
  outbidsMax: 3,
  /** Addresses that a member claims: some on each of its networks. */
  claimAddressesMax: 8,
  /** An address in characters: a relayed one with two PeerIds and a DNS name has some 200. */
  addressCharactersMax: 256,
  /** A signed claim: as many addresses as there may be, of the longest kind, and the rest. */
  claimBytesMax: 4 * KiB,
  /** Claims that members send each other at a time: far from the limit of an answer; what is left follows the next time. */
  exchangeBytesMax: 1 * MiB,
  /** Claims that accompany a request about records when its sender sees another ring; the rest of the call is for the request. */
  claimBytesPerRequest: 512 * KiB,
  /**
   * Other members up to which each keeps a line to every other one. A line costs memory and pings, and a listener takes 300;
   * gossip wants a dozen, a DHT some tens.
   */
  meshFullMax: 32,
  /** Past that, circles in which each keeps a line to both beside it: as many lines as in the largest full mesh. */
  meshCircles: 16,
  /** Members that are probed in one period: each of five is noticed within a second, and the load depends on nobody else. */
  probesPerPeriod: 3,
  /** Probes without a verdict: those of one period, of periods that a slow network stretches, and of lost connections. */
  probesInFlightMax: 32,
  /** Members that are asked to try a silent one too. SWIM's k. */
  probeHelpers: 3,
  /** Members that we try for others at a time. */
  probesForOthersMax: 32,
  /** Other members that share a suspicion and so shorten it: Lifeguard's K. */
  confirmationsMax: 3,
  /** Most that a peer which misses its own deadlines stretches its probe periods: Lifeguard's S. */
  healthWorst: 8,
  /** News on the back of a probe: with its frame it fits in one packet. */
  rumourBytesMax: 1_200,
  /**
   * News that wait for probes to carry them; what was carried most goes first. As many as probes tell often enough in a minute
   * or two; when more come at once, as when a whole cluster starts, gossip and reconciling spread them better.
   */
  rumoursMax: 128,
  /** Times that news are carried, for each doubling of the members: SWIM's lambda. */
  rumourRounds: 3,
  secretsKeptMax,
  proofBytes,
  /** A proof for each secret that connects. */
  proofsBytesMax: (1 + secretsKeptMax) * proofBytes,
  /** Proofs that the release of December 2026 takes, two: what is more goes beside them. */
  proofsBytesFirst: 2 * proofBytes,
  /** Generations that a new secret may be ahead of ours: a member may have slept, but none shall use them all up. */
  generationsAheadMax: 1_024,
  /** A new key for a hub, with the names of all members. */
  hubKeyBytesMax: 64 * KiB,
  /** Members that a new secret is handed to at a time. */
  rotationCallsMax: 16,
  /** A request or answer between members: some hundred records of the largest size would be more than one peer should buffer. */
  callBytesMax: 2 * MiB,
  /** Requests that one peer may have with us unanswered, over one connection. */
  callsInFlightMax: 512,
  /** Requests to one peer that wait until others are answered: past that the peer is too slow, and its callers shall know. */
  callsWaitingMax: 4_096,
  /** Streams of one protocol of requests that a connection may have open: one, and some that broke and are being closed. */
  callStreamsMax: 4,
  /** Requests that are being answered and answers that a peer has not taken: past that no more of its requests are read. */
  callAnswersBytesMax: 8 * MiB,
  /** Payloads of requests, or of answers, in one write: larger ones gain nothing, and the copy of them must stay small. */
  callBatchBytes: 64 * KiB,
  /** A payload below this is copied out of the piece that it came in, which it would keep alive: pieces have 64 KiB. */
  callCopiedBytesMax: 16 * KiB,
  /** Characters of a refusal: a code and a sentence. */
  refusalCharactersMax: 1_024,

  /** Entries of a table deleted together when all of them go. */
  tableBatchMax: 1_024,
  /** Copies that anybody may ask for: as many machines must answer for a quorum of them. */
  copiesMax: 16,
  /** Contents that a machine fetches at a time to keep them: past that they only slow each other down. */
  repairConcurrencyMax: 16,
  /** Bytes of a name: longer ones are not for people. */
  nameKeyBytesMax: 400,
  /** Names with their last change that wait for a watcher that is slow: some thousand small ones. */
  watchedBytes: 4 * MiB,

  /** Value of a record, in bytes: names and pins are small, and larger content has an address of its own. */
  recordValueBytesMax: 64 * KiB,
  /** Key of a record, in bytes: a path that people write. Tables hold keys of less than 2,000. */
  recordKeyBytesMax: 512,
  /** Concurrent values of one key. More come from a program that writes without reading; sixteen of the largest are 1 MiB. */
  recordSiblingsMax: 16,
  /** Stores that have ever issued a version of one key: every member, over some changes of disk. */
  recordStoresMax: 1_024,
  /** A signed write: the largest value with the largest causal context. */
  recordBodyBytesMax: 128 * KiB,
  /** Dots of one write: it is issued again only when an owner took too long, by as many as may be asked. */
  recordDotsMax: 64,
  /** Replaced writes that a record remembers by id, to know a second copy of one that comes late. Some 18 bytes each. */
  recordPastIdsMax: 16,
  /** Siblings of one key that are exchanged: each side of some partitions may have had as many as a write allows. */
  recordSiblingsHeldMax: 256,
  /** Bytes of the siblings that a write may leave: sets of several sides of a partition still fit in a call together. */
  recordSiblingsBytesMax: 256 * KiB,
  /** Records in one partition, when another member says which it has: 1,600 million in all, and 60 MB while they are compared. */
  recordsInPartitionMax: 100_000,
  /** A record with all that it can hold: it travels in one message, on top of `recordBytesPerMessage`. */
  recordSetBytesMax: 1.5 * MiB,
  /** Counts of dots made durable at a time: one small write in some thousand. */
  recordDotsReserved: 8_192,
  /** Replaced writes of a key that a replica shows in its history. */
  recordPastMax: 10,
  /** Bytes of them: they are written again with every change. */
  recordPastBytesMax: 8 * KiB,
  /** Hints that a peer keeps, and records that it keeps for others: some 100 MB of small ones. */
  recordHintsMax: 100_000,
  /** Earlier rings remembered until their hand-off has ended: if more change meanwhile, several count as one. */
  recordRingsMax: 8,
  /** Members after the owners that may stand in for them. */
  recordStandInsMax: 3,
  /** Records in one message, whatever their size. */
  recordsPerMessage: 512,
  /** Bytes of records in one message: a quarter of a call, so that one set of any size may come on top. */
  recordBytesPerMessage: 512 * KiB,
  /** Keys with their hashes in one message: the longest fill half of a call. */
  recordHashesPerMessage: 2_048,
  /** Ranges of partitions whose hashes one message asks for: two steps from all partitions to each one. */
  recordRangesMax: 128,
  /** Entries of a listing in one answer. */
  recordsListed: 1_000,
  /** Read repairs at a time; anti-entropy finds the rest. */
  recordRepairsMax: 64,
  /** Times that a call is planned anew because members join or leave meanwhile. */
  recordPlansMax: 4,
  /** Partitions being handed over at a time: hides the distance, and leaves the line to others. */
  handOffInFlight: 16,
  /** Partitions that a hand-off fails with before it waits: their owners are not there. */
  handOffFailuresMax: 64,
  /** Keys whose news wait to be told: some seconds' worth of the fastest writer, and 4 MB of the longest. */
  recordNewsWaiting: 8_192,
  /** A message with news of writes. */
  recordNewsBytes: 16 * KiB,
  /** Watched keys with their last version, remembered so that each is told once: some 10,000 small ones. */
  recordsToldBytes: 16 * MiB,
  /** Ballots that a compare-and-set tries: others that write the same key have their turn. */
  recordBallotsMax: 12,
  /** The longest record that is remembered as decoded. */
  recordSetRememberedBytes: 1 * KiB,
  /** Writes that share a signature: more would save little of it, and make every one of them longer by 32 bytes. */
  recordsSignedTogether: 16,
  /** Records remembered as decoded: those that are under way. More would only give the garbage collector more to do. */
  recordSetsRemembered: 256,
  /** Signatures remembered as good: as many writes as come in some seconds. */
  recordVerdictsMax: 8_192,
  /** Capacity for which a member has one token: 256 for 100 GB. All members must agree on this and the next two: see placementVersion. */
  tokenCapacityBytes: 390_625_000,
  /** Tokens of the smallest member: with fewer its share would be left to chance. */
  tokensMin: 16,
  /** Tokens of the largest member: what 1.6 TB have; more would cost every peer time to work out. */
  tokensMax: 4_096,
  /** Rings remembered (some hundred KB each): of the views that meet while members join and leave. */
  ringsKept: 8,

  /** Wishes in one pin: one for each time that somebody pinned the same content. */
  pinWishesMax: 64,
  /** Ended wishes that a pin remembers as tombstones, so that a late write of a driver does not bring them back. */
  pinEndedWishesMax: 128,
  /** Characters of a wish's id: 12 random bytes as text. */
  pinWishIdCharactersMax: 32,
  /** After so much of a folder has been added it is counted how much there is: it takes long, and somebody waits. */
  addedBeforeCounting: { pieces: 500, bytes: 64 << 20 },
  /** Files named that `get --delete` leaves alone. */
  foreignFilesTold: 100,
  /** Folders whose notes are written together: each commit costs a sync. */
  folderNotesTogether: 1_000,

  /** Characters of what people call a pin: as long as a name of a file may be. */
  pinLabelCharactersMax: 255,
  /** Pins of the same name that are told apart for whoever asks for one by it. */
  pinsCalledMost: 8,
  /** Members that a holder is told to fetch from: as many as a fetch uses. */
  pinSourcesMax: 8,
  /** Pins in one message: with their records some 200 KB, far below `callBytesMax`. */
  pinsPerMessage: 256,
  /** Bytes of pins in one message: half of `callBytesMax`, so that one of the largest may come on top. */
  pinBytesPerMessage: 1 * MiB,
  /** Blocks in one audit, and pins whose holders are audited in one round at least. */
  pinsAudited: 16,
  /** Audits in a row that a holder may fail before another is named instead, or not answer before that counts as failing. */
  auditsFailedMax: 3,
  /** Pins with too few copies that a driver looks at to list the commonest reasons, and how many reasons it lists. */
  pinsSampledForReasons: 2_000,
  /** Pins without a reachable copy whose lost files `status` looks for. */
  pinsNamedDown: 8,
  reasonsListed: 5,
  /** Folders without an off-site copy that are named; a household has fewer, and the rest are counted. */
  oneSiteListed: 200,
  /** Lost files that a status names. */
  lostPathsNamed: 100,
  /** Members, in ring order, that are considered first as holders of a pin: nearly always they are enough, and all 500 cost time. */
  pinCandidatesFirst: 16,
  /** Records of pins that are compared with what is here, or written by others than their coordinator, at a time. */
  pinWritesInFlight: 16,
  /** Refused pins that a holder remembers, so that it need not measure again how much of them is here. */
  holdRefusalsMax: 10_000,
  /** Failures in a row after which a holder's backoff grows no more. */
  holdFailuresCounted: 6,

  /** Connections to a hub's index at a time: each light client has one or two, and open ones cost some 20 KB. */
  routingConnectionsMax: 512,
  /** Of one address, or IPv6 network: what says nothing is dropped after 15 s, and until then must not keep others out. */
  routingConnectionsPerClient: 64,
  /** Searches that a hub runs for others at a time: each may be a lookup in the DHT. */
  routingSearchesMax: 64,
  /** Requests that one address may make at once, a whole household behind it, */
  routingBurst: 100,
  /** and per second in the long run. */
  routingPerSecond: 10,
  /** Addresses whose requests are counted; an IPv6 one stands for its /64. */
  routingClientsMax: 10_000,
  /** Header of a request to a hub. */
  routingHeaderBytesMax: 8 * KiB,
  /** Filters in one request: all transports and transfer protocols that there are. */
  routingFiltersMax: 64,

  /** Connections to a gateway at a time. */
  gatewayConnectionsMax: 512,
  /** Requests that a gateway works on at a time: each holds some blocks that were read ahead. */
  gatewayRequestsMax: 128,
  /** Of these for one address that is not this machine: a browser makes six. */
  gatewayRequestsPerClient: 32,
  /** Header of a request to a gateway: browsers send long ones. */
  gatewayHeaderBytesMax: 16 * KiB,
  /** Lists of all ZIP archives that are being sent, which wait for their ends: of some two million files. */
  zipListsBytes: 256 * MiB,
  /** Paths that a gateway remembers the way of: those of some web sites and albums, in a few megabytes, */
  gatewayWaysMax: 10_000,
  /** and no longer ones. */
  gatewayWayCharactersMax: 300,
  /** Bytes by which the kind of a file is known whose name does not tell. */
  mediaTypeBytes: 4 * KiB,
  /** Entries of a folder that are shown in the order of their names; more are shown as they come. */
  folderPageSorted: 2_000,
  /** Links of one machine: all are read to list them. */
  linksMax: 10_000,
  /** Passwords that one client may try for a link within `times.linkGuessesMs`, */
  linkGuessesPerClient: 10,
  /** and all together: enough for people, and a thousand years for a password of eight letters. */
  linkGuesses: 100,
  /** Each takes 32 MiB while it is tried. */
  linkGuessesAtATime: 2,
  /** Clients whose guesses are remembered. */
  linkGuessersMax: 10_000,
  /** The form that takes a password. */
  linkFormBytesMax: 8 * KiB,
  /** Text of a file that a link shows without saving it. */
  linkTextBytes: 256 * KiB,
  /** Entries of a folder that a link sorts and shows as a gallery. They are held in memory; a larger folder is a plain list. */
  linkEntriesSorted: 100_000,
  /** Addresses at which a machine tries whether its links open. */
  linkPlacesMax: 8,
  /** Members that are asked to try them. */
  linkAskedMax: 4,
  /** Members for which this machine tries links at a time. */
  linkTriesAtATime: 4,
  /** A REF or a name that a link is made with. */
  refCharactersMax: 4_096,

  /** Data that a gateway shows as text in a page, */
  dataPageBytes: 256 * KiB,
  /** and links in it that the page lists. */
  dataPageLinks: 1_000,
  /** The file `_redirects` of a web site: its specification's limit. */
  redirectsBytes: 64 * KiB,

  /** Versions of a file that a folder keeps whatever their age within its time, */
  folderVersionsLast: 100,
  /** and so many besides, such as one for each hour of 30 days. The list of a file that always changes stays below 100 KB. */
  folderVersionsMax: 720,
  /** Names of a directory in one block of a folder's map: a change writes this much, and each block costs 50 bytes above it. */
  folderNodeBytes: 8 * KiB,
  /** Parts that a directory's names are split into at each level. */
  folderNodeParts: 16,
  /** From this many items on, a folder's map takes the form in which an edit costs the same at any size. */
  folderUpgradedItems: 500,
  /** Directories of a folder in each other: a path with more of them is longer than any system takes. */
  folderLevelsMax: 2_048,
  /** Bytes of a folder's map that are kept decoded. */
  folderNodesKeptBytes: 16 * MiB,
  /** What is read of the rules by which a folder leaves things out. */
  folderRulesBytesMax: MiB,
  /** The largest `packed-refs` or reflog that is read to repair a git repository: about 200,000 refs. */
  gitFileBytesMax: 16 * MiB,
  /** Commits searched for an ancestor. Beyond that a ref counts as diverged, which costs only an extra branch. */
  gitAncestorsMax: 1_000,
  /** Levels in the name of a ref that a repair writes; real ones have a handful. */
  gitRefLevelsMax: 16,
  /** Things of a folder that cannot be shared and are shown with the reason. */
  folderProblemsShown: 1_000,
  /** States of a folder that others told and that are not read again: each machine tells every one of them. */
  folderStatesRemembered: 1_000,
  /** Characters of a machine's name in a folder, with the random tail that makes it a writer's. */
  folderWriterCharactersMax: 64,
  /** Why a machine lacks something of a folder, as it tells others: a sentence. */
  folderReasonCharactersMax: 500,
  /** Contents of a folder that are fetched as one: their CIDs fill a fifth of a block. */
  folderFetchedTogether: 10_000,
  /** Contents of a folder that are fetched at a time, each by itself: small ones travel together. */
  folderFetchesInFlight: 64,
  /** Changes that are listed when nobody says how many. */
  folderVersionsShown: 1_000,
  /** Paths in each list of the report of a restore. */
  folderRestoredListed: 10_000,
  /** Members whose clocks are read to confirm that time has passed, and whose last readings are kept. */
  clocksAsked: 4,
  clocksRemembered: 16,
  /** Jumps of the clock that are kept apart. More are merged, which delays expiry by up to a fifth. */
  clockJumpsRemembered: 64,
  /** Changes and conflicts of a folder that its status shows. */
  folderChangesShown: 10,
  folderConflictsShown: 1_000,
  /** Writers of one folder: each machine is one, and adds some for runs in which it could not reach all members. */
  folderWritersMax: 10_000,
  /** Changes on a disk that are taken into a folder, or written out, at a time: a commit costs as much for one as for many. */
  folderEditsAtOnce: 1_000,
  /** More and more of them, up to this, as long as the files of one time are no larger than `folderEditsBytes`. */
  folderSmallEditsAtOnce: 8_000,
  folderEditsBytes: 128 * MiB,
  /** Small files of a folder are fetched and written together, so many at a time, */
  folderSmallTogether: 500,
  /** with no more bytes than these, or little more. */
  folderSmallTogetherBytes: 4 * MiB,
  /** Hashes of paths and names of folders that are remembered: of all that is on its way at one time. */
  folderHashesKept: 16_000,
  /** Paths of a folder at which something may have changed; with more of them it is cheaper to look at everything. */
  folderSuspectsMost: 10_000,
  /** Files of a folder that are on their way, those included that wait to be made durable and take their places together: */
  folderFilesUnderWay: 2_000,
  /** Of these, so many are fetched and written at the same time, */
  folderFilesAtOnce: 64,
  /** and of those larger than this */
  folderLargeFileBytes: 16 * MiB,
  /** so many, so that there is always a place for a small change. */
  folderLargeFilesAtOnce: 4,

  /** JSON body of an API request. */
  apiBodyBytesMax: 1 * MiB,
  /** Folders of a disk that are shown to somebody who chooses one of them. */
  placesListed: 1_000,
  /** A long list is sent in pieces of about so much. */
  apiPieceCharacters: 64 * KiB,
  /** Pages that are kept up to date at a time: some browsers, each with some tabs. */
  eventStreamsMax: 64,
  /** Links to the page that have not been opened yet; a new one takes the place of the oldest. */
  pageLinksMax: 16,
  /** Changes that are read of each folder to tell what happened. */
  activityChangesRead: 1_000,
  /** Comings and goings of machines that are remembered: about 100 bytes each. */
  machineEventsMax: 500,
  /** Figures of how full the peer was: those of 7 days by the hour, of 366 by the day, and some to spare. */
  spaceSamplesMax: 600,
} as const
