// A running fetch. It walks the DAG, reads local blocks from the store, and requests the rest from several peers, its
// "suppliers", at once. Each supplier has its own window of outstanding bytes, so a fast one delivers more and a slow
// one does not delay the others. Every block is verified before it is stored or returned, and a supplier that sends a
// corrupt one is dropped. The search for providers begins with the first missing block, and is repeated while any is
// unavailable.
//
// A "want" is a block that the fetch still needs. "Siblings" are the other fetches that run on this machine, with which
// blocks are shared. The "pace" applies the rate limits.
//
// A block may arrive in a borrowed buffer, `block.memory`. Code that needs the bytes for longer than the delivery must
// `hold` the buffer and later `release` it, or take a copy with `block.lasting()`.

import type { CID } from 'multiformats/cid'
import { type Abortable, abortable, linkedController } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { handledElsewhere, logged, missingBlock } from '../../base/failures.ts'
import { Turns } from '../../base/turns.ts'
import { Block, codecs, type LentMemory, requireKnownHash } from '../../core/block.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type {
  BlockStore,
  BlockWriter,
  DagOptions,
  FetchOptions,
  FetchReport,
  FetchSession,
  LinksOf,
  Passing,
  Using,
} from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { Arrivals, type Awaiting, type Listener } from './arrivals.ts'
import type { SearchContext } from './discovery.ts'
import { ExchangeError } from './errors.ts'
import { fetchDags } from './fetch-dags.ts'
import { LinkMeter, type LinkMeterDeps } from './link-meter.ts'
import { readLocalBlock } from './local.ts'
import type { Pace, Pacing } from './pacing.ts'
import { RequestSender } from './request-sender.ts'
import { type Kept, type Sibling, type Siblings, Unflushed } from './siblings.ts'
import { StallTracker } from './stall-tracker.ts'
import type { Helped, Presence, Supplier, SupplierEvents } from './supplier.ts'
import { SupplierWindow } from './supplier-window.ts'
import { Suppliers } from './suppliers.ts'
import { FetchTally } from './tally.ts'
import { Wants } from './wants.ts'

export interface SessionDeps extends Omit<SearchContext, 'root' | 'wants' | 'signal' | 'onPause'>, LinkMeterDeps {
  store: BlockStore
  writer: BlockWriter
  linksOf: LinksOf
  /** Dials a provider and returns a supplier for whichever protocol it supports. */
  connect: (provider: PeerInfo, events: SupplierEvents, options: Abortable) => Promise<Supplier>
  pacing: Pacing
  siblings: Siblings
  /**
   * The one supplier's word that it lacks a block is final. Reading that block then throws WITHHELD, fetching a DAG
   * skips it, and the session goes on.
   */
  isLackFinal?: boolean
}

const checkEveryMs = 1_000
/** After this long without progress, the fetch reports that it is waiting. */
const quietMs = 2_000

