// The blocks of one mounted folder: from this machine, or fetched into the cache. A fetch fails after some seconds without a byte, or
// later if a holder only pauses.
// All files share one session, so that on a slow link a block that waits behind others does not count as stalled.
import type { CID } from 'multiformats/cid'
import { abortable, linkedController, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, FetchSession, Lease } from '../../core/ports.ts'
import { ExchangeError } from '../../network/exchange/errors.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { readLimits } from '../../interfaces/mount/read-limits.ts'

/** A fetch of one block. */
export interface Wait {
  quietTicks: number
  isPatient: boolean
  controller: AbortController
}

export interface Request {
  signal: AbortSignal
  /** Its fetches that are under way. */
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

interface Line {
  session: FetchSession
  /** Also ends the search for a private block's name. */
  ended: AbortController
  waits: Set<Wait>
}

export class BlockSource implements AsyncDisposable {
  readonly #folder: Pick<OpenFolder, 'store' | 'session'>
  readonly #clock: Clock
  readonly #lease: Lease
  /** Only records which blocks are read. */
  readonly #writer: BlockWriter
  readonly #waits = new Set<Wait>()
  readonly #closing = new Set<Promise<unknown>>()
  #shared: Line | undefined
  #quietTicks = 0
  #idleTicks = 0
  #cancelTick: (() => void) | undefined
  #isClosed = false
  readonly #patience: Patience | undefined
  #stopGuard: (() => void) | undefined
  #sleepsUntilMs = 0

  constructor(folder: Pick<OpenFolder, 'store' | 'session'>, clock: Clock, patience?: Patience) {
    this.#patience = patience
    this.#folder = folder
    this.#clock = clock
    this.#lease = folder.store.lease('reading a mount', { isCache: true, isLasting: true })
    this.#writer = folder.store.writer(this.#lease)
  }

