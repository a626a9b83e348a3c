// The fetcher's part in a crowd, which is the peers that fetch the same blocks from one peer, the "seeder". The seeder
// may answer a `share` request with a "referral" to another fetcher, the "helper", which it names by a short "tag".
// A `want` request is always answered by the seeder itself.
//
// To the fetch, a seeder and its helpers are one supplier, so its windows, rate limits and timeouts cover them all.
// What a helper does not deliver is requested from the seeder again.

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
import { HelperCount } from './fellow-fetchers.ts'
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
  /** How many other fetchers might ask this peer for the block. */
  readonly otherFetchers: number
  /** How often this request has been referred. */
  referrals: number
}

export class CrowdSupplier implements Supplier {
  readonly peer: PeerId
  readonly #deps: CrowdSupplierDeps
  readonly #events: SupplierEvents
  readonly #seeder: Seeder
  readonly #speed: Speed
  /** Decides when helpers are too slow compared with the seeder. */
  readonly #patience: Patience
  /** The requests that the seeder has not answered, in order. */
  readonly #seederRequests: Request[] = []
  /** The requests that helpers owe, oldest first. */
  readonly #helperRequests = new Map<Request, Referral>()
  /** The open streams to helpers, by tag. */
  readonly #helpers = new Map<number, ReferredStream<Request>>()
  /** Ends the running measurement of the seeder. */
  #measuring: AbortController | undefined
  /** When the seeder last sent an answer, or was given a request while it had none. */
  #busySinceMs = 0
  readonly #helperCount: HelperCount
  #askedBlockCount = 0
  #isClosed = false
  #cancelCheck: (() => void) | undefined

  /**
   * `attach` connects the stream to the seeder with the handlers that it is given. This class passes its own handlers,
   * and forwards the blocks of both the seeder and the helpers to the fetch's `events`.
   */
  constructor(deps: CrowdSupplierDeps, attach: (events: SupplierEvents) => Seeder, events: SupplierEvents) {
    this.#deps = deps
    this.#events = events
    this.#helperCount = new HelperCount(deps, () => deps.helpersFor(this.peer).length)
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
    this.#askedBlockCount += cids.length
    const isShared = this.#askedBlockCount > 1 && this.#acceptsReferrals()
    if (isShared) {
      // Peers that are referred here for these blocks can then wait for them, until `#finishRequest`.
      for (const cid of cids) this.#deps.crowd.recent.expect(cid)
    }

    // Any peer that could help this one could also be referred to it.
    const otherFetchers = this.#helperCount.last
    const requests = cids.map((cid) => ({ cid, isShared, otherFetchers, referrals: 0 }))
    this.#askSeeder(requests, isShared ? 'share' : 'want')
  }

  query(cids: CID[]): void {
    this.#seeder.query(cids)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelCheck?.()
    this.#measuring?.abort()
    for (const request of [...this.#seederRequests, ...this.#helperRequests.keys()])
      this.#finishRequest(request, undefined)

    for (const helper of this.#helpers.values()) helper.close()
    this.#seeder.close()
  }

  /** False if the seeder is so fast that helpers gain nothing, or there are no helpers. */
  #acceptsReferrals(): boolean {
    const isSeederFast = this.#speed.bytesPerSecond >= crowdLimits.fastBytesPerSecond
    return !isSeederFast && this.#helperCount.current() > 0
  }

  #askSeeder(requests: Request[], question: 'want' | 'share'): void {
    if (this.#seederRequests.length === 0) this.#busySinceMs = this.#deps.clock.monotonicMs()

    for (const request of requests) this.#helperRequests.delete(request)
    this.#seederRequests.push(...requests)
    this.#seeder.ask(
      requests.map(({ cid }) => cid),
      question,
    )
  }

  /** Repeats requests that a helper did not serve. One that was referred too often has to be answered by the seeder. */
  #askAgain(requests: Request[]): void {
    const acceptsReferrals = this.#acceptsReferrals()
    const mayBeReferred = ({ referrals }: Request): boolean => acceptsReferrals && referrals < crowdLimits.referralsMax

    const forSeederOnly = requests.filter((request) => !mayBeReferred(request))
    const forAnybody = requests.filter(mayBeReferred)
    this.#askSeeder(forSeederOnly, 'want')
    this.#askSeeder(forAnybody, 'share')
  }

  #onAnswer(bytes: Uint8Array | undefined, memory: LentMemory | undefined): Promise<void> | void {
    const request = this.#seederRequests.shift()!

