// A profile defines how files become DAGs: chunk size, fan-out, CID version, and when a directory is sharded. Peers
// that add the same files with the same profile get the same CIDs. The two profiles here come from IPIP-499 and match
// Kubo's.
import { FilesError } from '../errors.ts'

export interface Profile {
  name: string
  /** The CID version of nodes; raw leaves always have CIDv1. */
  cidVersion: 0 | 1
  /** Leaves contain only the file's bytes. This is required for referencing a user's file instead of copying it. */
  rawLeaves: boolean
  chunkBytes: number
  /** The maximum number of links in an inner node of a file. */
  linksMax: number
  /** What is compared with `shardAboveBytes`: the size of the directory's block, or only its names and CIDs. */
  shardBy: 'block-bytes' | 'links-bytes'
  /** A directory larger than this is split into a HAMT. */
  shardAboveBytes: number
  /** Bits of a name's hash that one level of a HAMT takes: 8 gives Kubo's fan-out of 256. */
  shardBits: 6 | 8
  /** Multihash code of all blocks; default: SHA-256. Any other needs CIDv1. */
  hashCode?: number
  /** A block of at most this size is embedded in its CID. */
  inlineBytes?: number | undefined
  /** Kubo's trickle layout instead of the balanced one. Only uploads support it. */
  isTrickle?: boolean
}

export const unixfsV1: Profile = {
  name: 'unixfs-v1-2025',
  cidVersion: 1,
  rawLeaves: true,
  chunkBytes: 1024 * 1024,
  linksMax: 1024,
  shardBy: 'block-bytes',
  shardAboveBytes: 256 * 1024,
  shardBits: 8,
}

export const unixfsV0: Profile = {
  name: 'unixfs-v0-2015',
  cidVersion: 0,
  rawLeaves: false,
  chunkBytes: 256 * 1024,
  linksMax: 174,
  shardBy: 'links-bytes',
  shardAboveBytes: 256 * 1024,
  shardBits: 8,
}

export const defaultProfile = unixfsV1

const profiles = [unixfsV1, unixfsV0]

/** Throws PROFILE_UNKNOWN. */
export function profileNamed(name: string): Profile {
  const profile = profiles.find((known) => known.name === name)
  if (!profile)
    throw new FilesError(
      'PROFILE_UNKNOWN',
      `there is no profile '${name}'; choose ${profiles.map((known) => known.name).join(' or ')}`,
    )
  return profile
}
