// The coordinator of a pin or group is the first owner of its record that is alive. It asks members to hold it, records them as
// holders, releases the surplus ones, and ends expired pin requests. This class schedules that: each step takes the pins that are
// due, gets a decision for each from decide.ts, and has round.ts execute them together.

import { abortable } from '../../../base/abort.ts'
import { SleepWatch } from '../../../base/sleep.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import { viewKey } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { ringOf } from '../../placement/ring.ts'
import type { ClusterTime } from '../cluster-time.ts'
import { mayEndWishes } from '../expiry.ts'
import { isGroupKey } from '../group-keys.ts'
import type { Told } from '../messages.ts'
import { copiesOf, firstEndOf, isTrash, type Pin, pinOf } from '../pin.ts'
import type { PinRecord, PinsSettings } from '../ports.ts'
import { isSmall, smallPins } from '../small-pins.ts'
import type { PassedTime } from '../time/proven-time.ts'
import { type Upgrades, upgradeText } from '../upgrades.ts'
import { type Decision, decide, type QueuePosition } from './decide.ts'
import type { Plan } from './plan.ts'
import { execute, type Outcome, type RoundDeps } from './round.ts'
import { type ClusterState, planFor, possibleHolders } from './situation.ts'
import {
  forgetAnswers,
  isConfirmed,
  noteAnswer,
  noteDecision,
  noteRecord,
  noteSleep,
  type TrackedPin,
  track,
} from './tracked-pin.ts'

export interface CoordinatorDeps extends ActivityDeps, RoundDeps, ClusterState {
  upgrades: Pick<Upgrades, 'isOutdated' | 'outdatedCount' | 'pending'>
  time: ClusterTime
  passed: Pick<PassedTime, 'expiredBeforeMs'>
}

export class Coordinator extends WakeableWorker {
  readonly name = 'keeping copies'
  /** Owners of each record. */
  copies: number
  readonly #deps: CoordinatorDeps
  readonly #trashMs: number
  readonly #sleep: SleepWatch
  /** Every record that this machine owns, whichever owner coordinates it. */
  readonly #pins = new Map<string, TrackedPin>()
  /** Keys for the next step; keys that are decided on at growing intervals until they settle; keys that wait for an audit. */
  #due = new Set<string>()
  readonly #unsettled = new Set<string>()
  readonly #unproven = new Set<string>()
  /** New small pins, which become due together, and when the next of them may. */
  readonly #gathered: string[] = []
  #gatherUntilMs = Number.NEGATIVE_INFINITY
  readonly #queues = new Map<PeerId, QueuePosition>()
  /** When the unsettled small pins were last due. */
  #backlogAtMs = Number.NEGATIVE_INFINITY
  #unsettledEveryMs: number = times.pinsUnsettledMs
  /** Monotonic times: when the unsettled pins were last due, and when all were. */
  #unsettledAtMs = Number.NEGATIVE_INFINITY
  #sweptAtMs: number | undefined
  /** Cluster time of the next expiry of a pin request. */
  #nextEndMs = Number.POSITIVE_INFINITY
  /** At the last step: the incarnations of the present members, and everything else that changes plans. */
  #present = new Map<PeerId, number>()
  #epoch = ''
  onUnproven: () => void = () => {}

  constructor(deps: CoordinatorDeps, { copies, trashMs = 0 }: Pick<PinsSettings, 'copies' | 'trashMs'>) {
    super()
    this.#deps = deps
    this.copies = copies
    this.#trashMs = trashMs
    this.#sleep = new SleepWatch(deps.clock, times.driverSleptMs, { isPolled: true })
  }

  status(): string {
    const { votes, seesMost, mayAdd } = this.#deps.presence
    if (!seesMost && !mayAdd)
      return `sees ${votes.seen} of ${votes.joined} members, and changes nothing until it sees more`
    const short = this.#unsettled.size
    return short === 0 ? 'every pin that it manages has its copies' : `pins that still lack copies: ${short}`
  }

