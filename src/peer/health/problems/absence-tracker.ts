// Counts how long each other member has been absent, from successive observations that the caller passes in. It reads
// neither the clock nor the network.
//
// An absence counts only while this machine has been awake for a while and is a *witness*: it is in a place from which
// it could reach the member. Otherwise a travelling laptop would report everybody else as absent. Time spent
// elsewhere with no member in reach counts as *isolation* instead.
//
// A *sleeper* is a machine that is expected to be off at times, such as a laptop. Its presence is `sometimes`.
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import {
  type Absence,
  type AbsenceSettings,
  allowedMs,
  isInNetworks,
  lasting,
  mergeAbsence,
  type ReportedAbsence,
  sharedNetworks,
  withRouters,
} from './absence.ts'
import { problemLimits, soon } from './limits.ts'
import { Wakefulness } from './wakefulness.ts'

interface ObservedMember extends Pick<Member, 'peer' | 'liveness' | 'presence' | 'addresses'> {
  /** The member has proven on its current connection that it holds the cluster's secret. */
  isProven: boolean
}

export interface Observation {
  monotonicMs: number
  nowMs: number
  /**
   * The monotonic time at which this observation was due. If it is made much later, this machine is assumed to have
   * slept, unless it is always on.
   */
  dueMs: number
  settings: AbsenceSettings
  others: readonly ObservedMember[]
  networks: readonly string[]
}

/** What an `AbsenceTracker` starts from, and returns as its `state`. */
export interface LookoutState {
  absences: readonly (Absence & { peer: PeerId })[]
  isolatedMs: number
  /** The networks from which this machine last reached other members. */
  networks: readonly string[]
}

/** `gone`: the member's liveness is `dead`, and this machine should be able to reach that member if it were running. */
type Sight = 'here' | 'gone' | 'unknown'

/** What this machine can tell at the time of an observation. */
interface Vantage {
  /** The running time since the previous observation. */
  passedMs: number
  /** The time since the start or the last sleep. */
  awakeMs: number
  /** This machine has been awake for long enough to believe that a member is alive without a proof. */
  trustsLiveness: boolean
  /** The members that are known to be online. */
  here: readonly ObservedMember[]
  /** This machine is always on, or is in its usual network. */
  isHome: boolean
  /** This machine should be able to reach any member that is running. */
  isWitness: boolean
}

/** A lower bound, since the delay follows the alert settings, which may be very short. */
const settleMsMin = 1_000

const isSleeper = ({ presence }: Pick<Member, 'presence'>): boolean => presence === 'sometimes'

function sightOf(member: ObservedMember, settings: AbsenceSettings, vantage: Vantage): Sight {
  if (vantage.here.includes(member)) return 'here'

  const isSettled = vantage.awakeMs >= settleMsFor(member, settings)
  return member.liveness === 'dead' && vantage.isWitness && isSettled ? 'gone' : 'unknown'
}

/** How long this machine must have been awake before it counts a member as gone. */
function settleMsFor({ presence }: Pick<Member, 'presence'>, settings: AbsenceSettings): number {
  const reconnectMs = soon(problemLimits.settleMs, settings)
  // Do not wait longer than the member may be absent.
  const allowedAbsenceMs = Math.max(settleMsMin, allowedMs(presence, settings))
  return Math.min(reconnectMs, allowedAbsenceMs)
}

export class AbsenceTracker {
  /** How long this machine has run outside its usual network without reaching a member. */
  isolatedMs: number
  /** Other members are unreachable, as expected: this machine is a sleeper, or is not in its usual network. */
  isOffline = false
  #absences: Map<PeerId, Absence>
  #networks: readonly string[]
  /** What the last observation said about each member. */
  #sights = new Map<PeerId, Sight>()
  #wasIsolated = false
  #lastObservation: Observation | undefined
  readonly #wakefulness = new Wakefulness()

