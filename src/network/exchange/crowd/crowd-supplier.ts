// The fetcher's part in a crowd. To the fetch, a seeder and the helpers that it names are one supplier, so its windows,
// rate limits and timeouts cover them all. What a helper does not deliver is requested from the seeder again.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { LentMemory } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel } from '../../../core/ports.ts'
import { timeSample } from '../blocks-client.ts'
import { type Referral, tagOf } from '../blocks-protocol.ts'
import { exchangeLimits } from '../limits.ts'
import type { Helped, Seeder, Supplier, SupplierEvents } from '../supplier.ts'
import type { Crowd } from './crowd.ts'
import { crowdLimits, crowdTimes } from './limits.ts'
import { Patience, type Speed } from './patience.ts'
import { ReferredStream } from './referred-stream.ts'

export interface CrowdSupplierDeps {
  crowd: Crowd
  /** The peers to which this seeder may refer. Empty if it cannot refer. */
  helpersFor: (seeder: PeerId) => PeerId[]
  /** Opens a stream of the crowd protocol. */
  open: (peer: PeerId, options: Abortable) => Promise<Channel>
  clock: Clock
  log: Log
}

interface Request {
  readonly cid: CID
  /** Whether other fetchers may be referred to this peer for the block. */
  readonly isShared: boolean
  referrals: number
}

/** How long the result of `helpersFor` is reused to decide whether referrals are accepted. */
const reviewMs = 1_000

export class CrowdSupplier implements Supplier {
  readonly peer: PeerId
  readonly #deps: CrowdSupplierDeps
  readonly #events: SupplierEvents
  readonly #seeder: Seeder
  readonly #speed: Speed
  readonly #patience: Patience
  /** The requests that the seeder has not answered, in order. */
  readonly #direct: Request[] = []
  /** The requests that helpers owe, oldest first. */
  readonly #referred = new Map<Request, Referral>()
  readonly #helpers = new Map<number, ReferredStream<Request>>()
  /** Ends the running measurement of the seeder. */
  #measuring: AbortController | undefined
  /** When the seeder could begin with its next block. */
  #busySinceMs = 0
  #company = { hasAny: false, untilMs: Number.NEGATIVE_INFINITY }
  #askedBlocks = 0
  #isClosed = false
  #cancelCheck: (() => void) | undefined

