// A WebSocket transport for libp2p, built directly on the package `ws`. docs/internals/dependencies.md says why.
import type { LookupFunction } from 'node:net'
import {
  type Connection,
  type CreateListenerOptions,
  type DialTransportOptions,
  type Listener,
  serviceCapabilities,
  type Transport,
  transportSymbol,
} from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { ipOfAddress } from '../addresses.ts'
import { admitting } from '../connections/limit.ts'
import type { Door } from '../door/door.ts'
import { isWebSocket } from './address.ts'
import { dialWebSocket } from './connection.ts'
import { type ListenerDeps, WebSocketListener } from './listener.ts'

type TransportDeps = ListenerDeps & { door: Pick<Door, 'intercept'> }

export class WebSocketTransport implements Transport {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'potluck-websocket'
  readonly [serviceCapabilities] = ['@libp2p/transport']
  readonly #deps: TransportDeps
  readonly #listeners: WebSocketListener[] = []

  constructor(deps: TransportDeps) {
    this.#deps = deps
  }

  /** Why a listener has failed. It is kept here because libp2p keeps only the message, and ignores IPv6 failures. */
  get failure(): WebSocketListener['failure'] {
    return this.#listeners.find(({ failure }) => failure)?.failure
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter(isWebSocket)
  }

  listenFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => isWebSocket(address) && ipOfAddress(address) !== undefined)
  }

  createListener({ upgrader }: CreateListenerOptions): Listener {
    const listener = new WebSocketListener(this.#deps, admitting(upgrader, this.#deps))
    this.#listeners.push(listener)
    return listener
  }

  async dial(address: Multiaddr, options: DialTransportOptions & { lookup?: LookupFunction }): Promise<Connection> {
    const { upgrader, signal, lookup } = options
    const connection = await dialWebSocket(address, signal, lookup)

    try {
      // No optimistic negotiation here: Kubo sends its greeting first, and that may have been read already.
      return await upgrader.upgradeOutbound(connection, options)
    } catch (error) {
      connection.abort(error as Error)
      throw error
    }
  }
}
