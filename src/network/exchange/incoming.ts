// The messages on one stream of another peer, read one after the other, each within what that peer may make us keep: while
// there is no room for the next one nothing more is read, and the other side is held back. Who begins a message and does not
// go on with it is dropped.
import { type Clock, sleep } from '../../base/clock.ts'
import { ByteReader } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { PeerBudget } from '../../core/peer-budget.ts'
import type { Channel } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { ExchangeError } from './errors.ts'

/** After so many messages everything else has its turn: a few bytes make one, and thousands may be here already. */
const messagesAtATime = 1_000

export class Incoming {
  readonly #channel: Channel
  readonly #clock: Clock
  readonly #budget: PeerBudget
  readonly #reader: ByteReader
  #cameBytes = 0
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
      this.#cameBytes += bytes
      if (bytes > 0) onBytes?.(bytes)
      return pieces
    })
  }

  /** Whether something has come that was not looked at. */
  get hasMore(): boolean {
    return this.#reader.buffered > 0
  }

  /** Has the next message dealt with, a varint length and so many bytes; false at the end. Throws FRAME_TOO_LARGE. */
  async next(bytesMax: number, deal: (message: Uint8Array) => Promise<void>): Promise<boolean> {
    if (++this.#messages % messagesAtATime === 0) await sleep(this.#clock, 0, this.#channel.gone)
    if (await this.#reader.atEnd()) return false
    const length = await this.#reader.varint()
    if (length > bytesMax)
      throw new ExchangeError('PEER_BROKEN', `the peer sent a message of ${length} bytes; the limit is ${bytesMax}`)
    using share = this.#budget.share(this.#channel.peer)
    await share.take(length, { signal: this.#channel.gone })
    await deal(await this.#whole(length))
    return true
  }

  async #whole(length: number): Promise<Uint8Array> {
    if (this.#reader.buffered >= length) return await this.#reader.exact(length)
    let before = this.#cameBytes
    let cancel = () => {}
    const watch = () => {
      cancel = this.#clock.timer(times.stallMs, () => {
        if (this.#cameBytes - before < limits.stallBytes) return this.#giveUp()
        before = this.#cameBytes
        watch()
      })
    }
    watch()
    try {
      return await this.#reader.exact(length)
    } finally {
      cancel()
    }
  }

  #giveUp(): void {
    const reason = new ExchangeError('PEER_BROKEN', 'the peer stopped in the middle of a message', { retryable: true })
    this.#channel.abort(reason)
    // Its other streams would only wait as long, one after the other.
    this.#budget.refuse(this.#channel.peer, reason)
  }
}
