// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.
//
// A "hole punch" connects two peers behind NATs by having both dial at once. A "relay" passes on connections
// ("circuits") to peers that hold a "reservation" at it. In a "dial-back", a peer asks another to dial it, to learn
// whether it is reachable. A "stranger" is an untrusted peer of the open IPFS network.
import { openAtMost } from '../../base/open-files.ts'
import { KiB, MiB } from '../../base/quantities.ts'

export const networkLimits = {
  /** A socket's write buffer: a few large blocks, so that it is never idle. Writing resumes when it is empty. */
  socketWriteBytesMax: 1 * MiB,
  /** Bytes read from a socket before they are decrypted. More would not fit in the processor's cache. */
  socketReadBytesMax: 512 * KiB,

  /** The smallest window update that is sent. A stream's window is at least 256 KiB. */
  streamUpdateBytesMin: 16 * KiB,
  /**
   * The unread bytes that applications' streams on one connection may have together. It is well below the backlog at
   * which the whole connection pauses.
   */
  applicationUnreadBytesMax: 16 * MiB,
  /** The unread bytes that each such stream may have even when that budget is used up: the initial window of yamux. */
  applicationWindowBytesMin: 256 * KiB,
  /** Bytes that a stream may have unread before it is paused. */
  channelReadBytesMax: 2 * MiB,
  /** Unread bytes at which an inbound stream is paused. Lower, because requests are small. */
  servedUnreadBytesMax: 256 * KiB,
  /** Inbound streams that the peer has ended and we have not. Above this, reading from the connection pauses. */
  endedStreamsMax: 128,
  /** The bytes that each open stream adds to its connection's backlog, even when it is idle. */
  streamBytes: 8 * KiB,
  /** The total backlog of all connections: bytes that are unread or not yet sent. */
  waitingBytesMax: 128 * MiB,
  /** The backlog above which reading from a connection always pauses. */
  connectionWaitingBytesMax: 32 * MiB,
  /** The backlog that a connection may always have. It equals 64 idle streams. */
  connectionWaitingBytesMin: 512 * KiB,
  /** Outbound streams per protocol and connection. The protocols have tighter limits of their own. */
  streamsOutMax: 256,
  /** Pings under way over one connection, each way: ours, the other side's, and those of the DHT. */
  pingStreamsMax: 8,
  /**
   * At the connection limit, a remote network that has more unprotected connections than this is the first to lose one.
   */
  connectionsPerSite: 32,
  /** With this many connections, discovered peers are no longer dialed. The DHT opens those that it needs by itself. */
  connectionsWanted: 32,
  /** `connectionsWanted` for a private network, where membership also dials. Enough to find the other members. */
  connectionsWantedPrivate: 8,
  /**
   * In a private network, idle connections above this number are closed. It covers the connections for membership, the
   * DHT neighbors and a few more distant servers. Kubo keeps 32 to 96.
   */
  connectionsKept: 40,
  /** New connections per second and address: a whole cluster behind one NAT, or on one machine, may start at once. */
  connectionsInPerSecond: 64,
  /** Random local ports that a dial tries before it lets the system choose. One in a few hundred is in use. */
  dialPortsTried: 3,
  /** Maximum size of a hole-punching message, from the DCUtR specification. */
  punchMessageBytesMax: 4 * KiB,
  /** Addresses dialed per hole punch: IPv4 and IPv6 on a few networks. Limits dials to third parties' addresses. */
  punchAddressesMax: 8,
  /** Attempts per hole punch, from the specification. */
  punchTries: 3,
  /**
   * After this many refused hole-punch dials, one side listens instead. On slower links this is not reached, because
   * the dials of both sides overlap earlier.
   */
  punchRefusalsMax: 3,
  /** Concurrent hole punches that this peer starts. */
  punchesInFlight: 8,
  /** Concurrent hole punches that this peer answers: enough for a whole cluster at once. */
  punchesAnsweredMax: 32,
  /** Hole-punch requests from one peer within `punchAnswersWithinMs`: twice `punchTries`. */
  punchAnswersMax: 6,
  /** Peers for which hole-punch attempts and requests are remembered. */
  punchPeersRemembered: 1_024,
  /** Maximum size of a relay protocol message, which may hold the relay's addresses and a voucher. */
  circuitMessageBytesMax: 16 * KiB,
  /** Relayed connections ("circuits") from or to one peer: it may talk with a whole cluster through us. */
  circuitsPerPeerMax: 256,
  /** Reservations that this relay grants to peers of its own network. */
  relayReservationsMax: 1_024,
  /** Reservations that this relay grants to strangers in the open network, as in go-libp2p and js-libp2p. */
  strangerReservationsMax: 15,
  /** Circuits from or to one stranger. */
  strangerCircuitsPerPeerMax: 16,
  /** Bytes in each direction through a stranger's circuit. */
  strangerCircuitBytes: 128 * KiB,
  /** Relays at which a peer behind a NAT holds a reservation. It stays reachable if one dies and another refuses. */
  relaysWanted: 3,
  /** Addresses per relay that this peer announces. More would only take up space in its entry of the member list. */
  relayAddressesMax: 3,
  /** Maximum size of a dial-back request or response. */
  dialBackBytesMax: 8 * KiB,
  /** Addresses dialed per dial-back request: a few listen addresses, and a port that the router may have mapped. */
  dialBackAddressesMax: 8,
  /** Dial-back requests per minute from one peer. */
  dialBacksPerMinute: 6,
  /** Concurrent dial-backs for all peers together. */
  dialBacksAtATime: 8,
  /** Peers that the dial-back rate limiter remembers. */
  dialBackPeersMax: 1_024,
  /** Peers asked to dial back. Some may be on the local network and prove nothing about public reachability. */
  dialBackAskedMax: 4,
  /** Additional peers asked to dial back because each is on a different network than all the others. */
  dialBackNetworksMax: 4,
  /** Addresses that others have found to work and that are announced. */
  confirmedAddressesMax: 4,
  /** Addresses remembered because they have failed. */
  failedAddressesMax: 4_096,
  /** Discovered peers waiting to be dialed. */
  discoveredMax: 256,
  /** Entries in the peer store, about 500 bytes each. The least recently updated one is evicted. */
  peersKnownMax: 20_000,
  /** Servers that a lookup in a private network asks at a time: one or two that are gone do not hold it up. */
  dhtQuestionsMax: 4,
  /** The disjoint paths of a lookup in the open network, and the concurrent and total questions on each. */
  openLookup: { paths: 3, atATime: 3, questionsMax: 60 },
  /** Servers per routing table bucket (Kademlia's k). Bucket ranges double in size, so there are few buckets. */
  dhtServersPerDistance: 20,
  /** Servers per bucket that are dialed and kept connected. A connection costs both sides time and memory. */
  dhtDialedPerDistance: 4,
  /** Lookups of this peer's own DHT position after startup, or after the routing table was empty. */
  neighbourLookups: 2,
  /** Keys announced to a server before it must answer: some 150 KB, far below what it buffers (4 MiB). */
  dhtBatchKeys: 1_000,
  /** Maximum size of a DHT response: enough for 40 peers with many addresses. */
  dhtMessageBytesMax: 1 * MiB,
  /** Entries in the caches of DHT servers: in which DHT each was found, and when a response last named it. */
  dhtServersRemembered: 4_096,
  /** Maximum size of a value in libp2p's datastore: a peer's entry or a DHT record. */
  datastoreValueBytesMax: 64 * KiB,
  /** The number of pending datastore writes that forces a flush. */
  datastorePendingMax: 4_096,
  /** The size of pending datastore writes that forces a flush. Untrusted peers control some of the values. */
  datastorePendingBytes: 4 * MiB,
  /** DHT values that this peer stores for others: 100 MB at most. The oldest is evicted. */
  dhtValuesMax: 10_000,
  /** Maximum size of one gossip message. */
  gossipBytesMax: 1 * MiB,
  /** Maximum size of a batch that gossipsub sends to a peer: a few of the largest messages. */
  gossipPacketBytesMax: 4 * MiB,
  /** Gossip queued for one slow peer. Further messages to it are dropped. */
  gossipQueueBytesMax: 16 * MiB,
  /** The same for applications' messages, behind which potluck's own have to wait. */
  topicQueueBytesMax: 4 * MiB,
  /**
   * An application's `publish` waits while a queue is longer than this. The remaining room is for forwarded messages.
   */
  topicQueueBytesPaced: 1 * MiB,
  /**
   * Inbound and outbound connections: js-libp2p's default, or 3/8 of the open-file limit, leaving the rest for files
   * and commands. Above this limit the least useful connections are closed.
   */
  connectionsMax: openAtMost(300, 3 / 8),
  /** Connections in their handshake. Above this, the oldest one from the address with the most is closed. */
  handshakesMax: openAtMost(128, 1 / 8),
  /**
   * Outbound handshakes that go on after their dials have timed out: one for each member that this peer connects to.
   */
  overdueHandshakesMax: openAtMost(32, 1 / 32),
} as const

