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
      forward(from, to, options)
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

function forward(from: Socket, to: Socket, link: SlowLinkOptions): void {
  // An entry without a `piece` marks the end of the stream. Only the head of the queue has a timer, because separate
  // timers could fire out of order.
  const queue: { dueMs: number; piece: Buffer | undefined }[] = []
  let linkFreeAtMs = systemClock.monotonicMs() + (link.handshakeMs ?? 0)
  let bufferedBytes = 0

  const deliver = () => {
    const nowMs = systemClock.monotonicMs()
    while (queue.length > 0 && queue[0]!.dueMs <= nowMs) {
      const { piece } = queue.shift()!
      bufferedBytes -= piece?.byteLength ?? 0
      if (!piece) to.end()
      else if (!to.destroyed) to.write(piece)
    }

    if (bufferedBytes <= bufferedBytesMax / 2) from.resume()
    if (queue.length > 0) systemClock.timer(queue[0]!.dueMs - nowMs, deliver)
  }

  const enqueue = (piece?: Buffer) => {
    const bytes = piece?.byteLength ?? 0
    linkFreeAtMs = Math.max(linkFreeAtMs, systemClock.monotonicMs()) + (bytes / link.bytesPerSecond) * 1_000
    bufferedBytes += bytes
    if (bufferedBytes > bufferedBytesMax) from.pause()

    queue.push({ dueMs: linkFreeAtMs + link.roundTripMs / 2, piece })
    if (queue.length === 1) systemClock.timer(queue[0]!.dueMs - systemClock.monotonicMs(), deliver)
  }

  from.on('data', enqueue)
  from.on('end', () => enqueue())
}
