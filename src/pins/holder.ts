// Holding: this peer fetches what it shall hold, the most endangered first and a few at a time, and says how far it is. What
// it need not hold any more it drops only when the record no longer names it and whoever drives the pin has said that enough
// others hold it. Everything goes on where it stopped after a restart. Whether there is room for a pin shows when it is
// fetched, since much of it may be here already; one for which there is none is given up, and the driver names another.

import type { Clock } from '../base/clock.ts'
import { codeOf, sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { Lru } from '../base/lru.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import type { BlockStore, Fetcher, HeldBytes, Membership } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { counted, formatSize } from '../core/units.ts'
import type { Custody, Move } from './custody/custody.ts'
import { DiskWatch } from './disk-watch.ts'
import { fetchWhole, noRoom, sourcesOf } from './fetch-whole.ts'
import { isOfPin, setOfKey } from './group-keys.ts'
import { fetchGroup } from './groups/fetch-group.ts'
import { groupLimits, groupTimes } from './groups/limits.ts'
import type { HeldPin } from './held-pin.ts'
import { isFailing, progressOf } from './held-pin.ts'
import { type Gate, HoldObstacles } from './hold-obstacles.ts'
import { HoldQueue } from './hold-queue.ts'
import type { Holdings } from './holdings.ts'
import { LossCheck } from './loss-check.ts'
import type { HolderProgress, HoldRequest, Told } from './messages.ts'
import { decodePinOf, isTrash } from './pin.ts'
import type { PinRecords, PinsDeps } from './ports.ts'
import type { ProofDeps } from './proof.ts'
import type { Room } from './room.ts'

export interface HolderDeps extends Pick<ProofDeps, 'linksOf' | 'random'> {
  membership: Membership
  records: Pick<PinRecords, 'get'>
  store: BlockStore & HeldBytes
  fetcher: Fetcher
  measure: PinsDeps['measure']
  holdings: Holdings
  room: Room
  custody: Pick<Custody, 'isActive'>
  clock: Clock
  log: Log
  /** Tells the drivers of these pins how far this peer is. It never rejects. */
  tell: (progress: readonly Told[]) => Promise<void>
}

export class HolderWorker implements Worker {
  readonly name = 'holding copies'
  readonly losses: LossCheck
  readonly diskWatch: DiskWatch
  readonly #deps: HolderDeps
  /** Being fetched, with the way to stop that. */
  readonly #fetching = new Map<HeldPin, AbortController>()
  /** Held, and to be looked through since something is missing somewhere. */
  readonly #toRecheck = new Set<HeldPin>()
  /** What is to be fetched; put in order anew when something has come and some time has passed. */
  readonly queue: HoldQueue
  #queuedAtMs = Number.NEGATIVE_INFINITY
  readonly #running = new Set<Promise<void>>()
  /** Pins for which there was no room, and what was said; nobody need look again until something has changed. */
  readonly #refused = new Lru<string, { changes: number; why: string }>(limits.holdRefusalsMax)
  /** By folder, the monotonic time when this peer was first asked to hold some of it. */
  readonly #heardAtMs = new Lru<string, number>(limits.holdRefusalsMax)
  readonly #obstacles = new HoldObstacles((keys) => void (this.#isClosed || this.#retry(keys)))
  #withdrawals = Promise.resolve()
  #cancelRecheck: (() => void) | undefined
  #isNoted = false
  #isClosed = false
  wake: () => void = () => {}

  constructor(deps: HolderDeps, { concurrency }: { concurrency: number }) {
    this.#deps = deps
    const seesPeer = (peer: PeerId) => (deps.membership.member(peer)?.liveness ?? 'dead') !== 'dead'
    this.queue = new HoldQueue({ places: concurrency, seesPeer })
    this.losses = new LossCheck(deps, (broken) => this.#withdraw(broken))
    this.diskWatch = new DiskWatch(deps.room, (keys) => this.#retry(keys))
  }

  onWork(wake: () => void): void {
    this.wake = wake
  }

  status(): string {
    const { holdings, room } = this.#deps
    const waiting = [...holdings.all()].filter(({ isHeld }) => !isHeld)
    const holds = `holds ${counted(holdings.size - waiting.length, 'pin')}, ${formatSize(room.usedBytes)}`
    if (waiting.length === 0) return holds
    const failing = waiting.find(({ why }) => why !== undefined)
    const reason = failing ? `; ${failing.cid}: ${failing.why}` : ''
    return `${holds}; fetches ${this.#fetching.size} of ${waiting.length} more${reason}`
  }

  /** Takes on a pin, or says why not. */
  async hold(holding: HoldRequest): Promise<HolderProgress> {
    try {
      return await this.#takeOn(holding)
    } catch (error) {
      if (codeOf(error) === 'STORE_FULL') this.diskWatch.add(holding.key, 0)
      // Of this pin alone: what is said of others in the same message stands.
      return {
        state: codeOf(error) === 'STORE_FULL' ? 'full' : 'failing',
        doneBytes: 0,
        why: sentenceOf(error),
        root: undefined,
      }
    }
  }

  async #takeOn({ key, pin: bytes, others, from, again }: HoldRequest): Promise<HolderProgress> {
    const { holdings, clock, log, room } = this.#deps
    const pin = decodePinOf(key, bytes)
    const isNew = holdings.get(key) === undefined
    const full = (why: string): HolderProgress => ({ state: 'full', doneBytes: 0, why, root: undefined })
    if (isNew && isTrash(pin)) return full('it has been removed')
    // An excluded member is asked only to take over from the last holder, or because it was named before.
    if (
      others === 0 &&
      pin.group?.placement.excluded.includes(this.#deps.membership.self) &&
      !holdings.get(key)?.wasHeld
    ) {
      if (!isNew) await this.drop(holdings.get(key)!)
      return full('the folder is lean or partial there')
    }
    const isPreferred = pin.group?.placement.preferred.includes(this.#deps.membership.self) === true
    const refusal = isNew && !isPreferred ? this.#refused.get(key) : undefined
    if (refusal?.changes === room.changes) return full(refusal.why)
    if (pin.sizeBytes > room.capacity && !isPreferred && !holdings.get(key)?.wasHeld)
      return full(noRoom(pin.sizeBytes, room))
    const isSure = !isNew || isPreferred || room.verdict(holdings.openBytes + pin.sizeBytes) === 'fits'
    if (isPreferred && holdings.get(key)?.isPreferred === false) holdings.get(key)!.retryAtMs = 0
    const rewrites = holdings.get(key)?.pin.group?.rewrites ?? 0
    const held = await holdings.take(key, pin)
    // Content that is added again may bring the blocks that were missing.
    if (isFailing(held) && !held.isFull && pin.wishes.some(({ id }) => !held.pin.wishes.some((old) => old.id === id))) {
      Object.assign(held, { retryAtMs: 0, failures: 0, why: undefined })
      this.#fetching.get(held)?.abort(new Error('it was added again'))
    }
    // Whoever drives it may name another until it is known how much of it is here.
    if (!isSure) Object.assign(held, { isFull: true, why: refusal?.why ?? 'checking which blocks are already stored' })
    // A disk that takes no news may hold the content all the same, but must be told of a lock again.
    let isUnlocked = false
    await holdings.heard(held, pin).catch((error: unknown) => {
      isUnlocked = pin.group?.locks !== undefined
      log.debug(`${key} was not noted: ${sentenceOf(error)}`)
    })
    Object.assign(held, { others, from, askedAtMs: clock.monotonicMs() })
    // It may be asked to several times before it has been audited anew.
    if (again && clock.monotonicMs() - held.readAtMs > times.rereadLeastMs) {
      await this.#setIncomplete([held])
      holdings.unverify(held)
    } else if (again && pin.group) this.recheck(held)
    // The running fetch may be waiting for a block that the group no longer needs.
    if (pin.group && pin.group.rewrites > rewrites)
      this.#fetching.get(held)?.abort(new Error('the group was rewritten'))
    if (!held.isHeld) this.wake()
    return isUnlocked && held.isHeld ? { ...progressOf(held), state: 'fetching' } : this.#progressOf(held)
  }

  /** While a loss is being checked no copy is claimed. The driver asks again. */
  #progressOf(held: HeldPin): HolderProgress {
    const progress = progressOf(held)
    return progress.state === 'held' && this.losses.isRunning ? { ...progress, state: 'fetching' } : progress
  }

  #report(some: readonly HeldPin[]): Promise<void> {
    return this.#deps.tell(some.map((held) => ({ key: held.key, ...this.#progressOf(held) })))
  }

  /** An obstacle is gone. A driver would not ask for minutes, so it is told that the copies are on their way. */
  async #retry(keys: readonly string[]): Promise<void> {
    const { holdings, room, tell } = this.#deps
    room.changes++
    const open = keys.filter((key) => !holdings.get(key)?.isHeld)
    for (const held of open.flatMap((key) => holdings.get(key) ?? []))
      Object.assign(held, { retryAtMs: 0, failures: 0, isFull: false, why: undefined })
    this.wake()
    await tell(open.map((key) => ({ key, state: 'fetching', doneBytes: 0, why: undefined, root: undefined })))
  }

  /** Applies until it is disposed of. Running fetches of the set start again. */
  gate(set: string, gate: Gate): Disposable {
    for (const held of this.#deps.holdings.groups()) {
      if (setOfKey(held.key) !== set) continue
      Object.assign(held, { retryAtMs: 0, failures: 0 })
      this.#fetching.get(held)?.abort(new Error('its folder was opened again'))
    }
    this.wake()
    return this.#obstacles.gate(set, gate)
  }

  /** A disk has gone or returned. Fetches may be waiting for blocks that are here again, so they start over. */
  restartFetches(): void {
    for (const held of this.#deps.holdings.all()) {
      if (held.isHeld) continue
      Object.assign(held, { retryAtMs: 0, failures: 0 })
      this.#fetching.get(held)?.abort(new Error('a disk has gone or returned'))
    }
    this.#obstacles.retry()
    this.wake()
  }

  /** Everything held is looked through, and what is missing fetched. */
  recheckAll(): void {
    this.#noteRecheck(true)
    for (const held of this.#deps.holdings.all()) this.recheck(held)
  }

  /** The same in a while: where one block went others may follow, and one look is enough for all. */
  recheckAllSoon(): void {
    this.#noteRecheck(true)
    this.#cancelRecheck ??= this.#deps.clock.timer(times.recheckAfterMs, () => {
      this.#cancelRecheck = undefined
      this.recheckAll()
    })
  }

  // The blocks that are gone are not listed any more, so that after a crash nothing else would lead to them.
  #noteRecheck(isRechecking: boolean): void {
    if (isRechecking === this.#isNoted) return
    this.#isNoted = isRechecking
    const { holdings, log, room } = this.#deps
    room.isMending = isRechecking
    holdings
      .noteRecheck(isRechecking)
      .catch((error: unknown) => log.debug(`that all is to be looked through was not noted: ${sentenceOf(error)}`))
  }

  recheck(held: HeldPin): void {
    if (held.isHeld || held.verified) this.#toRecheck.add(held)
    this.wake()
  }

  /**
   * Something of them is missing here: they are not held until every byte has been read again. Resolves when the drivers have been
   * told of these and of all earlier ones, whoever found them. The report does not wait for a disk that may be failing.
   */
  async #setIncomplete(some: readonly HeldPin[]): Promise<void> {
    const { holdings, log } = this.#deps
    const claimed = some.filter(({ isHeld }) => isHeld)
    if (claimed.length === 0) return await this.#withdrawals
    const noting = Promise.all(claimed.map((held) => holdings.incomplete(held))).catch((error: unknown) =>
      log.debug(`broken copies were not noted: ${sentenceOf(error)}`),
    )
    this.#withdrawals = Promise.all([this.#withdrawals, this.#report(claimed)]).then(() => {})
    await Promise.all([noting.then(() => this.wake()), this.#withdrawals])
  }

  #withdraw(broken: readonly HeldPin[]): Promise<void> {
    for (const held of broken) {
      this.recheck(held)
      // A fetch that began before the loss would count the lost block as present.
      if (held.pin.group) this.#fetching.get(held)?.abort(new Error('a block was lost'))
    }
    return this.#setIncomplete(broken)
  }

  /** A member that has the content has found that something of it is missing here. */
  lacks(key: string, auditor: PeerId): void {
    const held = this.#deps.holdings.get(key)
    if (!held) return
    Object.assign(held, { auditor, retryAtMs: 0 })
    void this.#setIncomplete([held])
  }

  /** Lets go of a pin, and of what was fetched of it. */
  async drop(held: HeldPin, move?: Move): Promise<void> {
    this.#toRecheck.delete(held)
    if (isFailing(held) && !held.isFull) this.#obstacles.noteHindered(held.key)
    this.#fetching.get(held)?.abort(new Error('it is not needed here any more'))
    await this.#deps.holdings.release(held, move)
    if (held.wasHeld || held.pin.group) this.#deps.room.letGo()
  }

  async step(_signal: AbortSignal): Promise<StepResult> {
    const nowMs = this.#deps.clock.monotonicMs()
    if (this.queue.isEmpty || nowMs - this.#queuedAtMs >= times.holdQueueMs) this.#putInOrder(nowMs)
    while (this.#fetching.size < this.queue.places && !this.#isClosed) {
      const held = this.queue.next(this.#fetching.keys())
      if (!held) break
      if (this.#isMissing(held) || this.#toRecheck.has(held)) this.#start(held)
    }
    if (this.#toRecheck.size === 0 && this.#fetching.size === 0 && !this.#cancelRecheck) this.#noteRecheck(false)
    return {
      next: 'later',
      delayMs: this.#fetching.size < this.queue.places ? this.#untilNextMs(nowMs) : times.holdPollMs,
    }
  }

  /** Stops every fetch; what has come is kept. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelRecheck?.()
    for (const stop of this.#fetching.values()) stop.abort(new Error('this peer stops'))
    await Promise.all([...this.#running, this.losses[Symbol.asyncDispose]()])
  }

  #putInOrder(nowMs: number): void {
    const due = (held: HeldPin) => held.retryAtMs <= nowMs && !this.#fetching.has(held)
    const missing = [...this.#deps.holdings.all()].filter((held) => this.#isMissing(held) && due(held))
    this.queue.fill({ missing, toRecheck: [...this.#toRecheck].filter((held) => due(held) && held.isHeld) })
    this.#queuedAtMs = nowMs
  }

  #isMissing(held: HeldPin): boolean {
    return !held.isHeld && !this.#fetching.has(held) && this.#deps.holdings.get(held.key) === held
  }

  /** Until something that failed is tried again, or what has come meanwhile is put in order. */
  #untilNextMs(nowMs: number): number {
    let nextMs: number = times.holdPollMs
    for (const held of this.#deps.holdings.all())
      if (!held.isHeld && !this.#fetching.has(held)) nextMs = Math.min(nextMs, Math.max(0, held.retryAtMs - nowMs))
    return Math.max(nextMs, this.#queuedAtMs + times.holdQueueMs - nowMs)
  }

  #start(held: HeldPin): void {
    const stop = new AbortController()
    this.#fetching.set(held, stop)
    const isDoubted = this.#toRecheck.has(held)
    const running = this.#fetch(held, stop.signal)
      .catch((error: unknown) => {
        if (isDoubted && held.verified && this.#deps.holdings.get(held.key) === held) this.#toRecheck.add(held)
        return this.#failed(held, error, stop.signal)
      })
      .finally(() => {
        this.#fetching.delete(held)
        this.#running.delete(running)
        this.wake()
      })
    this.#running.add(running)
  }

  async #fetch(held: HeldPin, signal: AbortSignal): Promise<void> {
    const isDoubted = this.#toRecheck.delete(held)
    const deps = {
      ...this.#deps,
      hints: () => sourcesOf(this.#deps.membership, held),
      drop: (other: HeldPin) => this.drop(other),
      report: () => void this.#report([held]),
      onIncomplete: () => this.#setIncomplete([held]),
      onDiskFull: (needBytes: number) => this.diskWatch.add(held.key, needBytes),
    }
    if (!held.pin.group) return await fetchWhole(deps, held, signal)
    held.retryAtMs = this.#firstFetchAtMs(held)
    if (held.retryAtMs > this.#deps.clock.monotonicMs()) return
    await this.#obstacles.pass(held, signal)
    await fetchGroup(deps, held, { isDoubted, signal })
  }

  /** People often open a folder right after it was shared, perhaps lean or in part. Its data waits a moment for that. */
  #firstFetchAtMs({ key, pin, isPreferred, wasHeld }: HeldPin): number {
    const isLarge = pin.group?.kind === 'data' && pin.group.placement.setBytes >= groupLimits.collectBytes
    if (!isLarge || isPreferred || wasHeld || isOfPin(key)) return 0
    const heardAtMs = this.#heardAtMs.get(setOfKey(key)) ?? this.#deps.clock.monotonicMs()
    this.#heardAtMs.set(setOfKey(key), heardAtMs)
    return heardAtMs + groupTimes.openingMs
  }

  /** What came for it alone goes, and whoever asks for it again hears the same until something has changed. */
  async #giveUp(held: HeldPin, why: string): Promise<void> {
    const { room, clock, log } = this.#deps
    Object.assign(held, { why, isFull: true, retryAtMs: clock.monotonicMs() + times.holdRetryMostMs })
    void this.#report([held])
    // What came to look at goes too.
    room.collect()
    await this.drop(held).catch((error: unknown) => log.debug(`${held.cid} was not let go: ${sentenceOf(error)}`))
    this.#refused.set(held.key, { changes: room.changes, why })
  }

  async #failed(held: HeldPin, error: unknown, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return
    const { clock, log, holdings, room } = this.#deps
    // An earlier revision, or the surviving part of a damaged copy, may exist nowhere else.
    if (codeOf(error) === 'NO_ROOM' && !(held.pin.group && held.wasHeld) && !holdings.hasPartial(held))
      return await this.#giveUp(held, sentenceOf(error))
    held.why = sentenceOf(error)
    held.isFull = codeOf(error) === 'STORE_FULL' || codeOf(error) === 'NO_ROOM'
    if (codeOf(error) === 'STORE_FULL') this.diskWatch.add(held.key, 0)
    log.debug(`${held.cid} is not held yet: ${held.why}`)
    const isTooLarge = codeOf(error) === 'PIN_INVALID'
    // Or it would come bit by bit.
    if (isTooLarge) room.collect()
    // The driver finds somebody with more room.
    if (held.isFull || isTooLarge) held.failures = limits.holdFailuresCounted
    const delayMs = times.holdRetryFirstMs * 2 ** Math.min(held.failures++, limits.holdFailuresCounted)
    held.retryAtMs = clock.monotonicMs() + Math.min(delayMs, times.holdRetryMostMs)
    await holdings.incomplete(held).catch(() => {})
    void this.#report([held])
  }
}
