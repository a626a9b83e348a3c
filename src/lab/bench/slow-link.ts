// A line between machines, made on this one: what comes to its port goes on to another one at most so fast and so much later, and
// back in the same way. Nothing that takes root or changes the machine.
import { once } from 'node:events'
import { createConnection, createServer, type Socket } from 'node:net'
import { systemClock } from '../../base/clock.ts'

export interface LineOptions {
  /** There and back. */
  roundTripMs: number
  bytesPerSecond: number
  /** Delay before the first bytes of a connection, standing in for the TCP handshake. Default: none. */
  handshakeMs?: number
}

/** Bytes that the line has taken and not delivered: more than fit on one of this length, so that it does not hold back. */
const onTheWayMax = 32 << 20

export class SlowLine implements Disposable {
  readonly port: number
  readonly #server: ReturnType<typeof createServer>
  readonly #sockets: Set<Socket>

  private constructor(server: ReturnType<typeof createServer>, port: number, sockets: Set<Socket>) {
    this.#server = server
    this.port = port
    this.#sockets = sockets
  }

  /** Leads to this port of loopback. The options may change while it is open. */
  static async open(toPort: number, options: LineOptions): Promise<SlowLine> {
    const sockets = new Set<Socket>()
    const server = createServer({ noDelay: true }, (near) => {
      const far = createConnection({ host: '127.0.0.1', port: toPort, noDelay: true })
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        sockets.add(from)
        from.on('error', () => to.destroy())
        from.on('close', () => sockets.delete(from))
        lead(from, to, options)
      }
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return new SlowLine(server, (server.address() as { port: number }).port, sockets)
  }

  [Symbol.dispose](): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }
}

function lead(from: Socket, to: Socket, line: LineOptions): void {
  // One timer for the first of them: several might go off in another order.
  const waiting: { dueMs: number; piece: Buffer | undefined }[] = []
  let freeMs = systemClock.monotonicMs() + (line.handshakeMs ?? 0)
  let onTheWay = 0
  const deliver = () => {
    const nowMs = systemClock.monotonicMs()
    while (waiting.length > 0 && waiting[0]!.dueMs <= nowMs) {
      const { piece } = waiting.shift()!
      onTheWay -= piece?.byteLength ?? 0
      if (!piece) to.end()
      else if (!to.destroyed) to.write(piece)
    }
    if (onTheWay <= onTheWayMax / 2) from.resume()
    if (waiting.length > 0) systemClock.timer(waiting[0]!.dueMs - nowMs, deliver)
  }
  const take = (piece?: Buffer) => {
    const bytes = piece?.byteLength ?? 0
    freeMs = Math.max(freeMs, systemClock.monotonicMs()) + (bytes / line.bytesPerSecond) * 1_000
    onTheWay += bytes
    if (onTheWay > onTheWayMax) from.pause()
    waiting.push({ dueMs: freeMs + line.roundTripMs / 2, piece })
    if (waiting.length === 1) systemClock.timer(waiting[0]!.dueMs - systemClock.monotonicMs(), deliver)
  }
  from.on('data', take)
  from.on('end', () => take())
}
