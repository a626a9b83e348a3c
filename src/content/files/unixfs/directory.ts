// Builds the blocks of a directory from its entries: one block, or a tree of blocks (a HAMT) once the profile's
// threshold is passed. Pure.

import { compareByCodePoint } from '../../../base/code-points.ts'
import type { Block } from '../../../core/block.ts'
import { type PackedLink, unpacked } from './dag-pb.ts'
import { shardBlocks } from './hamt.ts'
import type { Profile } from './profiles.ts'
import { directoryBlock, type Part, partOf } from './unixfs.ts'

/**
 * Yields the blocks, children first, and returns the root. The entries must have distinct names, in any order.
 * `attributes` is the directory's encoded mode and time.
 */
export function* directoryBlocks(
  profile: Profile,
  entries: PackedLink[],
  attributes?: Uint8Array,
): Generator<Block, Part> {
  const nameAndCidBytes = entries.reduce((sum, { name, cid }) => sum + Buffer.byteLength(name) + cid.length, 0)

  // A single block would contain all names and CIDs. If those alone exceed the threshold, it need not be built.
  if (nameAndCidBytes <= profile.shardAboveBytes) {
    const links = entries.toSorted(byNameBytes).map(unpacked)
    const block = directoryBlock(profile, links, attributes)
    const fits = profile.shardBy === 'links-bytes' || block.bytes.byteLength <= profile.shardAboveBytes
    if (fits) {
      yield block
      return partOf(block, 0, entries)
    }
  }

  return yield* shardBlocks(profile, entries, attributes)
}

/**
 * Compares names by their UTF-8 bytes. JavaScript's `<` differs: it compares UTF-16 units, where surrogates come before
 * U+E000.
 */
export function byNameBytes(one: { name: string }, other: { name: string }): number {
  return compareByCodePoint(one.name, other.name)
}
