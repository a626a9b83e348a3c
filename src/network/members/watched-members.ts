// The failure detector's state of every other member: whether it is alive, suspect or dead, and how late it answers.
import type { Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { DetectorAction } from './detector-events.ts'
import type { DetectorTiming } from './detector-timing.ts'
import { LagEstimate } from './lag.ts'
import { memberTimes } from './limits.ts'
import { neighboursOf } from './mesh.ts'
import type { Suspicion } from './suspicion.ts'

export interface Watched {
  incarnation: number
  liveness: Liveness
  /**
   * The highest incarnation (the counter in a member's claims) that was suspected, or -1. The suspicion is refuted once
   * `incarnation` is greater than this.
   */
  accusedIncarnation: number
  /**
   * All peers that have accused that incarnation. Unlike `suspicion.accusers`, they are remembered after
   * direct contact has ended the suspicion, so that the same gossip cannot start it again.
   */
  knownAccusers: Set<PeerId>
  suspicion: Suspicion | undefined
  heardMs: number
  /** When it was last declared dead. */
  diedMs: number
  /** How late the member answers. */
  lag: LagEstimate
  /** True if a probe has failed at once since the member was last heard, which slowness does not explain. */
  isRefusing: boolean
}

interface WatchedMembersDeps {
  self: PeerId
  timing: DetectorTiming
  act: (action: DetectorAction) => void
}

export class WatchedMembers {
  readonly #self: PeerId
  readonly #timing: DetectorTiming
  readonly #act: WatchedMembersDeps['act']
  readonly #watched = new Map<PeerId, Watched>()
  readonly #suspects = new Set<PeerId>()
  readonly #dead = new Set<PeerId>()
  /** A cache; undefined when it must be recomputed. */
  #neighbours: ReadonlySet<PeerId> | undefined

  constructor({ self, timing, act }: WatchedMembersDeps) {
    this.#self = self
    this.#timing = timing
    this.#act = act
  }

  /** The number of members that are not dead, including this peer. */
  get living(): number {
    return this.#watched.size - this.#dead.size + 1
  }

  get suspects(): ReadonlySet<PeerId> {
    return this.#suspects
  }

  get neighbours(): ReadonlySet<PeerId> {
    this.#neighbours ??= neighboursOf(this.#self, [...this.#watched.keys()], this.#dead)
    return this.#neighbours
  }

  peers(): Iterable<PeerId> {
    return this.#watched.keys()
  }

  get(peer: PeerId): Watched | undefined {
    return this.#watched.get(peer)
  }

  isDead(peer: PeerId): boolean {
    return this.#dead.has(peer)
  }

  add(peer: PeerId, incarnation: number): void {
    this.#neighbours = undefined

    this.#watched.set(peer, {
      incarnation,
      liveness: 'alive',
      accusedIncarnation: -1,
      knownAccusers: new Set(),
      suspicion: undefined,
      heardMs: Number.NEGATIVE_INFINITY,
      diedMs: Number.NEGATIVE_INFINITY,
      lag: new LagEstimate(memberTimes.probeDirectMs),
      isRefusing: false,
    })
  }

  remove(peer: PeerId): void {
    this.#watched.delete(peer)
    this.#neighbours = undefined
    this.#suspects.delete(peer)
    this.#dead.delete(peer)
  }

  /** Records a member's new incarnation, which refutes all suspicions about earlier ones. */
  renew(peer: PeerId, watched: Watched, incarnation: number): void {
    watched.incarnation = incarnation
    if (incarnation <= watched.accusedIncarnation) return
    watched.knownAccusers.clear()
    this.setLiveness(peer, watched, 'alive')
  }

  noteHeard(peer: PeerId, tookMs = 0): void {
    const watched = this.#watched.get(peer)
    if (!watched) return

    watched.heardMs = this.#timing.awakeMs
    watched.lag.note(tookMs, this.#timing.monotonicMs)
    this.setLiveness(peer, watched, 'alive')
  }

  setLiveness(peer: PeerId, watched: Watched, liveness: Liveness): void {
    if (watched.liveness === 'dead' && liveness === 'alive') this.#assumeLagAfterFalseAlarm(watched)

    if (liveness === 'dead') watched.diedMs = this.#timing.awakeMs
    if (liveness === 'alive') watched.isRefusing = false
    if (liveness !== 'suspect') watched.suspicion = undefined
    this.#updateLivenessSets(peer, liveness)

    if (watched.liveness === liveness) return
    watched.liveness = liveness
    this.#act({ kind: 'liveness', peer, liveness })
  }

  /** A member that is back soon after it was declared dead was probably only slow, so it gets more time from now on. */
  #assumeLagAfterFalseAlarm(watched: Watched): void {
    const isBackSoon = this.#timing.awakeMs - watched.diedMs < memberTimes.falseAlarmWithinMs
    if (isBackSoon && !watched.isRefusing) watched.lag.assume(memberTimes.assumedLagMs, this.#timing.monotonicMs)
  }

  #updateLivenessSets(peer: PeerId, liveness: Liveness): void {
    const wasDead = this.#dead.has(peer)
    const isDead = liveness === 'dead'

    this.#suspects.delete(peer)
    this.#dead.delete(peer)
    if (liveness === 'suspect') this.#suspects.add(peer)
    if (isDead) this.#dead.add(peer)

    // The choice of neighbours depends on who is dead.
    if (isDead !== wasDead) this.#neighbours = undefined
  }
}
