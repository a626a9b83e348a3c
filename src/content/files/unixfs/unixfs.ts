// Encodes and decodes the UnixFS nodes of files, directories and symbolic links. Decoded sizes are untrusted until the
// child blocks have been read. So that CIDs equal Kubo's, a node gets a mode and a modification time only if the caller
// passes them, already encoded as protobuf fields, in `attributeBytes`.
// Format: https://specs.ipfs.tech/unixfs/
import { UnixFS } from 'ipfs-unixfs'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { identity } from 'multiformats/hashes/identity'
import { bytesField, varintField } from '../../../base/protobuf.ts'
import { Block, CoreError, codecs, digestOf, type LentMemory, sha256Code } from '../../../core/block.ts'
import { FilesError } from '../errors.ts'
import type { Attributes } from '../system/disk.ts'
import { attributeBytesIn, attributesIn } from './attributes.ts'
import { decodePb, encodePb, type Link } from './dag-pb.ts'
import { decodedAs } from './links.ts'
import type { Profile } from './profiles.ts'

/** The CID and sizes that a parent needs to link to a node: a file, part of a file, directory or symbolic link. */
export interface Part {
  cid: CID
  /** Bytes of all blocks at and below it. */
  tsize: number
  /** Bytes of content: 0 for directories. */
  sizeBytes: number
}

export type UnixfsNode =
  /** The content is `data`, followed by the content of each link. `linkSizes` has their declared sizes. */
  | { type: 'file'; sizeBytes: number; data: Uint8Array; links: Link[]; linkSizes: number[] }
  | { type: 'directory'; links: Link[] }
  /** One level of a directory split into a HAMT; names begin with their slot. */
  | { type: 'shard'; links: Link[]; slotBits: number }
  | { type: 'symlink'; target: Uint8Array }
  /** Data that is not UnixFS; `links` is empty unless it is dag-pb. */
  | { type: 'node'; links: Link[] }

const noBytes = new Uint8Array(0)
/** Field 1, `Type`, with the value `File`. */
const fileType = Uint8Array.of(0x08, 2)
/** The same with the value `Raw`, which the leaves of the trickle layout have. */
const rawType = Uint8Array.of(0x08, 0)
/** The number of the field `Data` in dag-pb. */
const nodeDataField = 1
/** The numbers of the UnixFS fields `Data`, `filesize` and `blocksizes`. */
const contentField = 2
const fileSizeField = 3
const blockSizeField = 4
/** The byte that precedes the value of a varint field. */
const tagOf = (field: number): number => field << 3
/** The multihash code of the hash function that places names in a HAMT. */
const murmur3Code = 0x22n

/**
 * Decodes a block. With `namePrefix`, a directory has only the links whose names begin with it, which is much faster.
 * Throws DAG_INVALID.
 */
export function unixfsOf(block: Block, namePrefix?: string): UnixfsNode {
  if (block.cid.code === codecs.raw)
    return { type: 'file', sizeBytes: block.bytes.byteLength, data: block.bytes, links: [], linkSizes: [] }
  if (block.cid.code !== codecs.dagPb) return { type: 'node', links: [] }

  const { data, links } = decodedAs(block, (bytes) => decodePb(bytes, namePrefix))
  const unixfs = data ? decodeData(data, links.length) : undefined
  // The prefix applies only to directories. For any other node it may have dropped links, so decode again without it.
  if (namePrefix && !unixfs?.isDirectory()) return unixfsOf(block)

  switch (unixfs?.type) {
    case 'file':
    case 'raw':
      return fileOf(block, unixfs, links)
    case 'directory':
      return { type: 'directory', links }
    case 'hamt-sharded-directory':
      return { type: 'shard', links, slotBits: slotBitsOf(block, unixfs) }
    case 'symlink':
      return { type: 'symlink', target: unixfs.data ?? noBytes }
    default:
      return { type: 'node', links }
  }
}

/** The mode and modification time that were stored in a node when it was added. */
export function attributesOf(block: Block): Attributes {
  const data = block.cid.code === codecs.dagPb ? decodedAs(block, decodePb).data : undefined
  return data ? attributesIn(data) : {}
}