    // A lone small block would measure the latency instead of the speed.
    const isSample = bytes && (this.#seederRequests.length > 0 || bytes.byteLength >= crowdLimits.sampleBytes.least)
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

    this.#finishRequest(request, bytes, helped)
    return this.#events.onAnswer(request.cid, bytes, memory, helped)
  }

  /** Wakes the peers that wait for this one to pass the block on, and keeps the block in memory for them. */
  #finishRequest(request: Request, bytes: Uint8Array | undefined, helped?: Helped): void {
    if (!request.isShared) return

    // The helper that sent the block will not ask for it.
    const takers = helped ? request.otherFetchers - 1 : request.otherFetchers

    this.#helperRequests.delete(request)
    this.#deps.crowd.recent.settle(request.cid, bytes, takers)
    if (bytes) this.#deps.crowd.noteUse(bytes.byteLength)
  }

  /** Passes the seeder's oldest requests on to the helpers that it names, or back to it if a helper is unusable. */
  #onReferrals(referrals: Referral[]): void {
    const unusableTags = new Set<number>()
    const requestsToRepeat: Request[] = []
    for (const referral of referrals) {
      const request = this.#seederRequests.shift()!
      request.referrals++

      const helper = unusableTags.has(referral.tag) ? undefined : this.#streamToHelper(referral.tag)
      if (helper) {
        helper.add(request, referral.sizeBytes)
        this.#helperRequests.set(request, referral)
      } else {
        unusableTags.add(referral.tag)
        requestsToRepeat.push(request)
      }
    }

    for (const helper of this.#helpers.values()) helper.send()
    for (const tag of unusableTags) this.#stopReferralsTo(tag, { isSlow: false })
    this.#askAgain(requestsToRepeat)
    this.#checkSoon()
  }

  /** Undefined if the helper is refused, or is none of the peers that this one may ask. */
  #streamToHelper(tag: number): ReferredStream<Request> | undefined {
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
      onGone: (reason) => this.#refuseHelper(tag, sentenceOf(reason)),
    })
    this.#helpers.set(tag, helper)
    return helper
  }

  #refuseHelper(tag: number, reason: string): void {
    const helper = this.#helpers.get(tag)!
    this.#helpers.delete(tag)
    helper.close()
    this.#deps.log.debug(`stopped fetching blocks from the helper ${helper.peer}: ${reason}`)

    // A helper that is itself waiting for the block is not at fault, so it is not reported to the seeder as slow.
    this.#stopReferralsTo(tag, { isSlow: !helper.isWaiting })
    this.#askAgain(helper.owed)
  }

  /** Notes that a helper is not to be used for a while, and tells the seeder. */
  #stopReferralsTo(tag: number, { isSlow }: { isSlow: boolean }): void {
    const refusal = this.#deps.crowd.refuse(tag, { isSlow })
    this.#seeder.refuse(refusal)
  }

  #checkSoon(): void {
    if (this.#helperRequests.size === 0 || this.#isClosed) return

    this.#cancelCheck ??= this.#deps.clock.timer(crowdTimes.checkMs, () => {
      this.#cancelCheck = undefined
      this.#check()
      this.#checkSoon()
    })
  }

  /**
   * Checks whether the helpers keep up. If not, measures the seeder or refuses the helper that owes the oldest block.
   */
  #check(): void {
    for (const helper of this.#helpers.values()) helper.check()

    const [oldestReferral] = this.#helperRequests.values()
    if (!oldestReferral || this.#measuring || this.#isSeederBusy()) return

    const { isWaiting } = this.#helpers.get(oldestReferral.tag)!
    const owedBytes = this.#helperRequests.values().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    const verdict = this.#patience.check(oldestReferral, { isWaiting, owedBytes })
    if (verdict === 'measure') void this.#measure()
    else if (verdict === 'refuse') this.#refuseSlowHelper(oldestReferral.tag)
  }

  /** True if the seeder has owed this peer its next block for a while. Returning requests to it would gain nothing. */
  #isSeederBusy(): boolean {
    if (this.#seederRequests.length === 0) return false

    const waitedMs = this.#deps.clock.monotonicMs() - this.#busySinceMs
    return waitedMs > crowdTimes.checkMs
  }

  #refuseSlowHelper(tag: number): void {
    // If the seeder can send a whole window in less time than it takes to judge another helper, pause the referrals.
    const windowMs = this.#speed.msFor(exchangeLimits.fetchWindowBytes)
    if (windowMs < crowdTimes.slackMs) this.#helperCount.pause(crowdTimes.silentMs)

    this.#refuseHelper(tag, 'it is slower than the seeder')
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
