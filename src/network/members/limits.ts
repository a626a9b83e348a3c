// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.
//
// A "claim" is a member's signed description of itself. A "probe" checks whether a member answers. One that does not
// is under "suspicion", and is declared dead unless it refutes that in time. The "lag" of a process is how late its
// timers or answers have recently been. SWIM and Lifeguard are the published algorithms that the failure detector
// follows.

import { KiB, MiB } from '../../base/quantities.ts'
import { limits } from '../../core/limits.ts'

export const memberLimits = {
  /**
   * A peer that finds an unknown claim signed with its own key replaces ("outbids") it with a newer one. After this
   * many, it concludes that another machine runs with its identity.
   */
  outbidsMax: 3,
  /** The most addresses in a member's claim: enough for a few on each of its networks. */
  claimAddressesMax: 8,
  /**
   * The maximum size of a signed claim. It fits `claimAddressesMax` addresses of maximum length, and the other fields.
   */
  claimBytesMax: 4 * KiB,
  /** Member list entries sent in one exchange, well below the size limit of a call. The rest follow in the next one. */
  exchangeBytesMax: 1 * MiB,
  /**
   * The most bytes of claims attached to a request about records when the two peers disagree about the members. This
   * leaves room for the request itself within the size limit of a call.
   */
  claimBytesPerRequest: 512 * KiB,
  /**
   * With up to this many other members, each member connects to all of them. More would be wasteful: every connection
   * costs memory and pings, a peer accepts only 300, gossip needs only a dozen, and a DHT only a few tens.
   */
  meshFullMax: 32,
  /**
   * In a larger cluster, the members are arranged in this many differently ordered circles (see mesh.ts). Each member
   * connects to its two neighbours in every circle, which gives as many connections as `meshFullMax`.
   */
  meshCircles: 16,
  /**
   * Members probed per period. In a cluster of five, each member is usually probed every second. The load on a peer
   * does not grow with the cluster.
   */
  probesPerPeriod: 3,
  /** The most probes under way, including those delayed by a slow network and those triggered by lost connections. */
  probesInFlightMax: 32,
  /** Members asked to probe a silent member indirectly: SWIM's k. */
  probeHelpers: 3,
  /** Concurrent indirect probes that this peer runs for other members. */
  probesForOthersMax: 32,
  /** The most confirmations by other members that shorten a suspicion's timeout: Lifeguard's K. */
  confirmationsMax: 3,
  /** The maximum of the health multiplier, by which an unhealthy peer lengthens its probe periods: Lifeguard's S. */
  healthWorst: 8,
  /** Each phase of a probe is extended by this many times the lag, because several messages queue at both ends. */
  lagsPerProbe: 4,
  /**
   * A suspicion is extended by this many times the lag, because refuting it takes two broadcasts, a durable write, and
   * perhaps a new connection.
   */
  lagsPerSuspicion: 16,
  /**
   * This many joins within `massJoinWithinMs` count as a mass join, which can overload a weak machine. The first
   * machines of a household are fewer.
   */
  massJoinMin: 5,
  /**
   * The background workers of an overloaded peer pause for this many times the lag between two steps. Even without a
   * pause, the overload delays each step by one lag.
   */
  lagsPerRest: 2,
  /**
   * If more live neighbours than this are unconnected, an overloaded peer postpones other work to connect to them.
   * Node.js accepts only one socket in each turn of its event loop, so with long turns handshakes time out unanswered.
   */
  unconnectedMax: 3,
  /** The most bytes of updates ("rumours") attached to one probe, so that the framed message fits in one packet. */
  rumourBytesMax: 1_200,
  /**
   * Updates queued for piggybacking; the most often sent are evicted first. Probes can spread this many in a minute or
   * two. Larger bursts, as when a whole cluster starts, spread better by gossip and reconciliation.
   */
  rumoursMax: 128,
  /** How often an update is sent, for each doubling of the number of members: SWIM's lambda. */
  rumourRounds: 3,
  /**
   * The bytes of membership proofs in a handshake's first proof field. The version of December 2026 accepts only two
   * proofs there, so further ones are sent in a separate field.
   */
  proofsBytesFirst: 2 * limits.proofBytes,
} as const

export const memberTimes = {
  /** How often an idle peer probes members. A silent member is still noticed well within two minutes. */
  idleProbeMs: 30_000,
  /** The probe period of an active peer. */
  probeEveryMs: 1_000,
  /** How long a member has to answer a direct probe before helpers are asked. */
  probeDirectMs: 600,
  /** How long helpers have to complete an indirect probe. */
  probeIndirectMs: 600,
  /** Extra time for a probe without a connection: for the dial and both handshakes over a slow link. */
  probeDialMs: 2_000,
  /** A timer that fires this late means that this process is busy, and answers may be queued unread. */
  timerLateMs: 100,
  /**
   * Two delays within this time are a sign of overload. It spans several probes: in a cluster of 32, a peer probes each
   * member every 11 s.
   */
  lagRepeatsWithinMs: 30_000,
  /** The estimate of a lag halves in this time, so it is gone about a minute after an overload has ended. */
  lagHalfLifeMs: 15_000,
  /** The highest estimate of a lag. However slow a peer is, it notices a dead member within a few minutes. */
  lagMostMs: 5_000,
  /** The window in which `massJoinMin` applies. */
  massJoinWithinMs: 10_000,
  /** A member that answers this soon after it was declared dead, and has refused no connection, was only slow. */
  falseAlarmWithinMs: 10_000,
  /** The lag that is assumed after a mass join or such a false alarm. It decays, and has no effect after 24 s. */
  assumedLagMs: 1_800,
  /**
   * A peer with a greater lag counts as overloaded, and its background work pauses between steps. A single busy worker
   * causes less lag than this.
   */
  overloadedFromMs: 400,
  /** The longest such pause. It must be less than `times.sleptMs`, or workers would conclude that the machine slept. */
  restMostMs: 20_000,
  /** Time to refute a fully confirmed suspicion. Including the probes before it, detection takes less than 5 s. */
  suspicionMinMs: 2_400,
  /** Time to refute a suspicion that no other member confirms. */
  suspicionMostMs: 7_200,
  /**
   * After this machine wakes from sleep, it suspects no member until it has reconnected or this time has passed. Dead
   * connections are noticed after `networkTimes.pingMs`.
   */
  suspicionAfterSleepMs: 35_000,
  /** How often a member compares its member list with another's. Equal lists cost one hash. */
  reconcileEveryMs: 30_000,
  /** How often a member checks its own addresses, and signs a new claim if they have changed. */
  addressesPollMs: 10_000,
  /** The window in which `outbidsMax` applies. The warning about a stopped duplicate expires after twice this time. */
  outbidWithinMs: 300_000,
  /** The minimum interval between refutations of suspicions, since each costs a durable write. */
  refuteEveryMs: 250,
  /** How long this peer waits for other members to receive a change, such as its leaving. */
  leaveNoticeMs: 2_000,
} as const