  /** Takes in the current value of a record that this machine owns. */
  follow(record: PinRecord): void {
    const [{ key, context, siblings }, pin, known] = [record, pinOf(record), this.#pins.get(record.key)]
    if (!pin) {
      for (const keys of [this.#pins, this.#unsettled, this.#due]) keys.delete(key)
      return
    }
    const current = { pin, context, isSplit: siblings.length > 1 }
    if (known) noteRecord(known, current, this.#deps.clock.monotonicMs())
    else this.#pins.set(key, track(key, current))
    this.#nextEndMs = Math.min(this.#nextEndMs, firstEndOf(pin))
    if (known || !isSmall(pin) || pin.holders.length > 0) this.recheck(key)
    else if (this.#gathered.push(key) === 1) this.wake()
  }

  /** Takes in the progress that a member has sent unasked. */
  reported(from: PeerId, progress: readonly Told[]): void {
    const nowMs = this.#deps.clock.monotonicMs()
    const answers = progress.map(({ key }) => this.#pins.get(key)?.answers.get(from))
    const accepted = answers.flatMap((answer) => (answer?.isQueued ? answer.advancedAtMs : []))
    if (accepted.length > 0) this.#queues.set(from, { reportedAtMs: nowMs, acceptedAtMs: Math.min(...accepted) })
    for (const { key, ...given } of progress) {
      const tracked = this.#pins.get(key)
      if (!tracked) continue
      noteAnswer(tracked, from, given, nowMs)
      this.recheck(key)
    }
  }

  /** Somebody may be waiting for fewer copies than are wanted, and a copy counts only once it is recorded. */
  askedAbout(key: string): void {
    const tracked = this.#pins.get(key)
    if (!tracked) return
    const { pin, unrecordedAtMs = Number.POSITIVE_INFINITY } = tracked
    const isLate = this.#deps.clock.monotonicMs() - unrecordedAtMs >= smallPins.awaitedRecordMs
    if (!isLate || !isSmall(pin) || pin.holders.length > 0) return
    noteDecision(tracked, { unrecordedAtMs: Number.NEGATIVE_INFINITY }, [])
    this.recheck(key)
  }

  /** Decides on a pin now, and often for a while. */
  recheck(key: string): void {
    this.#changed(key)
    this.wake()
  }

  /** Groups with a holder that waits for its first audit, since the last call. */
  takeUnproven(): TrackedPin[] {
    const keys = [...this.#unproven]
    this.#unproven.clear()
    return keys.flatMap((key) => this.#pins.get(key) ?? [])
  }

  get(key: string): TrackedPin | undefined {
    return this.#pins.get(key)
  }

  coordinated(): Iterable<TrackedPin> {
    return this.#pins.values().filter((tracked) => this.coordinates(tracked))
  }

  coordinates({ partition, key }: TrackedPin): boolean {
    return this.coordinatorOf(partition, key) === this.#deps.membership.self
  }

  /** Members of releases without groups do not coordinate them. Undefined if no owner is alive. */
  coordinatorOf(partition: number, key: string): PeerId | undefined {
    const { presence, upgrades } = this.#deps
    return this.ownersOf(partition).find(
      (peer) => presence.seesPeer(peer) && !(isGroupKey(key) && upgrades.isOutdated(peer)),
    )
  }

  ownersOf(partition: number): readonly PeerId[] {
    return ringOf(this.#deps.membership.view()).owners(partition, this.copies)
  }

  /** True if it has fewer copies than wanted, or is not settled. */
  isShort(tracked: TrackedPin): boolean {
    const { key, pin, answers } = tracked
    if (pin.set) return false
    const held = [...answers.keys()].filter(
      (peer) => this.confirms(tracked, peer) && this.#deps.presence.seesPeer(peer),
    )
    return (!isTrash(pin) && held.length < copiesOf(pin)) || this.#unsettled.has(key)
  }

  confirms(tracked: TrackedPin, peer: PeerId): boolean {
    return isConfirmed(tracked, peer, this.#deps.clock.monotonicMs())
  }

  plan(tracked: TrackedPin): Plan {
    return planFor(this.#deps, tracked, { nowMs: this.#deps.clock.monotonicMs() })
  }

  /** How many members are large enough for a pin and may hold it, without those in `full`. */
  possibleFor(pin: Pin, full?: ReadonlySet<PeerId>): number {
    return possibleHolders(this.#deps, pin, full)
  }

  /** For content that is larger than any member. */
  get spreadAdvice(): string {
    const pending = this.#deps.upgrades.pending()
    return pending.length > 0 ? upgradeText('spreading it', pending) : "raise 'capacity' on some machines"
  }

  /** The largest capacity of any member. */
  get largestRoom(): number {
    return this.#deps.membership.view().members.reduce((most, { capacity }) => Math.max(most, capacity), 0)
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    this.#noticeSleep()
    await this.#deps.presence.update()
    this.#noticeMembers()
    const mayExpire = await mayEndWishes(this.#deps, this.copies, signal)
    // A clock that no other confirms might find expiries that are still to come.
    if (mayExpire) this.#noticeExpiries()
    const decisions = this.#decide(this.#takeDue(), mayExpire)
    this.#learn(await abortable(execute(this.#deps, decisions, signal), signal))
    if (this.#due.size > 0) return { next: 'now' }
    if (this.#gathered.length > 0)
      return { next: 'later', delayMs: Math.max(1, this.#gatherUntilMs - this.#deps.clock.monotonicMs()) }
    if (this.#unsettled.size === 0) return { next: 'later', delayMs: times.pinsPollMs, idleMs: times.idlePollMs }
    return { next: 'later', delayMs: Math.min(this.#unsettledEveryMs, times.pinsPollMs) }
  }

  #takeDue(): Set<string> {
    const [due, nowMs] = [this.#due, this.#deps.clock.monotonicMs()]
    if (this.#gathered.length > 0 && nowMs >= this.#gatherUntilMs) {
      this.#gatherUntilMs = nowMs + smallPins.gatherMs
      for (const key of this.#gathered.splice(0)) this.#changed(key)
    }
    this.#due = new Set()
    const isSweep =
      this.#sweptAtMs === undefined ||
      (nowMs - this.#sweptAtMs >= times.pinsConfirmedMs && !this.#deps.activity?.isIdle)
    if (isSweep) {
      this.#sweptAtMs = nowMs
      for (const key of this.#pins.keys()) due.add(key)
    }
    if (nowMs - this.#unsettledAtMs >= this.#unsettledEveryMs) {
      this.#unsettledAtMs = nowMs
      this.#unsettledEveryMs = Math.min(2 * this.#unsettledEveryMs, times.pinsUnsettledMostMs)
      for (const key of this.#unsettledDue(nowMs)) due.add(key)
    }
    return due
  }

  /** Small pins wait a millisecond for each pin of the backlog, so deciding on them takes a bounded share of the time. */
  #unsettledDue(nowMs: number): Iterable<string> {
    if (nowMs - this.#backlogAtMs < this.#unsettled.size)
      return this.#unsettled.values().filter((key) => this.#pins.has(key) && !isSmall(this.#pins.get(key)!.pin))
    this.#backlogAtMs = nowMs
    return this.#unsettled
  }

  #decide(due: Iterable<string>, mayExpire: boolean): Map<TrackedPin, Decision> {
    const [{ membership, presence, upgrades, clock, time, passed }, trashMs] = [this.#deps, this.#trashMs]
    const deadline = { nowMs: time.nowMs(), provenMs: passed.expiredBeforeMs(trashMs) + trashMs }
    const input = {
      membership,
      presence,
      upgrades,
      nowMs: clock.monotonicMs(),
      deadline,
      trashMs,
      mayExpire,
      queues: this.#queues,
    }
    const decisions = new Map<TrackedPin, Decision>()
    for (const key of due) {
      const tracked = this.#pins.get(key)
      if (!tracked) continue
      // If this machine takes over later, it asks again.
      const decision = this.coordinates(tracked) ? decide(tracked, input) : { isSettled: true, forgetsAnswers: true }
      this.#remember(tracked, decision)
      if (decision.write || decision.ask?.size || decision.release?.length) decisions.set(tracked, decision)
    }
    return decisions
  }

  #remember(tracked: TrackedPin, { isSettled, ask, timers, forgetsAnswers, needsAudit }: Decision): void {
    if (isSettled === true) this.#unsettled.delete(tracked.key)
    if (isSettled === false) this.#unsettled.add(tracked.key)
    if (timers) noteDecision(tracked, timers, [...(ask?.keys() ?? [])])
    if (forgetsAnswers) forgetAnswers(tracked)
    if (!needsAudit) return
    this.#unproven.add(tracked.key)
    this.onUnproven()
  }

  #learn({ asked, changed, refused, failed, isMoving }: Outcome): void {
    for (const { peer, answered } of asked) this.#deps.presence.asked(peer, { answered })
    // Its record may have moved to other owners meanwhile.
    for (const key of failed) if (this.#pins.has(key)) this.#unsettled.add(key)
    for (const key of refused) this.#due.add(key)
    for (const key of changed) this.#changed(key)
    if (isMoving) this.#unsettledEveryMs = times.pinsUnsettledMs
  }

  #changed(key: string): void {
    this.#due.add(key)
    this.#unsettledEveryMs = times.pinsUnsettledMs
  }

  /** On some systems the monotonic clock goes on during sleep. All proofs would then seem too old, and all copies be made again. */
  #noticeSleep(): void {
    const { lateMs = 0 } = this.#sleep.take() ?? {}
    if (lateMs < times.driverSleptMs) return
    for (const tracked of this.#pins.values()) noteSleep(tracked, lateMs)
    this.#deps.presence.woke()
  }

  /** A settled pin is seldom decided on, and an expiry must not wait for that. */
  #noticeExpiries(): void {
    const nowMs = this.#deps.time.nowMs()
    if (nowMs < this.#nextEndMs) return
    this.#nextEndMs = Number.POSITIVE_INFINITY
    for (const { key, pin } of this.#pins.values()) {
      const endMs = firstEndOf(pin)
      if (endMs <= nowMs) this.#due.add(key)
      else this.#nextEndMs = Math.min(this.#nextEndMs, endMs)
    }
  }

  /** A member that returns may have lost its copies, so its earlier answers do not count. */
  #noticeMembers(): void {
    const { membership, presence, upgrades } = this.#deps
    const present = new Map<PeerId, number>()
    for (const member of membership.members()) if (presence.isHere(member)) present.set(member.peer, member.incarnation)
    const back = [...present].flatMap(([peer, incarnation]) => (this.#present.get(peer) === incarnation ? [] : peer))
    const epoch = [
      viewKey(membership.view()),
      upgrades.outdatedCount,
      presence.mayAdd,
      presence.seesMost,
      present.size,
    ].join()
    const isChanged = epoch !== this.#epoch || back.length > 0
    this.#present = present
    this.#epoch = epoch
    for (const tracked of isChanged ? this.#pins.values() : []) {
      for (const peer of back) forgetAnswers(tracked, peer)
      this.#changed(tracked.key)
    }
  }
}
