// Small blocks on added disks. A file for each would cost a sync each, and a database on the disk would end the process
// when the disk fails under its memory map. So the small blocks of one commit are written together, in *packs*. A pack
// is a sequence of multihash and bytes, each preceded by its length as a varint. A pack never changes; tidy-clones.ts
// moves its remaining blocks to a new pack when one of them is deleted.
//
// Nodes, the blocks that link to others, stay in the catalog unless they exceed `storeLimits.nodeBytesMax`. File lists
// then survive the loss of an added disk, folders open without that disk, and garbage collection can tell what is
// needed.
import { CID } from 'multiformats/cid'
import { readVarint, varintBytes } from '../../../base/frames.ts'
import { Block, codecs } from '../../../core/block.ts'
import type { LinksOf } from '../../../core/ports.ts'
import type { Place } from '../block-files.ts'
import { storeLimits } from '../limits.ts'

export interface Packable {
  key: Uint8Array
  bytes: Uint8Array
}

/** The first byte of a dag-pb block that has links. */
const linksField = 0x12

/** True for a block that stays in the catalog even if the store has added disks. */
export function staysInCatalog({ cid: { code }, bytes }: Block): boolean {
  if (bytes.byteLength === 0) return true
  if (code === codecs.raw || bytes.byteLength > storeLimits.nodeBytesMax) return false
  return code !== codecs.dagPb || bytes[0] === linksField
}

/**
 * Like `staysInCatalog`, for a block read by its multihash. The codec is guessed, since the catalog does not record it.
 */
export function looksLikeNode({ cid, bytes }: Block, linksOf: LinksOf): boolean {
  const codec = bytes[0] === linksField ? codecs.dagPb : codecs.dagCbor
  const block = Block.known(CID.createV1(codec, cid.multihash), bytes)
  try {
    return staysInCatalog(block) && linksOf(block).length > 0
  } catch {
    return false
  }
}

/** Divides blocks into the contents of packs. */
export function* inPacks<T extends Packable>(blocks: readonly T[]): Generator<T[]> {
  let pack: T[] = []
  let sizeBytes = 0

  for (const block of blocks) {
    pack.push(block)
    sizeBytes += block.key.byteLength + block.bytes.byteLength
    if (sizeBytes < storeLimits.packBytes) continue

    yield pack
    pack = []
    sizeBytes = 0
  }
  if (pack.length > 0) yield pack
}

export function encodePack(blocks: readonly Packable[]): Uint8Array {
  const framed = (bytes: Uint8Array): Uint8Array[] => [varintBytes(bytes.byteLength), bytes]
  return Buffer.concat(blocks.flatMap(({ key, bytes }) => [...framed(key), ...framed(bytes)]))
}

/** The blocks of a pack, unverified, up to where it is cut off or damaged. */
export function decodePack(pack: Uint8Array): (Packable & Place)[] {
  const blocks: (Packable & Place)[] = []
  let position = 0
  const readField = (): Uint8Array => {
    const { value, next } = readVarint(pack, position)
    position = next + value
    if (position > pack.byteLength) throw new RangeError('the pack is cut off')
    return pack.subarray(next, position)
  }

  try {
    while (position < pack.byteLength) {
      const key = readField()
      const bytes = readField()
      blocks.push({ key, bytes, offset: position - bytes.byteLength, sizeBytes: bytes.byteLength })
    }
  } catch {
    // What precedes the damage is still good.
  }
  return blocks
}
