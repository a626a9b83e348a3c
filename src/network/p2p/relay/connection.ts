// Wraps a stream through a relay as a connection, so that libp2p encrypts and multiplexes it like any other. It passes
// backpressure on, and counts the bytes and seconds that the relay still allows.
import type { AbortOptions, ConnectionLimits, MultiaddrConnection, Stream } from '@libp2p/interface'
import { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { Clock } from '../../../base/clock.ts'
import type { CircuitLimits } from './messages.ts'

interface CircuitInit {
  remote: Multiaddr
  clock: Clock
  /** The relay's limits for this connection, if it has any. */
  most: CircuitLimits | undefined
}

export function circuitConnection(
  stream: Stream,
  { remote, clock, most }: CircuitInit,
): { connection: MultiaddrConnection; limits: ConnectionLimits | undefined } {
  const connection = new CircuitConnection(stream, remote)
  if (!most) return { connection, limits: undefined }

  return { connection, limits: remainingLimits(connection, most, clock) }
}

/** What is left of a relay's limits. The fields are getters, so that each read gives the current remainder. */
function remainingLimits(
  connection: CircuitConnection,
  { seconds, bytes }: CircuitLimits,
  clock: Clock,
): ConnectionLimits {
  const startMs = clock.monotonicMs()

  const secondsLeft = (allowedSeconds: number): number => {
    const endMs = startMs + allowedSeconds * 1000
    const leftMs = endMs - clock.monotonicMs()
    return Math.max(0, Math.round(leftMs / 1000))
  }
  const bytesLeft = (allowedBytes: number): bigint => {
    const usedBytes = Math.max(connection.sentBytes, connection.receivedBytes)
    return BigInt(Math.max(0, allowedBytes - usedBytes))
  }

  // A limit that the relay has not set gets no field at all.
  const remaining: ConnectionLimits = {}
  if (seconds !== undefined)
    Object.defineProperty(remaining, 'seconds', { get: () => secondsLeft(seconds), enumerable: true })
  if (bytes !== undefined) Object.defineProperty(remaining, 'bytes', { get: () => bytesLeft(bytes), enumerable: true })
  return remaining
}

class CircuitConnection extends AbstractMultiaddrConnection {
  /** Counted separately from `receivedBytes`, because a relay's limit applies to each direction. */
  sentBytes = 0
  receivedBytes = 0
  readonly #stream: Stream

  constructor(stream: Stream, remoteAddr: Multiaddr) {
    super({ remoteAddr, direction: stream.direction, log: stream.log.newScope('circuit') })
    this.#stream = stream

    stream.addEventListener('close', ({ error }) => this.onTransportClosed(error))

    // A multiplexer cannot use a half-closed connection, so close our side too.
    stream.addEventListener('remoteCloseWrite', () => {
      this.onRemoteCloseWrite()
      this.close().catch((error) => this.abort(error))
    })

    stream.addEventListener('message', ({ data }) => {
      this.receivedBytes += data.byteLength
      this.onData(data)
    })

    stream.addEventListener('drain', () => this.safeDispatchEvent('drain'))
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    this.sentBytes += data.byteLength
    return { sentBytes: data.byteLength, canSendMore: this.#stream.send(data) }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    await this.#stream.close(options)
  }

  sendReset(error: Error): void {
    this.#stream.abort(error)
  }

  sendPause(): void {
    this.#stream.pause()
  }

  sendResume(): void {
    this.#stream.resume()
  }
}
