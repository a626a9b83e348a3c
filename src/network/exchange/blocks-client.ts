// The client side of the block protocol: a supplier for fetches, and a one-off query whether a peer has a block.
// The server answers requests in order. It may answer a `share` request with a "referral", which names another peer,
// the "helper", from which to get the block. blocks-protocol.ts describes the format.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { ByteReader } from '../../base/frames.ts'
import { hashAheadFor, type LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Channel } from '../../core/ports.ts'
import {
  encodeQuestion,
  encodeRefusal,
  encodeSample,
  type Question,
  type Referral,
  type Refusal,
  referralBase,
  waitingSign,
} from './blocks-protocol.ts'
import { crowdLimits } from './crowd/limits.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'
import type { Presence, Supplier, SupplierEvents } from './supplier.ts'

export interface Asked {
  question: Question
  cid: CID
}

interface Received {
  cid: CID
  bytes: Uint8Array
  memory: LentMemory | undefined
}

/** Answered requests are removed from the list in batches of this size, since each removal copies the rest. */
const answeredKeptMax = 1_024
/** Received blocks that may wait for their hash while the next one is read. */
const hashingMax = 4

export class BlocksSupplier implements Supplier {
  readonly #channel: Channel
  readonly #events: SupplierEvents
  /** Requests in the order sent. The first `#answeredCount` of them have been answered. */
  #requests: Asked[] = []
  #answeredCount = 0
  /** Answers of these two kinds are collected here, and reported in batches. */
  #presences: Presence[] = []
  #referrals: Referral[] = []
  /** The blocks that other threads are hashing. Each is reported after the one before it, and no promise rejects. */
  readonly #hashing: Promise<void>[] = []
  #closed = false

  constructor(channel: Channel, events: SupplierEvents) {
    this.#channel = channel
    this.#events = events
    void this.#receive()
  }

  get peer() {
    return this.#channel.peer
  }

  ask(cids: CID[], question: Question = 'want'): void {
    for (let at = 0; at < cids.length; at += exchangeLimits.blocksRequestWantsMax) {
      const batch = cids.slice(at, at + exchangeLimits.blocksRequestWantsMax)
      for (const cid of batch) this.#requests.push({ question, cid })
      this.#channel.write([encodeQuestion(question, batch)]).catch((error) => this.#fail(error))
    }
  }

  refuse(refusal: Refusal): void {
    this.#channel.write([encodeRefusal(refusal)]).catch((error) => this.#fail(error))
  }

  close(): void {
    this.#closed = true
    this.#channel.abort(new ExchangeError('CLOSED', 'the fetch is over'))
  }

