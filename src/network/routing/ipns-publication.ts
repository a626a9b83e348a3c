// Decides which value this peer publishes under its IPNS name, and with which sequence number. The DHT may have a newer
// record than the home directory, for example after the home was restored from a backup. Pure.

import { decode } from '@ipld/dag-cbor'
import type { IpnsRecord } from '../../core/ipns-record.ts'

/** This peer's published value, as stored in the table. */
export interface OwnPublication {
  value: string
  sequence: bigint
  lifetimeMs: number
  /** How long readers may cache the record, if the user has chosen that. */
  ttlMs?: number
  /** When the user published the value. potluck versions before 0.5.0 did not store this. */
  publishedAtMs?: number
  /** True until a DHT server has accepted this value. */
  isPending?: boolean
}

export function decodePublication(row: Uint8Array): OwnPublication {
  const own = decode<OwnPublication>(row)
  // A small sequence is decoded as a number instead of a bigint.
  return { ...own, sequence: BigInt(own.sequence) }
}

/** A publication that supersedes both our stored one and the record in the DHT. */
export function nextPublication(
  { value, lifetimeMs, ttlMs }: Pick<OwnPublication, 'value' | 'lifetimeMs'> & { ttlMs?: number | undefined },
  { own, dhtRecord }: { own: OwnPublication | undefined; dhtRecord: IpnsRecord | undefined },
  nowMs: number,
): OwnPublication {
  // The first record of a name has the sequence number 0.
  const afterOwn = own ? own.sequence + 1n : 0n
  const afterDht = dhtRecord ? dhtRecord.sequence + 1n : 0n
  const sequence = afterOwn > afterDht ? afterOwn : afterDht

  // The new value must count as later even if the clock was set back.
  const earlierMs = Math.max(own?.publishedAtMs ?? 0, dhtRecord?.publishedAtMs ?? 0)
  const publishedAtMs = Math.max(Math.floor(nowMs), earlierMs + 1)
  const next: OwnPublication = { value, sequence, lifetimeMs, publishedAtMs, isPending: true }
  if (ttlMs !== undefined) next.ttlMs = ttlMs
  return next
}

/** Decides what to publish, given a record in the DHT. The value that the user published later wins. */
export function reconciled(own: OwnPublication, dhtRecord: IpnsRecord): OwnPublication {
  const hasSameValue = dhtRecord.value === own.value
  const hasSameTime = dhtRecord.publishedAtMs === (own.publishedAtMs ?? 0)
  const isKnownPublication = hasSameValue || hasSameTime
  if (isKnownPublication && dhtRecord.sequence <= own.sequence) return own

  // Our value wins: keep it, with a sequence number above that of the record.
  if (isOwnLater(own, dhtRecord)) {
    if (own.sequence > dhtRecord.sequence) return own
    return { ...own, sequence: dhtRecord.sequence + 1n }
  }

  // The record in the DHT wins: adopt its value, with a sequence number that is above our old one.
  const { value, publishedAtMs } = dhtRecord
  const sequence = dhtRecord.sequence > own.sequence ? dhtRecord.sequence : own.sequence + 1n
  const adopted: OwnPublication = { value, sequence, lifetimeMs: own.lifetimeMs }
  if (own.ttlMs !== undefined) adopted.ttlMs = own.ttlMs
  if (publishedAtMs !== undefined) adopted.publishedAtMs = publishedAtMs
  return adopted
}

function isOwnLater(own: OwnPublication, dhtRecord: IpnsRecord): boolean {
  if (dhtRecord.publishedAtMs !== undefined) return (own.publishedAtMs ?? 0) > dhtRecord.publishedAtMs

  // A record of an older potluck has no time. Ours then wins if it was never sent, or has the higher sequence.
  return own.isPending || own.sequence > dhtRecord.sequence
}
