// Every timeout, interval and backoff, in milliseconds, with its reason. A duration written elsewhere in the code is a defect.
// Sizes and counts are in limits.ts.

export const times = {
  /** A part of a peer is idle after this long without an event. By then the polls that run once a minute have followed the last one. */
  idleAfterMs: 75_000,
  /** An idle peer runs its checks and bookkeeping together this often, so that disks can sleep. At most `proofEveryMs`. */
  batchEveryMs: 6 * 3_600_000,
  /** A batch ends the idle time for this long. Checks that have begun run to their end. */
  batchActiveMs: 15_000,
  /** Timers stand still while a machine sleeps. It notices within this time that it has slept. */
  sleepCheckMs: 5_000,
  /** How often an idle peer looks at its connections and mounts. Less than `sleptMs`. */
  idleLookMs: 10_000,
  /** By then the workers that shared a wake-up have read what they need from the catalog. */
  idleReaderMs: 200,
  /** How often it probes members: a silent one is noticed well within two minutes. */
  idleProbeMs: 30_000,
  /** How often it looks for deadlines, and compares its records with a member. */
  idlePollMs: 60_000,
  /** How often it asks the local network for peers. A newcomer asks at once. */
  idleDiscoveryMs: 300_000,
  /** What was compared with its hash is not hashed again for so long where its bytes are only passed on. */
  hashedForMs: 60_000,
  /** Two changes of a file that are further apart have different times on every file system; FAT counts in two seconds. */
  fileTimeMs: 3_000,
  /** A start is over by then, and what asks routers for a port can be loaded without delaying it. */
  portMappingAfterMs: 2_000,
  /** Opening a connection, all addresses tried. */
  dialMs: 15_000,
  /** Opening a connection at one of its addresses: five round trips of a bad mobile link. */
  dialAddressMs: 4_000,
  /** Before a hole is punched, a plain dial has this long: three round trips of a bad mobile link. */
  punchPlainMs: 3_000,
  /** Agreeing about a hole over a relay must be done by then. */
  punchTalkMs: 10_000,
  /** A try: the system sends again after 1 and 3 s what came too early for the other side's NAT. */
  punchDialMs: 5_000,
  /** A dial through a hole goes on for so long, from try to try: the system sends again after 7 and 15 s, too. */
  punchHoldMs: 18_000,
  /** First wait after the other side refused: its peer has not begun to dial yet. Doubled each time. */
  punchRefusedMs: 50,
  /** Wait before a hole that could not be punched is tried again; doubled each time. */
  punchRetryFirstMs: 20_000,
  /** Longest such wait: a laptop may have gone to another network. */
  punchRetryMostMs: 3_600_000,
  /** Within this time a peer may ask for a few holes only. */
  punchAnswersWithinMs: 60_000,
  /** A relayed connection ends this long after there is a direct one: what is short may end over it. */
  relayedGraceMs: 5_000,
  /** A request to a peer without any progress. */
  stallMs: 15_000,
  /** Who has not begun to answer its first question by then, or is still being dialed, keeps no other from being tried. */
  firstAnswerMs: 1_000,
  /** The same for one that has brought something: on a busy line of our own it may only wait for its turn. */
  nextAnswerMs: 5_000,
  /** While no byte comes from anybody, twice as many suppliers are asked for the same block after each such time. */
  askMoreMs: 500,
  /** While nothing comes at all, idle suppliers may take over blocks from one more of the others after each such time. */
  takeOverMs: 2_500,
  /** People's fetches to which nothing has come for so long do not hold up those in the background. */
  foregroundQuietMs: 1_000,
  /** Asking a connected peer whether it has a block. */
  askMs: 5_000,
  /** Looking up providers before a fetch gives up for lack of any. */
  lookUpMs: 30_000,
  /**
   * Hubs are asked this much later than members, connected peers and the DHT, unless those end with nothing before: of what
   * the cluster finds by itself and fetches in a moment, no hub needs to hear.
   */
  hubHeadStartMs: 300,
  /** A hub must have answered by then: its own search ends before. */
  hubMs: 10_000,
  /** A hub that failed is left alone for so long, so that a dead one does not hold up every search. */
  hubRestMs: 15_000,
  /** A search that a hub runs for a light client ends by then. */
  routingMs: 8_000,
  /** A request to a hub must have come whole by then, and a client that takes nothing is dropped after it. */
  routingIdleMs: 15_000,
  /** How long an answer of the index may be kept: one with results, */
  routingFreshMs: 300_000,
  /** and an empty one. Both are the specification's suggestion. */
  routingEmptyFreshMs: 15_000,
  /** How long an IPNS record that the index gave may be kept: what its specification says for one that does not say. */
  ipnsFreshMs: 60_000,
  /** When nothing has come for so long, a gateway says that nobody has it, before its readers give up. */
  gatewayPatienceMs: 20_000,
  /** A gateway has the first byte of an answer by then, or says that it found nothing in time. */
  gatewayMs: 30_000,
  /** A connection to a gateway on which nothing moves is dropped; after twice this time, if a reader takes nothing. */
  gatewayIdleMs: 60_000,
  /** What the name or folder of a link holds is believed for so long: a page with a hundred pictures asks once. */
  linkFreshMs: 5_000,
  /** A link opens within this where it does at all: one that a firewall swallows has no answer. */
  linkTryMs: 3_000,
  /** A member that was asked to try links has answered by then. */
  linkAskMs: 5_000,
  /** Who can open links is believed for so long after it was tried. */
  linkTriedMs: 60_000,
  /** After this a client may try as many passwords for a link again. */
  linkGuessesMs: 900_000,
  /** What the name or folder of a link holds is brought to the machine of the link this often, for the time when others are away. */
  linksFollowEveryMs: 600_000,
  /** How long an old answer is better than none: the life of a provider record. */
  routingStaleMs: 48 * 3_600_000,
  /** Announced again after this long: half of the 48 h that a provider record lives, less some slack for a machine that sleeps at night. */
  announceEveryMs: 22 * 3_600_000,
  /** Later than this, `doctor` warns: by then half of the time is gone in which records of the last announcement still live. */
  announceLateMs: 13 * 3_600_000,
  /** A new root is announced by itself by then; after that it is due with the others of its region. */
  newRootMs: 30_000,
  /** First wait before a root that too few servers took is announced again; doubled each time. */
  announceRetryFirstMs: 30_000,
  /** Longest wait before it is announced again. */
  announceRetryMostMs: 3_600_000,
  /** Telling one server of a region's roots, a slow line included. */
  announceServerMs: 90_000,
  /** The servers of a region are believed for this long: a long list of roots is announced with one exploration. */
  regionFreshMs: 600_000,
  /** How often we look whether a server of the DHT has appeared, while something waits to be announced. */
  serversPollMs: 500,
  /** Longest wait of the announcer: wall time may jump, and timers stand still while a machine sleeps. */
  announcePollMs: 60_000,
  /** Asking a server of the DHT for a value, or to keep one, a dial included: one that is gone must not hold up the rest. */
  dhtValueMs: 5_000,
  /** An IPNS record is signed and published again after this long, or a third of its life. Kubo's figure. */
  ipnsEveryMs: 4 * 3_600_000,
  /** How long an IPNS record is valid unless its publisher says otherwise: as long as servers of the DHT keep it. */
  ipnsLifetimeMs: 48 * 3_600_000,
  /** The shortest it may be, since clocks differ, and the longest, which the specification's test records have. */
  ipnsLifetimeMinMs: 60_000,
  ipnsLifetimeMostMs: 100 * 365 * 24 * 3_600_000,
  /** How long readers may go without asking for a newer IPNS record. The specification's suggestion. */
  ipnsTtlMs: 300_000,
  /** A server that answers mentioned so lately is not considered anew: many lookups, and soon enough for one that is back. */
  dhtMentionMs: 30_000,
  /** How often it is seen whether a server of the DHT is known at last. */
  neighboursFirstMs: 1_000,
  /** Until the neighbours are looked up again: those who started together have found their places. */
  neighboursSecondMs: 15_000,
  /** kad-dht looks them up so often, from then on. */
  neighboursRefreshMs: 300_000,
  /** First wait before a lost peer is dialed again; doubled each time. */
  redialFirstMs: 1_000,
  /** How often the local network is asked for peers. */
  mdnsEveryMs: 10_000,
  /** Longest wait before a lost peer is dialed again: a machine that comes back is met within a minute. */
  redialMostMs: 60_000,
  /** What libp2p writes is made durable together after this long; a crash loses no more. */
  datastoreDelayMs: 1_000,
  /** A connection that does not answer a ping for this long is dead. A busy machine may take some seconds. */
  pingMs: 20_000,
  /** How often one is pinged. */
  pingEveryMs: 30_000,
  /** So is one to a relay that this peer is reached through, which then has to answer by then: another is found in 15 s. */
  pingVitalEveryMs: 4_000,
  pingVitalMs: 8_000,
  /** How often it is looked at which connections are to be pinged: a new one is at once. */
  pingLookMs: 1_000,
  /** A connection may be closed that nothing has gone over for so long: what needed it once may soon need it again. */
  connectionIdleMs: 30_000,
  /** How often it is looked at which are idle. */
  connectionsLookMs: 5_000,
  /** A connection must have finished its handshake by then. */
  handshakeMs: 8_000,
  /** A peer must have said by then what it speaks, and have heard what we do. Nobody repeats that, and a busy machine takes some seconds. */
  identifyMs: 20_000,
  /** A connection whose other side has not done so this much later is closed. */
  identifySlackMs: 5_000,
  /** Trying some addresses for a peer: one that answers nothing takes as long as a dial may. */
  dialBackMs: 8_000,
  /** Until a peer that had no time for it is asked again: until then nobody may know that this one needs a relay. */
  dialBackBusyMs: 15_000,
  /** After a connection has closed, its streams have too. */
  gossipMendMs: 200,
  /** The specification's figure, which gossipsub's defaults assume. */
  gossipHeartbeatMs: 1_000,
  /** How often a peer has others try whether it can be dialed, */
  reachEveryMs: 600_000,
  /** and how often while it cannot: somebody may have opened a port. */
  reachRetryMs: 120_000,
  /** Before that, a first time that it could not is held against a second one; the wait is doubled each time. */
  reachRetryFirstMs: 15_000,
  /** What has changed for others meanwhile is looked at after so long at the earliest. */
  reachLookMs: 500,
  /** The same once enough others have answered: somebody from elsewhere may have come. */
  reachLookAgainMs: 2_000,
  /** An address that has failed is tried after all others for so long; doubled each time. */
  failedAddressFirstMs: 60_000,
  failedAddressMostMs: 3_600_000,
  /** For how long the networks of this machine are believed to be the same. */
  interfacesMs: 10_000,
  /** A relay must have answered by then, or brought the two together. */
  circuitMs: 8_000,
  /** How long a place at a relay lasts unless it is renewed. The specification's figure. */
  reservationMs: 3_600_000,
  /** The longest that one is believed to last, whatever the relay says, */
  reservationMostMs: 2 * 3_600_000,
  /** and the shortest that is taken: everybody is told of each that comes and goes. */
  reservationLeastMs: 60_000,
  /** First wait before a relay that refused or failed is asked again; doubled each time. */
  relayRetryFirstMs: 2_000,
  /** Whoever has no other relay is reached by nobody meanwhile, and asking costs little. */
  relayRetryMostMs: 60_000,
  /** How often it is looked at whether relays are wanted, though connections that come and go wake that. */
  relaysPollMs: 5_000,
  /** A circuit of strangers ends after this. go-libp2p's and js-libp2p's figure. */
  strangerCircuitMs: 120_000,
  /** A request to a member must be answered by then, unless its caller says otherwise. */
  callMs: 5_000,
  /** A connected peer must have proven by then that it is a member, or its streams are dropped. */
  proofMs: 5_000,
  /** How often a stream that waits for the proof of its peer looks: some round trips of a local network. */
  proofPollMs: 20,
  /** A member probes some others once in this time. */
  probeEveryMs: 1_000,
  /** A member has this long to answer a probe before others are asked to try it, */
  probeDirectMs: 600,
  /** and they have this long. */
  probeIndirectMs: 600,
  /** What a probe gets on top when there is no connection: a dial, a handshake and a greeting over a slow line. */
  probeDialMs: 2_000,
  /** A timer that fires this late means that we are busy ourselves; the answers may wait behind it. */
  timerLateMs: 100,
  /** After a suspicion that many share, a member has this long to object: with the probes before it stays below 5 s. */
  suspicionMinMs: 2_400,
  /** The same when nobody shares it. */
  suspicionMostMs: 7_200,
  /** A timer that fires this late means that the machine was asleep. */
  sleptMs: 30_000,
  /** A wall clock that differs from the count of passed time by more than this has jumped. It is checked as often. */
  clockDriftMs: 60_000,
  /** A clock that shows an earlier date than this at the first start is certainly behind. */
  clockEarliestMs: Date.UTC(2020, 0, 1),
  /** Clocks whose measures of a gap differ by no more than this confirm it. */
  clocksAgreeMs: 300_000,
  /** The count of passed time is stored, and the other clocks are read, this often. */
  clockStoredEveryMs: 3_600_000,
  /** A member that is here and did not tell its time is asked again after this. */
  clockAskAgainMs: 5_000,
  /** A reading of the free disk space is trusted for this long, while it leaves plenty. */
  spaceKnownMs: 1_000,
  /** How often a folder that is lean for lack of space looks whether it fits again. */
  spaceAgainMs: 600_000,
  /** After sleep nobody is suspected for so long: connections that died meanwhile are noticed after `pingMs`. */
  suspicionAfterSleepMs: 35_000,
  /** How often a member compares what it knows with another: equal books cost one hash. */
  reconcileEveryMs: 30_000,
  /** How often a member looks whether its own addresses have changed, and claims them anew at most. */
  addressesPollMs: 10_000,
  /** Within this time a peer outbids a copy of itself a few times only; a twin that was stopped is forgotten after twice as long. */
  outbidWithinMs: 300_000,
  /** How often a peer looks whether a copy of its home runs where it was before, */
  copyLookEveryMs: 600_000,
  /** and how often once it has met one: people want to see that it is gone. */
  copyMetEveryMs: 60_000,
  /** A copy that is called reads who calls, and hangs up, within this. */
  copyHangsUpMs: 2_000,
  /** A member refutes doubts at most this often: each time costs a durable write. */
  refuteEveryMs: 250,
  /** Telling others that this peer leaves takes no longer, even if they do not answer. */
  leaveNoticeMs: 2_000,
  /** A peer that could not go online again after it joined or left a cluster tries so often. */
  onlineRetryMs: 1_000,
  /** How long a replaced secret still connects members that were asleep when it was. */
  rotationOverlapMs: 7 * 24 * 3_600_000,
  /** The same when somebody was shut out: just long enough to hand the new one to all who are there. */
  rotationHandMs: 60_000,
  /** How often members that came back are offered the secret that they missed. */
  rotationOfferMs: 10_000,
  /** A member that is asked how many bytes it holds must answer by then: `potluck members` waits for it. */
  usedBytesMs: 1_000,
  /** Wait before the names of machines are read again while one is missing; doubled each time, */
  machineNamesFirstMs: 2_000,
  /** up to this, which is also how often they are read while all is well. */
  machineNamesMostMs: 3_600_000,
  /** How long a command waits for a member's list of members, */
  catchUpMs: 5_000,
  /** and for the name of a member that is present and has not published one yet. */
  machineNameWaitMs: 20_000,
  /** Whoever joins waits for so long to hear whether it is a member. */
  welcomeMs: 5_000,
  /** How often a peer that leaves looks whether all is handed off. */
  drainPollMs: 200,
  /** How often waiting calls on records are looked at. */
  recordTickMs: 50,
  /** An owner that has not answered by then is not waited for alone: another is asked, or a stand-in. */
  recordHedgeMs: 300,
  /** A call that takes what it can get stops waiting for the rest after this. */
  recordSettleMs: 1_000,
  /** A call on records that wants a number of answers waits this long. */
  recordMs: 5_000,
  /** An owner must have issued a write by then, or the next is asked: one durable write, and a slow line. */
  recordIssueMs: 2_000,
  /** How often hints are looked through for members that are back. */
  hintsPollMs: 1_000,
  /** Mean time between two comparisons with another owner: each costs one small question when nothing differs. */
  antiEntropyEveryMs: 10_000,
  /** Time between two comparisons of a new store, which does not answer strict calls before it has made them all. */
  fillEveryMs: 200,
  /** Wait before a partition is offered again to owners that were not there, and before others are asked again. */
  handOffRetryMs: 1_000,
  /** How often the ring is looked at, though changes wake the hand-off. */
  handOffPollMs: 30_000,
  /** The copies of a machine that sleeps are not rebuilt for so long, by default: a holiday. */
  sleepGraceMs: 14 * 24 * 3_600_000,
  /** A removed key is remembered for so long, and until every owner has confirmed it. */
  removalsKeptMs: 30 * 24 * 3_600_000,
  /** Away for longer, a peer may hold what was removed and forgotten: two days less than removals are kept, for bad clocks. */
  absenceMs: 28 * 24 * 3_600_000,
  /** How often it is written down that this peer is not away. */
  presenceEveryMs: 3_600_000,
  /** How often removed keys are looked through. */
  removalsEveryMs: 3_600_000,
  /** Between two messages with news of writes: a little under the second within which everybody shall have heard. */
  recordNewsEveryMs: 800,
  /** Longest wait after the first ballot that was outbid; grows with each. */
  recordBallotWaitMs: 50,
  /** Wait after the first failure to fetch what this peer shall hold; doubled each time. */
  holdRetryFirstMs: 5_000,
  /** Longest such wait: whoever has it may be back. */
  holdRetryMostMs: 300_000,
  /** How long a pin waits for room that fetches or garbage collection may give back, and how often it looks. */
  roomWaitMs: 60_000,
  roomRetryMs: 5_000,
  /** A member that says it is full has this long to find out that much of a pin is there already. */
  roomLookMs: 5_000,
  /** A wait for copies stops counting on failing holders when no byte has moved for so long: by then they have tried three times. */
  waitFailingMs: 120_000,
  /** The queue of pins to fetch is sorted this often at most: there may be very many. */
  holdQueueMs: 1_000,
  /** How often the free space is read while copies wait for a full disk. */
  fullDiskLookMs: 3_000,
  /** How often a holder looks for work, though work wakes it. */
  holdPollMs: 60_000,
  /** How often a driver asks about pins with missing or superfluous copies; doubled while nothing changes. */
  pinsUnsettledMs: 2_000,
  /** Longest such interval. */
  pinsUnsettledMostMs: 60_000,
  /** How often members are counted, though changes wake the driver: the grace time ends without any. */
  pinsPollMs: 10_000,
  /** For so long after its start, a peer counts only members that it has met: by then it suspects those that are not there. */
  membersSeenMs: 20_000,
  /** A holder that said it has everything is asked again after this. */
  pinsConfirmedMs: 3_600_000,
  /** A member that has been away, or alive without answering about pins, for so long gets no new ones. */
  pinsUnresponsiveMs: 30_000,
  /** A member without room, or that could not fetch, is asked again after this. */
  holderRetryMs: 600_000,
  /** How often the copies here are compared with the cluster's pins, though messages trigger that too. */
  pinsReconcileEveryMs: 600_000,
  /** Wait between the loss of a block and the check of all that is held: by then the blocks that go with it are gone too. */
  recheckAfterMs: 10_000,
  /** Content that was just read whole is not read again before this, even if an audit failed. */
  rereadLeastMs: 600_000,
  /** A peer that keeps its copy until others prove theirs asks again after this: by then one that lost it is fetching. */
  proofRetryMs: 60_000,
  /** Mean time between two rounds of audits. */
  auditEveryMs: 60_000,
  /** Between the rounds of a batch: 100,000 pins take half an hour, and leave room for other work. */
  auditBatchPauseMs: 250,
  /** How long a command that pins something where there is little room waits for members to say that there is none. */
  noRoomAnswerMs: 1_500,
  /** How long a member may take to say which of its pins wait for copies. */
  waitingAskedMs: 3_000,
  /** A failed audit is repeated after this: by then an honest holder knows and says that something is missing. */
  auditRetryMs: 10_000,
  /** Every copy is audited once in this time, however many there are. */
  proofEveryMs: 6 * 3_600_000,
  /** A copy without a successful audit for so long counts as missing, like one on a machine that is away. */
  proofCountsMs: 12 * 3_600_000,
  /** A driver that has not run for so long was asleep: a busy machine takes some minutes at most. */
  driverSleptMs: 600_000,
  /** Fetching a block to audit others with: one of the largest over a bad line. */
  auditBlockMs: 60_000,
  /** A holder that says it is fetching and makes no progress for so long is replaced, like one that is away. */
  holdStuckMs: 12 * 3_600_000,
  /** How often a command that waits for copies asks how far they are. */
  pinWaitMs: 500,
  /** How often the room left in the store and on the disk is checked. */
  collectPollMs: 60_000,
  /** After pins of the cluster were removed their blocks go together, and a pin that is added again in time costs nothing. */
  collectSoonMs: 15_000,
  /** Least time between two collections for lack of room: each reads the nodes of all pins. */
  collectEveryMs: 3 * 60_000,
  /** Longest wait for the next collection when they bring little. */
  collectMostMs: 12 * 3_600_000,
  /** How often some block files, and the home itself, are checked for existence: an emptied folder is noticed within this. */
  filesLookMs: 30_000,
  /** Each file is checked once in this time, though never more than `limits.filesLookedForMost` in one go. */
  filesCycleMs: 24 * 3_600_000,
  /** Every block is read again once in this time: what Btrfs and ZFS advise. */
  scrubCycleMs: 30 * 24 * 3_600_000,
  /** How often a scrub checks whether blocks are due: wall time may jump, and timers stand still while a machine sleeps. */
  scrubPollMs: 3_600_000,
  /** How often a scrub saves its position: after a crash it repeats this much reading. */
  scrubSaveMs: 60_000,
  /** Times of a folder's changes may contradict each other by this much before a clock counts as wrong. */
  folderClockSlackMs: 3_600_000,
  /** Versions of a folder's files are kept for so long after they were replaced, unless somebody says otherwise. */
  folderKeepMs: 30 * 24 * 3_600_000,
  /** A retention period shorter than this deletes nothing for this long after it is set: time to correct `90` to `90d`. */
  folderRetentionGraceMs: 3_600_000,
  /** Versions that are too old go once in this time. */
  folderForgetEveryMs: 24 * 3_600_000,
  /** How often members are told to keep the present state of a folder that changes: each time they compare all of its map. */
  folderCopiesEveryMs: 30_000,
  /** A machine that has a folder open is no copy any more after it has been away for so long: a laptop sleeps over the weekend. */
  folderAwayMs: 4 * 24 * 3_600_000,
  /** What is new waits for it no longer than this, if another member can keep a copy. */
  folderLateMs: 600_000,
  /** How often it is looked at whether what is kept of closed folders may go. */
  folderLeftEveryMs: 3_600_000,
  /** A folder is looked through this often where the system does not tell what changes, */
  folderScanMs: 2_000,
  /** and this often where it does: it may lose count. */
  folderScanWatchedMs: 30_000,
  /** In a folder of up to `promptFilesMax` files a scan finds a change within this time, which leaves a margin to a minute. */
  folderPromptMs: 50_000,
  /** The shortest pause between two slices of rehashing. */
  folderRehashMs: 600_000,
  /** A slice ends with the first file that is finished after this time. */
  folderRehashSliceMs: 72_000,
  /** How long a vanished file is remembered as the possible origin of a new one. */
  folderOriginsMs: 60_000,
  /** The longest wait before asking again whether a file is still in use. Each question reads all of /proc. */
  folderInUseMs: 10_000,
  /** Where the system could not tell it is asked to again after this. */
  folderWatchAgainMs: 600_000,
  /** Whether the folder itself is there is looked at this often. */
  folderRootMs: 10_000,
  /** What other machines say of a folder is asked anew this often: news may have been missed. */
  folderHeadsEveryMs: 60_000,
  /** A state that another machine has told of already is told after so long: several that follow each other are told once. */
  folderEchoMs: 1_000,
  /** What could not be taken in, or told, is tried again after this. */
  folderAgainMs: 5_000,
  /** A newly opened folder counts as empty if no machine has announced a state within this time. */
  folderFirstStateMs: 1_500,
  /** A newly opened folder shows as paused if an announced state has not arrived within this time. */
  folderArrivalMs: 15_000,
  /** Connections for a folder's content stay open for so long after the last file. */
  folderSessionMs: 5_000,
  /** A file is taken into a folder once nobody has written to it for so long: longer than any disk's clock takes for a tick. */
  folderQuietMs: 50,
  /** While many files come, those of so long take their places together, */
  folderGatherMs: 20,
  /** For so long at most the versions of a folder wait while its files are fetched: the disk may be stuck, or never at rest. */
  folderDiskFirstMs: 60_000,
  /** How often they look whether it is their turn. */
  folderDiskLookMs: 100,
  /** and what is heard of them on the disk is looked at after this. */
  folderHearLaterMs: 1_000,
  /** The thread for many small files ends when there have been none for so long: it takes some megabytes. */
  fileThreadMs: 60_000,
  /** One that is still being written is looked at again after this. */
  folderBusyMs: 600,
  /** A file that grows again within this time is being written, until it has not for as long. People do not save so fast. */
  folderRestMs: 500,
  /** For so long at most such a file waits. */
  folderGrowingMs: 60_000,
  /** By then systems have written to the disk what programs wrote to their files. */
  folderWrittenBackMs: 600_000,
  /** Programs that had a file open when others replaced it may write to it for so long. */
  folderLateWriteMs: 600_000,
  /** What others replaced is kept by itself no longer than this; its bytes are in the store, as a version. */
  folderReplacedMs: 7 * 24 * 3_600_000,
  /** What could not be written out is tried again after this; twice as long after each further time, */
  folderRetryFirstMs: 2_000,
  /** up to this. */
  folderRetryMostMs: 600_000,
  /** How often it is noted where pieces of a file lie while it is written. */
  piecesNotedMs: 1_000,
  /** How often files with such pieces are looked after. */
  piecesTidyMs: 3_600_000,
  /** What was unpinned, or has ended by itself, can be restored for so long: people notice a mistake within a week. */
  trashMs: 7 * 24 * 3_600_000,
  /** A running peer answers its own commands within this, also on a machine that has much else to do. */
  apiAnswerMs: 30_000,
  /** `service install` waits this long for the peer before it says that the peer does not answer yet. */
  serviceStartMs: 5_000,
  /** A clean stop must end within this. */
  stopMs: 5_000,

  /** Between two messages of progress over the API: ten a second look smooth. */
  progressMs: 100,
  /** How often a peer looks, while somebody watches, how fast content moves, */
  trafficLookMs: 1_000,
  /** how its folders do, */
  foldersLookMs: 2_000,
  /** and how it is and who is there, which it asks others. */
  peerLookMs: 5_000,
  /** A link to the page that nobody has opened ends after this: it may stand in a log. */
  pageLinkMs: 3_600_000,
  /** After this a browser has to be let in anew. */
  pageSessionMs: 90 * 24 * 3_600_000,
  /** How often a peer notes who of the others is there; one is away, or back, when two looks in a row find it so. */
  overviewLookMs: 30_000,
  /** Changes of one machine in a folder with less than this between them are told as one. */
  activityPauseMs: 600_000,
} as const
