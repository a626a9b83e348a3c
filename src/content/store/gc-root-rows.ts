// The keys and values under which gc-roots.ts stores pins and named roots. A value consists of the root's kind, the
// time at which it was added, and its CID.
import { CID } from 'multiformats/cid'
import { readVarint, varintBytes } from '../../base/frames.ts'

export interface Pin {
  cid: CID
  /** True to keep the whole DAG, false to keep only this block. */
  recursive: boolean
  /** If set, only the DAG's linking blocks are kept, and not its raw leaves. */
  metadataOnly?: true
  /** If set, the other version of `cid` is pinned too. */
  hasBothVersions?: true
  /** If set, only names keep this pin, and it ends with the last of them. */
  isForNames?: true
  /** If set, only requests of the Pinning Service API keep this pin, and it ends with the last of them. */
  isForRequests?: true
  /** Wall time, milliseconds since 1970. */
  addedMs: number
}

/** The key of a pin begins with the CID version, 1. Keys of named roots begin with 0, and so sort first. */
export const firstPinKey = Uint8Array.of(1)
export const namedRootPrefix = 0

/** Begins the names of the roots that keep what has been fetched for an unfinished pin. */
export const unfinishedRootPrefix = 'unfinished/'

/** What a root keeps. Releases before 0.6.0 read `bothVersions` as `dag`, and those before 0.7.0 `forNames`. */
export const kinds = { block: 0, dag: 1, metadata: 2, bothVersions: 3, forNames: 4, forRequests: 5 }

export function encodePin(cid: CID, kind: number, addedMs: number): Uint8Array {
  return Buffer.concat([varintBytes(kind), varintBytes(addedMs), cid.bytes])
}

export function keyOf(name: string | CID): Uint8Array {
  if (typeof name === 'string') return Buffer.concat([Uint8Array.of(namedRootPrefix), Buffer.from(name)])
  return CID.createV1(name.code, name.multihash).bytes
}

export function parsePin(value: Uint8Array): Pin {
  const { value: kind, next } = readVarint(value, 0)
  const { value: addedMs, next: at } = readVarint(value, next)
  // Copy the CID's bytes, because the database may reuse the memory of `value`.
  const cid = CID.decode(new Uint8Array(value.subarray(at)))

  const pin: Pin = { cid, recursive: kind !== kinds.block, addedMs }
  if (kind === kinds.bothVersions) pin.hasBothVersions = true
  if (kind === kinds.forNames) pin.isForNames = true
  if (kind === kinds.forRequests) pin.isForRequests = true
  if (kind === kinds.metadata) pin.metadataOnly = true
  return pin
}
