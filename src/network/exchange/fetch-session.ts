// A running fetch. It walks the DAG, takes what is here from the store, and asks suppliers for the rest: several at once, each
// with a window of bytes that may be on their way, so that a fast one brings more and a slow one holds up nobody. Whatever
// arrives is verified before it is stored or shown; who sends something else is asked no more. Searching for more
// providers begins with the first block that is wanted and goes on while there is something that nobody brings.

import type { CID } from 'multiformats/cid'
import { type Abortable, abortable, linkedController } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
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
  Using,
} from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { Arrivals, type Awaiting, type Listener } from './arrivals.ts'
import type { SearchContext } from './discovery.ts'
import { ExchangeError } from './errors.ts'
import { fetchDags } from './fetch-dags.ts'
import { blockFromHere } from './local.ts'
import type { Pace, Pacing } from './pacing.ts'
import { type Kept, type Sibling, type Siblings, Unflushed } from './siblings.ts'
import { Silence } from './stall-tracker.ts'
import type { Presence, Supplier, SupplierEvents } from './supplier.ts'
import { SupplierLine } from './supplier-window.ts'
import { Suppliers } from './suppliers.ts'
import { Tally } from './tally.ts'
import { Wants } from './wants.ts'

export interface SessionDeps extends Omit<SearchContext, 'root' | 'wants' | 'signal'> {
  store: BlockStore
  writer: BlockWriter
  linksOf: LinksOf
  /** Dials a provider and gives a supplier in whichever protocol it speaks. */
  connect: (provider: PeerInfo, events: SupplierEvents, options: Abortable) => Promise<Supplier>
  pacing: Pacing
  siblings: Siblings
}

const checkEveryMs = 1_000
/** Waiting for longer than this is shown. */
const quietMs = 2_000
/** Blocks that an idle supplier takes over from a busy one at a time: more would mostly be fetched twice. */
const stealBlocks = 2

