// Supplies the blocks of one mounted folder from the local store, or fetches them into the cache.
//
// A fetch starts in a session that all fetches share, so that on a slow link a block that waits behind others does not
// count as stalled. If the fetch fails there, it tries again in a session of its own, and later fetches get a new
// shared session. The shared session stays open until the source is idle. Any other closes when its last fetch ends.
//
// A timer *ticks* while the source is in use, and a fetch fails after some ticks without data. A *patient* fetch waits
// longer, because a machine that stores the blocks (a *holder*) was connected and may only have paused.
import type { CID } from 'multiformats/cid'
import { abortable, linkedController, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { missingBlock } from '../../base/failures.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, FetchSession, Lease } from '../../core/ports.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { ExchangeError } from '../../network/exchange/errors.ts'
import { readLimits } from '../fuse/read-limits.ts'

/** A fetch of one block that is in progress. */
export interface Wait {
  /** Ticks since the session of this fetch last received data. */
  quietTicks: number
  /** Selects the longer timeout. */
  isPatient: boolean
  controller: AbortController
}

export interface Request {
  signal: AbortSignal
  /** The block fetches in progress for this request. */
  waits: Set<Wait>
}

/** Whether a silent holder is worth waiting for. */
export interface Patience {
  /** A machine that may have the blocks is connected. */
  hasHolder(): boolean
  /** This machine has a network. */
  isOnline(): boolean
  beforeSleep(onSleep: () => void): () => void
}

interface ActiveSession {
  session: FetchSession
  /** Aborted when the session closes, which also stops any lookup of a private block's sealed CID. */
  ended: AbortController
  /** The fetches that are using this session. */
  waits: Set<Wait>
}

export class BlockSource implements AsyncDisposable {
  readonly #folder: Pick<OpenFolder, 'store' | 'session'>
  readonly #clock: Clock
  readonly #lease: Lease
  /** Writes no blocks. It is only used to mark blocks as recently read. */
  readonly #writer: BlockWriter
  /** The fetches in progress, of all requests and in all sessions. */
  readonly #allWaits = new Set<Wait>()
  readonly #pendingCleanups = new Set<Promise<unknown>>()
  #sharedSession: ActiveSession | undefined
  /** Ticks since any fetch received data. */
  #ticksWithoutAnyData = 0
  /** Ticks since the last fetch ended. */
  #idleTicks = 0
  #cancelTick: (() => void) | undefined
  #isClosed = false
  readonly #patience: Patience | undefined
  #cancelSleepListener: (() => void) | undefined
  /** Until then new fetches fail at once, because the machine is about to sleep. */
  #sleepsUntilMs = 0

  constructor(folder: Pick<OpenFolder, 'store' | 'session'>, clock: Clock, patience?: Patience) {
    this.#patience = patience
    this.#folder = folder
    this.#clock = clock
    this.#lease = folder.store.lease('reading a mount', { isCache: true, isLasting: true })
    this.#writer = folder.store.writer(this.#lease)
  }

  /** Whether one of the request's fetches is stalled. Without a request, whether all fetches are. */
  isStalled(request?: Request): boolean {
    if (!request) return this.#ticksWithoutAnyData >= readLimits.stalledTicks

    const isWaitStalled = ({ quietTicks }: Wait): boolean =>
      Math.max(quietTicks, this.#ticksWithoutAnyData) >= readLimits.stalledTicks
    return request.waits.values().some(isWaitStalled)
  }

  /** Marks a stored block as recently read. */
  touch(cid: CID): void {
    this.#writer.touch(cid)
    this.#startTicks()
  }

  #startTicks(): void {
    if (!this.#isClosed) this.#cancelTick ??= this.#clock.timer(readLimits.tickMs, () => this.#tick())
  }

  /** Returns a block that the caller may keep. */
  get(cid: CID, request: Request): Promise<Block> {
    return this.use(cid, request, (block) => block.lasting())
  }

  /** Calls `work` with the block. `work` must not keep a leaf's bytes, because their buffer is reused afterwards. */
  async use<T>(cid: CID, request: Request, work: (block: Block) => T): Promise<T> {
    this.touch(cid)
    const storedBlock = await this.#readStored(cid, request)
    try {
      return storedBlock ? work(storedBlock) : await this.#fetchWithTimeout(cid, request, work)
    } finally {
      storedBlock?.memory?.release()
    }
  }

  /** Reads a block from the local store. Undefined if it is missing or unreadable. Throws TIMED_OUT. */
  async #readStored(cid: CID, { signal }: Request): Promise<Block | undefined> {
    // `readable` also has the blocks that exist only in the user's files.
    const { store } = this.#folder
    const readable = store.readable ?? store
    if (!readable.has(cid)) return undefined

    // With `isPassing`, the block may come in a borrowed buffer, its `memory`, which must be released after use.
    const reading = readable.get(cid, { signal, isPassing: true }).catch(missingBlock)
    try {
      return await withDeadline(this.#clock, readLimits.diskMs, 'reading a stored block', () => reading, { signal })
    } catch (error) {
      // The read may still finish, and its buffer must then be released.
      void reading.then((late) => late?.memory?.release())
      throw error
    }
  }

  async #fetchWithTimeout<T>(cid: CID, request: Request, work: (block: Block) => T): Promise<T> {
    request.signal.throwIfAborted()
    this.#startTicks()

    const { controller, detach } = linkedController(request.signal)
    const wait = { quietTicks: 0, isPatient: this.#deservesPatience(), controller }
    const isAboutToSleep = this.#clock.monotonicMs() < this.#sleepsUntilMs
    if (isAboutToSleep) controller.abort(noAnswerError())
    this.#allWaits.add(wait)
    request.waits.add(wait)

    try {
      this.#sharedSession ??= this.#openSession(cid)
      return await this.#fetch(this.#sharedSession, cid, wait, work)
    } catch {
      controller.signal.throwIfAborted()
      // The peers of the shared session lack the block. Retry in a separate session, where progress on other files
      // cannot postpone the timeout.
      return await this.#fetchAlone(cid, wait, work)
    } finally {
      detach()
      this.#allWaits.delete(wait)
      request.waits.delete(wait)
      if (this.#allWaits.size === 0) this.#ticksWithoutAnyData = 0
      this.#idleTicks = 0
    }
  }

  /** A new fetch is patient if a holder is connected, or if another fetch is already waiting patiently for one. */
  #deservesPatience(): boolean {
    const isOtherWaiting = this.#allWaits.values().some((other) => other.isPatient && other.quietTicks > 0)
    return isOtherWaiting || this.#patience?.hasHolder() === true
  }

  /**
   * Fetches in a separate session. With `wait.isPatient`, a fetch that stalled before it failed is retried, because a
   * session gives up on an unresponsive holder before the longer timeout. A failure without a stall is final, since all
   * holders have answered.
   */
  async #fetchAlone<T>(cid: CID, wait: Wait, work: (block: Block) => T): Promise<T> {
    for (;;) {
      try {
        return await this.#fetch(this.#openSession(cid), cid, wait, work)
      } catch (error) {
        if (!wait.isPatient || wait.quietTicks < readLimits.stalledTicks) throw error
        await sleep(this.#clock, readLimits.stalledTicks * readLimits.tickMs, wait.controller.signal)
      }
    }
  }

  /** The caller must have ended its requests. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    this.#cancelTick?.()
    this.#releaseIdleResources()

    await Promise.all(this.#pendingCleanups)
    await this.#writer[Symbol.asyncDispose]()
    this.#lease[Symbol.dispose]()
  }

  #openSession(cid: CID): ActiveSession {
    const waits = new Set<Wait>()
    const onMoving = (): void => {
      this.#ticksWithoutAnyData = 0
      for (const wait of waits) wait.quietTicks = 0
    }

    const ended = new AbortController()
    return { waits, ended, session: this.#folder.session(cid, this.#lease, { onMoving, signal: ended.signal }) }
  }

  async #fetch<T>(active: ActiveSession, cid: CID, wait: Wait, work: (block: Block) => T): Promise<T> {
    const { signal } = wait.controller
    let found: T | undefined
    const keep = async (block: Block): Promise<void> => {
      found = work(block)
    }

    const isShared = (): boolean => active === this.#sharedSession

    active.waits.add(wait)
    try {
      // With `skipsLacking`, the fetch fails as soon as all peers of the session turn out to lack the block.
      const fetching = active.session.use!(cid, keep, { signal, skipsLacking: isShared() })
      await abortable(fetching, signal)
      return found!
    } catch (error) {
      // Stop sharing the failed session, so that a new one retries the peers that it has given up on.
      if (isShared()) this.#sharedSession = undefined
      throw error
    } finally {
      active.waits.delete(wait)
      if (!isShared() && active.waits.size === 0) this.#closeSession(active)
    }
  }

  #tick(): void {
    this.#cancelTick = undefined
    if (this.#allWaits.size > 0) {
      this.#ticksWithoutAnyData++
    } else {
      this.#idleTicks++
      if (this.#idleTicks * readLimits.tickMs >= readLimits.idleMs) {
        this.#releaseIdleResources()
        return
      }
    }

    for (const wait of this.#allWaits) wait.quietTicks++
    this.#abortOverdueFetches()
    this.#cancelTick = this.#clock.timer(readLimits.tickMs, () => this.#tick())
  }

  /** Spares the patient fetches until their longer timeout, as long as this machine has a network. */
  #abortOverdueFetches(): void {
    const overdueWaits = [...this.#allWaits].filter(({ quietTicks }) => quietTicks >= readLimits.failedTicks)
    if (overdueWaits.length === 0) return

    const mayWait = this.#patience?.isOnline()
    for (const { isPatient, quietTicks, controller } of overdueWaits) {
      const keepsWaiting = mayWait && isPatient && quietTicks < readLimits.patientTicks
      if (!keepsWaiting) controller.abort(noAnswerError())
    }

    // A read that hangs would keep the machine from sleeping, so the patient fetches must fail before it does.
    if (mayWait && overdueWaits.some(({ isPatient }) => isPatient))
      this.#cancelSleepListener ??= this.#patience!.beforeSleep(() => this.#failBeforeSleep())
  }

  #failBeforeSleep(): void {
    this.#sleepsUntilMs = this.#clock.monotonicMs() + readLimits.suspendMs
    for (const { controller } of this.#allWaits) controller.abort(noAnswerError())
  }

  #releaseIdleResources(): void {
    this.#cancelSleepListener?.()
    this.#cancelSleepListener = undefined

    if (this.#sharedSession?.waits.size === 0) this.#closeSession(this.#sharedSession)
    this.#sharedSession = undefined
    this.#idleTicks = 0

    this.#trackCleanup(this.#writer.flush())
  }

  #closeSession({ session, ended }: ActiveSession): void {
    this.#trackCleanup(session[Symbol.asyncDispose]())
    ended.abort()
  }

  #trackCleanup(work: PromiseLike<void>): void {
    const done: Promise<unknown> = Promise.allSettled([work]).then(() => this.#pendingCleanups.delete(done))
    this.#pendingCleanups.add(done)
  }
}

const noAnswerError = (): Error =>
  new ExchangeError('NO_PROVIDERS', 'no machine that has its content answers', { retryable: true })
