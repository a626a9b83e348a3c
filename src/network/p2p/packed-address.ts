// A compact encoding of multiaddrs, for recovery keys, which people may have to type. An IP or DNS address with a TCP
// port uses the binary form. Any other is a zero byte followed by its text, so decoding it needs no table of protocols.
import { multiaddr } from '@multiformats/multiaddr'

const hostAndTcpPort = /^\/(?:ip4|ip6|dns|dns4|dns6)\/[^/]+\/tcp\/\d+$/

export function packAddress(address: string): Uint8Array {
  return hostAndTcpPort.test(address) ? multiaddr(address).bytes : Buffer.from(`\0${address}`)
}

/** Decodes the result of `packAddress`. Undefined if the bytes are in neither form. */
export function unpackAddress(bytes: Uint8Array): string | undefined {
  if (bytes[0] === 0) return Buffer.from(bytes.subarray(1)).toString()
  try {
    return multiaddr(bytes).toString()
  } catch {
    return undefined
  }
}
