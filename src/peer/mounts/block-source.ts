// Supplies the blocks of one mounted folder from the local store, or fetches them into the cache.
//
// A fetch starts in a session that all fetches share, so that on a slow link a block that waits behind others does not
// count as stalled. If the fetch fails there, it tries again in a session of its own, and later fetches get a new
// shared session. The shared session stays open until the source is idle. Any other closes when its last fetch ends.
//
// A timer *ticks* while the source is in use. It drives the timeouts of the fetches (fetch-timeouts.ts).
import type { CID } from 'multiformats/cid'
import { abortable, linkedController, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { missingBlock } from '../../base/failures.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, FetchSession, Lease } from '../../core/ports.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { readLimits } from '../fuse/read-limits.ts'
import { FetchTimeouts, type Wait, type WaitingConditions } from './fetch-timeouts.ts'

export interface Request {
  signal: AbortSignal
  /** The block fetches in progress for this request. */
  waits: Set<Wait>
}

/** Whether a silent holder is worth waiting for. */
export type Patience = WaitingConditions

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
  readonly #timeouts: FetchTimeouts
  readonly #pendingCleanups = new Set<Promise<unknown>>()
  #sharedSession: ActiveSession | undefined
  /** Ticks since the last fetch ended. */
  #idleTicks = 0
  #cancelTick: (() => void) | undefined
  #isClosed = false

  constructor(folder: Pick<OpenFolder, 'store' | 'session'>, clock: Clock, patience?: Patience) {
    this.#timeouts = new FetchTimeouts(clock, patience)
    this.#folder = folder
    this.#clock = clock
    this.#lease = folder.store.lease('reading a mount', { isCache: true, isLasting: true })
    this.#writer = folder.store.writer(this.#lease)
  }

  /** Whether one of the request's fetches is stalled. Without a request, whether all fetches are. */
  isStalled(request?: Request): boolean {
    return this.#timeouts.isStalled(request)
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
    const wait = this.#timeouts.begin(controller)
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
      this.#timeouts.end(wait)
      request.waits.delete(wait)
      this.#idleTicks = 0
    }
  }

  /**
   * Fetches in a separate session. A session gives up on a silent holder sooner than a patient fetch should, so such a
   * fetch tries again in a new one. If it failed without stalling, all holders have answered, and the failure is final.
   */
  async #fetchAlone<T>(cid: CID, wait: Wait, work: (block: Block) => T): Promise<T> {
    for (;;) {
      try {
        return await this.#fetch(this.#openSession(cid), cid, wait, work)
      } catch (error) {
        const hasStalled = wait.quietTicks >= readLimits.stalledTicks
        if (!wait.isPatient || !hasStalled) throw error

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
    const onMoving = (): void => this.#timeouts.noteData(waits)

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
    if (this.#timeouts.hasFetches) {
      this.#timeouts.tick()
    } else {
      this.#idleTicks++
      if (this.#idleTicks * readLimits.tickMs >= readLimits.idleMs) {
        this.#releaseIdleResources()
        return
      }
    }

    this.#cancelTick = this.#clock.timer(readLimits.tickMs, () => this.#tick())
  }

  #releaseIdleResources(): void {
    this.#timeouts.stopWatchingForSleep()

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
