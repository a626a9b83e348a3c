// Reads the messages of an incoming stream one at a time, within the sender's memory budget. While the next message
// does not fit, reading pauses, which applies backpressure. If the sender stalls in the middle of a message, the stream
// is aborted.
import { type Clock, sleep } from '../../base/clock.ts'
import { ByteReader } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { PeerBudget } from '../../core/peer-budget.ts'
import type { Channel } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { ExchangeError } from './errors.ts'

/** Messages read before yielding to the event loop. A message can be a few bytes, so thousands may be buffered. */
const messagesAtATime = 1_000

export class Incoming {
  readonly #channel: Channel
  readonly #clock: Clock
  readonly #budget: PeerBudget
  readonly #reader: ByteReader
  #receivedBytes = 0
  #messages = 0

  constructor(
    channel: Channel,
    { clock, budget, onBytes }: { clock: Clock; budget: PeerBudget; onBytes?: (bytes: number) => void },
  ) {
    this.#channel = channel
    this.#clock = clock
    this.#budget = budget
    this.#reader = new ByteReader(async (options) => {
      const pieces = await channel.read(options)
      const bytes = pieces?.reduce((sum, { byteLength }) => sum + byteLength, 0) ?? 0
      this.#receivedBytes += bytes
      if (bytes > 0) onBytes?.(bytes)
      return pieces
    })
  }

  /** True if received bytes are waiting to be read. */
  get hasMore(): boolean {
    return this.#reader.buffered > 0
  }

  /**
   * Passes the next length-prefixed message to `handle`. Returns false at the end of the stream. Throws PEER_BROKEN if
   * the message exceeds `bytesMax`.
   */
  async next(bytesMax: number, handle: (message: Uint8Array) => Promise<void>): Promise<boolean> {
    this.#messages++
    if (this.#messages % messagesAtATime === 0) await sleep(this.#clock, 0, this.#channel.gone)

    if (await this.#reader.atEnd()) return false
    const length = await this.#reader.varint()
    if (length > bytesMax)
      throw new ExchangeError('PEER_BROKEN', `the peer sent a message of ${length} bytes; the limit is ${bytesMax}`)

    using share = this.#budget.share(this.#channel.peer)
    await share.take(length, { signal: this.#channel.gone })
    await handle(await this.#readBody(length))
    return true
  }

  async #readBody(length: number): Promise<Uint8Array> {
    if (this.#reader.buffered >= length) return await this.#reader.exact(length)

    const stopWatching = this.#watchForStall()
    try {
      return await this.#reader.exact(length)
    } finally {
      stopWatching()
    }
  }

  /** Gives up if almost nothing arrives in one period of `times.stallMs`. Returns a function that stops watching. */
  #watchForStall(): () => void {
    let bytesAtLastCheck = this.#receivedBytes

    const check = (): void => {
      if (this.#receivedBytes - bytesAtLastCheck < limits.stallBytes) {
        this.#giveUp()
        return
      }

      bytesAtLastCheck = this.#receivedBytes
      cancel = this.#clock.timer(times.stallMs, check)
    }

    let cancel = this.#clock.timer(times.stallMs, check)
    return () => cancel()
  }

  #giveUp(): void {
    const reason = new ExchangeError('PEER_BROKEN', 'the peer stopped in the middle of a message', { retryable: true })
    this.#channel.abort(reason)
    // Fail the peer's other waiting streams too, or each would time out in turn.
    this.#budget.refuse(this.#channel.peer, reason)
  }
}
