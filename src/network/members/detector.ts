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
// Two clocks are used. Deadlines are in *awake time*, which leaves out the pauses of this process. Lag estimates and
// the `nowMs` arguments of the public methods are readings of the monotonic clock.
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { AwakeTime } from './awake-time.ts'
import type { DetectorAction, DetectorEvent } from './detector-events.ts'
import { JoinLag, LagEstimate } from './lag.ts'
import { memberLimits, memberTimes } from './limits.ts'
import { neighboursOf } from './mesh.ts'
import type { Opinion } from './messages.ts'
import { ProbeOrder } from './probe-order.ts'
import { confirmationsWanted, type Suspicion, suspicionMs } from './suspicion.ts'

interface Watched {
  incarnation: number
  liveness: Liveness
  /**
   * The highest incarnation (the counter in a member's claims) that was suspected, or -1. The suspicion is refuted once
   * `incarnation` is greater than this.
   */
  doubted: number
  /**
   * All peers that have accused the `doubted` incarnation. Unlike `suspicion.accusers`, they are remembered after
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

interface Probe {
  /** Identifies the probe in events and actions. */
  number: number
  peer: PeerId
  phase: 'direct' | 'indirect'
  startMs: number
  deadlineMs: number
  isDialing: boolean
  isUnreachable: boolean
  helpers: number
  /** The number of helpers that answered that they could not reach the member either. */
  nacks: number
  /** The number of helpers that did not answer. */
  silences: number
}

export class Detector {
  readonly #self: PeerId
  readonly #probeOrder: ProbeOrder
  readonly #time: AwakeTime
  readonly #watched = new Map<PeerId, Watched>()
  readonly #joinLag = new JoinLag()
  readonly #suspects = new Set<PeerId>()
  readonly #dead = new Set<PeerId>()
  /** A cache; undefined when it must be recomputed. */
  #neighbours: ReadonlySet<PeerId> | undefined
  readonly #probes = new Map<number, Probe>()
  /** The monotonic clock at the current event. */
  #monotonicMs = 0
  #incarnation = 0
  /** The highest incarnation of this peer that was suspected. */
  #suspectedIncarnation = -1
  #nextProbeNumber = 1
  /** Lifeguard's local health multiplier: 0 is healthy. */
  #healthPenalty = 0
  #nextRoundMs: number
  #isIdle = false
  /** After a sleep, nobody is probed or suspected until this time, while this peer reconnects. */
  #graceUntilMs = Number.NEGATIVE_INFINITY
  /** The actions that the current event has produced. */
  #actions: DetectorAction[] = []

  /** Every `nowMs` argument is a monotonic clock reading. */
  constructor(deps: { random: Random }, { self, nowMs }: { self: PeerId; nowMs: number }) {
    this.#self = self
    this.#probeOrder = new ProbeOrder(deps.random)
    this.#time = new AwakeTime(nowMs)
    // A random offset keeps members that start together from probing in step.
    this.#nextRoundMs = nowMs + deps.random.unit() * memberTimes.probeEveryMs
    this.#time.schedule(this.#nextRoundMs)
  }

  /** When the next tick is due. */
  get dueMs(): number {
    return this.#time.dueMs
  }

