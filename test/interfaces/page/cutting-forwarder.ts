// Forwards a loopback port, counts the bytes in both directions, and fails as a phone's connection does.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'

export class CuttingForwarder implements AsyncDisposable {
  /** Towards the peer, and from it. */
  sent = 0
  received = 0
  /** New connections are closed at once. */
  isDown = false
  origin = ''
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer((socket) => this.#forward(socket))
  #target = 0
  #fault: { at: number; run: (client: Socket, peer: Socket) => void } | undefined

  static async open(address: string): Promise<CuttingForwarder> {
    const forwarder = new CuttingForwarder()
    forwarder.#target = Number(new URL(address).port)
    await once(forwarder.#server.listen(0, '127.0.0.1'), 'listening')
    forwarder.origin = `http://127.0.0.1:${forwarder.#server.address().port}`
    return forwarder
  }

  /** Ends all connections after so many more bytes, and refuses new ones while `isDown`. */
  cutAfter(bytes: number): Promise<void> {
    return this.#after(bytes, (client, peer) => {
      this.isDown = true
      // The peer still gets what was counted.
      client.unpipe(peer)
      peer.end()
      for (const socket of this.#sockets) if (socket !== peer) socket.destroy()
    })
  }

  /** The connection that sends the last of so many bytes stays open on both sides, and carries nothing more. */
  stallAfter(bytes: number): Promise<void> {
    return this.#after(bytes, (client, peer) => client.unpipe(peer).pause())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await once(this.#server.close(), 'close')
  }

  #after(bytes: number, run: (client: Socket, peer: Socket) => void): Promise<void> {
    return new Promise((resolve) => {
      this.#fault = { at: this.sent + bytes, run: (client, peer) => resolve(void run(client, peer)) }
    })
  }

  #forward(client: Socket): void {
    if (this.isDown) return void client.destroy()
    const peer = connect(this.#target, '127.0.0.1')
    for (const [socket, other] of [
      [client, peer],
      [peer, client],
    ]) {
      this.#sockets.add(socket)
      socket.on('error', () => other.destroy()).on('close', () => this.#sockets.delete(socket))
      socket.pipe(other)
    }
    peer.on('data', (bytes) => (this.received += bytes.length))
    client.on('data', (bytes) => {
      this.sent += bytes.length
      const fault = this.#fault
      if (!fault || this.sent < fault.at) return
      this.#fault = undefined
      fault.run(client, peer)
    })
  }
}
