// Executes the failure detector's actions and reports the results to it: pings members, asks other members (helpers) to
// ping on this peer's behalf, and spreads updates. The detector alone decides liveness, and limits how many probes run
// concurrently. A "rumour" is an update that travels with pings: an entry of the member list, or a report that a member
// is suspect or dead.

import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { Claim, Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Broadcast, Calls } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import type { Entry } from './claim.ts'
import { Detector } from './detector.ts'
import type { DetectorAction, DetectorEvent } from './detector-events.ts'
import type { Handshakes } from './handshake.ts'
import { memberLimits, memberTimes } from './limits.ts'
import type { MemberList } from './member-list.ts'
import { answers, rumours as messages, type Request, type Rumour, requests, topic } from './messages.ts'
import { Rumours } from './rumours.ts'

export interface ProbingDeps extends ActivityDeps {
  calls: () => Calls
  broadcast: Broadcast
  memberList: MemberList
  handshakes: Handshakes
  clock: Clock
  random: Random
  log: Log
  onLiveness: () => void
  onLatency: () => void
}

export class Probing implements Worker {
  readonly name = 'probing members'
  readonly #deps: ProbingDeps
  readonly #self: PeerId
  readonly #detector: Detector
  readonly #rumours = new Rumours()
  readonly #latencies = new Map<PeerId, number>()
  readonly #loggedAsDead = new Set<PeerId>()
  readonly #stop = new AbortController()
  readonly #untilStopped = { signal: this.#stop.signal }
  /** The number of pings under way on behalf of other members. */
  #pingsForOthers = 0
  #stopListening: (() => void) | undefined
  #wake = () => {}

  constructor(deps: ProbingDeps, { self }: { self: PeerId }) {
    this.#deps = deps
    this.#self = self
    this.#detector = new Detector(deps, { self, nowMs: deps.clock.monotonicMs() })
  }

  onWork(wake: () => void): void {
    this.#wake = wake
    this.#stopListening = this.#deps.activity?.onResume(wake)
  }

