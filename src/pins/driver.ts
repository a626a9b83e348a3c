// Driving pins: for each pin whose record this peer owns, and of whose owners it is the first that is alive, it asks members
// to hold, names them in the record when they accept, takes those off that need not hold any more once all others have
// confirmed, and ends pins that nobody wishes for. What is to be done is planned for many pins at once; then each member gets
// its part in few messages.
import { abortable } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import type { ActivityDeps } from '../core/activities.ts'
import { limits } from '../core/limits.ts'
import { viewKey } from '../core/member.ts'
import type { PeerId } from '../core/peer.ts'
import type { Membership } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { ringOf } from '../placement/ring.ts'
import type { ClusterTime } from './cluster-time.ts'
import {
  countOn,
  type DrivenPin,
  excuse,
  isConfirmed,
  isRevised,
  isWorthAsking,
  newDriven,
  noteAnswer,
  noteRevision,
} from './driven-pin.ts'
import { hasExpiredWish, mayBeRemoved, mayEndWishes } from './expiry.ts'
import { isGroupKey } from './group-keys.ts'
import type { HolderProgress } from './messages.ts'
import type { Peers } from './peers.ts'
import { copiesOf, encodePin, firstEndOf, isTrash, type Pin, pinOf } from './pin.ts'
import type { Plan } from './plan.ts'
import type { PinRecord, PinRecords, PinsSettings } from './ports.ts'
import type { Presence } from './presence.ts'
import { addTo, carryOut, type Outcome, type Round, releaseAll } from './round.ts'
import { planFor, possibleHolders, provenHolders } from './situation.ts'
import type { PassedTime } from './time/proven-time.ts'
import { afterEnds } from './trash.ts'
import { type Upgrades, upgradeText } from './upgrades.ts'

export interface DriverDeps extends ActivityDeps {
  membership: Membership
  records: PinRecords
  peers: Peers
  presence: Presence
  upgrades: Pick<Upgrades, 'isOutdated' | 'outdatedCount' | 'pending'>
  time: ClusterTime
  passed: Pick<PassedTime, 'expiredBeforeMs'>
  clock: Clock
  log: Log
}

export class DriverWorker implements Worker {
  readonly name = 'keeping copies'
  readonly #deps: DriverDeps
  /** Owners of each record. */
  copies: number
  readonly #trashMs: number
  readonly #pins = new Map<string, DrivenPin>()
  /** To be looked at in the next round, and those that are not as they should be yet. */
  #due = new Set<string>()
  readonly #unsettled = new Set<string>()
  #sweptAtMs: number | undefined
  #steppedAtMs = Number.POSITIVE_INFINITY
  /** When the first wish ends of those whose end has not been noticed, as the cluster calls it. */
  #nextEndMs = Number.POSITIVE_INFINITY
  #unsettledAtMs = Number.NEGATIVE_INFINITY
  /** Longer each time that nothing comes of it. */
  #unsettledEveryMs: number = times.pinsUnsettledMs
  /** Incarnations of members that were here, by which it is seen that one has been away. */
  #here = new Map<PeerId, number>()
  #epoch = ''
  #didSee = false
  readonly #unproven = new Set<string>()
  onUnproven: () => void = () => {}
  wake: () => void = () => {}

  constructor(deps: DriverDeps, { copies, trashMs = 0 }: Pick<PinsSettings, 'copies' | 'trashMs'>) {
    this.#deps = deps
    this.copies = copies
    this.#trashMs = trashMs
  }

  onWork(wake: () => void): void {
    this.wake = wake
  }

