// The failure detector: a state machine that takes events and returns actions. It has no clock or I/O, so tests can
// simulate any schedule.
//
// It follows SWIM (Das, Gupta, Motivala 2002): each period a few members are probed, in a shuffled order. A silent
// member is probed through other members (helpers), then suspected, then declared dead. It can refute that by raising
// its "incarnation", a counter in its signed description of itself.
//
// Lifeguard's extensions apply: a peer that appears unhealthy itself (late timers, failed probes, silent helpers)
// probes more slowly, a suspicion lasts longer if few members confirm it, and the suspect is notified first. Probes and
// suspicions also last longer while this peer or the member lags, that is, keeps answering late (see lag.ts). Each
// false alarm makes work for all members, which would keep an overload going.
//
// A peer probes only its neighbours, which in a small cluster are all members (see mesh.ts). The relation is symmetric,
// so every member is probed. The state of other members arrives by gossip.
//
// Liveness is this peer's own opinion. A direct message from a member marks it alive, whatever others report.
//
// This file dispatches the events. probes.ts runs the probes, opinions.ts handles suspicions, watched-members.ts has
// the state of each member, and detector-timing.ts has the clocks.
import type { Random } from '../../base/random.ts'
import type { Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { DetectorAction, DetectorEvent } from './detector-events.ts'
import { DetectorTiming } from './detector-timing.ts'
import { memberTimes } from './limits.ts'
import type { Opinion } from './messages.ts'
import { Opinions } from './opinions.ts'
import { ProbeOrder } from './probe-order.ts'
import { Probes } from './probes.ts'
import { WatchedMembers } from './watched-members.ts'

export class Detector {
  readonly #self: PeerId
  readonly #timing: DetectorTiming
  readonly #members: WatchedMembers
  readonly #opinions: Opinions
  readonly #probes: Probes
  #nextRoundMs: number
  #isIdle = false
  /** After a sleep, nobody is probed or suspected until this time, while this peer reconnects. */
  #graceUntilMs: number | undefined
  /** The actions that the current event has produced. */
  #actions: DetectorAction[] = []

  /** Every `nowMs` argument is a monotonic clock reading. */
  constructor(deps: { random: Random }, { self, nowMs }: { self: PeerId; nowMs: number }) {
    this.#self = self
    const order = new ProbeOrder(deps.random)
    const act = (action: DetectorAction): void => {
      this.#actions.push(action)
    }

    const timing = new DetectorTiming(nowMs)
    const members = new WatchedMembers({ self, timing, act })
    const opinions = new Opinions({ self, timing, members, act })
    this.#timing = timing
    this.#members = members
    this.#opinions = opinions
    this.#probes = new Probes({ order, timing, members, opinions, act })

    // A random offset keeps members that start together from probing in step.
    this.#nextRoundMs = nowMs + deps.random.unit() * memberTimes.probeEveryMs
    this.#timing.clock.schedule(this.#nextRoundMs)
  }

  /** When the next tick is due. */
  get dueMs(): number {
    return this.#timing.clock.dueMs
  }

  /** Members that this peer does not think dead, itself included. */
  get living(): number {
    return this.#members.living
  }

  /** By how much this process is behind. */
  lagMs(nowMs: number): number {
    return this.#timing.clock.lag.excessMs(nowMs)
  }

  livenessOf(peer: PeerId): Liveness | undefined {
    return this.#members.get(peer)?.liveness
  }

  /** The members to probe and stay connected to. */
  get neighbours(): ReadonlySet<PeerId> {
    return this.#members.neighbours
  }

  /** The unrefuted suspicion about a member, if any, to be sent to that member so that it can refute it. */
  doubtAbout(peer: PeerId): Opinion | undefined {
    const watched = this.#members.get(peer)
    if (!watched || watched.accusedIncarnation < watched.incarnation) return undefined
    return { peer, incarnation: watched.accusedIncarnation, liveness: 'suspect', from: this.#self }
  }

  /** Processes an event and returns the actions to execute. */
  on(event: DetectorEvent, nowMs: number): DetectorAction[] {
    this.#timing.advance(nowMs)

    if (event.kind === 'tick') this.#onTick(nowMs, event)
    else this.#onEvent(event)
    this.#timing.clock.schedule(this.#nextDeadlineMs())

    const actions = this.#actions
    this.#actions = []
    return actions
  }

  #onEvent(event: Exclude<DetectorEvent, { kind: 'tick' }>): void {
    if ('probe' in event) {
      this.#probes.onResult(event)
      return
    }

    if (event.kind === 'roster') this.#onRoster(event.peers, event.incarnation)
    else if (event.kind === 'member') this.#onMember(event.peer, event.incarnation)
    else if (event.kind === 'opinion') this.#opinions.receive(event.opinion, { isInGrace: this.#isInGrace })
    else if (event.kind === 'heard') this.#members.noteHeard(event.peer, event.tookMs)
    else if (event.kind === 'lost') this.#onLost(event.peer)
    else if (event.kind === 'redialed') this.#endGrace()
  }

  // --- Time.

  #onTick(nowMs: number, { wallMs, isIdle = false }: DetectorEvent & { kind: 'tick' }): void {
    const punctuality = this.#timing.clock.tick(nowMs, wallMs)

    if (this.#isIdle && !isIdle) this.#nextRoundMs = Math.min(this.#nextRoundMs, this.#timing.awakeMs)
    this.#isIdle = isIdle

    if (punctuality === 'slept') {
      this.#beginGraceAfterSleep()
      return
    }

    if (punctuality !== 'punctual') this.#timing.adjustHealthPenalty(1)
    if (punctuality === 'behind' || this.#isInGrace) return

    // A grace period that is still set at this point has run out.
    if (this.#graceUntilMs !== undefined) this.#endGrace()

    this.#probes.expire()
    this.#opinions.expireSuspicions()
    if (this.#timing.awakeMs >= this.#nextRoundMs) this.#startProbeRound()
  }

  #nextDeadlineMs(): number {
    if (this.#isInGrace) return this.#graceUntilMs!
    return Math.min(this.#nextRoundMs, this.#probes.nextDeadlineMs(), this.#opinions.nextDeadlineMs())
  }

  get #isInGrace(): boolean {
    return this.#graceUntilMs !== undefined && this.#timing.awakeMs < this.#graceUntilMs
  }

  #beginGraceAfterSleep(): void {
    this.#probes.clear()
    this.#graceUntilMs = this.#timing.awakeMs + memberTimes.suspicionAfterSleepMs
    this.#actions.push({ kind: 'redial' })
  }

  /** Ends the grace period after a sleep, and restarts the timeouts of earlier suspicions. */
  #endGrace(): void {
    this.#graceUntilMs = undefined
    this.#nextRoundMs = Math.max(this.#nextRoundMs, this.#timing.awakeMs)
    this.#opinions.restartSuspicions()
  }

  #startProbeRound(): void {
    const periodMs = this.#isIdle ? memberTimes.idleProbeMs : this.#timing.slowedMs(memberTimes.probeEveryMs)
    this.#nextRoundMs = this.#timing.awakeMs + periodMs
    this.#probes.startRound()
  }

  // --- Membership changes.

  #onRoster(peers: ReadonlyMap<PeerId, number>, incarnation: number): void {
    this.#opinions.ownIncarnation = incarnation

    for (const peer of this.#members.peers()) {
      if (!peers.has(peer)) this.#updateMember(peer, undefined)
    }
    for (const [peer, memberIncarnation] of peers) this.#updateMember(peer, memberIncarnation)
  }

  #onMember(peer: PeerId, incarnation: number | undefined): void {
    if (incarnation !== undefined && !this.#members.get(peer)) this.#timing.noteJoin()

    this.#updateMember(peer, incarnation)
  }

  /** `incarnation` is undefined for a peer that is no longer a member. */
  #updateMember(peer: PeerId, incarnation: number | undefined): void {
    const watched = this.#members.get(peer)

    if (incarnation === undefined) {
      if (!watched) return
      this.#members.remove(peer)
      this.#probes.removeMember(peer)
    } else if (!watched) {
      this.#probes.addMember(peer)
      this.#members.add(peer, incarnation)
    } else if (incarnation > watched.incarnation) {
      this.#members.renew(peer, watched, incarnation)
    }
  }

  #onLost(peer: PeerId): void {
    const isProbedByUs = this.#members.neighbours.has(peer) && !this.#members.isDead(peer)
    if (isProbedByUs && !this.#isInGrace) this.#probes.startUnlessRunning(peer)
  }
}
