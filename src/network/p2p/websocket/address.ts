// Multiaddrs of WebSocket endpoints, such as `/dns4/hub.example/tcp/443/tls/ws`. The ending may also be `/wss`,
// `/tls/sni/NAME/ws` or plain `/ws`.
import type { Multiaddr } from '@multiformats/multiaddr'

export interface WebSocketEndpoint {
  host: string
  port: number
  /** The IP version: 4, 6, or 0 for a host name that may have either. */
  family: number
  isSecure: boolean
  /** The name on the certificate, if it is not the host. */
  serverName: string | undefined
}

/** Captures the IP version, the host, the port, the scheme and the SNI name. A `/p2p/…` tail is allowed. */
const pattern = /^\/(?:ip|dns)([46]?)\/([^/]+)\/tcp\/(\d+)\/(ws|wss|tls(?:\/sni\/([^/]+))?\/ws)(?:\/p2p\/[^/]+)?$/

/** Parses a WebSocket multiaddr. Undefined for any other address, including one through a relay. */
export function webSocketEndpoint(address: Multiaddr): WebSocketEndpoint | undefined {
  const [, family, host, port, scheme, serverName] = pattern.exec(address.toString()) ?? []
  if (host === undefined) return undefined
  return { host, port: Number(port), family: Number(family), isSecure: scheme !== 'ws', serverName }
}

export function isWebSocket(address: Multiaddr): boolean {
  return pattern.test(address.toString())
}