  /** `attach` returns the stream to the seeder, which reports to the given events. */
  constructor(deps: CrowdSupplierDeps, attach: (events: SupplierEvents) => Seeder, events: SupplierEvents) {
    this.#deps = deps
    this.#events = events
    this.#seeder = attach({
      ...events,
      onAnswer: (_cid, bytes, memory) => this.#onAnswer(bytes, memory),
      onReferrals: (referrals) => this.#onReferrals(referrals),
    })
    this.peer = this.#seeder.peer
    this.#speed = deps.crowd.speedOf(this.peer)
    this.#patience = new Patience(this.#speed)
  }

  ask(cids: CID[]): void {
    if (this.#isClosed) return

    // Most fetches are for one small block, and need no crowd.
    this.#askedBlocks += cids.length
    const isShared = this.#askedBlocks > 1 && this.#acceptsReferrals()
    if (isShared) for (const cid of cids) this.#deps.crowd.recent.expect(cid)

    const requests = cids.map((cid) => ({ cid, isShared, referrals: 0 }))
    this.#askSeeder(requests, isShared ? 'share' : 'want')
  }

  query(cids: CID[]): void {
    this.#seeder.query(cids)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelCheck?.()
    this.#measuring?.abort()
    for (const request of [...this.#direct, ...this.#referred.keys()]) this.#settle(request, undefined)

    for (const helper of this.#helpers.values()) helper.close()
    this.#seeder.close()
  }

  #acceptsReferrals(): boolean {
    if (this.#speed.bytesPerSecond >= crowdLimits.fastBytesPerSecond) return false

    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs >= this.#company.untilMs)
      this.#company = { hasAny: this.#deps.helpersFor(this.peer).length > 0, untilMs: nowMs + reviewMs }
    return this.#company.hasAny
  }

  #askSeeder(requests: Request[], question: 'want' | 'share'): void {
    if (this.#direct.length === 0) this.#busySinceMs = this.#deps.clock.monotonicMs()

    for (const request of requests) this.#referred.delete(request)
    this.#direct.push(...requests)
    this.#seeder.ask(
      requests.map(({ cid }) => cid),
      question,
    )
  }

  #askAgain(requests: Request[]): void {
    const mayShare = this.#acceptsReferrals()
    const { share = [], want = [] } = Object.groupBy(requests, ({ referrals }) =>
      mayShare && referrals < crowdLimits.referralsMax ? 'share' : 'want',
    )
    this.#askSeeder(want, 'want')
    this.#askSeeder(share, 'share')
  }

  #onAnswer(bytes: Uint8Array | undefined, memory: LentMemory | undefined): Promise<void> | void {
    const request = this.#direct.shift()!

    // A lone small block shows the latency instead of the speed.
    const isSample = bytes && (this.#direct.length > 0 || bytes.byteLength >= crowdLimits.sampleBytes.least)
    const nowMs = this.#deps.clock.monotonicMs()
    if (isSample) this.#speed.add(bytes.byteLength, nowMs - this.#busySinceMs)
    this.#busySinceMs = nowMs

    return this.#deliver(request, bytes, memory)
  }

  #deliver(
    request: Request,
    bytes: Uint8Array | undefined,
    memory: LentMemory | undefined,
    helped?: Helped,
  ): Promise<void> | void {
    if (bytes) this.#patience.received(bytes.byteLength, { isFromSeeder: !helped })

    this.#settle(request, bytes)
    return this.#events.onAnswer(request.cid, bytes, memory, helped)
  }

  #settle(request: Request, bytes: Uint8Array | undefined): void {
    if (!request.isShared) return

    this.#referred.delete(request)
    this.#deps.crowd.recent.settle(request.cid, bytes)
    if (bytes) this.#deps.crowd.noteUse(bytes.byteLength)
  }

  #onReferrals(referrals: Referral[]): void {
    const unusable = new Set<number>()
    const again: Request[] = []
    for (const referral of referrals) {
      const request = this.#direct.shift()!
      request.referrals++

      const helper = unusable.has(referral.tag) ? undefined : this.#helper(referral.tag)
      if (helper) {
        helper.add(request, referral.sizeBytes)
        this.#referred.set(request, referral)
      } else {
        unusable.add(referral.tag)
        again.push(request)
      }
    }

    for (const helper of this.#helpers.values()) helper.send()
    for (const tag of unusable) this.#seeder.refuse(this.#deps.crowd.refuse(tag, { isSlow: false }))
    this.#askAgain(again)
    this.#checkSoon()
  }

  /** Undefined if the helper is refused, or is none of the peers that this one may ask. */
  #helper(tag: number): ReferredStream<Request> | undefined {
    const { crowd, helpersFor, open } = this.#deps
    if (crowd.refusalOf(tag)) return undefined
    if (this.#helpers.has(tag)) return this.#helpers.get(tag)

    const from = helpersFor(this.peer).find((peer) => tagOf(peer) === tag)
    if (!from) return undefined

    const helper = new ReferredStream<Request>(from, open, {
      onBlock: (request, block) => this.#deliver(request, block.bytes, block.memory, { block, from }),
      onMissing: (request) => this.#askSeeder([request], 'want'),
      onBytes: (bytes) => this.#events.onBytes?.(bytes),
      lend: (cid, sizeBytes) => this.#events.lend?.(cid, sizeBytes),
      onGone: (reason) => this.#refuse(tag, sentenceOf(reason)),
    })
    this.#helpers.set(tag, helper)
    return helper
  }

  #refuse(tag: number, reason: string): void {
    const helper = this.#helpers.get(tag)!
    this.#helpers.delete(tag)
    helper.close()
    this.#deps.log.debug(`stopped fetching blocks from the helper ${helper.peer}: ${reason}`)

    // A helper that waits for another one may serve other fetchers well.
    this.#seeder.refuse(this.#deps.crowd.refuse(tag, { isSlow: !helper.isWaiting }))
    this.#askAgain(helper.owed)
  }

  #checkSoon(): void {
    if (this.#referred.size === 0 || this.#isClosed) return

    this.#cancelCheck ??= this.#deps.clock.timer(crowdTimes.checkMs, () => {
      this.#cancelCheck = undefined
      this.#check()
      this.#checkSoon()
    })
  }

  #check(): void {
    for (const helper of this.#helpers.values()) helper.check()

    const [oldest] = this.#referred.values()
    // While the seeder is sending to this peer, asking it for more would gain nothing.
    const isSeederBusy =
      this.#direct.length > 0 && this.#deps.clock.monotonicMs() - this.#busySinceMs > crowdTimes.checkMs
    if (!oldest || this.#measuring || isSeederBusy) return

    const { isWaiting } = this.#helpers.get(oldest.tag)!
    const owedBytes = this.#referred.values().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    const verdict = this.#patience.check(oldest, { isWaiting, owedBytes })
    if (verdict === 'measure') void this.#measure()
    if (verdict !== 'refuse') return

    // If the seeder sends a whole window faster than another helper could be judged, none is tried for the moment.
    if (this.#speed.msFor(exchangeLimits.fetchWindowBytes) < crowdTimes.slackMs)
      this.#company = { hasAny: false, untilMs: this.#deps.clock.monotonicMs() + crowdTimes.silentMs }
    this.#refuse(oldest.tag, 'it is slower than the seeder')
  }

  async #measure(): Promise<void> {
    const { open, clock, log } = this.#deps
    const bytes = this.#patience.beginSample()
    this.#measuring = new AbortController()
    const { signal } = this.#measuring

    try {
      const channel = await open(this.peer, { signal })
      this.#speed.replace(bytes, await timeSample(channel, bytes, { signal, clock }))
      this.#events.onBytes?.(bytes)
    } catch (error) {
      if (!signal.aborted) log.debug(`cannot measure the speed of ${this.peer}: ${sentenceOf(error)}`)
    }
    this.#measuring = undefined
  }
}
