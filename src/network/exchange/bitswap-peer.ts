// The Bitswap state for one remote peer: its wants, our fetches' wants, and the outgoing messages, which are sent one
// at a time over one stream. A "want" is a request for a block, or a question whether the other side has it.
//
// Blocks are read from the store only when a message is built. While many answers are queued, no more wants are read,
// and a peer that does not read its answers is dropped. The peer's wants for blocks that we lack are "unmet". They are
// kept, up to a limit, and answered when the block arrives.

import type { CID } from 'multiformats/cid'
import { abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { abandoned } from '../../base/failures.ts'
import { keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { PeerBudget, Share } from '../../core/peer-budget.ts'
import type { BlockStore, Channel, Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import {
  bitswapProtocol,
  blockPart,
  isFull,
  type MessageItem,
  messageOf,
  type Part,
  presencePart,
  readMessage,
  type WantEntry,
  wantPart,
} from './bitswap-message.ts'
import { Wantlist } from './bitswap-wants.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'
import type { MemoryBudgets } from './memory-budgets.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'
import type { Throttle } from './throttle.ts'

export interface BitswapDeps {
  network: Network
  store: BlockStore
  /** False for a block that is reported as missing. */
  mayServe?: ((cid: CID) => boolean) | undefined
  clock: Clock
  /** Limits the memory that messages from and to each peer may hold. */
  held: MemoryBudgets
  upload: Pick<Throttle, 'bytesPerSecond'>
  /** Limits how many wants are remembered for blocks that we do not have, per peer and in total. */
  unmet: PeerBudget
  onSent: (peer: PeerId, bytes: number) => void
}

/** A want-have for a block up to this size is answered with the block itself, as in other implementations. */
const inlineAnswerBytes = 1_024
/** A message is sent once it reaches this size: half of what a peer accepts, since the last block may overshoot. */
const messageBytesMax = exchangeLimits.bitswapMessageBytesMax / 2
/** Items of a message handled before yielding to the event loop. A long message would block it for a second. */
const itemsPerTurn = 1_000

interface Answer {
  cid: CID
  kind: 'block' | 'have' | 'lack'
}

export class BitswapPeer {
  readonly peer: PeerId
  readonly #deps: BitswapDeps
  /** The peer's wants for blocks that we do not have yet. */
  readonly #unmet = new Map<string, WantEntry>()
  /** Answers queued for the peer. They hold only CIDs, not block bytes. */
  readonly #answers = new Map<string, Answer>()
  /** Our own wants at this peer. */
  #wantlist = new Wantlist()
  /** Whether bytes have arrived since the timer for repeating the wants was set. */
  #hasReceivedBytes = false
  #cancelRepeat: (() => void) | undefined
  #isSending = false
  #channel: Channel | undefined
  /** True if a direct connection has opened since `#channel`, which may go through a relay. */
  #hasBetterConnection = false
  /** Aborted and replaced each time the peer is dropped. */
  #dropped = new AbortController()
  /** Wakes `receive` calls that wait for the answer queue to shrink. */
  #answersSent = Promise.withResolvers<void>()
  /** One supplier for each open fetch that has sent wants to this peer. */
  readonly #suppliers = new Set<BitswapSupplier>()
  /** For each block, the suppliers that wait for an answer. */
  readonly #waiting = new Map<string, { cid: CID; suppliers: Set<BitswapSupplier> }>()

  constructor(deps: BitswapDeps, peer: PeerId) {
    this.#deps = deps
    this.peer = peer
  }

  /** True while the peer wants a block that we do not have. */
  get hasUnmetWants(): boolean {
    return this.#unmet.size > 0
  }

  /** Resolves when every item of the message has been handled. Answers may still be queued. */
  async receive(message: Uint8Array): Promise<void> {
    const { signal } = this.#dropped
    // A "full" message carries the peer's whole wantlist, which replaces its earlier wants.
    if (isFull(message)) this.#clearUnmet()

    let count = 0
    for (const item of readMessage(message)) {
      count++
      if (count % itemsPerTurn === 0) await sleep(this.#deps.clock, 0, signal)

      while (this.#answers.size >= exchangeLimits.bitswapWantsMax) {
        this.#startSending()
        await abortable(this.#answersSent.promise, signal)
      }
      await this.#handleItem(item)
    }

    this.#startSending()
  }

  /** Reports to the suppliers that part of a message has arrived. */
  receiving(bytes: number): void {
    this.#hasReceivedBytes = true
    for (const supplier of this.#suppliers) supplier.reportBytes(bytes)
  }

  /** Sends further messages over a new stream. */
  noteDirectConnection(): void {
    this.#hasBetterConnection = true
  }

  /** Answers the unmet wants whose blocks are now in the store. */
  meetWants(): void {
    for (const [key, want] of this.#unmet) {
      if (this.#answers.size >= exchangeLimits.bitswapWantsMax) break
      if (!this.#canServe(want.cid)) continue
      this.#removeUnmet(key)
      this.#queueAnswer(want)
    }
    this.#startSending()
  }

  want(supplier: BitswapSupplier, cids: CID[], type: 'block' | 'have'): void {
    this.#suppliers.add(supplier)
    for (const cid of cids) {
      const key = keyOfBlock(cid)
      const waiting = this.#waiting.get(key) ?? { cid, suppliers: new Set() }
      waiting.suppliers.add(supplier)
      this.#waiting.set(key, waiting)
      this.#wantlist.add(cid, type)
    }
    this.#startSending()
  }

  /** Cancels this supplier's outstanding wants, except those that another supplier shares. */
  withdraw(supplier: BitswapSupplier): void {
    this.#suppliers.delete(supplier)
    for (const [key, { cid, suppliers }] of this.#waiting) {
      const wasWaiting = suppliers.delete(supplier)
      if (!wasWaiting || suppliers.size > 0) continue
      this.#waiting.delete(key)
      this.#wantlist.remove(cid, { isReceived: false })
    }
    this.#startSending()
  }

  /** Discards the queues and notifies waiting suppliers, after a disconnect or an error. */
  drop(reason: unknown): void {
    const error =
      reason instanceof Error ? reason : new ExchangeError('CLOSED', 'the Bitswap exchange with the peer has ended')
    this.#dropped.abort(error)
    this.#dropped = new AbortController()

    this.#answers.clear()
    this.#wantlist = new Wantlist()
    this.#repeatWhenSilent()
    this.#clearUnmet()

    this.#channel?.abort(error)
    this.#channel = undefined

    const suppliers = new Set([...this.#waiting.values()].flatMap((waiting) => [...waiting.suppliers]))
    this.#waiting.clear()
    for (const supplier of suppliers) supplier.reportGone(reason)
  }

  async #handleItem(item: MessageItem): Promise<void> {
    if ('want' in item) return this.#handleWant(item.want)
    if ('block' in item) return await this.#deliverAnswer(item.block.cid, item.block.bytes)

    const { cid, have } = item.presence
    const key = keyOfBlock(cid)
    if (have) {
      const suppliers = this.#waiting.get(key)?.suppliers ?? []
      for (const supplier of suppliers) supplier.reportHave(cid)
    } else if (this.#waiting.has(key)) {
      await this.#deliverAnswer(cid, undefined)
    }
  }

  #handleWant(want: WantEntry): void {
    const key = keyOfBlock(want.cid)
    this.#removeUnmet(key)

    if (want.cancel) {
      this.#answers.delete(key)
    } else if (this.#canServe(want.cid)) {
      this.#queueAnswer(want)
    } else {
      if (want.sendDontHave) this.#answers.set(key, { cid: want.cid, kind: 'lack' })
      if (this.#deps.unmet.tryTake(this.peer, 1)) this.#unmet.set(key, want)
    }
  }

  #canServe(cid: CID): boolean {
    return this.#deps.mayServe?.(cid) !== false && this.#deps.store.has(cid)
  }

  #queueAnswer({ cid, type }: WantEntry): void {
    const key = keyOfBlock(cid)
    const isSmall = (this.#deps.store.sizeOf(cid) ?? 0) <= inlineAnswerBytes
    const sendsBlock = type === 'block' || isSmall || this.#answers.get(key)?.kind === 'block'
    this.#answers.set(key, { cid, kind: sendsBlock ? 'block' : 'have' })
  }

  #removeUnmet(key: string): void {
    if (this.#unmet.delete(key)) this.#deps.unmet.giveBack(this.peer, 1)
  }

  #clearUnmet(): void {
    for (const key of [...this.#unmet.keys()]) this.#removeUnmet(key)
  }

  get #hasUnsent(): boolean {
    return this.#wantlist.unsent.size > 0 || this.#answers.size > 0
  }

  /** While we have wants at the peer, keeps a timer that sends them all again if no bytes have arrived meanwhile. */
  #repeatWhenSilent(): void {
    if (this.#wantlist.isEmpty) {
      this.#cancelRepeat?.()
      this.#cancelRepeat = undefined
      return
    }

    this.#cancelRepeat ??= this.#deps.clock.timer(exchangeLimits.bitswapRepeatMs, () => {
      if (!this.#hasReceivedBytes) this.#wantlist.repeat()
      this.#hasReceivedBytes = false
      this.#cancelRepeat = undefined
      this.#startSending()
    })
  }

  /** Passes the peer's answer to the suppliers that wait for it. `bytes` is undefined if the peer lacks the block. */
  async #deliverAnswer(cid: CID, bytes: Uint8Array | undefined): Promise<void> {
    const key = keyOfBlock(cid)
    const waiting = this.#waiting.get(key)
    if (!waiting) {
      for (const supplier of this.#suppliers) supplier.reportNoise()
      return
    }

    this.#waiting.delete(key)
    this.#wantlist.remove(waiting.cid, { isReceived: bytes !== undefined })
    for (const supplier of waiting.suppliers) await supplier.reportAnswer(waiting.cid, bytes)
  }

  /** Starts sending the queued wants and answers, unless that is already in progress. */
  #startSending(): void {
    this.#wantlist.refill()
    this.#repeatWhenSilent()

    if (this.#isSending || !this.#hasUnsent) return
    this.#isSending = true

    const { signal } = this.#dropped
    this.#sendAll(signal)
      .catch((error) => {
        // The peer has stopped reading, so fail everything that still waits for memory to send to it.
        if (codeOf(error) === 'NOT_TAKEN') this.#deps.held.outbound.refuse(this.peer, error)
        if (!signal.aborted) this.drop(error)
      })
      .finally(() => {
        this.#isSending = false
        this.#startSending()
      })
  }

  async #sendAll(signal: AbortSignal): Promise<void> {
    const { network, clock, held } = this.#deps
    while (!signal.aborted && this.#hasUnsent) {
      using share = held.outbound.share(this.peer)
      const parts = await this.#nextParts(share, signal)

      this.#answersSent.resolve()
      this.#answersSent = Promise.withResolvers()
      if (parts.length === 0) continue

      if (this.#hasBetterConnection) {
        this.#hasBetterConnection = false
        void this.#channel?.close({ signal }).catch(abandoned)
        this.#channel = undefined
      }

      this.#channel ??= await withDeadline(
        clock,
        times.stallMs,
        `opening a stream to ${this.peer}`,
        (deadline) => network.open(this.peer, [bitswapProtocol], { signal: deadline }),
        { signal },
      )
      await this.#channel.write(messageOf(parts), { signal })
    }
  }

  /**
   * Dequeues the parts of the next message, and reserves memory for their blocks. When the budget is used up, it
   * returns the parts that it has, or waits for memory if it has none yet.
   */
  async #nextParts(share: Share, signal: AbortSignal): Promise<Part[]> {
    // Under an upload limit, end the message after about one second of traffic. A longer one would delay our own wants,
    // and the peer could not cancel the blocks in it.
    const message = new MessageDraft(Math.min(messageBytesMax, this.#deps.upload.bytesPerSecond))
    this.#addUnsentWants(message)

    for (const [key, answer] of this.#answers) {
      if (message.isFull) break

      const blockBytes = this.#blockBytesOf(answer)
      if (!share.tryTake(blockBytes)) {
        if (message.parts.length > 0) break
        await share.take(blockBytes, { signal })
      }

      // The peer may have canceled the want in the meantime.
      if (this.#answers.get(key) !== answer) continue
      this.#answers.delete(key)
      if (answer.kind === 'block') message.add(await this.#blockPart(answer.cid))
      else message.add(presencePart(answer.cid, answer.kind === 'have'))
    }

    return message.parts
  }

  #addUnsentWants(message: MessageDraft): void {
    for (const [key, want] of this.#wantlist.unsent) {
      if (message.isFull) return
      this.#wantlist.unsent.delete(key)
      message.add(wantPart(want))
    }
  }

  #blockBytesOf({ kind, cid }: Answer): number {
    if (kind !== 'block') return 0
    return this.#deps.store.sizeOf(cid) ?? 0
  }

  async #blockPart(cid: CID): Promise<Part> {
    try {
      const bytes = await this.#deps.store.unverified(cid)
      this.#deps.onSent(this.peer, bytes.byteLength)
      return blockPart(cid, bytes)
    } catch {
      return presencePart(cid, false)
    }
  }
}

/** The parts of a message that is being built. */
class MessageDraft {
  readonly parts: Part[] = []
  #roomBytes: number

  constructor(bytesMax: number) {
    this.#roomBytes = bytesMax
  }

  get isFull(): boolean {
    return this.#roomBytes <= 0
  }

  add(part: Part): void {
    this.parts.push(part)
    this.#roomBytes -= part.sizeBytes
  }
}

/** One fetch's handle for requesting blocks from a `BitswapPeer`, which all fetches share. */
export class BitswapSupplier implements Supplier {
  readonly #bitswap: BitswapPeer
  readonly #events: SupplierEvents & { onHave?: (cid: CID) => void }

  constructor(bitswap: BitswapPeer, events: SupplierEvents & { onHave?: (cid: CID) => void }) {
    this.#bitswap = bitswap
    this.#events = events
  }

  get peer(): PeerId {
    return this.#bitswap.peer
  }

  ask(cids: CID[], type: 'block' | 'have' = 'block'): void {
    this.#bitswap.want(this, cids, type)
  }

  close(): void {
    this.#bitswap.withdraw(this)
  }

  /** Passes an answer to the fetch. Resolves when the fetch is ready for the next one. */
  async reportAnswer(cid: CID, bytes: Uint8Array | undefined): Promise<void> {
    await this.#events.onAnswer(cid, bytes)
  }

  reportBytes(bytes: number): void {
    this.#events.onBytes?.(bytes)
  }

  reportNoise(): void {
    this.#events.onNoise?.()
  }

  reportHave(cid: CID): void {
    this.#events.onHave?.(cid)
  }

  reportGone(reason: unknown): void {
    this.#events.onGone(reason)
  }
}