export class Session implements FetchSession {
  readonly #deps: SessionDeps
  readonly #options: FetchOptions & { patienceMs: number }
  readonly #wants = new Wants()
  readonly #suppliers: Suppliers
  readonly #arrivals = new Arrivals()
  readonly #stop: AbortController
  readonly #detach: () => void
  /** Makes the fetch outlast a pause, unless its caller has said how long to wait. */
  readonly #onPause: (pauseMs: number) => void
  #failure: { reason: unknown } | undefined
  /** The `reject` functions of the running `until` calls. */
  readonly #rejectOnFailure = new Set<(reason: unknown) => void>()
  /** The search for providers. Undefined until the first block has to be requested. */
  #searching: Promise<void> | undefined
  /** The blocks that callers of `use` are working on. */
  #blocksInUse = 0
  #cancelCheck: (() => void) | undefined
  readonly #requests: RequestSender
  readonly #stalls: StallTracker
  readonly #pace: Pace
  readonly #tally = new FetchTally()
  /** Serializes `#takeOver`, so that only one block from another fetch is in memory at a time. */
  readonly #takingOver = new Turns()
  /** This fetch as the other fetches see it. */
  readonly #asSibling: Sibling = {
    wants: this.#wants,
    unflushed: new Unflushed({ flush: () => this.#deps.writer.flush() }),
    isMoving: () => this.#stalls.withoutProgressMs <= quietMs,
    take: async (block, from) => {
      if (this.#wants.received(block.cid)) await this.#acceptBlock(block, from)
      this.#requests.schedule()
    },
    wake: () => this.#requests.schedule(),
  }

  constructor(deps: SessionDeps, root: CID, options: FetchOptions) {
    this.#deps = deps
    this.#options = { ...options, patienceMs: options.patienceMs ?? times.lookUpMs }

    const { controller, detach } = linkedController(options.signal)
    this.#stop = controller
    this.#detach = detach

    this.#stalls = new StallTracker(deps)
    this.#onPause = (pauseMs) => {
      if (options.patienceMs === undefined) this.#stalls.notePause(pauseMs)
    }
    this.#suppliers = new Suppliers(
      {
        ...deps,
        root,
        wants: this.#wants,
        silence: this.#stalls,
        signal: controller.signal,
        connect: (provider) => this.#connect(provider),
        onClosed: (window) => this.#closeSupplier(window),
        onPause: this.#onPause,
        onChange: () => this.#requests.schedule(),
        onUnavailable: (cid) => this.#arrivals.lacking(cid),
      },
      options,
    )
    this.#pace = deps.pacing.pace({ background: options.background ?? false, wake: () => this.#requests.sendToAll() })
    this.#requests = new RequestSender(deps, {
      wants: this.#wants,
      suppliers: this.#suppliers,
      stalls: this.#stalls,
      pace: this.#pace,
      asSibling: this.#asSibling,
      signal: controller.signal,
      isBackground: options.background ?? false,
    })
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#deps.store.isKnownLeaf?.(cid) === true
  }

  report(): FetchReport {
    return this.#tally.report()
  }

  /** The bytes that long links currently add to this fetch's windows. */
  get extraBytes(): number {
    return this.#deps.windows.takenBy(this)
  }

  async get(cid: CID, { signal, isPassing }: Abortable & Passing = {}): Promise<Block> {
    requireKnownHash(cid)
    signal?.throwIfAborted()

    const local = await readLocalBlock(this.#deps, cid, signal)
    return local ?? (await this.#fetch(cid, { signal, isPassing }))
  }

  /** Has a peer send a block, even if it is stored here. */
  async fetchAgain(cid: CID, options: Abortable): Promise<void> {
    await this.#fetch(cid, options)
  }

  /** Runs `work` with a block, whose buffer stays valid until `work` ends. */
  async use(cid: CID, work: (block: Block) => Promise<void>, options: Using = {}): Promise<void> {
    const { signal, isKept, skipsLacking } = options
    requireKnownHash(cid)
    signal?.throwIfAborted()
    options.onExtraBytes?.(this.extraBytes)

    const local = await readLocalBlock(this.#deps, cid, signal, { isKept })
    if (local) return await work(local)

    // With `skipsLacking`, give up once every supplier lacks the block, and ignore the block if it arrives after all.
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    let isSkipped = false
    const skip = () => {
      isSkipped = true
      reject(new ExchangeError('NO_PROVIDERS', `none of the peers that were asked has ${cid}`, { retryable: true }))
    }
    const begin = (block: Block) => {
      if (isSkipped || signal?.aborted) return
      resolve(this.workOn(block, work))
    }

    const onWithheld = () => reject(withheld(cid))
    this.want(cid, begin, { urgent: true, isKept, onLacking: skipsLacking ? skip : undefined, onWithheld })
    await this.until(promise, signal)
  }

  /** Keeps an arriving block's buffer, and the fetch's extra bytes, until `work` ends. */
  workOn(block: Block, work: (block: Block) => Promise<void>): Promise<void> {
    block.memory?.hold()
    this.#blocksInUse++
    return work(block).finally(() => {
      this.#blocksInUse--
      block.memory?.release()
    })
  }

  fetchDag(root: CID, options: DagOptions = {}): Promise<void> {
    return this.fetchAll([root], options)
  }

  fetchAll(roots: readonly CID[], options: DagOptions = {}): Promise<void> {
    const want = this.want.bind(this)
    const until = (promise: Promise<void>) => this.until(promise, options.signal)
    return fetchDags({ ...this.#deps, tally: this.#tally, want, until }, roots, options)
  }

  /** Stops the transfer, and fails all requests with `reason`. */
  abort(reason: Error): void {
    this.#fail(reason)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#fail(new ExchangeError('CLOSED', 'the fetch is over'))
    await this.#searching
    // Store the blocks received so far, so that a retry need not fetch them again.
    await this.#deps.writer.flush().catch(logged(this.#deps.log, 'store fetched blocks'))
    await this.#deps.writer[Symbol.asyncDispose]()
  }

  /** With `isPassing`, the block stays in its borrowed buffer, which the caller must release. */
  async #fetch(cid: CID, { signal, isPassing }: Abortable & Passing): Promise<Block> {
    const { promise, resolve, reject } = Promise.withResolvers<Block>()
    const take = (block: Block): void => {
      if (isPassing) block.memory?.hold()
      resolve(isPassing ? block : block.lasting())
    }
    this.want(cid, take, { urgent: true, onWithheld: () => reject(withheld(cid)) })

    try {
      return await this.until(promise, signal)
    } catch (error) {
      // The block may still arrive, and no caller would release it.
      void promise.then(({ memory }) => memory?.release(), handledElsewhere)
      throw error
    }
  }

  // Waits for a promise, but rejects if the session fails first. It avoids `Promise.race` with a shared failure
  // promise, which can retain every awaited block until the session ends.
  async until<T>(awaited: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    awaited.then(resolve, reject)
    if (this.#failure) reject(this.#failure.reason)

    this.#rejectOnFailure.add(reject)
    try {
      return await abortable(promise, signal)
    } finally {
      this.#rejectOnFailure.delete(reject)
    }
  }

  /** Requests a block that is not stored locally. */
  want(cid: CID, onArrival: Listener, how: Awaiting & { urgent?: boolean }): void {
    this.#arrivals.add(cid, onArrival, how)
    const kept = this.#deps.siblings.keeperOf(cid, this.#asSibling)
    if (kept) void this.#takingOver.run(() => this.#takeOver(cid, kept, how))
    else this.#requestFromSuppliers(cid, how)
  }

  /** Reads a block that another fetch has just stored, or requests it if that fails. */
  async #takeOver(cid: CID, { keeper, from }: Kept, how: { urgent?: boolean }): Promise<void> {
    const { store } = this.#deps
    const { signal } = this.#stop
    const read = async (): Promise<Block> => {
      if (!signal.aborted && !store.has(cid)) await keeper.flush()
      return await store.get(cid, { signal })
    }

    const block = await read().catch(missingBlock)
    if (signal.aborted) return
    await (block ? this.#acceptBlock(block, from) : this.#requestFromSuppliers(cid, how))
  }

  #requestFromSuppliers(cid: CID, how: { urgent?: boolean }): void {
    this.#wants.add(cid, how)
    if (!this.#searching) {
      this.#stalls.reset()
      if (!this.#stop.signal.aborted) this.#deps.siblings.join(this.#asSibling)
      this.#searching = this.#suppliers.search()
      this.#watch()
    }

    this.#requests.schedule()
  }

  /** Counts part of an answer as progress, so that a large block on a slow link does not look like a stall. */
  #onBytes(window: SupplierWindow, bytes: number): void {
    if (this.#wants.outWith(window.supplier.peer) > 0) this.#pace.received(bytes)

    // Bytes are implausible if more have arrived since the last block than can be outstanding.
    const isPlausible = this.#stalls.countBytes(bytes, this.#suppliers.size)
    if (isPlausible && bytes > 0) this.#options.onMoving?.()

    const hasProgressed = window.progressed(bytes)
    if (!hasProgressed || !isPlausible) return
    this.#stalls.notePartialBlock(window.supplier.peer)
    window.lastAnswerMs = this.#deps.clock.monotonicMs()
  }

  /** `bytes` is undefined if the supplier lacks the block. `helped` is set if it had another peer send the block. */
  async #onAnswer(
    window: SupplierWindow,
    cid: CID,
    bytes: Uint8Array | undefined,
    memory?: LentMemory,
    helped?: Helped,
  ): Promise<void> {
    const { peer } = window.supplier
    if (this.#stop.signal.aborted || !this.#suppliers.has(window)) return

    const guessedBytes = window.answered()
    this.#pace.correct((bytes?.byteLength ?? 0) - guessedBytes)
    window.lastAnswerMs = this.#deps.clock.monotonicMs()

    if (!bytes) {
      this.#onMissing(window, cid)
      return
    }

    let block: Block
    try {
      // A block that came from a helper has been verified already.
      block = helped?.block ?? Block.verify(cid, bytes, memory)
    } catch (error) {
      this.#onCorrupt(window, cid, sentenceOf(error))
      return
    }

    const from = helped?.from ?? peer
    // A block may have been requested from several suppliers. Only its first copy is used.
    const isFirst = this.#wants.received(cid)
    window.received(bytes.byteLength, { isFirst })
    if (isFirst) await Promise.all([...this.#deps.siblings.share(block, from), this.#acceptBlock(block, from)])
    this.#requests.sendTo(window)
  }

  #onMissing(window: SupplierWindow, cid: CID): void {
    const { peer } = window.supplier
    this.#stalls.discardPartialBlock(peer)

    if (this.#deps.isLackFinal) {
      this.#stalls.reset()
      this.#wants.received(cid)
      this.#arrivals.withheld(cid)
    } else {
      this.#wants.missing(peer, cid)
      this.#suppliers.missed(window, cid)
      this.#deps.siblings.missed(cid)
    }
    this.#requests.schedule()
  }

  #onCorrupt(window: SupplierWindow, cid: CID, reason: string): void {
    const { peer } = window.supplier
    this.#stalls.discardPartialBlock(peer)
    this.#wants.wrong(peer, cid, reason)
    if (this.#wants.isLacked(cid)) this.#arrivals.lacking(cid)
    this.#suppliers.drop(window, reason)
  }

  #onPresence(window: SupplierWindow, answers: Presence[]): void {
    if (!this.#suppliers.has(window)) return
    window.lastAnswerMs = this.#deps.clock.monotonicMs()
    this.#stalls.discardPartialBlock(window.supplier.peer)

    // Answers come in the order of the queries, so `presence` needs no CID.
    for (const { cid, sizeBytes } of answers) {
      this.#wants.presence(window.supplier.peer, sizeBytes)
      if (sizeBytes === undefined) this.#suppliers.missed(window, cid)
    }
    this.#requests.schedule()
  }

  /** Stores a verified block if anybody needs it stored, and passes it to its listeners. */
  async #acceptBlock(block: Block, from: PeerId): Promise<void> {
    this.#stalls.reset()
    this.#options.onMoving?.()

    this.#tally.received(block.bytes.byteLength, from)

    try {
      if (this.#arrivals.isKept(block.cid)) {
        this.#asSibling.unflushed.add(block.cid, from)
        await this.#deps.writer.put(block, { signal: this.#stop.signal })
      } else {
        this.#deps.writer.notePassing?.(block.cid)
      }
      this.#arrivals.deliver(block)
    } catch (error) {
      this.#fail(error)
    }

    this.#options.onProgress?.(this.#tally.progress(this.#suppliers.size))
  }

  async #connect(provider: PeerInfo): Promise<void> {
    const { signal } = this.#stop
    // The window exists only once the dial has succeeded. Earlier events are ignored.
    let window: SupplierWindow | undefined
    const events: SupplierEvents = {
      onAnswer: (...answer) => window && this.#onAnswer(window, ...answer),
      onPresence: (answers) => window && this.#onPresence(window, answers),
      // Only raw blocks use reusable buffers, because the links decoded from other blocks point into their bytes.
      lend: (cid, sizeBytes) => (cid.code === codecs.raw ? this.#deps.writer.lend?.(sizeBytes) : undefined),
      extraWindowBytes: () => window?.link.extraBytes ?? 0,
      onBytes: (bytes) => window && this.#onBytes(window, bytes),
      onNoise: () => this.#stalls.discardPartialBlock(provider.peer),
      onPause: this.#onPause,
      onGone: (reason) => window && this.#suppliers.drop(window, sentenceOf(reason)),
    }

    const supplier = await this.#deps.connect(provider, events, { signal })
    if (signal.aborted) return supplier.close()

    const link = new LinkMeter(this.#deps, supplier.peer, this)
    window = new SupplierWindow(supplier, link, this.#deps.clock.monotonicMs())
    this.#suppliers.add(window)
    this.#requests.sendTo(window)
  }

  // Once a second, drops stalled suppliers and fails the fetch if it has made no progress for too long.
  #watch(): void {
    this.#cancelCheck = this.#deps.clock.timer(checkEveryMs, () => {
      this.#suppliers.tick()
      this.#deps.siblings.review(this.#asSibling)
      this.#checkProgress()
      this.#releaseIfIdle()

      // Flush on every tick, so that a crash loses only about a second of transfer, however slow the link.
      void this.#asSibling.unflushed.advance()
      if (!this.#stop.signal.aborted) this.#watch()
    })
  }

  /** A fetch that neither awaits nor holds a block leaves its extra bytes to others. */
  #releaseIfIdle(): void {
    if (this.#wants.size > 0 || this.#blocksInUse > 0) return
    for (const { link } of this.#suppliers.lines) link.release()
  }

  /** Reports or fails a fetch that makes no progress. Time in which none can be expected does not count. */
  #checkProgress(): void {
    const isExcused = this.#wants.size === 0 || this.#isHeldBack() || this.#suppliers.hasUntriedMembers
    if (isExcused) this.#stalls.reset()
    if (this.#isHeldBack()) this.#options.onMoving?.()

    const silentMs = this.#stalls.withoutProgressMs
    const leftMs = this.#options.patienceMs - Math.min(silentMs, this.#stalls.sincePauseMs)
    if (leftMs < 0) this.#fail(this.#suppliers.failure())
    else if (silentMs > quietMs) this.#reportWaiting(leftMs)
  }

  /** True while no block is requested because the fetch waits for its rate limit or for another fetch. */
  #isHeldBack(): boolean {
    const isWaiting = this.#pace.isHeld || this.#wants.awaited().length > 0
    return isWaiting && this.#wants.busySuppliers === 0
  }

  #reportWaiting(leftMs: number): void {
    const note = this.#suppliers.waitingNote(leftMs)
    this.#options.onProgress?.({ phase: 'looking up', done: 0, unit: 'peers', note })
  }

  #fail(reason: unknown): void {
    this.#failure ??= { reason }
    for (const reject of this.#rejectOnFailure) reject(reason)

    this.#deps.siblings.leave(this.#asSibling)
    this.#pace.close()
    this.#detach()

    this.#cancelCheck?.()
    this.#stop.abort(reason)
    this.#suppliers.close()
  }

  #closeSupplier(window: SupplierWindow): void {
    this.#pace.withdraw(window.askedBytes)
    window.link.release()
    window.supplier.close()
  }
}

function withheld(cid: CID): ExchangeError {
  return new ExchangeError('WITHHELD', `the other machine does not give ${cid}`, { retryable: true })
}
