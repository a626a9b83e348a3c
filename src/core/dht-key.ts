// The keys under which the DHT knows a block. The specification and Kubo use the plain multihash. Servers built on
// js-libp2p, including earlier releases of potluck, accept only SHA-256 multihashes. So content with another hash also
// has a fallback key: the SHA-256 of its multihash. Only potluck looks up fallback keys.
import * as Digest from 'multiformats/hashes/digest'
import { hiddenCode, sealedCode, sha256, sha256Code } from './block.ts'

/** Kubo's servers refuse longer keys. */
const dhtKeyBytesMax = 80

/** Whether every server accepts this key. */
export function isSha256Key(key: Uint8Array): boolean {
  return key.byteLength === 34 && key[0] === sha256Code && key[1] === 32
}

/** The keys to announce and look up for a multihash. */
export function dhtKeys({ code, bytes }: { code: number; bytes: Uint8Array }): Uint8Array[] {
  if (isSha256Key(bytes)) return [bytes]

  const fallback = Digest.create(sha256Code, sha256(bytes)).bytes
  // Blocks of private folders use only the fallback key: no other program knows their multihash codes, and a multihash
  // with `hiddenCode` contains a secret.
  const isPrivate = code === sealedCode || code === hiddenCode
  return isPrivate || bytes.byteLength > dhtKeyBytesMax ? [fallback] : [bytes, fallback]
}