  async #receive(): Promise<void> {
    const pull = async (options: Abortable) => {
      this.#channel.widenWindow?.(this.#events.extraWindowBytes?.() ?? 0)
      const pieces = await this.#channel.read(options)
      for (const { byteLength } of pieces ?? []) this.#events.onBytes?.(byteLength)
      return pieces
    }
    const reader = new ByteReader(pull, { frees: this.#channel.copies })

    try {
      while (!(await reader.atEnd())) {
        // An answer begins with a varint: a sign that the server is still waiting, a referral, or the block's size.
        const head = await reader.varint()
        if (head === waitingSign && this.#events.onWaiting) {
          this.#events.onWaiting()
          continue
        }

        const { question, cid } = this.#nextRequest()
        const isBlock = question !== 'have' && head > 0 && head < referralBase
        // Answers are reported in the order of their requests.
        if (!isBlock && this.#hashing.length > 0) await this.#hashing.at(-1)

        if (question === 'share' && head >= referralBase) {
          this.#referrals.push(await readReferral(reader, head))
          if (reader.buffered === 0) this.#reportReferrals()
          continue
        }

        this.#reportReferrals()

        const sizeBytes = blockSizeIn(head)
        if (question === 'have') this.#receivePresence(reader, { cid, sizeBytes })
        else if (sizeBytes === undefined) await this.#events.onAnswer(cid, undefined)
        else await this.#receiveBlock(reader, cid, sizeBytes)
        if (this.#closed) return
      }

      throw new ExchangeError('PEER_BROKEN', 'the peer closed the stream', { retryable: true })
    } catch (error) {
      if (this.#hashing.length > 0) await this.#hashing.at(-1)
      this.#fail(error)
    }
  }

  /** Referrals that arrive together are reported in one call, so that each helper gets one request. */
  #reportReferrals(): void {
    if (this.#referrals.length > 0 && !this.#closed) this.#events.onReferrals?.(this.#referrals.splice(0))
  }

  /** Buffers the answer to a `have` query, so that answers that arrive together are reported in one call. */
  #receivePresence(reader: ByteReader, presence: Presence): void {
    this.#presences.push(presence)
    const isMoreBuffered = reader.buffered > 0 && this.#requests[this.#answeredCount]?.question === 'have'
    if (isMoreBuffered) return
    this.#events.onPresence?.(this.#presences.splice(0))
  }

  async #receiveBlock(reader: ByteReader, cid: CID, sizeBytes: number): Promise<void> {
    const memory = this.#events.lend?.(cid, sizeBytes)
    try {
      const bytes = await reader.exact(sizeBytes, { into: memory?.bytes })
      const hashed = hashAheadFor(cid.multihash.code, memory)
      if (hashed || this.#hashing.length > 0) await this.#reportInTurn({ cid, bytes, memory }, hashed)
      else if (!this.#closed) await this.#events.onAnswer(cid, bytes, memory)
    } finally {
      memory?.release()
    }
  }

  /** Reports the block once it and all earlier ones are hashed. Waits only while too many blocks are waiting. */
  async #reportInTurn({ cid, bytes, memory }: Received, hashed: Promise<void> | undefined): Promise<void> {
    memory?.hold()
    const reported = Promise.all([this.#hashing.at(-1), hashed])
      .then(() => (this.#closed ? undefined : this.#events.onAnswer(cid, bytes, memory)))
      .catch((error) => this.#fail(error))
      .finally(() => {
        memory?.release()
        void this.#hashing.shift()
      })
    this.#hashing.push(reported)

    if (this.#hashing.length > hashingMax) await this.#hashing[0]
  }

  /** Takes the request that the next answer belongs to. Throws PEER_BROKEN if there is none. */
  #nextRequest(): Asked {
    const asked = this.#requests[this.#answeredCount]
    if (!asked) throw new ExchangeError('PEER_BROKEN', 'the peer sent data that was not requested')

    this.#answeredCount++
    if (this.#answeredCount > answeredKeptMax) {
      this.#requests = this.#requests.slice(this.#answeredCount)
      this.#answeredCount = 0
    }
    return asked
  }

  #fail(reason: unknown): void {
    if (this.#closed) return
    this.close()
    this.#events.onGone(reason)
  }
}

/** The size that the first varint of an answer announces; undefined if the peer lacks the block. Throws PEER_BROKEN. */
function blockSizeIn(head: number): number | undefined {
  if (head > limits.blockBytesMax + 1)
    throw new ExchangeError('PEER_BROKEN', 'the peer announced a block that is too large')
  return head === 0 ? undefined : head - 1
}

async function readReferral(reader: ByteReader, head: number): Promise<Referral> {
  const tag = await reader.varint()
  const depth = await reader.varint()
  return {
    tag,
    depth: Math.min(depth, crowdLimits.depthMax),
    sizeBytes: Math.min(head - referralBase, limits.blockBytesMax),
  }
}

/**
 * Receives a sample of this size, closes the channel, and returns the milliseconds that the transfer took. The wait for
 * the first byte counts only in part: it is mostly latency, but a busy peer may read the whole sample at once.
 */
export async function timeSample(
  channel: Channel,
  bytes: number,
  options: Abortable & { clock: Clock },
): Promise<number> {
  const { clock } = options

  const reader = new ByteReader((readOptions) => channel.read(readOptions))
  try {
    const askedMs = clock.monotonicMs()
    await channel.write([encodeSample(bytes)], options)
    await reader.exact(1, options)

    const firstMs = clock.monotonicMs()
    await reader.exact(bytes - 1, options)
    const transferMs = clock.monotonicMs() - firstMs
    const firstByteMs = firstMs - askedMs
    return transferMs + firstByteMs / 4
  } finally {
    channel.abort(new ExchangeError('CLOSED', 'the sample has ended'))
  }
}

/** Asks whether the peer has a block, and then closes the channel. */
export async function askHave(channel: Channel, cid: CID, options: Abortable): Promise<boolean> {
  try {
    await channel.write([encodeQuestion('have', [cid])], options)
    const reader = new ByteReader((readOptions) => channel.read(readOptions))
    const head = await reader.varint(options)
    return head > 0
  } finally {
    channel.abort(new ExchangeError('CLOSED', 'the query for a block has ended'))
  }
}
