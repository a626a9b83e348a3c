// Wraps a channel as a libp2p connection, for a visitor (a machine without a cluster key) that a member forwards to
// another peer's door. The visitor and that peer run their own Noise handshake inside the channel, so the member passes
// on only ciphertext.
import type { AbortOptions, MessageStreamDirection } from '@libp2p/interface'
import { logger } from '@libp2p/logger'
import { AbstractMultiaddrConnection } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { Channel } from '../../../core/ports.ts'

export class Tunnel extends AbstractMultiaddrConnection {
  readonly #channel: Channel
  #paused: PromiseWithResolvers<void> | undefined

  constructor(channel: Channel, direction: MessageStreamDirection) {
    const remoteAddr = multiaddr(`/p2p/${channel.peer}/p2p-circuit`)
    super({ remoteAddr, direction, log: logger('libp2p:tunnel:connection') })
    this.#channel = channel
    this.#read().catch((error) => this.abort(error))
  }

  /** Ends this side only; the other side then ends its own. */
  end(): void {
    this.sendClose().catch((error) => this.abort(error))
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    // Ask libp2p to wait after every write, and signal `drain` when the channel has taken it.
    this.#channel.write([data.slice()]).then(
      () => this.safeDispatchEvent('drain'),
      (error) => this.abort(error),
    )
    return { sentBytes: data.byteLength, canSendMore: false }
  }

  sendClose(options?: AbortOptions): Promise<void> {
    return this.#channel.close(options)
  }

  sendReset(error: Error): void {
    this.#channel.abort(error)
    this.sendResume()
  }

  sendPause(): void {
    this.#paused ??= Promise.withResolvers()
  }

  sendResume(): void {
    this.#paused?.resolve()
    this.#paused = undefined
  }

  async #read(): Promise<void> {
    for (let pieces = await this.#channel.read(); pieces; pieces = await this.#channel.read()) {
      for (const piece of pieces) this.onData(piece)
      await this.#paused?.promise
    }
    await this.#channel.close()
    this.onTransportClosed()
  }
}