export const networkTimes = {
  /** Delay before the UPnP module is loaded, so that it does not slow down startup. */
  portMappingAfterMs: 2_000,
  /** Timeout for dialing one address: five round trips of a bad mobile link. */
  dialAddressMs: 4_000,
  /** Timeout for the ordinary dial before a hole punch: three round trips of a bad mobile link. */
  punchPlainMs: 3_000,
  /** Timeout for coordinating a hole punch over the relay. */
  punchCoordinationMs: 10_000,
  /** Timeout for one hole-punch attempt. TCP resends a SYN that came too early for the NAT after 1 and 3 s. */
  punchDialMs: 5_000,
  /** How long a hole-punch dial stays open across attempts. TCP also resends the SYN after 7 and 15 s. */
  punchHoldMs: 18_000,
  /** Base delay after a hole-punch dial is refused because the other peer is not dialing yet. Doubled each time. */
  punchRefusedMs: 50,
  /** Delay before a failed hole punch is retried. Doubled each time. */
  punchRetryFirstMs: 20_000,
  /** The longest delay before a hole punch is retried: a laptop may have moved to another network. */
  punchRetryMostMs: 3_600_000,
  /** The time window for `punchAnswersMax`. */
  punchAnswersWithinMs: 60_000,
  /** A relayed connection is closed this long after a direct one opens, so that short streams can finish. */
  relayedGraceMs: 5_000,
  /** Timeout for a request to one DHT server, including the dial. A dead one must not delay others. */
  dhtValueMs: 5_000,
  /**
   * After this long without an answer, a lookup in the open network asks another server too. It is enough time for a
   * dial and a request.
   */
  dhtOverdueMs: 1_500,
  /** Such a lookup ends after this long with what it has found. Its callers allow `times.lookUpMs`. */
  dhtLookupMs: 25_000,
  /** How long lookups skip a server that has not answered in time, unless it connects. */
  dhtSilence: { firstMs: 120_000, mostMs: 1_800_000 },
  /** How long a peer runs before it serves a public DHT that has other servers. */
  dhtServeAfterMs: 60_000,
  /** How long repeated mentions of a DHT server are ignored. Covers many lookups, yet soon notices its return. */
  dhtMentionMs: 30_000,
  /** How often the self-lookup checks for a first DHT server while the routing table is empty. */
  neighboursFirstMs: 1_000,
  /** Delay before the second self-lookup. By then, peers that started at the same time have joined the DHT. */
  neighboursSecondMs: 15_000,
  /** A disconnected server in a full bucket is dialed at most this often. The specification's refresh interval. */
  dhtContactCheckMs: 600_000,
  /** The interval of kad-dht's own self-lookups. */
  neighboursRefreshMs: 300_000,
  /** How often the local network is asked for peers. */
  mdnsEveryMs: 10_000,
  /** How long datastore writes are batched. A crash loses the pending batch. */
  datastoreDelayMs: 1_000,
  /** A connection that does not answer a ping for this long is dead. A busy machine may take some seconds. */
  pingMs: 20_000,
  /** A round trip above this is a sign of overload, and lengthens `pingMs` in proportion, up to `pingMostMs`. */
  pingSlowMs: 2_000,
  pingMostMs: 60_000,
  /** How often each connection is pinged. */
  pingEveryMs: 30_000,
  /**
   * How often a relay that this peer depends on is pinged. With the timeout `pingVitalMs`, a dead relay is replaced
   * within 15 s.
   */
  pingVitalEveryMs: 4_000,
  pingVitalMs: 8_000,
  /** How often to check which connections are due for a ping. A new connection is pinged at the next check. */
  pingPollMs: 1_000,
  /** How long a connection must be idle before it may be closed. A recently used one may soon be needed again. */
  connectionIdleMs: 30_000,
  /** How often to check for idle connections. */
  idleConnectionsPollMs: 5_000,
  /** Timeout for a connection's handshake. */
  handshakeMs: 8_000,
  /** Timeout for a handshake over TCP, and for negotiating a stream. It allows for an overloaded machine. */
  slowHandshakeMs: 30_000,
  /**
   * Timeout for a handshake with an address at which the previous one timed out. It gives the other peer time to work
   * through a queued socket from every member.
   */
  repeatedHandshakeMs: 180_000,
  /** Timeout for identify and identify-push. They are never retried, and an overloaded machine takes long. */
  identifyMs: 40_000,
  /** A connection whose peer is still unidentified this long after `identifyMs` is closed. */
  identifySlackMs: 5_000,
  /** Timeout for a dial-back request. An address that does not answer takes the full dial timeout. */
  dialBackMs: 8_000,
  /** Timeout for a dial-back with AutoNAT. It is go-libp2p's figure, whose servers report a failure after 15 s. */
  autonatMs: 30_000,
  /** Delay before asking a busy peer for a dial-back again. Until then this peer may not know that it needs a relay. */
  dialBackBusyMs: 15_000,
  /**
   * Delay before reopening a gossip stream, so that a closed connection's streams have closed too. It grows for a peer
   * that keeps resetting the stream.
   */
  gossipReopen: { firstMs: 200, mostMs: 30_000 },
  /** How long an application's message waits for one subscriber while another could take it. */
  slowSubscriberMs: 3_000,
  /** The interval of gossipsub's heartbeat. It is the specification's figure, which gossipsub's defaults assume. */
  gossipHeartbeatMs: 1_000,
  /** How often a peer asks others to check whether it can be dialed. */
  reachEveryMs: 600_000,
  /** The longest interval between dial-backs while the peer is unreachable: the user may have opened a port. */
  reachRetryMs: 120_000,
  /** Delay before a first result of "unreachable" is checked again. Doubled each time, up to `reachRetryMs`. */
  reachRetryFirstMs: 15_000,
  /** The minimum delay before reachability is evaluated again after a change. */
  reachDebounceMs: 500,
  /** Replaces `reachDebounceMs` once enough peers have answered. A peer from another network may still connect. */
  reachSettledDebounceMs: 2_000,
  /** How long an address is tried last after it has failed. Doubled with each failure. */
  failedAddressFirstMs: 60_000,
  failedAddressMostMs: 3_600_000,
  /** How long the list of this machine's networks is cached. */
  interfacesMs: 10_000,
  /** Timeout for a relay to answer a request or to set up a circuit. */
  circuitMs: 8_000,
  /** How long a relay reservation lasts unless it is renewed, from the specification. */
  reservationMs: 3_600_000,
  /** The longest lifetime assumed for a reservation, whatever the relay says. */
  reservationMostMs: 2 * 3_600_000,
  /** The shortest reservation accepted, because gaining or losing one is announced to all peers. */
  reservationLeastMs: 60_000,
  /** First wait before a relay that refused or failed is asked again; doubled each time. */
  relayRetryFirstMs: 2_000,
  /** The longest delay before asking a relay again. Asking is cheap, and a peer without a relay is unreachable. */
  relayRetryMostMs: 60_000,
  /** How often to check whether relays are needed. Connection events also trigger the check. */
  relaysPollMs: 5_000,
  /** A circuit of strangers ends after this. go-libp2p's and js-libp2p's figure. */
  strangerCircuitMs: 120_000,
  /** How often a peer checks its former addresses for a running copy of its home directory. */
  copyCheckEveryMs: 600_000,
  /** How long to wait for a dialed copy of this peer to read our identity and close the connection. */
  copyHangsUpMs: 2_000,
} as const
