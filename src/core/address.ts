// String helpers for multiaddrs, for code that does not import libp2p. Full parsing is in src/network/p2p.

/** Removes the `/p2p/…` suffix, giving the form that PeerInfo uses. */
export function withoutPeerId(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** True for an IPv4 or IPv6 loopback address. */
export function isLoopback(address: string): boolean {
  return /^\/ip4\/127\.|^\/ip6\/::1\//.test(address)
}

/**
 * Matches `/ip4|ip6|dns/HOST[/tcp/PORT]`, then `/https` or `/tls[/sni/NAME]/http`, then `[/http-path/PATH]`. It
 * captures the host, port, name and path.
 */
const httpsAddress =
  /^\/(?:ip4|ip6|dns[46]?)\/([\w.:-]+)(?:\/tcp\/(\d+))?\/(?:https|tls(?:\/sni\/([\w.-]+))?\/http)(?:\/http-path\/([\w.%~-]+))?$/

/** The base URL that a multiaddr such as `/dns4/example.org/tcp/443/tls/http` stands for. Undefined for any other. */
export function httpsUrlOf(address: string): string | undefined {
  const [, host, port = '443', name = host, path = ''] = httpsAddress.exec(withoutPeerId(address)) ?? []
  if (!name) return undefined

  // An IPv6 address needs brackets. The slashes in the path are percent-encoded in a multiaddr.
  const authority = name.includes(':') ? `[${name}]` : name
  const origin = `https://${authority}:${port}`
  const relative = path.replaceAll(/%2f/gi, '/').replace(/^\//, '')
  return URL.parse(`${origin}/${relative}`)?.href.replace(/\/$/, '')
}
