// Computes in the browser the CID that a file would get in a shared directory (profile unixfs-v1-2025): raw leaves of 1
// MiB below a balanced tree of dag-pb nodes. The peer recomputes it from the uploaded bytes.
import { sha256 } from './sha256.js'

/** @typedef {{ cid: number[], size: number, dagSize: number }} Part */

const codecs = { raw: 0x55, dagPb: 0x70 }

/**
 * Reads one chunk at a time. Throws if the file cannot be read.
 * @param {Blob} file
 * @param {{ signal?: AbortSignal, chunkBytes?: number, linksMax?: number }} [options]
 * @returns {Promise<string>}
 */
export async function fileCid(file, { signal, chunkBytes = 2 ** 20, linksMax = 1024 } = {}) {
  /** @type {Part[]} */
  let level = []
  // An empty file has one empty leaf.
  for (let at = 0; at === 0 || at < file.size; at += chunkBytes) {
    signal?.throwIfAborted()
    const bytes = new Uint8Array(await file.slice(at, at + chunkBytes).arrayBuffer())
    level.push({ cid: await cidOf(codecs.raw, bytes), size: bytes.length, dagSize: bytes.length })
  }

  while (level.length > 1) {
    const parents = []
    for (let at = 0; at < level.length; at += linksMax) parents.push(await nodeOver(level.slice(at, at + linksMax)))
    level = parents
  }

  // The prefix `b` marks base32.
  return `b${base32(level[0]?.cid ?? [])}`
}

/** @param {Part[]} parts */
async function nodeOver(parts) {
  const size = parts.reduce((sum, part) => sum + part.size, 0)

  // The numbers are those of the protobuf fields. PBLink: Hash 1, Name 2, Tsize 3. PBNode: Data 1, Links 2.
  const links = parts.flatMap(({ cid, dagSize }) => field(2, [...field(1, cid), ...field(2, []), ...field(3, dagSize)]))
  // UnixFS Data: Type 1 (2 is a file), filesize 3, blocksizes 4.
  const unixfsFile = [...field(1, 2), ...field(3, size), ...parts.flatMap((part) => field(4, part.size))]
  const bytes = Uint8Array.from([...links, ...field(1, unixfsFile)])

  const dagSize = parts.reduce((sum, part) => sum + part.dagSize, bytes.length)
  return { cid: await cidOf(codecs.dagPb, bytes), size, dagSize }
}

/**
 * The bytes of a CID: version 1, the codec, the code of SHA-256, the digest's length, and the digest.
 * @type {(codec: number, bytes: Uint8Array<ArrayBuffer>) => Promise<number[]>}
 */
const cidOf = async (codec, bytes) => [1, codec, 0x12, 32, ...(await sha256(bytes))]

/**
 * A protobuf field: a varint (wire type 0) for a number, and length-prefixed bytes (wire type 2) for an array.
 * @type {(number: number, value: number | number[]) => number[]}
 */
const field = (number, value) =>
  typeof value === 'number' ? [number << 3, ...varint(value)] : [(number << 3) | 2, ...varint(value.length), ...value]

/** @type {(value: number) => number[]} */
const varint = (value) => (value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))])

const base32Digits = 'abcdefghijklmnopqrstuvwxyz234567'

/** @param {number[]} bytes */
function base32(bytes) {
  const bits = bytes.map((byte) => byte.toString(2).padStart(8, '0')).join('')
  return bits.replace(/.{1,5}/g, (five) => base32Digits.charAt(Number.parseInt(five.padEnd(5, '0'), 2)))
}
