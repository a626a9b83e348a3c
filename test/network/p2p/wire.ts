// A TCP proxy in front of a host, which tests can cut or hold. Cutting it simulates a pulled cable once the sockets
// have noticed; holding it simulates a peer that stops answering without disconnecting.
import { connect, createServer, type Socket } from 'node:net'
import type { Host } from '../../../src/network/p2p/host.ts'
import { addressOf } from './hosts.ts'

export interface Wire extends AsyncDisposable {
  /** The host's address by way of this wire. */
  readonly address: string
  cut(): void
  hold(): void
}

export async function wireTo(host: Host): Promise<Wire> {
  const sockets = new Set<Socket>()
  const address = addressOf(host)
  const port = Number(/\/tcp\/(\d+)/.exec(address)?.[1])
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from)
      from.on('error', () => {})
      from.on('close', () => {
        sockets.delete(from)
        to.destroy()
      })
      from.pipe(to)
    }
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const own = (server.address() as { port: number }).port
  const cut = () => {
    for (const socket of sockets) socket.destroy()
  }
  return {
    address: address.replace(/\/tcp\/\d+/, `/tcp/${own}`),
    cut,
    hold: () => {
      for (const socket of sockets) socket.unpipe().pause()
    },
    [Symbol.asyncDispose]: async () => {
      cut()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}