  get #awakeMs(): number {
    return this.#time.nowMs
  }

  /** Members that this peer does not think dead, itself included. */
  get living(): number {
    return this.#watched.size - this.#dead.size + 1
  }

  /** By how much this process is behind. */
  lagMs(nowMs: number): number {
    return this.#time.lag.excessMs(nowMs)
  }

  livenessOf(peer: PeerId): Liveness | undefined {
    return this.#watched.get(peer)?.liveness
  }

  /** The members to probe and stay connected to. */
  get neighbours(): ReadonlySet<PeerId> {
    this.#neighbours ??= neighboursOf(this.#self, [...this.#watched.keys()], this.#dead)
    return this.#neighbours
  }

  /** The unrefuted suspicion about a member, if any, to be sent to that member so that it can refute it. */
  doubtAbout(peer: PeerId): Opinion | undefined {
    const watched = this.#watched.get(peer)
    if (!watched || watched.doubted < watched.incarnation) return undefined
    return { peer, incarnation: watched.doubted, liveness: 'suspect', from: this.#self }
  }

  /** Processes an event and returns the actions to execute. */
  on(event: DetectorEvent, nowMs: number): DetectorAction[] {
    this.#monotonicMs = nowMs
    this.#time.advance(nowMs)

    if (event.kind === 'tick') this.#onTick(nowMs, event)
    else this.#onEvent(event)
    this.#time.schedule(this.#nextDeadlineMs())

    const actions = this.#actions
    this.#actions = []
    return actions
  }

  #onEvent(event: Exclude<DetectorEvent, { kind: 'tick' }>): void {
    if ('probe' in event) {
      const probe = this.#probes.get(event.probe)
      if (probe) this.#onProbeResult(event, probe)
      return
    }

    if (event.kind === 'roster') this.#onRoster(event.peers, event.incarnation)
    else if (event.kind === 'member') this.#onMember(event.peer, event.incarnation)
    else if (event.kind === 'opinion') this.#onOpinion(event.opinion)
    else if (event.kind === 'heard') this.#onHeard(event.peer, event.tookMs)
    else if (event.kind === 'lost') this.#onLost(event.peer)
    else if (event.kind === 'redialed') this.#endGrace()
  }

  #onProbeResult(event: Extract<DetectorEvent, { probe: number }>, probe: Probe): void {
    if (event.kind === 'dialing') this.#onDialing(probe)
    else if (event.kind === 'answered') this.#succeed(probe)
    else if (event.kind === 'unreachable') this.#onUnreachable(probe)
    else this.#onHelped(probe, event.reached)
  }

  #onDialing(probe: Probe): void {
    if (!probe.isDialing) probe.deadlineMs += memberTimes.probeDialMs
    probe.isDialing = true
  }

  #onUnreachable(probe: Probe): void {
    probe.isUnreachable = true

    const hasFailedAtOnce = this.#awakeMs - probe.startMs < memberTimes.probeDirectMs
    if (hasFailedAtOnce) this.#watched.get(probe.peer)!.isRefusing = true

    if (probe.phase === 'direct') this.#askHelpers(probe)
    else this.#failIfAllReported(probe)
  }

  /** `reached` is the helper's report. It is undefined if the helper did not answer. */
  #onHelped(probe: Probe, reached: boolean | undefined): void {
    if (reached) {
      this.#succeed(probe)
      return
    }

    if (reached === false) probe.nacks++
    else probe.silences++
    this.#failIfAllReported(probe)
  }

  // --- Time.

  #onTick(clockMs: number, { wallMs, isIdle = false }: DetectorEvent & { kind: 'tick' }): void {
    const punctuality = this.#time.tick(clockMs, wallMs)

    if (this.#isIdle && !isIdle) this.#nextRoundMs = Math.min(this.#nextRoundMs, this.#awakeMs)
    this.#isIdle = isIdle

    if (punctuality === 'slept') {
      this.#beginGraceAfterSleep()
      return
    }

    if (punctuality !== 'punctual') this.#adjustHealthPenalty(1)
    if (punctuality === 'behind' || this.#isInGrace) return

    const hasGraceRunOut = this.#graceUntilMs > Number.NEGATIVE_INFINITY
    if (hasGraceRunOut) this.#endGrace()

    this.#expireProbes()
    this.#expireSuspicions()
    if (this.#awakeMs >= this.#nextRoundMs) this.#startProbeRound()
  }

  #nextDeadlineMs(): number {
    if (this.#isInGrace) return this.#graceUntilMs

    let soonestMs = this.#nextRoundMs
    for (const { deadlineMs } of this.#probes.values()) soonestMs = Math.min(soonestMs, deadlineMs)
    for (const peer of this.#suspects) {
      const endMs = this.#endOfSuspicion(this.#watched.get(peer))
      soonestMs = Math.min(soonestMs, endMs)
    }
    return soonestMs
  }

  get #isInGrace(): boolean {
    return this.#awakeMs < this.#graceUntilMs
  }

  #beginGraceAfterSleep(): void {
    this.#probes.clear()
    this.#graceUntilMs = this.#awakeMs + memberTimes.suspicionAfterSleepMs
    this.#actions.push({ kind: 'redial' })
  }

  /** Ends the grace period after a sleep, and restarts the timeouts of earlier suspicions. */
  #endGrace(): void {
    this.#graceUntilMs = Number.NEGATIVE_INFINITY
    this.#nextRoundMs = Math.max(this.#nextRoundMs, this.#awakeMs)

    for (const { suspicion } of this.#watched.values()) {
      if (suspicion) suspicion.startMs = this.#awakeMs
    }
  }

  #adjustHealthPenalty(by: number): void {
    this.#healthPenalty = Math.min(Math.max(this.#healthPenalty + by, 0), memberLimits.healthWorst)
  }

  /** The lag that may explain a member's silence: this peer's, the member's, or that of a mass join. */
  #lagOf(watched: Watched | undefined): number {
    if (!watched || watched.isRefusing) return 0
    return Math.max(
      this.lagMs(this.#monotonicMs),
      watched.lag.excessMs(this.#monotonicMs),
      this.#joinLag.excessMs(this.#monotonicMs),
    )
  }

  /** How long a phase of a probe lasts, given its length between healthy members. */
  #phaseMs(peer: PeerId, healthyMs: number): number {
    const allowanceMs = memberLimits.lagsPerProbe * this.#lagOf(this.#watched.get(peer))
    return healthyMs * (this.#healthPenalty + 1) + allowanceMs
  }

  // --- Probes.

  #startProbeRound(): void {
    const periodMs = this.#isIdle ? memberTimes.idleProbeMs : memberTimes.probeEveryMs * (this.#healthPenalty + 1)
    this.#nextRoundMs = this.#awakeMs + periodMs

    const beingProbed = new Set([...this.#probes.values()].map(({ peer }) => peer))
    const isDue = (peer: PeerId) => this.neighbours.has(peer) && !beingProbed.has(peer) && !this.#dead.has(peer)
    for (const peer of this.#probeOrder.next(memberLimits.probesPerPeriod, isDue)) this.#startProbe(peer)
  }

  #startProbe(peer: PeerId): void {
    if (this.#probes.size >= memberLimits.probesInFlightMax) return

    const number = this.#nextProbeNumber++
    const withinMs = this.#phaseMs(peer, memberTimes.probeDirectMs)

    this.#probes.set(number, {
      number,
      peer,
      phase: 'direct',
      startMs: this.#awakeMs,
      deadlineMs: this.#awakeMs + withinMs,
      isDialing: false,
      isUnreachable: false,
      helpers: 0,
      nacks: 0,
      silences: 0,
    })

    this.#actions.push({ kind: 'ping', probe: number, peer, withinMs })
  }

  #askHelpers(probe: Probe): void {
    const isFit = (peer: PeerId) =>
      peer !== probe.peer && this.neighbours.has(peer) && this.#watched.get(peer)?.liveness === 'alive'
    const helpers = this.#probeOrder.sample(memberLimits.probeHelpers, isFit)

    const withinMs = this.#phaseMs(probe.peer, memberTimes.probeIndirectMs)
    probe.phase = 'indirect'
    probe.helpers = helpers.length
    probe.deadlineMs = this.#awakeMs + withinMs

    if (helpers.length === 0) this.#failIfAllReported(probe)
    else this.#actions.push({ kind: 'ask', probe: probe.number, peer: probe.peer, helpers, withinMs })
  }

  /** Fails a probe before its deadline, if the direct ping has failed and no helper can still succeed. */
  #failIfAllReported(probe: Probe): void {
    const haveAllReported = probe.nacks + probe.silences >= probe.helpers
    if (probe.phase === 'indirect' && probe.isUnreachable && haveAllReported) this.#fail(probe)
  }

  #succeed({ number, peer }: Probe): void {
    this.#probes.delete(number)
    this.#adjustHealthPenalty(-1)
    this.#onHeard(peer)
  }

  #fail({ number, peer, helpers, nacks }: Probe): void {
    this.#probes.delete(number)

    // A helper's nack shows that this peer's own network works. Each helper that sent none suggests that the fault is
    // with this peer, and so does a failed probe without any helpers.
    const silentHelpers = helpers - nacks
    this.#adjustHealthPenalty(helpers === 0 ? 1 : silentHelpers)

    const incarnation = this.#watched.get(peer)?.incarnation ?? 0
    this.#suspect({ peer, incarnation, liveness: 'suspect', from: this.#self })
  }

  #expireProbes(): void {
    for (const probe of this.#probes.values()) {
      if (probe.deadlineMs > this.#awakeMs) continue

      if (probe.phase === 'direct') this.#askHelpers(probe)
      else this.#fail(probe)
    }
  }

  #expireSuspicions(): void {
    for (const peer of [...this.#suspects]) {
      const watched = this.#watched.get(peer)!
      if (this.#endOfSuspicion(watched) > this.#awakeMs) continue

      const urgent = watched.knownAccusers.has(this.#self)
      this.#setLiveness(peer, watched, 'dead')

      const opinion: Opinion = { peer, incarnation: watched.doubted, liveness: 'dead', from: this.#self }
      this.#actions.push({ kind: 'spread', opinion, urgent })
    }
  }

  #endOfSuspicion(watched: Watched | undefined): number {
    const { suspicion } = watched ?? {}
    if (!suspicion) return Number.POSITIVE_INFINITY

    const allowanceMs = memberLimits.lagsPerSuspicion * this.#lagOf(watched)
    return suspicion.startMs + suspicionMs(suspicion, this.living) + allowanceMs
  }

  // --- Membership changes and opinions.

  #onRoster(peers: ReadonlyMap<PeerId, number>, incarnation: number): void {
    this.#incarnation = incarnation

    for (const peer of this.#watched.keys()) {
      if (!peers.has(peer)) this.#updateMember(peer, undefined)
    }
    for (const [peer, memberIncarnation] of peers) this.#updateMember(peer, memberIncarnation)
  }

  #onMember(peer: PeerId, incarnation: number | undefined): void {
    if (incarnation !== undefined && !this.#watched.has(peer)) this.#joinLag.noteJoin(this.#monotonicMs)

    this.#updateMember(peer, incarnation)
  }

  /** `incarnation` is undefined for a peer that is no longer a member. */
  #updateMember(peer: PeerId, incarnation: number | undefined): void {
    const watched = this.#watched.get(peer)
    if (incarnation === undefined) this.#unwatch(peer)
    else if (!watched) this.#watch(peer, incarnation)
    else if (incarnation > watched.incarnation) this.#renew(peer, watched, incarnation)
  }

  #unwatch(peer: PeerId): void {
    const wasWatched = this.#watched.delete(peer)
    if (!wasWatched) return

    this.#neighbours = undefined
    this.#suspects.delete(peer)
    this.#dead.delete(peer)
    this.#probeOrder.remove(peer)

    for (const [number, probe] of this.#probes) {
      if (probe.peer === peer) this.#probes.delete(number)
    }
  }

  #watch(peer: PeerId, incarnation: number): void {
    this.#probeOrder.add(peer)
    this.#neighbours = undefined

    this.#watched.set(peer, {
      incarnation,
      liveness: 'alive',
      doubted: -1,
      knownAccusers: new Set(),
      suspicion: undefined,
      heardMs: Number.NEGATIVE_INFINITY,
      diedMs: Number.NEGATIVE_INFINITY,
      lag: new LagEstimate(memberTimes.probeDirectMs),
      isRefusing: false,
    })
  }

  /** Records a member's new incarnation, which refutes all suspicions about earlier ones. */
  #renew(peer: PeerId, watched: Watched, incarnation: number): void {
    watched.incarnation = incarnation
    if (incarnation <= watched.doubted) return
    watched.knownAccusers.clear()
    this.#setLiveness(peer, watched, 'alive')
  }

  #onHeard(peer: PeerId, tookMs = 0): void {
    const watched = this.#watched.get(peer)
    if (!watched) return

    watched.heardMs = this.#awakeMs
    watched.lag.note(tookMs, this.#monotonicMs)
    this.#setLiveness(peer, watched, 'alive')
  }

  #onLost(peer: PeerId): void {
    if (!this.neighbours.has(peer) || this.#dead.has(peer) || this.#isInGrace) return

    const isBeingProbed = this.#probes.values().some((probe) => probe.peer === peer)
    if (!isBeingProbed) this.#startProbe(peer)
  }

  #onOpinion(opinion: Opinion): void {
    const { peer, incarnation, liveness, from } = opinion
    if (peer === this.#self) {
      this.#onAccused(incarnation)
      return
    }

    const watched = this.#watched.get(peer)
    // Accept an opinion only about the member's current incarnation. Opinions are unsigned, and the member could not
    // refute one about an incarnation that it never claimed.
    if (!watched || incarnation !== watched.incarnation || watched.liveness === 'dead') return
    if (from === this.#self || this.#isInGrace) return

    // A report of a death counts only as a suspicion if the member was just heard, or if lag may explain it.
    const wasHeard = this.#awakeMs - watched.heardMs < 2 * memberTimes.probeEveryMs
    if (liveness === 'suspect' || wasHeard || this.#lagOf(watched) > 0) {
      this.#suspect({ ...opinion, liveness: 'suspect' })
      return
    }

    this.#recordAccusation(watched, incarnation, from)
    this.#setLiveness(peer, watched, 'dead')
    this.#actions.push({ kind: 'spread', opinion, urgent: false })
  }

  /** Handles another member's opinion that this peer is suspect or dead. */
  #onAccused(incarnation: number): void {
    // Refute only a suspicion of our current incarnation. A higher incarnation is either forged, or dates from before
    // our disk was lost. member-list.ts handles the second case when our old signed claim arrives.
    if (incarnation !== this.#incarnation) return

    // We may really have been slow, so raise the local health multiplier, but only once per incarnation.
    if (incarnation > this.#suspectedIncarnation) this.#adjustHealthPenalty(1)
    this.#suspectedIncarnation = Math.max(this.#suspectedIncarnation, incarnation)

    this.#actions.push({ kind: 'refute', incarnation })
  }

  /** Begins a suspicion of a live member, or adds an accuser to a running one. Spreads the opinion if it did either. */
  #suspect(opinion: Opinion): void {
    const { peer, incarnation, from } = opinion
    const watched = this.#watched.get(peer)
    if (!watched || watched.liveness === 'dead') return

    const isNew = this.#recordAccusation(watched, incarnation, from)
    if (watched.liveness === 'alive') {
      // Ignore a repeated accusation that direct contact has since disproved, unless our own probe failed.
      if (!isNew && from !== this.#self) return
      this.#beginSuspicion(peer, watched, from)
    } else {
      const isCounted = addConfirmation(watched.suspicion!, from)
      if (!isCounted) return
    }

    // A broadcast costs every member time, so a suspicion that lag may explain travels only with the probes.
    const urgent = from === this.#self && this.#lagOf(watched) === 0
    this.#actions.push({ kind: 'spread', opinion, urgent })
  }

  #beginSuspicion(peer: PeerId, watched: Watched, accuser: PeerId): void {
    const accusers = new Set([accuser])
    watched.suspicion = { startMs: this.#awakeMs, accusers, wanted: confirmationsWanted(this.living) }
    this.#setLiveness(peer, watched, 'suspect')
  }

  /** Records an accusation. True if it is this accuser's first about this incarnation. */
  #recordAccusation(watched: Watched, incarnation: number, from: PeerId): boolean {
    if (incarnation > watched.doubted) {
      watched.doubted = incarnation
      watched.knownAccusers.clear()
    }

    const isNew = !watched.knownAccusers.has(from)
    if (watched.knownAccusers.size < limits.membersMax) watched.knownAccusers.add(from)
    return isNew
  }

  #setLiveness(peer: PeerId, watched: Watched, liveness: Liveness): void {
    if (watched.liveness === 'dead' && liveness === 'alive') this.#assumeLagAfterFalseAlarm(watched)

    if (liveness === 'dead') watched.diedMs = this.#awakeMs
    if (liveness === 'alive') watched.isRefusing = false
    if (liveness !== 'suspect') watched.suspicion = undefined
    this.#updateLivenessSets(peer, liveness)

    if (watched.liveness === liveness) return
    watched.liveness = liveness
    this.#actions.push({ kind: 'liveness', peer, liveness })
  }

  /** A member that is back soon after it was declared dead was probably only slow, so it gets more time from now on. */
  #assumeLagAfterFalseAlarm(watched: Watched): void {
    const isBackSoon = this.#awakeMs - watched.diedMs < memberTimes.falseAlarmWithinMs
    if (isBackSoon && !watched.isRefusing) watched.lag.assume(memberTimes.assumedLagMs, this.#monotonicMs)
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

/** Adds an accuser to a suspicion. False if it is listed already, or the suspicion has all the accusers that count. */
function addConfirmation(suspicion: Suspicion, accuser: PeerId): boolean {
  // The first accuser is not a confirmation.
  const confirmations = suspicion.accusers.size - 1
  if (suspicion.accusers.has(accuser) || confirmations >= suspicion.wanted) return false

  suspicion.accusers = new Set([...suspicion.accusers, accuser])
  return true
}