  status(): string {
    const { memberList } = this.#deps
    if (!memberList.own || memberList.own.state === 'left') return 'not needed: this peer is not a member'

    const watched = memberList
      .claims()
      .filter(({ peer, claim }) => claim !== memberList.own && this.#detector.livenessOf(peer))
    const aliveCount = watched.filter(({ peer }) => this.#detector.livenessOf(peer) === 'alive').length

    const others = counted(watched.length, 'other member is', 'other members are')
    return `${aliveCount} of ${others} online; ${counted(this.pendingUpdates, 'update')} to pass on`
  }

  async step(): Promise<StepResult> {
    const { clock } = this.#deps
    this.#feed({ kind: 'tick', wallMs: clock.nowMs(), isIdle: this.#deps.activity?.isIdle === true })

    // Wait at least 1 ms. Rounding can leave the detector's time just short of the deadline, and a shorter wait would
    // end before the clock advances, which loops forever under a virtual clock.
    return { next: 'later', delayMs: Math.max(1, this.#detector.dueMs - clock.monotonicMs()) }
  }

  /** The number of updates that are still piggybacked on probes. */
  get pendingUpdates(): number {
    return this.#rumours.size
  }

  get lagMs(): number {
    return this.#detector.lagMs(this.#deps.clock.monotonicMs())
  }

  get neighbours(): ReadonlySet<PeerId> {
    return this.#detector.neighbours
  }

  livenessOf(peer: PeerId): Liveness | undefined {
    return this.#detector.livenessOf(peer)
  }

  latencyOf(peer: PeerId): number | undefined {
    return this.#latencies.get(peer)
  }

  /** Updates the monitored members, and queues the new entries that `isTold` selects for piggybacking. */
  listChanged(news: Entry[], { isTold: shouldSpread }: { isTold: (entry: Entry) => boolean }): void {
    for (const entry of news) {
      if (shouldSpread(entry)) this.#rumours.addEntry(entry)
    }

    if (news.some(({ peer }) => peer === this.#self)) {
      this.feedRoster()
    } else if (isActive(this.#deps.memberList.own)) {
      for (const { peer } of news) this.#feedMember(peer)
    }
  }

  /** Broadcasts entries to all members. */
  publish(entries: Entry[]): void {
    this.#publish(entries.map(({ bytes }) => bytes))
  }

  heard(peer: PeerId): void {
    this.#feed({ kind: 'heard', peer })
  }

  lost(peer: PeerId): void {
    this.#feed({ kind: 'lost', peer })
  }

  /** Processes the rumours received from a member. */
  receiveRumours(rumours: readonly Rumour[]): void {
    const { memberList } = this.#deps

    const entries = rumours.filter((rumour) => rumour instanceof Uint8Array)
    memberList.learn(entries)

    for (const rumour of rumours) {
      if (rumour instanceof Uint8Array || memberList.isForgotten(rumour.from)) continue
      this.#feed({ kind: 'opinion', opinion: rumour })
    }
  }

  answerPing(rumours: readonly Rumour[], from: PeerId): Uint8Array {
    // The answer includes any unrefuted suspicion about the sender, so that the sender can refute it.
    const updates = this.#rumoursFor(from)
    this.heard(from)
    this.receiveRumours(rumours)
    return messages.encode(updates)
  }

  async answerAsk({ peer, withinMs }: Request & { kind: 'ask' }): Promise<Uint8Array> {
    const { clock } = this.#deps
    const isWatched = this.#detector.livenessOf(peer) !== undefined
    const isBusy = this.#pingsForOthers >= memberLimits.probesForOthersMax
    if (!isWatched || isBusy) return answers.ask.encode({ isReached: false })

    this.#pingsForOthers++
    try {
      // Leave time for our answer to reach the requester before its deadline.
      const limitMs = Math.min(withinMs, times.callMs) * 0.8
      const ping = () => this.#ping(peer, { limitMs })
      await withDeadline(clock, limitMs, 'a ping on behalf of another member', ping, this.#untilStopped)

      return answers.ask.encode({ isReached: true })
    } catch (error) {
      return answers.ask.encode({ isReached: isRefusal(error) })
    } finally {
      this.#pingsForOthers--
    }
  }

  close(): void {
    this.#stopListening?.()
    this.#stop.abort(new Error('this peer is stopping'))
  }

  #feed(event: DetectorEvent): void {
    const dueMs = this.#detector.dueMs
    const actions = this.#detector.on(event, this.#deps.clock.monotonicMs())
    for (const action of actions) this.#execute(action)

    // Wake the worker if the next tick is now due sooner. A tick needs no wake-up: it comes from `step`, which returns
    // the new due time itself.
    if (event.kind !== 'tick' && this.#detector.dueMs < dueMs) this.#wake()
  }

  /** Gives the detector the full set of members to monitor, which is empty if this peer has left. */
  feedRoster(): void {
    const { memberList } = this.#deps
    const { own } = memberList

    const claims = isActive(own) ? memberList.claims() : []
    const watched = claims.filter(({ peer, claim }) => peer !== this.#self && isActive(claim))
    const peers = new Map(watched.map(({ peer, claim }) => [peer, claim.incarnation]))
    if (peers.size === 0) this.#latencies.clear()

    this.#feed({ kind: 'roster', peers, incarnation: own?.incarnation ?? 0 })
  }

  #feedMember(peer: PeerId): void {
    const claim = this.#deps.memberList.claimOf(peer)
    const incarnation = isActive(claim) ? claim.incarnation : undefined
    if (incarnation === undefined) this.#latencies.delete(peer)

    this.#feed({ kind: 'member', peer, incarnation })
  }

  #execute(action: DetectorAction): void {
    switch (action.kind) {
      case 'ping':
        void this.#probe(action)
        break
      case 'ask':
        for (const helper of action.helpers) void this.#askHelper(helper, action)
        break
      case 'refute':
        this.#deps.memberList.refute(action.incarnation)
        break
      case 'redial':
        void this.#redial()
        break
      case 'spread':
        this.#rumours.addOpinion(action.opinion)
        if (action.urgent) this.#publish([action.opinion])
        break
      case 'liveness':
        this.#logLiveness(action)
        this.#deps.onLiveness()
    }
  }

  #logLiveness({ peer, liveness }: Extract<DetectorAction, { liveness: string }>): void {
    const { log } = this.#deps
    if (liveness === 'dead') {
      this.#loggedAsDead.add(peer)
      log.info(`member ${peer} does not answer any more`)
    }

    if (liveness === 'alive' && this.#loggedAsDead.has(peer)) {
      this.#loggedAsDead.delete(peer)
      log.info(`member ${peer} answers again`)
    }
  }

  async #probe({ probe, peer, withinMs }: DetectorAction & { kind: 'ping' }): Promise<void> {
    try {
      // The detector enforces the probe's deadline. Wait longer here, since a late answer still proves liveness.
      const limitMs = Math.max(2 * withinMs, times.stallMs)
      await this.#ping(peer, { limitMs, onDial: () => this.#feed({ kind: 'dialing', probe }) })
      this.#feed({ kind: 'answered', probe })
    } catch (error) {
      if (this.#stop.signal.aborted || codeOf(error) === 'TIMED_OUT') return

      if (isRefusal(error)) {
        // The member is alive but no longer accepts us as proven. Repeat the handshake before the next probe.
        this.#feed({ kind: 'answered', probe })
        this.#deps.handshakes.requireProof(peer)
      } else {
        this.#feed({ kind: 'unreachable', probe })
      }
    }
  }

  async #ping(peer: PeerId, { limitMs, onDial }: { limitMs: number; onDial?: () => void }): Promise<void> {
    const { handshakes, clock, calls } = this.#deps
    if (!handshakes.proven(peer)) {
      onDial?.()
      const dialMs = memberTimes.probeDialMs + memberLimits.lagsPerProbe * this.lagMs
      await this.#shakeHands(peer, dialMs)
    }

    const startMs = clock.monotonicMs()
    const request = requests.encode({ kind: 'ping', rumours: this.#rumoursFor(peer) })
    const answer = await calls().call(peer, request, { ...this.#untilStopped, timeoutMs: limitMs })

    const tookMs = clock.monotonicMs() - startMs
    this.#latencies.set(peer, tookMs)
    this.#deps.onLatency()
    this.#feed({ kind: 'heard', peer, tookMs })
    this.receiveRumours(messages.decode(answer))
  }

  async #askHelper(helper: PeerId, { probe, peer, withinMs }: DetectorAction & { kind: 'ask' }): Promise<void> {
    const { handshakes, calls } = this.#deps
    let reached: boolean | undefined

    try {
      if (!handshakes.proven(helper)) await this.#shakeHands(helper, withinMs)
      const request = requests.encode({ kind: 'ask', peer, withinMs: Math.round(withinMs) })
      const answer = await calls().call(helper, request, { ...this.#untilStopped, timeoutMs: withinMs })
      reached = answers.ask.decode(answer).isReached
      this.heard(helper)
    } catch {
      if (this.#stop.signal.aborted) return
    }

    this.#feed({ kind: 'helped', probe, reached })
  }

  async #shakeHands(peer: PeerId, limitMs: number): Promise<void> {
    const { handshakes, clock } = this.#deps
    const connect = (signal: AbortSignal) => handshakes.connect(peer, { signal })
    await withDeadline(clock, limitMs, `connecting to ${peer}`, connect, this.#untilStopped)
  }

  async #redial(): Promise<void> {
    this.#deps.log.info('this machine was asleep: connecting to members again')
    await this.#deps.handshakes.reconnect(this.#untilStopped)
    if (!this.#stop.signal.aborted) this.#feed({ kind: 'redialed' })
  }

  #rumoursFor(peer: PeerId): Rumour[] {
    const doubt = this.#detector.doubtAbout(peer)
    const news = this.#rumours.pick(this.#detector.living)
    return doubt ? [doubt, ...news] : news
  }

  #publish(rumours: Rumour[]): void {
    const { broadcast, log } = this.#deps
    broadcast
      .publish(topic, messages.encode(rumours))
      .catch((error: unknown) => log.debug(`membership updates were not sent: ${sentenceOf(error)}`))
  }
}

/** True for a member that has not left. */
function isActive(claim: Claim | undefined): claim is Claim {
  return claim !== undefined && claim.state !== 'left'
}

/** True if the peer refused the call, which proves that it is alive. */
function isRefusal(error: unknown): boolean {
  return codeOf(error) === 'CALL_REFUSED'
}
