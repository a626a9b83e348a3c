// Builds the hash array mapped trie (HAMT) into which a large directory is split. At each level, the next bits of a
// name's murmur3 hash select a slot, which holds one entry or another level. A link's name is the slot number in
// hexadecimal, followed by the entry's name if it links to an entry.
// All pure. Format: https://specs.ipfs.tech/unixfs/#dag-pb-hamtdirectory

import { murmur364 } from '@multiformats/murmur3'
import { bytesOfName } from '../../../base/name-bytes.ts'
import type { Block } from '../../../core/block.ts'
import { FilesError } from '../errors.ts'
import { type Link, type PackedLink, unpacked } from './dag-pb.ts'
import type { Profile } from './profiles.ts'
import { type Part, partOf, shardBlock } from './unixfs.ts'

const hashBits = 64

export interface Hashed {
  /** The name's slot at each level, one character per level. */
  hash: string
  entry: PackedLink
}

/** Yields the blocks of a directory as a HAMT, children first, and returns the root. */
export function* shardBlocks(profile: Profile, entries: PackedLink[], attributes?: Uint8Array): Generator<Block, Part> {
  const hashed = entries.map((entry) => ({ hash: hashOf(profile, entry.name), entry }))
  return yield* levelBlocks(profile, hashed, 0, attributes)
}

/** The slots that a name selects at all levels, as a string with one character per level. */
export function hashOf({ shardBits }: Profile, name: string): string {
  const hash = nameHash(name)
  const slots: number[] = []
  for (let bit = 0; bit + shardBits <= hashBits; bit += shardBits) {
    // The bits of a slot can span two bytes. Take both, and cut off the bits after the slot and before it.
    const byteIndex = Math.floor(bit / 8)
    const twoBytes = (hash[byteIndex]! << 8) | (hash[byteIndex + 1] ?? 0)
    const unusedLowBits = 16 - shardBits - (bit % 8)
    slots.push((twoBytes >> unusedLowBits) & (2 ** shardBits - 1))
  }
  return String.fromCharCode(...slots)
}

/** Yields the blocks of a subtree at `depth`, children first. `entries` are all entries below it, in any order. */
export function* levelBlocks(
  profile: Profile,
  entries: Hashed[],
  depth: number,
  attributes?: Uint8Array,
): Generator<Block, Part> {
  const byHash = entries.toSorted((a, b) => (a.hash < b.hash ? -1 : 1))
  return yield* sortedLevelBlocks(profile, byHash, depth, attributes)
}

// `entries` must be sorted by hash, so that the entries of each slot are adjacent at every level.
function* sortedLevelBlocks(
  profile: Profile,
  entries: Hashed[],
  depth: number,
  attributes?: Uint8Array,
): Generator<Block, Part> {
  if (depth === levelsMax(profile.shardBits))
    throw new FilesError(
      'NAME_INVALID',
      `the names '${entries[0]!.entry.name}' and '${entries[1]!.entry.name}' have the same hash, and cannot be stored in one large directory; rename one of them`,
    )

  const links: Link[] = []
  let from = 0
  while (from < entries.length) {
    const slot = entries[from]!.hash.charCodeAt(depth)
    const to = endOfSlot(entries, from, depth)

    // An entry that is alone in its slot is linked directly. Several entries form the next level.
    const prefix = slotName(slot, profile.shardBits)
    if (to - from === 1) {
      const { name, cid, tsize } = unpacked(entries[from]!.entry)
      links.push({ name: prefix + name, cid, tsize })
    } else {
      const { cid, tsize } = yield* sortedLevelBlocks(profile, entries.slice(from, to), depth + 1)
      links.push({ name: prefix, cid, tsize })
    }
    from = to
  }

  const block = levelBlock(profile, links, attributes)
  yield block
  return partOf(block, 0, links)
}

/** The index after the last of the sorted entries that have the same slot at `depth` as the one at `from`. */
function endOfSlot(entries: Hashed[], from: number, depth: number): number {
  const slot = entries[from]!.hash.charCodeAt(depth)
  let to = from + 1
  while (to < entries.length && entries[to]!.hash.charCodeAt(depth) === slot) to++
  return to
}

/** The block of a level with these links, which are in the order of their slots. */
export function levelBlock(profile: Profile, links: Link[], attributes?: Uint8Array): Block {
  // A big-endian bit field of the slots in use, without its leading zero bytes.
  const usedSlots = new Uint8Array(2 ** profile.shardBits / 8)
  for (const { name } of links) {
    const slot = slotIn(name)
    const byteIndex = usedSlots.length - 1 - (slot >> 3)
    usedSlots[byteIndex]! |= 1 << (slot & 7)
  }

  const firstUsed = usedSlots.findIndex((byte) => byte !== 0)
  return shardBlock(profile, usedSlots.subarray(firstUsed), links, attributes)
}

/**
 * Parses the slot number at the start of a link's name. Only for the fan-outs of our profiles, which use two digits.
 */
export function slotIn(name: string): number {
  return Number.parseInt(name.slice(0, slotDigits(8)), 16)
}

/** murmur3-x64-64 of the name's bytes. */
export function nameHash(name: string): Uint8Array {
  return murmur364.encode(bytesOfName(name)) as Uint8Array
}

/** The hexadecimal name of the slot that a hash selects at `depth`; undefined if the hash has too few bits for it. */
export function slotAt(hash: Uint8Array, depth: number, slotBits: number): string | undefined {
  const start = depth * slotBits
  if (start + slotBits > hashBits) return undefined

  let slot = 0
  for (let at = start; at < start + slotBits; at++) {
    const bit = (hash[at >> 3]! >> (7 - (at & 7))) & 1
    slot = slot * 2 + bit
  }
  return slotName(slot, slotBits)
}

/** The number of hexadecimal digits in a slot's name. */
export function slotDigits(slotBits: number): number {
  return Math.ceil(slotBits / 4)
}

/** The number of levels for which a hash has enough bits. */
export function levelsMax(slotBits: number): number {
  return Math.floor(hashBits / slotBits)
}

function slotName(slot: number, slotBits: number): string {
  return slot.toString(16).toUpperCase().padStart(slotDigits(slotBits), '0')
}