export class Session implements FetchSession {
  readonly #deps: SessionDeps
  readonly #options: FetchOptions & { patienceMs: number }
  readonly #wants = new Wants()
  readonly #suppliers: Suppliers
  readonly #arrivals = new Arrivals()
  readonly #stop: AbortController
  readonly #detach: () => void
  #failure: { reason: unknown } | undefined
  readonly #waiting = new Set<(reason: unknown) => void>()
  #searching: Promise<void> | undefined
  #cancelCheck: (() => void) | undefined
  #dispatching = false
  readonly #silence: Silence
  readonly #pace: Pace
  readonly #tally = new Tally()
  /** One block at a time is in memory. */
  readonly #takingOver = new Turns()
  readonly #sibling: Sibling = {
    wants: this.#wants,
    unflushed: new Unflushed({ flush: () => this.#deps.writer.flush() }),
    isMoving: () => this.#silence.withoutProgressMs <= quietMs,
    take: async (block, from) => {
      if (this.#wants.received(block.cid)) await this.#take(block, from)
      this.#dispatch()
    },
    wake: () => this.#dispatch(),
  }

  constructor(deps: SessionDeps, root: CID, options: FetchOptions) {
    this.#deps = deps
    this.#options = { ...options, patienceMs: options.patienceMs ?? times.lookUpMs }
    const { controller, detach } = linkedController(options.signal)
    this.#stop = controller
    this.#detach = detach
    this.#silence = new Silence(deps)
    this.#suppliers = new Suppliers(
      {
        ...deps,
        root,
        wants: this.#wants,
        silence: this.#silence,
        signal: controller.signal,
        connect: (provider) => this.#connect(provider),
        onClosed: (line) => this.#close(line),
        onChange: () => this.#dispatch(),
        onUnavailable: (cid) => this.#arrivals.lacking(cid),
      },
      options,
    )
    this.#pace = deps.pacing.pace({ background: options.background ?? false, wake: () => this.#feedAll() })
  }

  report(): FetchReport {
    return this.#tally.report()
  }

  async get(cid: CID, { signal }: Abortable = {}): Promise<Block> {
    requireKnownHash(cid)
    signal?.throwIfAborted()
    return (await blockFromHere(this.#deps, cid, signal)) ?? (await this.#fetch(cid, signal))
  }

  async use(cid: CID, work: (block: Block) => Promise<void>, options: Using = {}): Promise<void> {
    const { signal, isKept, skipsLacking } = options
    requireKnownHash(cid)
    signal?.throwIfAborted()
    const here = await blockFromHere(this.#deps, cid, signal, { isKept })
    if (here) return await work(here)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    let isSkipped = false
    const skip = () => {
      isSkipped = true
      reject(new ExchangeError('NO_PROVIDERS', `nobody who was asked has ${cid}`, { retryable: true }))
    }
    const begin = (block: Block) => {
      if (isSkipped || signal?.aborted) return
      block.memory?.hold()
      resolve(work(block).finally(() => block.memory?.letGo()))
    }
    this.want(cid, begin, { urgent: true, isKept, onLacking: skipsLacking ? skip : undefined })
    await this.until(promise, signal)
  }

  fetchDag(root: CID, options: DagOptions = {}): Promise<void> {
    return this.bringAll([root], options)
  }

  bringAll(roots: readonly CID[], options: DagOptions = {}): Promise<void> {
    const want = this.want.bind(this)
    const until = (promise: Promise<void>) => this.until(promise, options.signal)
    return fetchDags({ ...this.#deps, tally: this.#tally, want, until }, roots, options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#fail(new ExchangeError('CLOSED', 'the fetch is over'))
    await this.#searching
    // What came is kept, so that the next fetch of the same need not bring it again.
    await this.#deps.writer.flush().catch(() => {})
    await this.#deps.writer[Symbol.asyncDispose]()
  }

  async #fetch(cid: CID, signal: AbortSignal | undefined): Promise<Block> {
    const { promise, resolve } = Promise.withResolvers<Block>()
    this.want(cid, (block) => resolve(block.lasting()), { urgent: true })
    return await this.until(promise, signal)
  }

  // Not a race with one promise of failure: on Node.js 24 that keeps every block that was waited for until the session ends.
  async until<T>(awaited: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    awaited.then(resolve, reject)
    if (this.#failure) reject(this.#failure.reason)
    this.#waiting.add(reject)
    try {
      return await abortable(promise, signal)
    } finally {
      this.#waiting.delete(reject)
    }
  }

  /** Asks for a block that is not here. */
  want(cid: CID, onArrival: Listener, how: Awaiting & { urgent?: boolean }): void {
    this.#arrivals.add(cid, onArrival, how)
    const kept = this.#deps.siblings.keeperOf(cid, this.#sibling)
    if (kept) void this.#takingOver.run(() => this.#takeOver(cid, kept, how))
    else this.#ask(cid, how)
  }

  async #takeOver(cid: CID, { keeper, from }: Kept, how: { urgent?: boolean }): Promise<void> {
    const [{ store }, { signal }] = [this.#deps, this.#stop]
    const read = async (): Promise<Block> => {
      if (!signal.aborted && !store.has(cid)) await keeper.flush()
      return await store.get(cid, { signal })
    }
    const block = await read().catch(() => undefined)
    if (!signal.aborted) await (block ? this.#take(block, from) : this.#ask(cid, how))
  }

  #ask(cid: CID, how: { urgent?: boolean }): void {
    this.#wants.add(cid, how)
    if (!this.#searching) {
      this.#silence.end()
      if (!this.#stop.signal.aborted) this.#deps.siblings.join(this.#sibling)
      this.#searching = this.#suppliers.search()
      this.#watch()
    }
    this.#dispatch()
  }

  // Wants come in bursts; they are handed out once per turn, in one request for each supplier.
  #dispatch(): void {
    if (this.#dispatching) return
    this.#dispatching = true
    queueMicrotask(() => {
      this.#dispatching = false
      this.#feedAll()
    })
  }

  #feedAll(): void {
    for (const line of this.#suppliers.lines) this.#feed(line)
  }

  #feed(line: SupplierLine): void {
    if (this.#wants.size === 0 || this.#stop.signal.aborted || !this.#suppliers.has(line)) return
    if (this.#suppliers.isSilent(line)) return
    const { peer } = line.supplier
    if (this.#wants.owedBy(peer) === 0) line.lastAnswerMs = this.#deps.clock.monotonicMs()
    // A guess of the sizes can be wrong by a factor of a thousand, and whatever is asked for arrives at the speed of the link.
    const { isDownloadLimited } = this.#deps.pacing
    this.#wants.needsSizes = isDownloadLimited
    if (isDownloadLimited) this.#suppliers.track(line)
    // Queries go first: answers come in order, and theirs would wait behind the blocks.
    const queries = this.#wants.queries(peer)
    if (queries.length > 0) line.supplier.query?.(queries)
    const out = this.#wants.outWith(peer)
    if (!this.#wants.mayHaveAny(peer)) return
    const room = line.room(out, this.#wants.busySuppliers + (out === 0 ? 1 : 0))
    const most = room === 0 ? 0 : this.#pace.most(room, line.guessBytes)
    if (most === 0) return
    const assigned =
      isDownloadLimited && line.supplier.query
        ? this.#wants.assign(peer, room, most * line.guessBytes)
        : this.#wants.assign(peer, most)
    const { coming = [], own = [] } = Object.groupBy(assigned, (cid) =>
      this.#deps.siblings.isComing(cid, this.#sibling) ? 'coming' : 'own',
    )
    for (const cid of coming) this.#wants.await(peer, cid)
    if (coming.length > 0) this.#dispatch()
    const cids = assigned.length === 0 && out === 0 && !line.isDoubtful ? this.#steal(peer, most) : own
    const sizeOf = isDownloadLimited ? (cid: CID) => this.#wants.get(cid)?.sizeBytes : undefined
    if (cids.length > 0) this.#pace.spend(line.ask(cids, sizeOf))
  }

  #steal(peer: PeerId, most: number): CID[] {
    const { isTotal, moreAskers, withoutBlockMs } = this.#silence
    // What only those have who are silent while others bring something is as good as not asked for.
    const lines = isTotal ? [] : this.#suppliers.lines.filter((line) => this.#suppliers.isSilent(line))
    const silent = new Set(lines.map(({ supplier }) => supplier.peer))
    // Under a download limit, a second copy of a block that is arriving would only take its bandwidth.
    const isLimited = this.#deps.pacing.isDownloadLimited && !isTotal
    // A repair consists of many short fetches, and would receive the end of each twice.
    const mayWait = this.#options.background && withoutBlockMs < times.askMoreMs
    const few = isLimited || mayWait ? 0 : Math.min(stealBlocks, most)
    return this.#wants.steal(peer, { most, few, moreAskers, silent })
  }

  #progressed(line: SupplierLine, bytes: number): void {
    if (this.#wants.outWith(line.supplier.peer) > 0) this.#pace.came(bytes)
    const isGood = this.#silence.hear(bytes, this.#suppliers.size)
    if (isGood && bytes > 0) this.#options.onMoving?.()
    if (!line.progressed(bytes) || !isGood) return
    this.#silence.endForNow(line.supplier.peer)
    line.lastAnswerMs = this.#deps.clock.monotonicMs()
  }

  async #answer(
    line: SupplierLine,
    cid: CID,
    bytes: Uint8Array | undefined,
    memory: LentMemory | undefined,
  ): Promise<void> {
    const { peer } = line.supplier
    if (this.#stop.signal.aborted || !this.#suppliers.has(line)) return
    this.#pace.correct((bytes?.byteLength ?? 0) - line.answered())
    line.lastAnswerMs = this.#deps.clock.monotonicMs()
    if (!bytes) {
      this.#silence.wasNoise(peer)
      this.#wants.missing(peer, cid)
      this.#suppliers.missed(line, cid)
      this.#deps.siblings.missed(cid)
      this.#dispatch()
      return
    }
    let block: Block
    try {
      block = Block.verify(cid, bytes, memory)
    } catch (error) {
      this.#silence.wasNoise(peer)
      this.#wants.wrong(peer, cid, sentenceOf(error))
      if (this.#wants.isLacked(cid)) this.#arrivals.lacking(cid)
      this.#suppliers.drop(line, sentenceOf(error))
      return
    }
    line.received(bytes.byteLength)
    if (this.#wants.received(cid))
      await Promise.all([...this.#deps.siblings.share(block, peer), this.#take(block, peer)])
    this.#feed(line)
  }

  #presence(line: SupplierLine, answers: Presence[]): void {
    if (!this.#suppliers.has(line)) return
    line.lastAnswerMs = this.#deps.clock.monotonicMs()
    this.#silence.wasNoise(line.supplier.peer)
    for (const { cid, sizeBytes } of answers) {
      this.#wants.presence(line.supplier.peer, sizeBytes)
      if (sizeBytes === undefined) this.#suppliers.missed(line, cid)
    }
    this.#dispatch()
  }

  async #take(block: Block, from: PeerId): Promise<void> {
    this.#silence.end()
    this.#options.onMoving?.()
    this.#tally.came(block.bytes.byteLength, from)
    try {
      if (this.#arrivals.isKept(block.cid)) {
        this.#sibling.unflushed.add(block.cid, from)
        await this.#deps.writer.put(block, { signal: this.#stop.signal })
      }
      this.#arrivals.tell(block)
    } catch (error) {
      this.#fail(error)
    }
    this.#options.onProgress?.(this.#tally.progress(this.#suppliers.size))
  }

  async #connect(provider: PeerInfo): Promise<void> {
    const { signal } = this.#stop
    let line: SupplierLine | undefined
    const events: SupplierEvents = {
      onAnswer: (cid, bytes, memory) => (line ? this.#answer(line, cid, bytes, memory) : undefined),
      onPresence: (answers) => line && this.#presence(line, answers),
      // Links of other blocks are read where they lie.
      lend: (cid, sizeBytes) => (cid.code === codecs.raw ? this.#deps.writer.lend?.(sizeBytes) : undefined),
      onBytes: (bytes) => line && this.#progressed(line, bytes),
      onNoise: () => this.#silence.wasNoise(provider.peer),
      onGone: (reason) => line && this.#suppliers.drop(line, sentenceOf(reason)),
    }
    const supplier = await this.#deps.connect(provider, events, { signal })
    if (signal.aborted) return supplier.close()
    line = new SupplierLine(supplier, this.#deps.clock.monotonicMs())
    this.#suppliers.add(line)
    this.#feed(line)
  }

  // Once a second: who has been silent for too long, and is there any hope left.
  #watch(): void {
    this.#cancelCheck = this.#deps.clock.timer(checkEveryMs, () => {
      this.#suppliers.tick()
      this.#deps.siblings.review(this.#sibling)
      if (this.#wants.size === 0 || this.#isHeld() || this.#suppliers.hasUntriedMembers) this.#silence.end()
      if (this.#isHeld()) this.#options.onMoving?.()
      const silentMs = this.#silence.withoutProgressMs
      if (silentMs > this.#options.patienceMs) this.#fail(this.#suppliers.failure(this.#tally.report()))
      else if (silentMs > quietMs) this.#tellWaiting(silentMs)
      // However slow the line, a crash costs a second's worth.
      void this.#sibling.unflushed.advance()
      if (!this.#stop.signal.aborted) this.#watch()
    })
  }

  /** True while nothing comes because we ask for nothing. */
  #isHeld(): boolean {
    return (this.#pace.isHeld || this.#wants.awaited().length > 0) && this.#wants.busySuppliers === 0
  }

  #tellWaiting(silentMs: number): void {
    const note = this.#suppliers.waitingNote(this.#options.patienceMs - silentMs)
    this.#options.onProgress?.({ phase: 'looking up', done: 0, unit: 'peers', note })
  }

  #fail(reason: unknown): void {
    this.#failure ??= { reason }
    for (const reject of this.#waiting) reject(reason)
    this.#deps.siblings.leave(this.#sibling)
    this.#pace.close()
    this.#detach()
    this.#cancelCheck?.()
    this.#stop.abort(reason)
    this.#suppliers.close()
  }

  #close(line: SupplierLine): void {
    this.#pace.withdraw(line.askedBytes)
    line.supplier.close()
  }
}
