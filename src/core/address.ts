// String helpers for multiaddrs, for code that does not import libp2p. Full parsing is in src/network/p2p.

/** Removes the `/p2p/…` suffix, giving the form that PeerInfo uses. */
export function withoutPeerId(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** True for an IPv4 or IPv6 loopback address. */
export function isLoopback(address: string): boolean {
  return /^\/ip4\/127\.|^\/ip6\/::1\//.test(address)
}