/** The encoded mode and time of a UnixFS node, for a node that takes its place. */
export function attributeBytesOf(block: Block): Uint8Array {
  // No name begins with a slash, so this prefix saves decoding the links.
  const { data } = decodedAs(block, (bytes) => decodePb(bytes, '/'))
  return attributeBytesIn(data ?? noBytes)
}

/** Decodes the data field of a dag-pb node. Undefined if it is not UnixFS. */
function decodeData(data: Uint8Array, linkCount: number): UnixFS | undefined {
  return withoutDamagedSize(data, linkCount) ?? unmarshal(data)
}

function unmarshal(data: Uint8Array): UnixFS | undefined {
  try {
    return UnixFS.unmarshal(data)
  } catch {
    return undefined
  }
}

/**
 * Decodes a file node whose size field is corrupt, by skipping that field; undefined for any other node. Older versions
 * of potluck wrote five junk bytes as the size of a file of 2 to 4 GiB. The sizes of its links are intact.
 */
function withoutDamagedSize(data: Uint8Array, linkCount: number): UnixFS | undefined {
  // Such a node has two bytes of type, the size's tag, five bytes of size, and then the sizes of the links.
  const sizeTagAt = 2
  const sizeAt = 3
  const linkSizesAt = 8

  const isFile = data[0] === fileType[0] && data[1] === fileType[1]
  const hasFiveByteSize = data[sizeTagAt] === tagOf(fileSizeField) && data[linkSizesAt] === tagOf(blockSizeField)
  if (!isFile || !hasFiveByteSize) return undefined

  const unixfs = unmarshal(Buffer.concat([fileType, data.subarray(linkSizesAt)]))
  const sizeBytes = Number(unixfs?.fileSize())
  const isAffectedSize = sizeBytes >= 2 ** 31 && sizeBytes < 2 ** 32
  // The first junk byte was the lowest byte of the true size.
  const isDamaged = isAffectedSize && data[sizeAt] === sizeBytes % 256
  return isDamaged && unixfs?.blockSizes.length === linkCount ? unixfs : undefined
}

function fileOf(block: Block, unixfs: UnixFS, links: Link[]): UnixfsNode {
  const linkSizes = unixfs.blockSizes.map(Number)
  const data = unixfs.data ?? noBytes
  const sizeBytes = linkSizes.reduce((sum, size) => sum + size, data.byteLength)

  if (linkSizes.length !== links.length || !Number.isSafeInteger(sizeBytes))
    throw new FilesError('DAG_INVALID', `block ${block.cid} is a file whose sizes do not fit its links`)
  return { type: 'file', sizeBytes, data, links, linkSizes }
}

// Kubo's fan-out is 256; the specification allows powers of two up to 1,024.
function slotBitsOf(block: Block, unixfs: UnixFS): number {
  const slotBits = Math.log2(Number(unixfs.fanout ?? 0n))
  if (!Number.isInteger(slotBits) || slotBits < 1 || slotBits > 10)
    throw new FilesError('DAG_INVALID', `block ${block.cid} is a directory with a fan-out of ${unixfs.fanout}`)
  return slotBits
}

/** A leaf of a file. */
export function leafBlock(
  profile: Profile,
  bytes: Uint8Array,
  // `more` is this block's `attributeBytes`.
  { more: attributeBytes, memory }: { more?: Uint8Array | undefined; memory?: LentMemory | undefined } = {},
): Block {
  if (profile.rawLeaves) return blockOf(profile, codecs.raw, bytes, memory)
  return copiedLeafBlock(profile, bytes, { attributeBytes })
}

interface CopiedLeafOptions {
  attributeBytes?: Uint8Array | undefined
  /** Provides the block's `memory`, which the caller must release. */
  lend?: (sizeBytes: number) => LentMemory | undefined
}

/** A leaf with a copy of `content`. It is encoded here, because ipfs-unixfs and @ipld/dag-pb would each copy it too. */
export function copiedLeafBlock(
  profile: Profile,
  content: Uint8Array,
  { attributeBytes = noBytes, lend }: CopiedLeafOptions,
): Block {
  const pieces = profile.rawLeaves ? [content] : leafNodePieces(profile, content, attributeBytes)
  const sizeBytes = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
  const memory = lend?.(sizeBytes)
  const bytes = memory?.bytes ?? Buffer.allocUnsafe(sizeBytes)

  let offset = 0
  for (const piece of pieces) {
    bytes.set(piece, offset)
    offset += piece.byteLength
  }
  return blockOf(profile, profile.rawLeaves ? codecs.raw : codecs.dagPb, bytes, memory)
}

