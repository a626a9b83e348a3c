// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.
// A pin's *coordinator* chooses its *holders*, which keep its copies (*replicas*), and *audits* them by asking for a
// proof of a random block. A pin or copy is *dormant* while it needs no work and is not kept in memory.

import { MiB } from '../../base/quantities.ts'

export const pinLimits = {
  /** Entries in the cache of CIDs that have been validated in pin records: under 1 MB. */
  cidsKnown: 1_024,
  /** Entries in the cache of parsed kinds of pins (summary.ts). 32 members can form 4,960 sets of three holders. */
  kindsKnown: 8_192,
  /** Dormant pins that a coordinator audits in each batch, and in each round. */
  dormantPerBatch: 256,
  dormantPerRound: 4,
  /** A pass over dormant pins or copies pauses while this many of them are being worked on. */
  workingMax: 2_048,
  /** A larger copy is never dormant, since it may have to be divided into groups. */
  dormantBytesMax: 64 * MiB,

  /** Pin requests in one record. Pinning the same content again can add one. */
  requestsMax: 64,
  /** Ended requests that a pin keeps as tombstones, so that a coordinator's late write does not revive them. */
  endedRequestsMax: 128,
  /** Maximum length of a pin request's ID: random text, with an optional tag and trash counter. */
  requestIdCharactersMax: 32,
  /** Pins that a search by label returns. */
  labelMatchesMax: 8,
  /** Members that a hold request lists as sources: as many as one fetch uses. */
  sourcesMax: 8,
  /** Pins in one message: about 200 KB with their records, far below `limits.callBytesMax`. */
  perMessage: 256,
  /**
   * Bytes of pin records in one message: half of `limits.callBytesMax`, leaving room for one more of the largest size.
   */
  bytesPerMessage: 1 * MiB,
  /** Blocks in one audit request. Also the minimum number of locally stored pins per audit round, if enough are due. */
  audited: 16,
  /** Blocks that `risk` spreads over the pins or groups that it audits together: seconds of reading. Each gets one. */
  freshProofBlocks: 512,
  /** To find the CIDs of that sample, one inner block may be fetched for this many of them. */
  freshProofBlocksPerRead: 16,
  /** On its way down to a random block, an audit always follows this many links, if it can. No file is that deep. */
  descentDepth: 16,
  /**
   * Consecutive failed audits before a holder is replaced. Also the number of unanswered audits after which silence
   * counts as a failure.
   */
  auditsFailedMax: 3,
  /** Under-replicated pins that a coordinator examines to find the main reasons (up to `reasonsListed`). */
  sampledForReasons: 2_000,
  /** Pins without a reachable copy for which `status` lists the lost files. */
  namedDown: 8,
  reasonsListed: 5,
  /** How many members are considered first as holders. They nearly always suffice, and considering 500 is slow. */
  candidatesFirst: 16,
  /** Pins that the reconciler checks against their records, or that a leaving member proves elsewhere, concurrently. */
  writesInFlight: 16,
  /** How many refused pins a holder remembers, so that it need not measure again how much of them it already stores. */
  holdRefusalsMax: 10_000,
  /** Failures in a row after which a holder's backoff grows no more. */
  holdFailuresCounted: 6,
  /** Members whose clocks are read to confirm that time has passed. */
  clocksAsked: 4,
  /** Members whose last clock readings are kept. */
  clocksRemembered: 16,
  /** Clock jumps that are recorded separately. Further jumps are merged, which delays expiry by up to a fifth. */
  clockJumpsRemembered: 64,
} as const

