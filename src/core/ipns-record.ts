// Signs and verifies IPNS records (https://specs.ipfs.tech/ipns/ipns-record/). The `ipns` package, loaded on first use,
// handles the format. Its validator reads the system clock and has no bounds on key size, so signature and expiry are
// checked here.

import { decode, encode } from '@ipld/dag-cbor'
import type { IPNSRecord } from 'ipns'
import { concat } from 'uint8arrays/concat'
import { fromString } from 'uint8arrays/from-string'
import { lazy } from '../base/lazy.ts'
import { CoreError } from './block.ts'
import { limits } from './limits.ts'
import type { PeerId } from './peer.ts'
import type { Signer } from './ports.ts'
import { isHashOfKey, isSignedWith } from './rsa-key.ts'

export interface IpnsRecord {
  /** `/ipfs/CID[/path]` or `/ipns/NAME[/path]`, or whatever else the publisher wrote there. */
  value: string
  /** A record replaces those with a lower sequence number. */
  sequence: bigint
  /** Nanoseconds since 1970. */
  validUntilNs: bigint
  /** How long readers may cache the record. */
  ttlMs: number
  /** When the user published the value, if the record says so. Signing it again does not change this. */
  publishedAtMs?: number
  /** The whole encoded record. */
  bytes: Uint8Array
}

export interface SignedName {
  name: PeerId
  record: IpnsRecord
}

/** The fields that a publisher signs. */
export interface IpnsClaim {
  value: string
  sequence: bigint
  /** Wall time. */
  validUntilMs: number
  /** How long readers may cache the record. */
  ttlMs: number
  publishedAtMs?: number | undefined
}

export interface IpnsSigner extends Pick<Signer, 'sign'> {
  /** As a protobuf. Set if the name is only the key's hash, so that each record must contain the key. */
  readonly publicKey?: Uint8Array
}

/** The specification reserves names with an underscore for a publisher's own signed fields. */
const publishedField = '_potluckPublishedAt'

const nsPerMs = 1_000_000n
const signaturePrefix = fromString('ipns-signature:')

const library = lazy(() => import('ipns'))

/** A record with V1 and V2 signatures. Throws IPNS_INVALID when the value is too long. */
export async function makeIpnsRecord(claim: IpnsClaim, signer: IpnsSigner): Promise<IpnsRecord> {
  const { createIPNSRecordWithExpiration: create, marshalIPNSRecord } = await library()
  const { sequence, validUntilMs, ttlMs, publishedAtMs } = claim

  // The package trims values. A final slash protects a file name that ends in white space.
  const value = claim.value.replace(/\s$/, '$&/')
  // The Signer port does not expose its key, and the package needs only these two properties of a key.
  const key = { type: 'Ed25519', sign: (data: Uint8Array) => signer.sign(data) } as Parameters<typeof create>[0]
  const options = { ttlNs: BigInt(ttlMs) * nsPerMs, v1Compatible: true } as const
  const record = await create(key, value, sequence, new Date(validUntilMs).toISOString(), options)

  // The package cannot add custom fields, so add this one to the signed data and sign that again.
  if (publishedAtMs !== undefined) {
    record.data = encode({ ...decode<object>(record.data), [publishedField]: publishedAtMs })
    record.signatureV2 = signer.sign(concat([signaturePrefix, record.data]))
  }

  if (signer.publicKey) record.pubKey = signer.publicKey

  const bytes = marshalIPNSRecord(record)
  if (bytes.byteLength > limits.ipnsRecordBytesMax)
    throw invalid(`the path is too long: a record may have ${limits.ipnsRecordBytesMax} bytes`)

  return { value, sequence, validUntilNs: BigInt(validUntilMs) * nsPerMs, ttlMs, bytes, ...publishedIn(record.data) }
}

function publishedIn(data: Uint8Array): Pick<IpnsRecord, 'publishedAtMs'> {
  const publishedAtMs = decode<Record<string, number>>(data)[publishedField]!
  return Number.isSafeInteger(publishedAtMs) ? { publishedAtMs } : {}
}

/** Decodes a record and checks its signature and expiry. Throws IPNS_INVALID and IPNS_EXPIRED. */
export async function verifyIpnsRecord(
  bytes: Uint8Array,
  publisher: PeerId,
  { signer, nowMs }: { signer: Pick<Signer, 'verify'>; nowMs: number },
): Promise<IpnsRecord> {
  if (bytes.byteLength > limits.ipnsRecordBytesMax) throw invalid('it is too large')
  const { data, signatureV2, pubKey, value, sequence, ttl, validity } = await parse(bytes)

  const signed = concat([signaturePrefix, data])
  const isSigned = isHashOfKey(publisher)
    ? isSignedWith(pubKey ?? new Uint8Array(), publisher, signed, signatureV2)
    : signer.verify(publisher, signed, signatureV2)
  if (!isSigned) throw invalid('it was not signed by the key that it is named after')
  if (!isUnsigned(sequence) || !isUnsigned(ttl)) throw invalid('its signed data lacks a field')

  const record = {
    value,
    sequence,
    validUntilNs: parseNanoseconds(validity),
    ttlMs: Number(ttl / nsPerMs),
    bytes,
    ...publishedIn(data),
  }
  return requireUnexpired(record, nowMs)
}

/** Throws IPNS_EXPIRED. */
export function requireUnexpired(record: IpnsRecord, nowMs: number): IpnsRecord {
  if (record.validUntilNs <= BigInt(Math.floor(nowMs)) * nsPerMs)
    throw new CoreError('IPNS_EXPIRED', `the record was valid until ${validUntil(record)}`)

  return record
}

/** Sorts the newest record first: by higher sequence, then by later expiry. */
export function compareIpnsRecords(a: IpnsRecord, b: IpnsRecord): number {
  return descending(a.sequence, b.sequence) || descending(a.validUntilNs, b.validUntilNs)
}

/** The record's expiry in ISO 8601. */
export function validUntil({ validUntilNs }: IpnsRecord): string {
  return new Date(Number(validUntilNs / nsPerMs)).toISOString()
}

async function parse(bytes: Uint8Array): Promise<IPNSRecord> {
  const { unmarshalIPNSRecord } = await library()
  try {
    const record = unmarshalIPNSRecord(bytes)
    // Return a path exactly as it was signed: trimmed, it could name another file.
    const signed = new TextDecoder('utf-8', { fatal: true }).decode(decode<{ Value: Uint8Array }>(record.data).Value)
    return signed.startsWith('/') ? { ...record, value: signed } : record
  } catch (error) {
    throw invalid('it is malformed, or its V1 and V2 fields differ', error)
  }
}

function isUnsigned(value: unknown): value is bigint {
  return typeof value === 'bigint' && value >= 0n
}

// Parses an RFC 3339 time into nanoseconds since 1970. `Date` would keep only three of the nine fractional digits.
function parseNanoseconds(text: string): bigint {
  const match = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text)
  const wholeMs = match ? Date.parse(`${match[1]}${match[3]}`) : Number.NaN
  if (Number.isNaN(wholeMs)) throw invalid('its expiry time is invalid')

  return BigInt(wholeMs) * nsPerMs + BigInt((match?.[2] ?? '').padEnd(9, '0'))
}

/** For sorting, the greatest first. */
export function descending(a: bigint, b: bigint): number {
  if (a === b) return 0
  return a > b ? -1 : 1
}

function invalid(why: string, cause?: unknown): CoreError {
  return new CoreError('IPNS_INVALID', `this is not a valid IPNS record: ${why}`, { cause })
}
