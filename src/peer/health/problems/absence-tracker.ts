// Counts how long each other member has been absent, from successive observations that the caller passes in. It reads
// neither the clock nor the network.
import { gapBetween } from '../../../base/sleep.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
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

export interface Observation {
  monotonicMs: number
  nowMs: number
  /**
   * The monotonic time at which this observation was due. If it is made much later, this machine is assumed to have
   * slept, unless it is always on.
   */
  dueMs: number
  settings: AbsenceSettings
  others: readonly (Pick<Member, 'peer' | 'liveness' | 'presence' | 'addresses'> & { isProven: boolean })[]
  networks: readonly string[]
}

export interface LookoutState {
  absences: readonly (Absence & { peer: PeerId })[]
  isolatedMs: number
  /** The networks from which this machine last reached other members. */
  networks: readonly string[]
}

/** `gone`: the member's liveness is `dead`, and this machine should be able to reach that member if it were running. */
type Sight = 'here' | 'gone' | 'unknown'

function settleMsFor({ presence }: Pick<Member, 'presence'>, settings: AbsenceSettings): number {
  return Math.min(soon(problemLimits.settleMs, settings), Math.max(1_000, allowedMs(presence, settings)))
}

export class AbsenceTracker {
  isolatedMs: number
  /** Other members are unreachable, as expected: this machine is a sleeper, or is not in its usual network. */
  isOffline = false
  #absences: Map<PeerId, Absence>
  #networks: readonly string[]
  #sights = new Map<PeerId, Sight>()
  #wasIsolated = false
  #hasSlept = false
  #last: Observation | undefined
  /** Monotonic time of the first observation after the start or the last sleep. */
  #awakeAtMs = 0

  constructor({ absences, isolatedMs, networks }: LookoutState) {
    this.#absences = new Map(absences.map(({ peer, ...absence }) => [peer, absence]))
    this.isolatedMs = isolatedMs
    this.#networks = networks
  }

