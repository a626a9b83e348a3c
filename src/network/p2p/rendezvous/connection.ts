// Wraps a hyperdht stream as a connection, so that the door and libp2p treat it like a TCP socket. hyperdht's own
// encryption proves nothing to potluck: potluck's own Noise handshake runs inside the stream.
import type { AbortOptions, MessageStreamDirection } from '@libp2p/interface'
import { logger } from '@libp2p/logger'
import { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import { abortable } from '../../../base/abort.ts'
import { NetError } from '../errors.ts'
import { networkLimits } from '../limits.ts'
import type { DhtStream } from './hyperdht.ts'

export class RendezvousConnection extends AbstractMultiaddrConnection {
  readonly #stream: DhtStream

  constructor(stream: DhtStream, remoteAddr: Multiaddr, direction: MessageStreamDirection) {
    const log = logger('libp2p:rendezvous:connection')
    super({ remoteAddr, direction, log, maxMessageSize: networkLimits.socketWriteBytesMax })
    this.#stream = stream

    stream.on('data', (bytes) => this.onData(bytes))
    stream.on('drain', () => this.safeDispatchEvent('drain'))
    stream.on('error', (error) => this.abort(error))
    stream.on('close', () => this.abort(new NetError('STREAM_BROKEN', 'the connection was lost')))
    stream.on('end', () => {
      stream.end()
      this.onTransportClosed()
    })
  }

  /** Ends this side only; the other side then ends its own. */
  end(): void {
    this.#stream.end()
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    return { sentBytes: data.byteLength, canSendMore: this.#stream.write(data.subarray()) }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    try {
      await abortable(this.#stream.flush(), options?.signal)
    } finally {
      this.#stream.destroy()
    }
  }

  sendReset(): void {
    this.#stream.destroy()
  }

  sendPause(): void {
    this.#stream.pause()
  }

  sendResume(): void {
    this.#stream.resume()
  }
}
