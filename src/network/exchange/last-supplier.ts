// A shortcut for a series of small reads. Once one peer has supplied several in a row, further blocks are requested
// from that peer without a search for providers, over one stream that all reads share. If the peer lacks a block, is
// slow or fails, the series is over and the reads search as usual.
import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Block, keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockStore, FetchReport } from '../../core/ports.ts'
import { exchangeLimits } from './limits.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'

interface LastSupplierDeps {
  log: Log
  store: BlockStore
  clock: Clock
  /** Opens a stream to a peer. Returns undefined for a peer that a search would not ask. */
  connect: (peer: PeerId, events: SupplierEvents) => Promise<Supplier> | undefined
  mayAsk: (peer: PeerId, cid: CID) => boolean
}

export class LastSupplier implements AsyncDisposable {
  readonly #deps: LastSupplierDeps
  #series: { peer: PeerId; length: number; atMs: number } | undefined
  #stream: SharedStream | undefined
  /** Blocks that were received but not yet committed to the cache. Reads do not wait for that commit. */
  readonly #uncached = new Map<string, Block>()
  #uncachedBytes = 0
  #caching: Promise<void> | undefined
  /** The commit that `#caching` is waiting for. */
  #commit: Promise<void> | undefined
  #isClosed = false

  constructor(deps: LastSupplierDeps) {
    this.#deps = deps
  }

  /**
   * Records a read that needed a search, and opens the shared stream once the series is long enough. Only small
   * single-block reads extend a series: a large block needs a session, which paces it and keeps waiting while bytes
   * arrive.
   */
  searched({ blocks, bytes, sources }: FetchReport): void {
    const [peer] = Object.keys(sources) as PeerId[]
    if (!peer || blocks !== 1 || bytes > exchangeLimits.smallReadBytesMax) return

    const length = this.#extendSeries(peer)
    const isLongEnough = length >= exchangeLimits.guessAfterReads
    if (isLongEnough && !this.#stream && !this.#isClosed) this.#openStream(peer)
  }

  /** Returns the new length of the series. Another peer, or a long pause, starts a new one. */
  #extendSeries(peer: PeerId): number {
    const last = this.#series
    const atMs = this.#deps.clock.monotonicMs()
    const continues = last?.peer === peer && atMs - last.atMs < exchangeLimits.idleStreamMs

    const length = continues ? last.length + 1 : 1
    this.#series = { peer, length, atMs }
    return length
  }

  #openStream(peer: PeerId): void {
    const endSeries = (): void => {
      this.#series = undefined
      this.#stream = undefined
    }
    this.#stream = new SharedStream(this.#deps.clock, peer, endSeries)
    this.#stream.open(this.#deps.connect)
  }

  /** Gets a block from the last supplier. Returns undefined if the caller has to search. */
  async get(cid: CID, { signal }: Abortable): Promise<Block | undefined> {
    const key = keyOfBlock(cid)
    const stream = this.#stream
    const uncachedBlock = this.#uncached.get(key)
    if (uncachedBlock) return Block.known(cid, uncachedBlock.bytes)

    if (!stream || !this.#deps.mayAsk(stream.peer, cid)) return undefined
    const block = await abortable(stream.get(cid), signal)
    if (!block || this.#isClosed || this.#uncached.has(key)) return block

    this.#uncached.set(key, block)
    this.#uncachedBytes += block.bytes.byteLength

    this.#caching ??= this.#cacheAll()
    if (this.#uncachedBytes > exchangeLimits.uncachedBytesMax) await abortable(this.#caching, signal)
    return block
  }

  /** Resolves once the store knows a block that `get` has returned. Call it before concluding that a block is absent. */
  async cached(cid: CID, { signal }: Abortable): Promise<void> {
    const key = keyOfBlock(cid)
    while (this.#commit && this.#uncached.has(key)) await abortable(this.#commit, signal)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    this.#stream?.end()
    await this.#caching
  }

  async #cacheAll(): Promise<void> {
    while (this.#uncached.size > 0) {
      const blocks = new Map(this.#uncached)
      // A failure is harmless: the next read fetches the block again.
      this.#commit = this.#cache(blocks.values()).catch(logged(this.#deps.log, 'cache fetched blocks'))
      await this.#commit
      for (const [key, { bytes }] of blocks) {
        this.#uncached.delete(key)
        this.#uncachedBytes -= bytes.byteLength
      }
    }
    this.#caching = undefined
  }

  async #cache(blocks: Iterable<Block>): Promise<void> {
    const { store } = this.#deps
    using lease = store.lease('a series of reads', { isCache: true })
    await using writer = store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.flush()
  }
}

/** The stream that the reads of a series share. It relies on answers arriving in request order. */
class SharedStream {
  readonly peer: PeerId
  readonly #clock: Clock
  readonly #onEnd: () => void
  /** The `resolve` functions of the unanswered reads, in order. */
  readonly #waiting: ((block: Block | undefined) => void)[] = []
  #supplier: Supplier | undefined
  #unsent: CID[] = []
  #cancelTimer = (): void => {}
  #hasEnded = false

  constructor(clock: Clock, peer: PeerId, onEnd: () => void) {
    this.#clock = clock
    this.peer = peer
    this.#onEnd = onEnd
  }

  open(connect: LastSupplierDeps['connect']): void {
    const end = (): void => this.end()
    const events: SupplierEvents = { onAnswer: (cid, bytes) => this.#answered(cid, bytes), onGone: end }

    const connecting = Promise.resolve(connect(this.peer, events))
    connecting.then((supplier) => this.#connected(supplier), end)
  }

  #connected(supplier: Supplier | undefined): void {
    this.#supplier = supplier

    // A supplier without `query` uses Bitswap, whose answers can arrive in any order, so it cannot be used here.
    if (this.#hasEnded || !supplier?.query) {
      this.end()
      return
    }

    this.#setTimer()
    this.#send()
  }

  get(cid: CID): Promise<Block | undefined> {
    const { promise, resolve } = Promise.withResolvers<Block | undefined>()
    this.#waiting.push(resolve)
    if (this.#waiting.length === 1) this.#setTimer()

    this.#unsent.push(cid)
    // The first request of a burst schedules one send for all of them.
    if (this.#unsent.length === 1) queueMicrotask(() => this.#send())
    return promise
  }

  end(): void {
    if (!this.#hasEnded) this.#onEnd()
    this.#hasEnded = true

    this.#cancelTimer()
    this.#supplier?.close()
    this.#supplier = undefined
    for (const resolve of this.#waiting.splice(0)) resolve(undefined)
  }

  #send(): void {
    if (this.#unsent.length > 0) this.#supplier?.ask(this.#unsent.splice(0))
  }

  #answered(cid: CID, bytes: Uint8Array | undefined): void {
    const block = bytes && Block.matching(cid, new Uint8Array(bytes))
    const resolve = this.#waiting.shift()
    resolve?.(block)

    if (block && !this.#hasEnded) this.#setTimer()
    else this.end()
  }

  /** Restarts the timer that ends the stream: soon if an answer is due, and otherwise after the idle period. */
  #setTimer(): void {
    this.#cancelTimer()
    const delayMs = this.#waiting.length > 0 ? exchangeLimits.hintHeadStartMs : exchangeLimits.idleStreamMs
    this.#cancelTimer = this.#clock.timer(delayMs, () => this.end())
  }
}
