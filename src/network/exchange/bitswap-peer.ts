// One peer that speaks Bitswap with us: what it wants from us, what our fetches want from it, and the messages that leave
// for it, one at a time over one stream. Blocks are read from the store only when a message is put together. While many
// answers wait to be sent no more wants are taken, and a peer that does not read its answers is dropped. Wants that cannot be
// met are kept, within a limit, and met when the block comes.
import type { CID } from 'multiformats/cid'
import { abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { keyOfBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { PeerBudget, Share } from '../../core/peer-budget.ts'
import type { BlockStore, Channel, Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import {
  bitswapProtocol,
  blockPart,
  isFull,
  messageOf,
  type Part,
  presencePart,
  readMessage,
  type Said,
  type WantEntry,
  wantPart,
} from './bitswap-message.ts'
import { ExchangeError } from './errors.ts'
import type { Held } from './memory-budgets.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'
import type { Throttle } from './throttle.ts'

export interface BitswapDeps {
  network: Network
  store: BlockStore
  clock: Clock
  held: Held
  upload: Pick<Throttle, 'bytesPerSecond'>
  /** Wants of all peers that could not be met. */
  unmet: PeerBudget
  onSent: (peer: PeerId, bytes: number) => void
}

/** A block up to this size is sent in place of the word that we have it. As other implementations do. */
const inlineAnswerBytes = 1_024
/** A message is sent when it has this size: two thirds of what a peer accepts, since one block more may go over. */
const messageBytesMax = limits.bitswapMessageBytesMax / 2
/** After so many things that a message says, others have their turn: a long one takes a second. */
const saidAtATime = 1_000

interface Answer {
  cid: CID
  tells: 'block' | 'have' | 'lack'
}

export class BitswapPeer {
  readonly peer: PeerId
  readonly #deps: BitswapDeps
  /** What it wants and we do not have (yet). */
  readonly #unmet = new Map<string, WantEntry>()
  /** What it will be told; a block is only named. */
  readonly #answers = new Map<string, Answer>()
  /** What we ask of it and withdraw, not sent yet: of each block the last word, since in one message the order is lost. */
  readonly #asks = new Map<string, WantEntry>()
  #pumping = false
  #channel: Channel | undefined
  /** Aborts when the peer is dropped. */
  #dropped = new AbortController()
  /** Wakes those that wait until fewer answers are to be sent. */
  #room = Promise.withResolvers<void>()
  /** Fetches that have asked and not withdrawn. */
  readonly #suppliers = new Set<BitswapSupplier>()
  /** Who waits for an answer about a block. */
  readonly #waiting = new Map<string, { cid: CID; suppliers: Set<BitswapSupplier> }>()

  constructor(deps: BitswapDeps, peer: PeerId) {
    this.#deps = deps
    this.peer = peer
  }

  /** True while it wants something that we do not have. */
  get hasUnmetWants(): boolean {
    return this.#unmet.size > 0
  }

  /** Resolves when all that the message says has been dealt with, or at least its answers will be sent. */
  async receive(message: Uint8Array): Promise<void> {
    const { signal } = this.#dropped
    if (isFull(message)) for (const name of [...this.#unmet.keys()]) this.#forget(name)
    let count = 0
    for (const said of readMessage(message)) {
      if (++count % saidAtATime === 0) await sleep(this.#deps.clock, 0, signal)
      while (this.#answers.size >= limits.bitswapWantsMax) {
        this.#pump()
        await abortable(this.#room.promise, signal)
      }
      await this.#hear(said)
    }
    this.#pump()
  }

  /** Part of a message has come. */
  receiving(bytes: number): void {
    for (const supplier of this.#suppliers) supplier.hearBytes(bytes)
  }

  /** Looks again at wants that could not be met. */
  meetWants(): void {
    for (const [name, want] of this.#unmet) {
      if (this.#answers.size >= limits.bitswapWantsMax) break
      if (!this.#deps.store.has(want.cid)) continue
      this.#forget(name)
      this.#answer(want)
    }
    this.#pump()
  }

  want(supplier: BitswapSupplier, cids: CID[], type: 'block' | 'have'): void {
    this.#suppliers.add(supplier)
    for (const cid of cids) {
      const name = keyOfBlock(cid)
      const waiting = this.#waiting.get(name) ?? { cid, suppliers: new Set() }
      waiting.suppliers.add(supplier)
      this.#waiting.set(name, waiting)
      const before = this.#asks.get(name)
      const wantsBlock = type === 'block' || (before?.type === 'block' && !before.cancel)
      this.#asks.set(name, { cid, cancel: false, type: wantsBlock ? 'block' : 'have', sendDontHave: true })
    }
    this.#pump()
  }

  /** Withdraws what this supplier still waits for, unless another waits for it too. */
  withdraw(supplier: BitswapSupplier): void {
    this.#suppliers.delete(supplier)
    for (const [name, { cid, suppliers }] of this.#waiting) {
      if (!suppliers.delete(supplier) || suppliers.size > 0) continue
      this.#waiting.delete(name)
      this.#cancel(name, cid)
    }
    this.#pump()
  }

  /** The peer is gone, or broken. */
  drop(reason: unknown): void {
    const error = reason instanceof Error ? reason : new ExchangeError('CLOSED', 'the peer is gone')
    this.#dropped.abort(error)
    this.#dropped = new AbortController()
    this.#answers.clear()
    this.#asks.clear()
    for (const name of [...this.#unmet.keys()]) this.#forget(name)
    this.#channel?.abort(error)
    this.#channel = undefined
    const suppliers = new Set([...this.#waiting.values()].flatMap((waiting) => [...waiting.suppliers]))
    this.#waiting.clear()
    for (const supplier of suppliers) supplier.hearGone(reason)
  }

  async #hear(said: Said): Promise<void> {
    if ('want' in said) return this.#hearWant(said.want)
    if ('block' in said) return await this.#answered(said.block.cid, said.block.bytes)
    const { cid, have } = said.presence
    const name = keyOfBlock(cid)
    if (have) for (const supplier of this.#waiting.get(name)?.suppliers ?? []) supplier.hearHave(cid)
    else if (this.#waiting.has(name)) {
      // It would remember the want, and send the block for nothing if it gets it later.
      this.#cancel(name, cid)
      await this.#answered(cid, undefined)
    }
  }

  #hearWant(want: WantEntry): void {
    const name = keyOfBlock(want.cid)
    this.#forget(name)
    if (want.cancel) this.#answers.delete(name)
    else if (this.#deps.store.has(want.cid)) this.#answer(want)
    else {
      if (want.sendDontHave) this.#answers.set(name, { cid: want.cid, tells: 'lack' })
      if (this.#deps.unmet.tryTake(this.peer, 1)) this.#unmet.set(name, want)
    }
  }

  #answer({ cid, type }: WantEntry): void {
    const name = keyOfBlock(cid)
    const inPlace = (this.#deps.store.sizeOf(cid) ?? 0) <= inlineAnswerBytes
    const tellsBlock = type === 'block' || inPlace || this.#answers.get(name)?.tells === 'block'
    this.#answers.set(name, { cid, tells: tellsBlock ? 'block' : 'have' })
  }

  #forget(name: string): void {
    if (this.#unmet.delete(name)) this.#deps.unmet.giveBack(this.peer, 1)
  }

  #cancel(name: string, cid: CID): void {
    this.#asks.set(name, { cid, cancel: true, type: 'block', sendDontHave: false })
  }

  async #answered(cid: CID, bytes: Uint8Array | undefined): Promise<void> {
    const name = keyOfBlock(cid)
    const waiting = this.#waiting.get(name)
    if (!waiting) {
      for (const supplier of this.#suppliers) supplier.hearNoise()
      return
    }
    this.#waiting.delete(name)
    for (const supplier of waiting.suppliers) await supplier.hearAnswer(waiting.cid, bytes)
  }

  #pump(): void {
    if (this.#pumping || this.#asks.size + this.#answers.size === 0) return
    this.#pumping = true
    const { signal } = this.#dropped
    this.#sendAll(signal)
      .catch((error) => {
        if (codeOf(error) === 'NOT_TAKEN') this.#deps.held.told.refuse(this.peer, error)
        if (!signal.aborted) this.drop(error)
      })
      .finally(() => {
        this.#pumping = false
        this.#pump()
      })
  }

  async #sendAll(signal: AbortSignal): Promise<void> {
    const { network, clock, held } = this.#deps
    while (!signal.aborted && this.#asks.size + this.#answers.size > 0) {
      using share = held.told.share(this.peer)
      const parts = await this.#nextParts(share, signal)
      this.#room.resolve()
      this.#room = Promise.withResolvers()
      if (parts.length === 0) continue
      this.#channel ??= await withDeadline(
        clock,
        times.stallMs,
        `opening a stream to ${this.peer}`,
        (each) => network.open(this.peer, [bitswapProtocol], { signal: each }),
        { signal },
      )
      await this.#channel.write(messageOf(parts), { signal })
    }
  }

  /** What the next message says, as far as there is room for it: one block at least. */
  async #nextParts(share: Share, signal: AbortSignal): Promise<Part[]> {
    const parts: Part[] = []
    // Under an upload limit, our own wants and the peer's cancellations should not wait long behind a message.
    const messageBytes = Math.min(messageBytesMax, this.#deps.upload.bytesPerSecond)
    let sizeBytes = 0
    const add = (part: Part) => {
      parts.push(part)
      sizeBytes += part.sizeBytes
    }
    for (const [name, want] of this.#asks) {
      if (sizeBytes >= messageBytes) break
      this.#asks.delete(name)
      add(wantPart(want))
    }
    for (const [name, answer] of this.#answers) {
      if (sizeBytes >= messageBytes) break
      const blockBytes = answer.tells === 'block' ? (this.#deps.store.sizeOf(answer.cid) ?? 0) : 0
      if (!share.tryTake(blockBytes)) {
        if (parts.length > 0) break
        await share.take(blockBytes, { signal })
      }
      // It may have been withdrawn meanwhile.
      if (this.#answers.get(name) !== answer) continue
      this.#answers.delete(name)
      add(
        answer.tells === 'block'
          ? await this.#blockPart(answer.cid)
          : presencePart(answer.cid, answer.tells === 'have'),
      )
    }
    return parts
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

/** A fetch's side of a Bitswap peer. */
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

  /** Resolves when there is room for more. */
  async hearAnswer(cid: CID, bytes: Uint8Array | undefined): Promise<void> {
    await this.#events.onAnswer(cid, bytes)
  }

  hearBytes(bytes: number): void {
    this.#events.onBytes?.(bytes)
  }

  hearNoise(): void {
    this.#events.onNoise?.()
  }

  hearHave(cid: CID): void {
    this.#events.onHave?.(cid)
  }

  hearGone(reason: unknown): void {
    this.#events.onGone(reason)
  }
}
