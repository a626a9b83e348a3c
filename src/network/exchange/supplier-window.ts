// The request window of one supplier: how many bytes a fetch may have outstanding at that peer. It grows while the
// supplier delivers, and is capped so that all suppliers together stay within the fetch's memory limit. Block sizes are
// not known in advance, so they are estimated from the blocks received so far. A long link adds extra bytes.
import type { CID } from 'multiformats/cid'
import { limits } from '../../core/limits.ts'
import { exchangeLimits } from './limits.ts'
import type { LinkMeter } from './link-meter.ts'
import type { Supplier } from './supplier.ts'

const firstWindowBytes = 2 * 1024 * 1024
const firstGuessBytes = 256 * 1024
/**
 * A supplier's block is late if another supplier sent it first. With more than `most` late blocks, the supplier counts
 * as often late. Every `offsetBy` blocks that it sends first reduce its count by one.
 */
const lateBlocks = { most: 2, offsetBy: 50 }

export class SupplierWindow {
  readonly supplier: Supplier
  readonly link: LinkMeter
  /** Monotonic time of the last answer or substantial part of one, or of the first request after a pause. */
  lastAnswerMs: number
  /** True once the supplier has lacked a block. It then no longer counts toward `fetchPeersMax`, so more are dialed. */
  lacks = false
  /** Bytes received since `progressed` last returned true. */
  #partBytes = 0
  /** True once the supplier has delivered a block or a substantial part of one. */
  #hasDelivered = false
  #windowBytes = firstWindowBytes
  /** The estimated size of the next block. */
  #guessBytes = firstGuessBytes
  /** Bytes received since the window last grew. */
  #receivedBytes = 0
  #unansweredCount = 0
  #askedBytes = 0
  #lateBlocks = 0

  constructor(supplier: Supplier, link: LinkMeter, nowMs: number) {
    this.link = link
    this.supplier = supplier
    this.lastAnswerMs = nowMs
  }

  /** How many more blocks to request; 0 until a quarter of the window is free. */
  room(outstandingCount: number, supplierCount: number): number {
    const ordinaryBytes = Math.min(this.#windowBytes, exchangeLimits.fetchBytesMax / supplierCount)
    const windowBytes = ordinaryBytes + this.link.extraBytes
    const fittingBlocks = Math.floor(windowBytes / this.#guessBytes)
    const blocksMax = Math.max(1, Math.min(exchangeLimits.fetchWindowBlocks, fittingBlocks))
    const freeBlocks = blocksMax - outstandingCount

    // Request in batches, instead of one block per answer.
    return freeBlocks >= Math.ceil(blocksMax / 4) ? freeBlocks : 0
  }

  get hasDelivered(): boolean {
    return this.#hasDelivered
  }

  /** True if the supplier has delivered nothing and has unanswered requests, even for blocks that others have sent. */
  get isDoubtful(): boolean {
    return !this.#hasDelivered && this.#unansweredCount > 0
  }

  /** True if other suppliers have often been faster with a block. Asking this one as well then only wastes traffic. */
  get isOftenLate(): boolean {
    return this.#lateBlocks > lateBlocks.most
  }

  get guessBytes(): number {
    return this.#guessBytes
  }

  /** True if the supplier has outstanding requests and its next answer is overdue. */
  isSilent(outstandingCount: number, nowMs: number): boolean {
    const patienceMs = this.#hasDelivered ? exchangeLimits.nextAnswerMs : exchangeLimits.firstAnswerMs
    return outstandingCount > 0 && nowMs - this.lastAnswerMs >= patienceMs
  }

  /** The size of the outstanding requests, as estimated when they were sent. */
  get askedBytes(): number {
    return this.#askedBytes
  }

  /** Requests blocks, and returns their estimated size. */
  ask(cids: CID[], sizeOf?: (cid: CID) => number | undefined): number {
    const guessedBytes = cids.reduce((sum, cid) => sum + (sizeOf?.(cid) ?? this.#guessBytes), 0)
    this.link.asked(this.#unansweredCount)
    this.#unansweredCount += cids.length
    this.#askedBytes += guessedBytes
    this.supplier.ask(cids)
    return guessedBytes
  }

  /** Records one answer, and returns its estimated size: the mean of the outstanding requests. */
  answered(): number {
    const guessedBytes = this.#askedBytes / Math.max(1, this.#unansweredCount)
    this.link.answered()
    this.#unansweredCount--
    this.#askedBytes -= guessedBytes
    return guessedBytes
  }

  /**
   * Counts received bytes. Returns true each time another `stallBytes` have arrived. That counts as progress, so that a
   * slow link is not mistaken for a stall.
   */
  progressed(bytes: number): boolean {
    this.#partBytes += bytes
    if (this.#partBytes < limits.stallBytes) return false

    this.#partBytes = 0
    this.#hasDelivered = true
    return true
  }

  received(sizeBytes: number, { isFirst }: { isFirst: boolean }): void {
    const lateChange = isFirst ? -1 / lateBlocks.offsetBy : 1
    this.#lateBlocks = Math.max(0, this.#lateBlocks + lateChange)
    this.#hasDelivered = true

    this.link.received(sizeBytes)

    // The estimate is a moving average.
    this.#guessBytes += (Math.max(sizeBytes, 512) - this.#guessBytes) / 8

    // The window doubles each time that a whole one has been received.
    this.#receivedBytes += sizeBytes
    if (this.#receivedBytes < this.#windowBytes) return
    this.#receivedBytes = 0
    this.#windowBytes = Math.min(this.#windowBytes * 2, exchangeLimits.fetchWindowBytes)
  }
}