  status(): string {
    const { joined, seen } = this.#deps.presence.votes
    if (!this.#deps.presence.seesMost && !this.#deps.presence.mayAdd)
      return `sees ${seen} of ${joined} members, and changes nothing until it sees more`
    const short = this.#unsettled.size
    return short === 0 ? 'every pin that it manages has its copies' : `pins that still lack copies: ${short}`
  }

  /** A record that this peer keeps, as it is now. */
  follow(record: PinRecord): void {
    const { key, context, siblings } = record
    const [pin, known] = [pinOf(record), this.#pins.get(key)]
    if (!pin) return void this.#forget(key)
    const isSplit = siblings.length > 1
    // Who was told before that it need not hold it is told again when it ends, and may be asked again before.
    if (known && known.pin.wishes.length + pin.wishes.length > 0) known.released = new Set()
    if (known && isRevised(known.pin, pin)) noteRevision(known, this.#deps.clock.monotonicMs())
    if (known) Object.assign(known, { pin, context, isSplit, settledAtMs: undefined })
    else this.#pins.set(key, newDriven(key, { pin, context, isSplit }))
    this.#nextEndMs = Math.min(this.#nextEndMs, firstEndOf(pin))
    this.recheck(key)
  }

  /** What is known of a pin whose record is kept here, whoever drives it. */
  get(key: string): DrivenPin | undefined {
    return this.#pins.get(key)
  }

  /** Pins that this peer drives. */
  *driven(): Iterable<DrivenPin> {
    for (const driven of this.#pins.values()) if (this.drives(driven)) yield driven
  }

  drives({ partition, key }: DrivenPin): boolean {
    return this.driverOf(partition, key) === this.#deps.membership.self
  }

  /** The first owner that is alive, and for a group not of an earlier release; undefined when none is. */
  driverOf(partition: number, key: string): PeerId | undefined {
    const { presence, upgrades } = this.#deps
    return this.ownersOf(partition).find(
      (peer) => presence.seesPeer(peer) && !(isGroupKey(key) && upgrades.isOutdated(peer)),
    )
  }

  ownersOf(partition: number): readonly PeerId[] {
    return ringOf(this.#deps.membership.view()).owners(partition, this.copies)
  }

  /** A member tells by itself how far it is. */
  reported(from: PeerId, progress: readonly ({ key: string } & HolderProgress)[]): void {
    for (const { key, ...one } of progress) {
      const driven = this.#pins.get(key)
      if (!driven) continue
      noteAnswer(driven, from, one, this.#deps.clock.monotonicMs())
      this.recheck(key)
    }
  }

  /** Something has happened to a pin: it is looked at now, and closely for a while. */
  recheck(key: string): void {
    this.#changed(key)
    this.wake()
  }

  /** True if it has fewer copies than wanted, or something about it is still to be done. */
  isShort(driven: DrivenPin): boolean {
    if (driven.pin.set) return false
    const counts = (peer: PeerId) => this.confirms(driven, peer) && this.#deps.presence.seesPeer(peer)
    const held = [...driven.answers.keys()].filter(counts).length
    return (!isTrash(driven.pin) && held < copiesOf(driven.pin)) || this.#unsettled.has(driven.key)
  }

  /** True for a member that holds it, as far as its word and its proofs are good. */
  confirms(driven: DrivenPin, peer: PeerId): boolean {
    return isConfirmed(driven, peer, this.#deps.clock.monotonicMs())
  }

  /** `isOptimistic`: as if whoever could not take it some time ago could now. */
  plan(driven: DrivenPin, { isOptimistic = false } = {}): Plan {
    return planFor(this.#deps, driven, isOptimistic)
  }

  /** Members in the ring that are large enough for a pin, and may hold it; without those that said they are full. */
  possibleFor(pin: Pin, full?: ReadonlySet<PeerId>): number {
    return possibleHolders(this.#deps, pin, full)
  }

  /** Groups with a holder that waits for its first audit, since the last call. */
  takeUnproven(): DrivenPin[] {
    const keys = [...this.#unproven]
    this.#unproven.clear()
    return keys.flatMap((key) => this.#pins.get(key) ?? [])
  }

  /** For content that is larger than any member. */
  get spreadAdvice(): string {
    const pending = this.#deps.upgrades.pending()
    return pending.length > 0 ? upgradeText('spreading it', pending) : "raise 'capacity' on some machines"
  }

  /** The most that any member gives. */
  get largestRoom(): number {
    return this.#deps.membership.view().members.reduce((most, { capacity }) => Math.max(most, capacity), 0)
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { presence, clock } = this.#deps
    // Some clocks go on while a machine sleeps: all proofs would be too old when it wakes, and all copies made anew.
    const beforeMs = this.#steppedAtMs
    this.#steppedAtMs = clock.monotonicMs()
    const sinceMs = this.#steppedAtMs - beforeMs
    if (sinceMs >= times.driverSleptMs) for (const driven of this.#pins.values()) excuse(driven, sinceMs)
    if (sinceMs >= times.driverSleptMs) presence.woke()
    await presence.update()
    this.#noticeMembers()
    const mayEnd = await mayEndWishes(this.#deps, this.copies, signal)
    // By a clock that nobody confirms, ends would be noticed that are still to come.
    if (mayEnd) this.#noticeEnds()
    const nowMs = clock.monotonicMs()
    if (
      this.#sweptAtMs === undefined ||
      (nowMs - this.#sweptAtMs >= times.pinsConfirmedMs && !this.#deps.activity?.isIdle)
    ) {
      this.#sweptAtMs = nowMs
      for (const key of this.#pins.keys()) this.#due.add(key)
    }
    if (nowMs - this.#unsettledAtMs >= this.#unsettledEveryMs) {
      this.#unsettledAtMs = nowMs
      this.#unsettledEveryMs = Math.min(2 * this.#unsettledEveryMs, times.pinsUnsettledMostMs)
      for (const key of this.#unsettled) this.#due.add(key)
    }
    const due = this.#due
    this.#due = new Set()
    const round = this.#decide(due, mayEnd)
    this.#learn(await abortable(carryOut(this.#deps, round, signal), signal))
    if (this.#due.size > 0) return { next: 'now' }
    return {
      next: 'later',
      delayMs: this.#unsettled.size > 0 ? Math.min(this.#unsettledEveryMs, times.pinsPollMs) : times.pinsPollMs,
      idleMs: this.#unsettled.size > 0 ? undefined : times.idlePollMs,
    }
  }

  #learn({ asked, changed, refused, failed, isMoving }: Outcome): void {
    for (const { peer, answered } of asked) this.#deps.presence.asked(peer, { answered })
    // Its record may have gone to others meanwhile.
    for (const key of failed) if (this.#pins.has(key)) this.#unsettled.add(key)
    for (const key of refused) this.#due.add(key)
    for (const key of changed) this.#changed(key)
    if (isMoving) this.#unsettledEveryMs = times.pinsUnsettledMs
  }

  #changed(key: string): void {
    this.#due.add(key)
    this.#unsettledEveryMs = times.pinsUnsettledMs
  }

  get #provenMs(): number {
    return this.#deps.passed.expiredBeforeMs(this.#trashMs) + this.#trashMs
  }

  // A pin that is held as it should be is looked at seldom, and what ends shall not stay until then.
  #noticeEnds(): void {
    const nowMs = this.#deps.time.nowMs()
    if (nowMs < this.#nextEndMs) return
    this.#nextEndMs = Number.POSITIVE_INFINITY
    for (const { key, pin } of this.#pins.values()) {
      const endMs = firstEndOf(pin)
      if (endMs <= nowMs) this.#due.add(key)
      else this.#nextEndMs = Math.min(this.#nextEndMs, endMs)
    }
  }

  #decide(due: Iterable<string>, mayEnd: boolean): Round {
    const round: Round = { asks: new Map(), releases: new Map(), writes: [], removals: [] }
    const [nowMs, provenMs] = [this.#deps.time.nowMs(), this.#provenMs]
    for (const key of due) {
      const driven = this.#pins.get(key)
      if (!driven) continue
      if (!this.drives(driven)) {
        // Whoever takes over later asks anew.
        driven.answers.clear()
        this.#unsettled.delete(key)
        continue
      }
      const before = driven.pin
      const isOver = hasExpiredWish(this.#deps, before, { nowMs, provenMs })
      // Who is cut off may know an old record: written again, it would name those who were taken off it since.
      if (isOver && !mayEnd) this.#unsettled.add(key)
      else if (isOver) round.writes.push({ driven, pin: afterEnds(before, nowMs, this.#trashMs, provenMs) })
      else if (before.wishes.length === 0) this.#decideEnded(driven, round)
      else if (isTrash(before)) {
        this.#unsettled.delete(key)
        releaseAll(round, driven, this.#deps.presence)
      } else if (before.set) this.#unsettled.delete(key)
      else this.#decideKept(driven, round)
    }
    return round
  }

  #decideKept(driven: DrivenPin, { asks, releases, writes }: Round): void {
    const { pin, key } = driven
    const { presence, clock } = this.#deps
    const plan = this.plan(driven)
    const copies = copiesOf(pin)
    // Nearly always there are enough, and whoever could hold it besides need not be counted.
    const isSettled = plan.isHeld && (plan.target.length >= copies || plan.target.length >= this.possibleFor(pin))
    const { released } = driven
    const toAdd = this.#toAdd(driven, plan)
    if (isSettled && toAdd.length === 0 && plan.toRemove.length === 0) this.#unsettled.delete(key)
    else this.#unsettled.add(key)
    const nowMs = clock.monotonicMs()
    const isStale = nowMs - (driven.settledAtMs ?? Number.NEGATIVE_INFINITY) > times.pinsConfirmedMs
    if (isStale && isSettled) driven.settledAtMs = nowMs
    const confirmed = pin.holders.filter((peer) => this.confirms(driven, peer))
    for (const peer of new Set([...toAdd, ...pin.holders])) {
      const isNew = !pin.holders.includes(peer)
      if (!presence.seesPeer(peer)) continue
      const answer = driven.answers.get(peer)
      if (answer?.awaitsProof && answer.failedAudits === 0) {
        this.#unproven.add(key)
        this.onUnproven()
        continue
      }
      if (answer && nowMs - answer.atMs < times.pinsUnsettledMs / 2) continue
      if (this.confirms(driven, peer) && !isNew && !(isStale && isSettled)) continue
      const from = [...confirmed, ...pin.wishes.map(({ by }) => by)].slice(0, limits.pinSourcesMax)
      const again = answer?.state === 'held' && answer.failedAudits > 0
      const others = confirmed.filter((other) => other !== peer).length
      countOn(driven, peer)
      addTo(asks, peer, { driven, request: { key, pin: encodePin(pin), others, from, again } })
    }
    const next = this.#nextRecord(driven, plan, released)
    if (next) writes.push({ driven, pin: next })
    if (!plan.isHeld) return
    for (const [peer, { state }] of driven.answers) {
      const isNeeded = pin.holders.includes(peer) || plan.target.includes(peer) || toAdd.includes(peer)
      if (isNeeded || state === 'full' || driven.released.has(peer) || !presence.seesPeer(peer)) continue
      addTo(releases, peer, driven)
    }
  }

  /** The record with the holders and proofs that are known now; undefined if it need not be written yet. */
  #nextRecord(driven: DrivenPin, plan: Plan, released: ReadonlySet<PeerId>): Pin | undefined {
    const { pin } = driven
    const nowMs = this.#deps.clock.monotonicMs()
    // Named are those that were asked before and said that they have room; who was told since that it need not is asked anew.
    const accepted = plan.toAdd.filter((peer) => {
      const answer = driven.answers.get(peer)
      if (released.has(peer)) return false
      return answer?.state === 'held' || answer?.state === 'fetching'
    })
    const holders = [...new Set([...pin.holders.filter((peer) => !plan.toRemove.includes(peer)), ...accepted])].sort()
    const proven = provenHolders(this.#deps, driven, holders)
    const isSame = proven.join() === (pin.proven ?? []).join()
    driven.unrecordedAtMs = isSame ? undefined : (driven.unrecordedAtMs ?? nowMs)
    // Proofs that arrive together are recorded together; one that no longer holds is removed at once.
    const isRefuted = pin.proven?.some((peer) => !proven.includes(peer))
    const isDue = !isSame && (plan.isHeld || isRefuted || nowMs - driven.unrecordedAtMs! >= times.pinsUnsettledMs)
    const isChanged = accepted.length > 0 || plan.toRemove.length > 0 || driven.isSplit
    return isChanged || isDue ? { ...pin, holders, proven } : undefined
  }

  /** Nobody wishes for it any more: everybody who may have it is told, and then it is nobody's. */
  #decideEnded(driven: DrivenPin, { releases, writes, removals }: Round): void {
    const { pin, key } = driven
    const { presence } = this.#deps
    const all = new Set([...pin.holders, ...pin.ended.map(({ by }) => by), ...driven.answers.keys()])
    const left = [...all].filter((peer) => !driven.released.has(peer) && !presence.isGone(peer))
    for (const peer of left) if (presence.seesPeer(peer)) addTo(releases, peer, driven)
    if (left.length > 0) this.#unsettled.add(key)
    else {
      this.#unsettled.delete(key)
      driven.answers.clear()
      if (pin.holders.length > 0 || driven.isSplit) writes.push({ driven, pin: { ...pin, holders: [] } })
      else if (mayBeRemoved(this.#deps, pin)) removals.push(driven)
    }
  }

  // Who had no room is not counted on until it says otherwise, or copies would seem to be missing whenever it is asked again.
  #toAdd(driven: DrivenPin, plan: Plan): readonly PeerId[] {
    const nowMs = this.#deps.clock.monotonicMs()
    if (![...driven.answers.values()].some((answer) => isWorthAsking(answer, nowMs))) return plan.toAdd
    return [...plan.toAdd, ...this.plan(driven, { isOptimistic: true }).toAdd]
  }

  // Whoever comes back may have lost what it had: its word from before does not count.
  #noticeMembers(): void {
    const { membership, presence } = this.#deps
    const here = new Map<PeerId, number>()
    for (const member of membership.members()) if (presence.isHere(member)) here.set(member.peer, member.incarnation)
    const epoch = `${viewKey(membership.view())} ${this.#deps.upgrades.outdatedCount} ${presence.mayAdd}`
    const back = [...here].flatMap(([peer, incarnation]) => (this.#here.get(peer) === incarnation ? [] : [peer]))
    const isChanged = epoch !== this.#epoch || back.length > 0 || here.size !== this.#here.size
    this.#here = here
    this.#epoch = epoch
    const sees = presence.seesMost
    if (!isChanged && sees === this.#didSee) return
    this.#didSee = sees
    for (const driven of this.#pins.values()) {
      for (const peer of back) driven.answers.delete(peer)
      this.#changed(driven.key)
    }
  }

  #forget(key: string): void {
    this.#pins.delete(key)
    this.#unsettled.delete(key)
    this.#due.delete(key)
  }
}