  constructor({ absences, isolatedMs, networks }: LookoutState) {
    this.#absences = new Map(absences.map(({ peer, ...absence }) => [peer, absence]))
    this.isolatedMs = isolatedMs
    this.#networks = networks
  }

  get state(): LookoutState {
    const absences = Array.from(this.#absences, ([peer, absence]) => ({ peer, ...absence }))
    return { absences, isolatedMs: this.isolatedMs, networks: this.#networks }
  }

  /** A string that changes when a member's `Sight` or the remembered networks change. It is only ever compared. */
  get signature(): string {
    return [...this.#sights, this.#networks].join()
  }

  absenceOf(peer: PeerId): Absence {
    return this.#absences.get(peer) ?? { seenAtMs: undefined, watchedMs: 0 }
  }

  mergeReport(peer: PeerId, reported: ReportedAbsence, nowMs: number): void {
    const sight = this.#sights.get(peer) ?? 'here'
    if (sight === 'here') return

    this.#absences.set(peer, mergeAbsence(this.absenceOf(peer), reported, nowMs))
  }

  /** Records an observation, and returns how long this machine has been running since the previous one. */
  observe(observation: Observation): number {
    const last = this.#lastObservation
    this.#lastObservation = observation

    const passedMs = this.#wakefulness.advance(last, observation)
    const awakeMs = observation.monotonicMs - this.#wakefulness.awakeAtMs
    const trustsLiveness = awakeMs >= problemLimits.assumedAliveMs

    const here = observation.others.filter(
      ({ liveness, isProven }) => liveness === 'alive' && (isProven || trustsLiveness),
    )
    this.#noteNetworks(observation, here)

    const isHome = observation.settings.presence === 'always' || isInNetworks(this.#networks, observation.networks)
    const isWitness = isHome || !here.every(isSleeper)
    const vantage = { passedMs, awakeMs, trustsLiveness, here, isHome, isWitness }

    // This replaces `#sights`, so it must follow `#noteNetworks`, which needs those of the previous observation.
    this.#countAbsences(observation, vantage)
    this.#countIsolation(observation, vantage)
    return passedMs
  }

  #countAbsences({ nowMs, settings, others }: Observation, vantage: Vantage): void {
    const absences = new Map<PeerId, Absence>()
    const sights = new Map<PeerId, Sight>()

    for (const member of others) {
      const { peer } = member
      const sight = sightOf(member, settings, vantage)
      absences.set(peer, this.#nextAbsence(peer, sight, { nowMs, vantage }))
      sights.set(peer, sight)
    }

    this.#absences = absences
    this.#sights = sights
  }

  #nextAbsence(peer: PeerId, sight: Sight, { nowMs, vantage }: { nowMs: number; vantage: Vantage }): Absence {
    const previous = this.absenceOf(peer)
    const previousSight = this.#sights.get(peer)

    // The time between two observations counts only if the member was gone at both.
    const countedMs = previousSight === 'gone' && sight === 'gone' ? vantage.passedMs : 0
    const watchedMs = sight === 'here' ? 0 : previous.watchedMs + countedMs

    if (this.#countsAsSeen(previousSight, sight, vantage)) return { seenAtMs: nowMs, watchedMs }
    if (!previous.seenAtMs) return { seenAtMs: previous.seenAtMs, watchedMs }

    // If the clock was set back, the last sighting must still be at least `watchedMs` in the past.
    const latestPossibleMs = nowMs - watchedMs
    return { seenAtMs: Math.max(0, Math.min(previous.seenAtMs, latestPossibleMs)), watchedMs }
  }

  /** Whether the time of a member's last sighting advances to now. */
  #countsAsSeen(previousSight: Sight | undefined, sight: Sight, { trustsLiveness }: Vantage): boolean {
    if (previousSight !== 'here') return sight === 'here'

    // A member that was here at the previous observation counts as seen until now. That does not hold right after a
    // sleep, when a dead connection still looks open.
    const hasJustWoken = this.#wakefulness.hasSlept && !trustsLiveness
    return !hasJustWoken
  }

  #countIsolation(
    { settings, others }: Observation,
    { passedMs, trustsLiveness, here, isHome, isWitness }: Vantage,
  ): void {
    const isAlone = others.length > 0 && here.length === 0
    const isIsolated = isAlone && !isWitness

    if (!isAlone) this.isolatedMs = 0
    else if (isIsolated && this.#wasIsolated) this.isolatedMs += passedMs
    this.#wasIsolated = isIsolated

    // Besides isolation, three situations explain why members are unreachable: this machine has just woken up in
    // another network, it is a sleeper with nobody in reach, or it misses a member from a place where it cannot judge.
    const hasWokenElsewhere = this.#wakefulness.hasSlept && !trustsLiveness && !isHome
    const isLoneSleeper = isAlone && settings.presence === 'sometimes'
    const isNonSleeperDead = others.some((member) => member.liveness === 'dead' && !isSleeper(member))
    this.isOffline = isIsolated || hasWokenElsewhere || isLoneSleeper || (!isWitness && isNonSleeperDead)
  }

  /** True while the absence of a machine that should be on is being counted. */
  get isWatching(): boolean {
    return !this.#notYetOverdue().every(isSleeper)
  }

  /** The time from the last observation until the next one is needed, if no event comes first. */
  get dueInMs(): number {
    if (!this.#lastObservation) return Number.POSITIVE_INFINITY

    const { monotonicMs, settings, others } = this.#lastObservation
    const awakeMs = monotonicMs - this.#wakefulness.awakeAtMs

    // Observe again when this machine has been awake long enough to judge a member, or when an absence becomes overdue.
    const thresholdsMs = others.map((member) => settleMsFor(member, settings))
    if (others.length > 0) thresholdsMs.push(problemLimits.assumedAliveMs)

    const untilThresholds = thresholdsMs.map((markMs) => markMs - awakeMs).filter((ms) => ms > 0)
    const untilOverdue = this.#notYetOverdue().map(({ leftMs }) => leftMs)
    const intervalMs = this.isWatching ? problemLimits.watchMs : Number.POSITIVE_INFINITY
    return Math.min(...untilThresholds, ...untilOverdue, intervalMs)
  }

  /** The members that are gone but not overdue yet, with the time that they have left. */
  #notYetOverdue(): (Pick<Member, 'presence'> & { leftMs: number })[] {
    if (!this.#lastObservation) return []

    const { others, settings } = this.#lastObservation
    return others
      .filter(({ peer }) => this.#sights.get(peer) === 'gone')
      .map(({ peer, presence }) => ({
        presence,
        leftMs: allowedMs(presence, settings) - this.absenceOf(peer).watchedMs,
      }))
      .filter(({ leftMs }) => leftMs > 0)
  }

  /**
   * Remembers the networks from which other members are reached. Only a newly connected member can establish a
   * different network: an older connection may be a stale one from the previous network.
   */
  #noteNetworks({ networks, others }: Observation, here: readonly ObservedMember[]): void {
    const hasOnlySleepers = others.every(isSleeper)
    // An anchor is a connected member that shows where home is. Sleepers may travel too, so they are anchors only if
    // all other members are sleepers.
    const anchors = here.filter((member) => member.isProven && (hasOnlySleepers || !isSleeper(member)))
    const shared = sharedNetworks(networks, anchors[0]?.addresses ?? [])
    const hasNewAnchor = anchors.some(({ peer }) => this.#sights.get(peer) !== 'here')

    if (hasNewAnchor) {
      // If the anchor is in none of this machine's networks, remember them all. `lasting` prefers the IPv4 ones.
      this.#networks = shared.length > 0 ? shared : lasting(networks)
    } else if (shared.length > 0 && isInNetworks(this.#networks, networks)) {
      // This machine is still at home. Refresh the networks, but keep router addresses that are unknown just now.
      this.#networks = withRouters(shared, this.#networks)
    }
  }
}
