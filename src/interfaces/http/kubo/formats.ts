// The codecs and hash functions that options of Kubo's RPC can name. Kubo knows more of them; an option that names
// one of those is refused with the list of the supported ones.
import { codecs, dagJoseCodec, digestOf, sha256Code } from '../../../core/block.ts'
import type { Options } from './options.ts'

const hashes: Record<string, number> = {
  'sha2-256': sha256Code,
  'sha2-512': 0x13,
  'sha3-512': 0x14,
  'sha3-384': 0x15,
  'sha3-256': 0x16,
  'blake2b-256': 0xb220,
  blake3: 0x1e,
  identity: 0x00,
}

export const codecsByName: Record<string, number> = {
  raw: codecs.raw,
  'dag-pb': codecs.dagPb,
  'dag-cbor': codecs.dagCbor,
  'dag-json': codecs.dagJson,
  cbor: codecs.cbor,
  json: codecs.json,
  'dag-jose': dagJoseCodec,
}

export function codecIn(options: Options, name: string, fallback: string): number {
  const others = Object.keys(codecsByName).filter((codec) => codec !== fallback)
  return codecsByName[options.only(name, fallback, ...others)]!
}

export function hashIn(options: Options, name: string): number {
  // Kubo ignores the case of these names.
  const wanted = options.text(name)?.toLowerCase() ?? 'sha2-256'
  if (isSupported(wanted)) return hashes[wanted]!

  // This throws. Listing the supported functions runs each of them, so only a refusal does it.
  return hashes[options.only(name, ...Object.keys(hashes).filter(isSupported))]!
}

function isSupported(hash: string): boolean {
  return Object.hasOwn(hashes, hash) && digestBytesOf(hashes[hash]!) !== undefined
}

/** Undefined for an unknown hash function. */
export function digestBytesOf(hashCode: number): number | undefined {
  return digestOf(hashCode, new Uint8Array(0))?.byteLength
}
