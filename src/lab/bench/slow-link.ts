// Emulates a slow network link with a TCP proxy on loopback that limits bandwidth and adds latency in both directions.
// It needs no root privileges and changes no system settings.
import { once } from 'node:events'
import { createConnection, createServer, type Socket } from 'node:net'
import { systemClock } from '../../base/clock.ts'

export interface SlowLinkOptions {
  /** Half of this delay is added in each direction. */
  roundTripMs: number
  bytesPerSecond: number
  /** Delay before the first bytes of a connection, standing in for the TCP handshake. Default: none. */
  handshakeMs?: number
}

/**
 * Reading pauses when one direction has buffered more than this. The limit exceeds the bandwidth-delay product, so it
 * does not limit throughput.
 */
const bufferedBytesMax = 32 << 20

export class SlowLink implements Disposable {
  readonly port: number
  readonly #server: ReturnType<typeof createServer>
  readonly #sockets: Set<Socket>

  private constructor(server: ReturnType<typeof createServer>, port: number, sockets: Set<Socket>) {
    this.#server = server
    this.port = port
    this.#sockets = sockets
  }

  /** Starts a proxy to the loopback port `toPort`. The caller may change `options` while it is open. */
  static async open(toPort: number, options: SlowLinkOptions): Promise<SlowLink> {
    const sockets = new Set<Socket>()
    const connect = (from: Socket, to: Socket) => {
      sockets.add(from)
      from.on('error', () => to.destroy())
      from.on('close', () => sockets.delete(from))
      const direction = new Direction(from, to, options)
      from.on('data', (piece: Buffer) => direction.enqueue(piece))
      from.on('end', () => direction.enqueue(undefined))
    }

    const server = createServer({ noDelay: true }, (near) => {
      const far = createConnection({ host: '127.0.0.1', port: toPort, noDelay: true })
      connect(near, far)
      connect(far, near)
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return new SlowLink(server, (server.address() as { port: number }).port, sockets)
  }

  [Symbol.dispose](): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }
}

/** One direction of a connection. It queues what `from` receives, and writes each piece to `to` when it is due. */
class Direction {
  readonly #from: Socket
  readonly #to: Socket
  readonly #link: SlowLinkOptions
  /** Only the head of the queue has a timer, because separate timers could fire out of order. */
  readonly #queue: { dueMs: number; piece: Buffer | undefined }[] = []
  /** The time at which the link will have sent all queued bytes. */
  #linkFreeAtMs: number
  #bufferedBytes = 0

  constructor(from: Socket, to: Socket, link: SlowLinkOptions) {
    this.#from = from
    this.#to = to
    this.#link = link
    this.#linkFreeAtMs = systemClock.monotonicMs() + (link.handshakeMs ?? 0)
  }

  /** Queues a piece of data. Undefined marks the end of the stream. */
  enqueue(piece: Buffer | undefined): void {
    const sizeBytes = piece?.byteLength ?? 0
    const sendingMs = (sizeBytes / this.#link.bytesPerSecond) * 1_000
    this.#linkFreeAtMs = Math.max(this.#linkFreeAtMs, systemClock.monotonicMs()) + sendingMs

    this.#bufferedBytes += sizeBytes
    if (this.#bufferedBytes > bufferedBytesMax) this.#from.pause()

    this.#queue.push({ dueMs: this.#linkFreeAtMs + this.#link.roundTripMs / 2, piece })
    if (this.#queue.length === 1) this.#scheduleHead(systemClock.monotonicMs())
  }

  #scheduleHead(nowMs: number): void {
    systemClock.timer(this.#queue[0]!.dueMs - nowMs, () => this.#deliverDuePieces())
  }

  #deliverDuePieces(): void {
    const nowMs = systemClock.monotonicMs()
    while (this.#queue.length > 0 && this.#queue[0]!.dueMs <= nowMs) {
      const { piece } = this.#queue.shift()!
      this.#bufferedBytes -= piece?.byteLength ?? 0
      if (!piece) this.#to.end()
      else if (!this.#to.destroyed) this.#to.write(piece)
    }

    if (this.#bufferedBytes <= bufferedBytesMax / 2) this.#from.resume()
    if (this.#queue.length > 0) this.#scheduleHead(nowMs)
  }
}
