// Parses and formats IPNS names: the publisher's PeerId, written as a CID (`k51…`) or in base58 (`12D3KooW…`). An
// Ed25519 name contains the key. An RSA name (`Qm…`) is the key's hash, and its records contain the key.
// Format: https://specs.ipfs.tech/ipns/ipns-record/#ipns-name
import { base36 } from 'multiformats/bases/base36'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { concat } from 'uint8arrays/concat'
import { equals } from 'uint8arrays/equals'
import { fromString } from 'uint8arrays/from-string'
import { CoreError } from './block.ts'
import type { PeerId } from './peer.ts'
import { keyMultihashOf } from './peer-id.ts'
import { pathOf } from './ref.ts'

const libp2pKeyCodec = 0x72
const routingPrefix = fromString('/ipns/')
/** An identity multihash of 36 bytes that hold libp2p's protobuf of an Ed25519 key: type 1, 32 bytes of key. */
const keyPrefix = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20)
/** A SHA-256 multihash, of a key that is too long for a name. */
const hashPrefix = Uint8Array.of(0x12, 0x20)

/** The records of IPNS keys. Below `release/`, members of every release accept only the writes of admins. */
export const ipnsKeyPrefix = 'release/ipns/'
export const removedIpnsKeyPrefix = 'release/ipns-removed/'

/** A parsed `/ipns/NAME/a/b`. */
export interface IpnsRef {
  peer: PeerId
  path: string[]
}

/** `/ipns/NAME[/path]` or `ipns://NAME[/path]`; undefined for all other texts. Throws REF_INVALID. */
export function parseIpnsRef(text: string): IpnsRef | undefined {
  const bare = /^(?:\/ipns\/|ipns:\/\/)(.*)$/s.exec(text)?.[1]
  if (bare === undefined) return undefined

  const [name = '', ...rest] = bare.split('/')
  return { peer: parseIpnsName(name), path: pathOf(rest, text) }
}

/** Parses an IPNS name in any of its forms, alone or as `/ipns/NAME`. Throws REF_INVALID. */
export function parseIpnsName(text: string): PeerId {
  const name = text.replace(/^(?:\/ipns\/|ipns:\/\/)/, '').replace(/\/$/, '')
  const multihash = keyMultihashOf(name)
  if (multihash && isSupportedKey(multihash)) return base58btc.baseEncode(multihash) as PeerId

  const shown = name.length > 80 ? `${name.slice(0, 80)}…` : name
  const why = multihash
    ? 'is the name of a key that is neither Ed25519 nor RSA, which potluck does not read'
    : whyNotIpnsName(name)
  throw new CoreError('REF_INVALID', `'${shown}' ${why}`)
}

/** Formats a peer's IPNS name in the usual way, as a CID in base 36 (`k51…`). */
export function formatIpnsName(peer: PeerId): string {
  const multihash = Digest.decode(base58btc.baseDecode(peer))
  return CID.createV1(libp2pKeyCodec, multihash).toString(base36)
}

/** The key under which routing systems keep the record. */
export function ipnsKeyOf(peer: PeerId): Uint8Array {
  return concat([routingPrefix, base58btc.baseDecode(peer)])
}

/** The publisher that a routing key names; undefined unless it is the IPNS key of a supported key type. */
export function ipnsPeerOf(key: Uint8Array): PeerId | undefined {
  const multihash = key.subarray(routingPrefix.byteLength)
  const isIpns = equals(key.subarray(0, routingPrefix.byteLength), routingPrefix)
  return isIpns && isSupportedKey(multihash) ? (base58btc.baseEncode(multihash) as PeerId) : undefined
}

function isSupportedKey(multihash: Uint8Array): boolean {
  // The prefix is followed by 32 bytes: the Ed25519 key, or the SHA-256.
  return [keyPrefix, hashPrefix].some(
    (prefix) =>
      multihash.byteLength === prefix.byteLength + 32 && equals(multihash.subarray(0, prefix.byteLength), prefix),
  )
}

function whyNotIpnsName(name: string): string {
  return name.includes('.')
    ? "is a DNS name that is not in the setting 'dnslinks'; names of keys look like k51…"
    : 'is not an IPNS name; one looks like k51… or 12D3KooW…'
}