function leafNodePieces(profile: Profile, content: Uint8Array, attributeBytes: Uint8Array): Uint8Array[] {
  const contentBytes = content.byteLength
  const type = profile.isTrickle ? rawType : fileType
  // As in Kubo, an empty leaf has no field for its content.
  const data = contentBytes === 0 ? [] : bytesField(contentField, content)

  return bytesField(nodeDataField, type, ...data, ...varintField(fileSizeField, contentBytes), attributeBytes)
}

/**
 * An inner node of a file. It is encoded here instead of by ipfs-unixfs, whose dependency protons-runtime 7.1.2 writes
 * junk for numbers from 2^31 to 2^32.
 */
export function fileBlock(profile: Profile, parts: Part[], attributeBytes?: Uint8Array): Block {
  const sizeBytes = parts.reduce((sum, part) => sum + part.sizeBytes, 0)
  const linkSizes = parts.flatMap((part) => varintField(blockSizeField, part.sizeBytes))
  const data = Buffer.concat([
    fileType,
    ...varintField(fileSizeField, sizeBytes),
    ...linkSizes,
    attributeBytes ?? noBytes,
  ])

  const links = parts.map(({ cid, tsize }) => ({ name: '', cid, tsize }))
  return blockOf(profile, codecs.dagPb, encodePb(data, links))
}

export function directoryBlock(profile: Profile, links: Link[], attributeBytes?: Uint8Array): Block {
  return nodeBlock(profile, new UnixFS({ type: 'directory' }), links, attributeBytes)
}

export function shardBlock(profile: Profile, slots: Uint8Array, links: Link[], attributeBytes?: Uint8Array): Block {
  const fanout = BigInt(2 ** profile.shardBits)
  const unixfs = new UnixFS({ type: 'hamt-sharded-directory', data: slots, fanout, hashType: murmur3Code })
  return nodeBlock(profile, unixfs, links, attributeBytes)
}

export function symlinkBlock(profile: Profile, target: Uint8Array, attributeBytes?: Uint8Array): Block {
  return nodeBlock(profile, new UnixFS({ type: 'symlink', data: target }), [], attributeBytes)
}

function nodeBlock(profile: Profile, unixfs: UnixFS, links: Link[], attributeBytes?: Uint8Array): Block {
  const data = attributeBytes ? Buffer.concat([unixfs.marshal(), attributeBytes]) : unixfs.marshal()
  return blockOf(profile, codecs.dagPb, encodePb(data, links))
}

function blockOf(profile: Profile, codec: number, bytes: Uint8Array, memory?: LentMemory): Block {
  const { cidVersion, hashCode = sha256Code, inlineBytes } = profile
  const fitsInCid = inlineBytes !== undefined && bytes.byteLength <= inlineBytes
  if (fitsInCid) return hashedBlock(codec, identity.code, bytes)
  if (hashCode !== sha256Code) return hashedBlock(codec, hashCode, bytes, memory)

  const version = codec === codecs.raw ? 1 : cidVersion
  return Block.of(codec, bytes, version, memory)
}

/** A new block with a CIDv1 of any known hash. Throws HASH_UNSUPPORTED. */
export function hashedBlock(codec: number, hashCode: number, bytes: Uint8Array, memory?: LentMemory): Block {
  const digest = digestOf(hashCode, bytes)
  if (!digest) throw new CoreError('HASH_UNSUPPORTED', `multihash 0x${hashCode.toString(16)} is not supported`)
  return Block.known(CID.createV1(codec, createDigest(hashCode, digest)), bytes, memory)
}

/** The `Part` for a block with these children. `tsize` is capped, because children may declare any size. */
export function partOf(block: Block, sizeBytes: number, below: { tsize: number }[] = []): Part {
  const tsize = below.reduce((sum, part) => sum + part.tsize, block.bytes.byteLength)
  return { cid: block.cid, tsize: Math.min(tsize, Number.MAX_SAFE_INTEGER), sizeBytes }
}
