// The client's side of the block protocol: a supplier for a fetch, and the short question who has something.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { ByteReader } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { Channel } from '../../core/ports.ts'
import { encodeQuestion, type Question } from './blocks-protocol.ts'
import { ExchangeError } from './errors.ts'
import type { Presence, Supplier, SupplierEvents } from './supplier.ts'

export interface Asked {
  question: Question
  cid: CID
}

export class BlocksSupplier implements Supplier {
  readonly #channel: Channel
  readonly #events: SupplierEvents
  /** Asked and not answered, in order. */
  #open: Asked[] = []
  #answered = 0
  #presences: Presence[] = []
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
    for (let at = 0; at < cids.length; at += limits.blocksRequestWantsMax) {
      const some = cids.slice(at, at + limits.blocksRequestWantsMax)
      for (const cid of some) this.#open.push({ question, cid })
      this.#channel.write([encodeQuestion(question, some)]).catch((error) => this.#gone(error))
    }
  }

  close(): void {
    this.#closed = true
    this.#channel.abort(new ExchangeError('CLOSED', 'the fetch is over'))
  }

  async #receive(): Promise<void> {
    const pull = async (options: Abortable) => {
      const pieces = await this.#channel.read(options)
      for (const { byteLength } of pieces ?? []) this.#events.onBytes?.(byteLength)
      return pieces
    }
    const reader = new ByteReader(pull, { frees: this.#channel.copies })
    try {
      while (!(await reader.atEnd())) {
        const size = await reader.varint()
        const asked = this.#open[this.#answered++]
        if (!asked) throw new ExchangeError('PEER_BROKEN', 'the peer sent what nobody asked for')
        const { question, cid } = asked
        if (this.#answered > 1024) this.#forgetAnswered()
        if (size > limits.blockBytesMax + 1)
          throw new ExchangeError('PEER_BROKEN', 'the peer announced a block that is too large')
        if (question === 'have') this.#receivePresence(reader, { cid, sizeBytes: size > 0 ? size - 1 : undefined })
        else if (size === 0) await this.#events.onAnswer(cid, undefined)
        else await this.#receiveBlock(reader, cid, size - 1)
        if (this.#closed) return
      }
      this.#gone(new ExchangeError('PEER_BROKEN', 'the peer closed the stream', { retryable: true }))
    } catch (error) {
      this.#gone(error)
    }
  }

  /** Answers that arrive together are reported together. */
  #receivePresence(reader: ByteReader, presence: Presence): void {
    this.#presences.push(presence)
    if (reader.buffered > 0 && this.#open[this.#answered]?.question === 'have') return
    this.#events.onPresence?.(this.#presences.splice(0))
  }

  async #receiveBlock(reader: ByteReader, cid: CID, sizeBytes: number): Promise<void> {
    const memory = this.#events.lend?.(cid, sizeBytes)
    try {
      const bytes = await reader.exact(sizeBytes, { into: memory?.bytes })
      if (!this.#closed) await this.#events.onAnswer(cid, bytes, memory)
    } finally {
      memory?.letGo()
    }
  }

  #forgetAnswered(): void {
    this.#open = this.#open.slice(this.#answered)
    this.#answered = 0
  }

  #gone(reason: unknown): void {
    if (this.#closed) return
    this.close()
    this.#events.onGone(reason)
  }
}

/** Asks over a stream of its own whether the peer has the block. */
export async function askHave(channel: Channel, cid: CID, options: Abortable): Promise<boolean> {
  try {
    await channel.write([encodeQuestion('have', [cid])], options)
    const size = await new ByteReader((each) => channel.read(each)).varint(options)
    return size > 0
  } finally {
    channel.abort(new ExchangeError('CLOSED', 'the question is answered'))
  }
}