  get state(): LookoutState {
    const absences = Array.from(this.#absences, ([peer, absence]) => ({ peer, ...absence }))
    return { absences, isolatedMs: this.isolatedMs, networks: this.#networks }
  }

  /** A string that changes when a member's `Sight` or the remembered networks change. */
  get signature(): string {
    return [...this.#sights, this.#networks].join()
  }

  absenceOf(peer: PeerId): Absence {
    return this.#absences.get(peer) ?? { seenAtMs: undefined, watchedMs: 0 }
  }

  mergeReport(peer: PeerId, told: ReportedAbsence, nowMs: number): void {
    if ((this.#sights.get(peer) ?? 'here') !== 'here')
      this.#absences.set(peer, mergeAbsence(this.absenceOf(peer), told, nowMs))
  }

  /** Records an observation, and returns how long this machine has been running since the previous one. */
  observe(look: Observation): number {
    const { monotonicMs, nowMs, settings, others } = look
    const passedMs = this.#advance(look)
    const awakeMs = monotonicMs - this.#awakeAtMs
    const isTrusted = awakeMs >= problemLimits.assumedAliveMs
    const isHere = ({ liveness, isProven }: Observation['others'][number]): boolean =>
      liveness === 'alive' && (isProven || isTrusted)
    const here = others.filter(isHere)
    this.#noteNetworks(look, here)
    const isHome = settings.presence === 'always' || isInNetworks(this.#networks, look.networks)
    const isWitness = isHome || here.some(({ presence }) => presence !== 'sometimes')
    const absences = new Map<PeerId, Absence>()
    const sights = new Map<PeerId, Sight>()
    for (const member of others) {
      const { peer, liveness } = member
      const before = this.absenceOf(peer)
      const was = this.#sights.get(peer)
      const isSettled = awakeMs >= settleMsFor(member, settings)
      const sight = isHere(member) ? 'here' : liveness === 'dead' && isWitness && isSettled ? 'gone' : 'unknown'
      const countedMs = was === 'gone' && sight === 'gone' ? passedMs : 0
      const watchedMs = sight === 'here' ? 0 : before.watchedMs + countedMs
      // Right after a sleep, a dead connection still looks open, so it does not count as having seen the member.
      const isSeen = was === 'here' ? isTrusted || !this.#hasSlept : sight === 'here'
      const seenAtMs = isSeen ? nowMs : before.seenAtMs && Math.max(0, Math.min(before.seenAtMs, nowMs - watchedMs))
      absences.set(peer, { seenAtMs, watchedMs })
      sights.set(peer, sight)
    }
    const isAlone = others.length > 0 && here.length === 0
    const isIsolated = isAlone && !isWitness
    if (here.length > 0 || others.length === 0) this.isolatedMs = 0
    else if (isIsolated && this.#wasIsolated) this.isolatedMs += passedMs
    const lacksFixed = others.some(({ liveness, presence }) => liveness === 'dead' && presence !== 'sometimes')
    const hasMoved = !isHome && !isTrusted && this.#hasSlept
    this.isOffline =
      isIsolated || hasMoved || (isAlone && settings.presence === 'sometimes') || (!isWitness && lacksFixed)
    this.#wasIsolated = isIsolated
    this.#absences = absences
    this.#sights = sights
    return passedMs
  }

  /** True while the absence of a machine that should be on is being counted. */
  get isWatching(): boolean {
    return this.#counting().some(({ presence }) => presence !== 'sometimes')
  }

  /** The time from the last observation until the next one is needed, if no event comes first. */
  get dueInMs(): number {
    if (!this.#last) return Number.POSITIVE_INFINITY
    const { monotonicMs, settings, others } = this.#last
    const awakeMs = monotonicMs - this.#awakeAtMs
    const marks =
      others.length > 0 ? [...others.map((one) => settleMsFor(one, settings)), problemLimits.assumedAliveMs] : []
    return Math.min(
      ...marks.map((markMs) => markMs - awakeMs).filter((ms) => ms > 0),
      ...this.#counting().map(({ leftMs }) => leftMs),
      this.isWatching ? problemLimits.watchMs : Number.POSITIVE_INFINITY,
    )
  }

  #counting(): (Pick<Member, 'presence'> & { leftMs: number })[] {
    return (this.#last?.others ?? []).flatMap(({ peer, presence }) => {
      const leftMs = allowedMs(presence, this.#last!.settings) - this.absenceOf(peer).watchedMs
      return this.#sights.get(peer) === 'gone' && leftMs > 0 ? [{ presence, leftMs }] : []
    })
  }

  #advance(look: Observation): number {
    const { monotonicMs, dueMs, settings } = look
    const last = this.#last
    this.#last = look
    const passedMs = last ? monotonicMs - last.monotonicMs : 0
    const patienceMs = Math.max(2_000, Math.min(times.sleptMs, settings['alerts.after'] / 2))
    const { jumpMs, lateMs } = gapBetween(last, look, dueMs)
    const isLate = settings.presence !== 'always' && lateMs > patienceMs
    const hasJumped = jumpMs >= times.sleptMs
    this.#hasSlept ||= last !== undefined && (isLate || hasJumped)
    if (!last || isLate || hasJumped) this.#awakeAtMs = monotonicMs
    return isLate ? 0 : passedMs
  }

  /**
   * Remembers the networks from which other members are reached. Only a newly connected member can establish a
   * different network: an older connection may be a stale one from the previous network.
   */
  #noteNetworks({ networks, others }: Observation, here: Observation['others']): void {
    const hasFixed = others.some(({ presence }) => presence !== 'sometimes')
    const anchors = here.filter(({ presence, isProven }) => isProven && (!hasFixed || presence !== 'sometimes'))
    const shared = sharedNetworks(networks, anchors[0]?.addresses ?? [])
    const hasMet = anchors.some(({ peer }) => this.#sights.get(peer) !== 'here')
    if (hasMet) this.#networks = shared.length > 0 ? shared : lasting(networks)
    else if (shared.length > 0 && isInNetworks(this.#networks, networks))
      this.#networks = withRouters(shared, this.#networks)
  }
}