  /** Without a request: whether all fetches are stalled. */
  isStalled(request?: Request): boolean {
    const ticks = request ? Array.from(request.waits, ({ quietTicks }) => quietTicks) : [0]
    return ticks.some((own) => Math.max(own, this.#quietTicks) >= readLimits.stalledTicks)
  }

  /** Marks a stored block as recently read. */
  touch(cid: CID): void {
    this.#writer.touch(cid)
    this.#startTicks()
  }

  #startTicks(): void {
    if (!this.#isClosed) this.#cancelTick ??= this.#clock.timer(readLimits.tickMs, () => this.#tick())
  }

  get(cid: CID, request: Request): Promise<Block> {
    return this.use(cid, request, (block) => block.lasting())
  }

  /** The memory of a leaf is used again when `work` returns. */
  async use<T>(cid: CID, request: Request, work: (block: Block) => T): Promise<T> {
    this.touch(cid)
    const here = await this.#stored(cid, request)
    try {
      return here ? work(here) : await this.#wait(cid, request, work)
    } finally {
      here?.memory?.letGo()
    }
  }

  /** Undefined if it has to be fetched. Throws TIMED_OUT. */
  async #stored(cid: CID, { signal }: Request): Promise<Block | undefined> {
    const { readable = this.#folder.store } = this.#folder.store
    if (!readable.has(cid)) return undefined
    const reading = readable.get(cid, { signal, isPassing: true }).catch(() => undefined)
    try {
      return await withDeadline(this.#clock, readLimits.diskMs, 'reading a stored block', () => reading, { signal })
    } catch (error) {
      void reading.then((late) => late?.memory?.letGo())
      throw error
    }
  }

  async #wait<T>(cid: CID, request: Request, work: (block: Block) => T): Promise<T> {
    request.signal.throwIfAborted()
    this.#startTicks()
    const { controller, detach } = linkedController(request.signal)
    const isPatient =
      this.#waits.values().some((one) => one.isPatient && one.quietTicks > 0) || this.#patience?.hasHolder() === true
    const wait = { quietTicks: 0, isPatient, controller }
    if (this.#clock.monotonicMs() < this.#sleepsUntilMs) controller.abort(silence())
    for (const all of [this.#waits, request.waits]) all.add(wait)
    try {
      this.#shared ??= this.#open(cid)
      return await this.#fetch(this.#shared, cid, wait, work)
    } catch {
      controller.signal.throwIfAborted()
      // Those who were asked lack it. In a session of its own, the bytes of other files cannot keep it waiting.
      return await this.#fetchAlone(cid, wait, work)
    } finally {
      detach()
      for (const all of [this.#waits, request.waits]) all.delete(wait)
      if (this.#waits.size === 0) this.#quietTicks = 0
      this.#idleTicks = 0
    }
  }

  /** A session gives up on a silent holder sooner than a patient read does. One that all holders answer in time is final. */
  async #fetchAlone<T>(cid: CID, wait: Wait, work: (block: Block) => T): Promise<T> {
    for (;;)
      try {
        return await this.#fetch(this.#open(cid), cid, wait, work)
      } catch (error) {
        if (!wait.isPatient || wait.quietTicks < readLimits.stalledTicks) throw error
        await sleep(this.#clock, readLimits.stalledTicks * readLimits.tickMs, wait.controller.signal)
      }
  }

  /** The caller has ended its requests. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    this.#cancelTick?.()
    this.#rest()
    await Promise.all(this.#closing)
    await this.#writer[Symbol.asyncDispose]()
    this.#lease[Symbol.dispose]()
  }

  #open(cid: CID): Line {
    const waits = new Set<Wait>()
    const onMoving = (): void => {
      this.#quietTicks = 0
      for (const wait of waits) wait.quietTicks = 0
    }
    const ended = new AbortController()
    return { waits, ended, session: this.#folder.session(cid, this.#lease, { onMoving, signal: ended.signal }) }
  }

  async #fetch<T>(line: Line, cid: CID, wait: Wait, work: (block: Block) => T): Promise<T> {
    const { signal } = wait.controller
    let found: T | undefined
    const keep = async (block: Block): Promise<void> => {
      found = work(block)
    }
    line.waits.add(wait)
    try {
      await abortable(line.session.use!(cid, keep, { signal, skipsLacking: line === this.#shared }), signal)
      return found!
    } catch (error) {
      // A new session asks again those that this one has given up on.
      if (this.#shared === line) this.#shared = undefined
      throw error
    } finally {
      line.waits.delete(wait)
      if (this.#shared !== line && line.waits.size === 0) this.#close(line)
    }
  }

  #tick(): void {
    this.#cancelTick = undefined
    if (this.#waits.size > 0) this.#quietTicks++
    else if (++this.#idleTicks * readLimits.tickMs >= readLimits.idleMs) return void this.#rest()
    const late = [...this.#waits].filter((wait) => ++wait.quietTicks >= readLimits.failedTicks)
    const mayWait = late.length > 0 && this.#patience?.isOnline()
    for (const { isPatient, quietTicks, controller } of late)
      if (!mayWait || !isPatient || quietTicks >= readLimits.patientTicks) controller.abort(silence())
    if (mayWait && late.some(({ isPatient }) => isPatient))
      this.#stopGuard ??= this.#patience!.beforeSleep(() => this.#giveUp())
    this.#cancelTick = this.#clock.timer(readLimits.tickMs, () => this.#tick())
  }

  #giveUp(): void {
    this.#sleepsUntilMs = this.#clock.monotonicMs() + readLimits.suspendMs
    for (const { controller } of this.#waits) controller.abort(silence())
  }

  #rest(): void {
    this.#stopGuard?.()
    this.#stopGuard = undefined
    if (this.#shared?.waits.size === 0) this.#close(this.#shared)
    this.#shared = undefined
    this.#idleTicks = 0
    this.#finish(this.#writer.flush())
  }

  #close({ session, ended }: Line): void {
    this.#finish(session[Symbol.asyncDispose]())
    ended.abort()
  }

  #finish(work: PromiseLike<void>): void {
    const done: Promise<unknown> = Promise.allSettled([work]).then(() => this.#closing.delete(done))
    this.#closing.add(done)
  }
}

const silence = (): Error =>
  new ExchangeError('NO_PROVIDERS', 'no machine that has its content answers', { retryable: true })
