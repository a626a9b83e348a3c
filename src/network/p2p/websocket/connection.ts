// Wraps a WebSocket as a connection, so that the door and libp2p treat it like a TCP socket. TLS proves nothing to
// potluck: the Noise handshake runs inside it.

import type { LookupFunction } from 'node:net'
import type { AbortOptions, MessageStreamDirection } from '@libp2p/interface'
import { logger } from '@libp2p/logger'
import { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { WebSocket } from 'ws'
import { abortable } from '../../../base/abort.ts'
import { socketSettings } from '../../../base/outgoing.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { webSocketEndpoint } from './address.ts'

/**
 * The largest WebSocket message that is sent. A message is delivered only when it is complete, so a large one would
 * hold up pings on a slow link.
 */
const sentMessageBytesMax = 64 * 1024

/** Used by client and server. `maxPayload` limits what a stranger can make this peer buffer before any handshake. */
export const socketOptions = { maxPayload: 1024 * 1024, perMessageDeflate: false, autoPong: false } as const

export class WebSocketConnection extends AbstractMultiaddrConnection {
  readonly #socket: WebSocket

  constructor(socket: WebSocket, remoteAddr: Multiaddr, direction: MessageStreamDirection) {
    super({ remoteAddr, direction, log: logger('libp2p:websockets:connection'), maxMessageSize: sentMessageBytesMax })
    this.#socket = socket

    socket.on('message', (bytes: Buffer) => this.onData(bytes))
    // Skip the pong if the buffer is full, or a client that pings without reading could grow it without limit.
    socket.on('ping', (bytes) => {
      if (this.#hasRoom(0)) socket.pong(bytes)
    })
    socket.on('error', (error) => this.abort(error))
    socket.on('close', () => this.onTransportClosed())
  }

  /** Closes the socket once the pending data has been sent. */
  end(): void {
    this.#socket.close()
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    const canSendMore = this.#hasRoom(data.byteLength)
    this.#socket.send(data.subarray(), (error) => {
      if (!error && !canSendMore) this.safeDispatchEvent('drain')
    })
    return { sentBytes: data.byteLength, canSendMore }
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    const socket = this.#socket
    if (socket.readyState === socket.CLOSED) return

    socket.close()
    try {
      await abortable(new Promise((resolve) => socket.once('close', resolve)), options?.signal)
    } finally {
      socket.terminate()
    }
  }

  sendReset(): void {
    this.#socket.terminate()
  }

  sendPause(): void {
    this.#socket.pause()
  }

  sendResume(): void {
    this.#socket.resume()
  }

  #hasRoom(bytes: number): boolean {
    return this.#socket.bufferedAmount + bytes < networkLimits.socketWriteBytesMax
  }
}

/**
 * Certificates are checked against the authorities of Node.js. Throws DIAL_FAILED, and the errors of sockets and TLS.
 */
export async function dialWebSocket(
  address: Multiaddr,
  signal: AbortSignal,
  lookup?: LookupFunction,
): Promise<WebSocketConnection> {
  const { WebSocket } = await import('ws')
  signal.throwIfAborted()

  const { host, port, family, isSecure, serverName } = webSocketEndpoint(address)!
  const scheme = isSecure ? 'wss' : 'ws'
  const urlHost = host.includes(':') ? `[${host}]` : host
  const url = `${scheme}://${urlHost}:${port}`

  const serverNameOptions = serverName ? { servername: serverName, headers: { host: serverName } } : {}
  const dialOptions = { ...socketSettings(networkTimes.dialAddressMs), family, ...(lookup && { lookup }) }
  const socket = new WebSocket(url, { ...socketOptions, ...dialOptions, ...serverNameOptions })

  const opened = Promise.withResolvers<WebSocketConnection>()
  socket.once('open', () => opened.resolve(new WebSocketConnection(socket, address, 'outbound')))
  socket.once('unexpected-response', (_, { statusCode }) =>
    opened.reject(new NetError('DIAL_FAILED', `a web server answers with HTTP status ${statusCode} instead of a peer`)),
  )
  socket.on('error', opened.reject)

  try {
    return await abortable(opened.promise, signal)
  } catch (error) {
    socket.terminate()
    throw error
  }
}