export const pinTimes = {
  /**
   * The wall clock counts as having jumped if it differs from the count of elapsed time by more than this. That is also
   * how often the two are compared.
   */
  clockDriftMs: 60_000,
  /** Time during which this peer was not running counts as elapsed if all clocks agree on it within this margin. */
  clocksAgreeMs: 300_000,
  /** The count of passed time is stored, and the other clocks are read, this often. */
  clockStoredEveryMs: 3_600_000,
  /** Delay before an online member that did not report its time is asked again. */
  clockAskAgainMs: 5_000,
  /** Delay after a holder's first failure to fetch a replica. It doubles with each further failure. */
  holdRetryFirstMs: 5_000,
  /** Longest delay between attempts to fetch a replica: a member that has the content may have returned. */
  holdRetryMostMs: 300_000,
  /** Delay between attempts to reserve space for a replica, while space may still become free. */
  roomRetryMs: 5_000,
  /** How long a wait for copies tolerates full members: one may yet find that it already stores most of the pin. */
  roomCheckMs: 5_000,
  /**
   * A command that waits for copies stops counting on failing holders when no byte has moved for this long. By then
   * they have tried three times.
   */
  waitFailingMs: 120_000,
  /** Minimum interval between sorts of a holder's fetch queue, which may be very long. */
  holdQueueMs: 1_000,
  /** How often a holder polls for work, in addition to being woken by new work. */
  holdPollMs: 60_000,
  /** How often a coordinator asks about pins with missing or superfluous copies; doubled while nothing changes. */
  unsettledMs: 2_000,
  /** The longest interval to which `unsettledMs` grows. */
  unsettledMostMs: 60_000,
  /** How often a coordinator polls the members' presence. No event signals the end of a grace period. */
  pollMs: 10_000,
  /** For this long after starting, a peer counts only members that it has met. By then absent members are suspected. */
  membersSeenMs: 20_000,
  /** A member that has been offline, or has not answered requests about pins, for this long gets no new pins. */
  unresponsiveMs: 30_000,
  /** Delay before a member that had no space for a pin, or failed to fetch it, is asked again. */
  holderRetryMs: 600_000,
  /** The same for a member that did not know yet whether it has space. By then it has collected its garbage. */
  undecidedRetryMs: 30_000,
  /** How often the copies here are compared with the cluster's pins, though messages trigger that too. */
  pinsReconcileEveryMs: 600_000,
  /** Minimum interval between full reads of a replica, even after a failed audit. */
  rereadLeastMs: 600_000,
  /**
   * Delay before a peer that wants to release its copy asks for proofs again. By then a holder that lost its copy is
   * fetching it.
   */
  proofRetryMs: 60_000,
  /** Mean time between two rounds of audits. */
  auditEveryMs: 60_000,
  /**
   * Pause between the audit rounds of a periodic batch: 100,000 pins take half an hour, leaving time for other work.
   */
  auditBatchPauseMs: 250,
  /** When space is short, how long a command that pins content waits for members to report that they are full. */
  noRoomAnswerMs: 1_500,
  /** How long a member may take to say which of its pins wait for copies. */
  waitingAskedMs: 3_000,
  /** Delay before a failed audit is repeated. By then an honest holder has noticed and reported the missing block. */
  auditRetryMs: 10_000,
  /** Audit rounds are sized so that each online copy is audited about once in this time. */
  proofEveryMs: 6 * 3_600_000,
  /** A coordinator that has not run for this long was suspended: load alone delays it by a few minutes at most. */
  coordinatorSleptMs: 600_000,
  /** Timeout for fetching a block to audit holders with: enough for the largest block over a slow link. */
  auditBlockMs: 60_000,
  /** A holder whose fetch makes no progress for this long is replaced. */
  holdStuckMs: 12 * 3_600_000,
  /** The pause between two slices of a pass over dormant pins or copies. */
  slicePauseMs: 5,
  /** A pass that waits for earlier slices continues if they make no progress for this long. */
  slicesStuckMs: 60_000,
  /**
   * Dormant pins that lack copies are retried together. The pause between two attempts is at least this much per pin.
   */
  reviewMsPerPin: 10,
  /** How often the placement of all dormant pins is checked, and all roots are checked for a record. */
  reviewEveryMs: 7 * 24 * 3_600_000,
  /** A clock that shows an earlier date than this at the first start is certainly behind. */
  clockEarliestMs: Date.UTC(2020, 0, 1),
} as const
