// Computes in the browser the CID that a file would get in a shared directory (profile unixfs-v1-2025): raw leaves of 1
// MiB below a balanced tree of dag-pb nodes. The peer recomputes it from the uploaded bytes.
import { sha256 } from './sha256.js'

/** @typedef {{ cid: number[], size: number, dagSize: number }} Part */

const codecs = { raw: 0x55, dagPb: 0x70 }

// The protobuf field numbers of a dag-pb node, of its links, and of the UnixFS message in its data.
const nodeField = { data: 1, links: 2 }
const linkField = { hash: 1, name: 2, dagSize: 3 }
const unixfsField = { type: 1, fileSize: 3, blockSize: 4 }
const unixfsFileType = 2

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

  const links = parts.flatMap((part) => bytesField(nodeField.links, linkTo(part)))
  const unixfsFile = [
    ...numberField(unixfsField.type, unixfsFileType),
    ...numberField(unixfsField.fileSize, size),
    ...parts.flatMap((part) => numberField(unixfsField.blockSize, part.size)),
  ]
  const bytes = Uint8Array.from([...links, ...bytesField(nodeField.data, unixfsFile)])

  const dagSize = parts.reduce((sum, part) => sum + part.dagSize, bytes.length)
  return { cid: await cidOf(codecs.dagPb, bytes), size, dagSize }
}

/**
 * The bytes of a CID: version 1, the codec, the code of SHA-256, the digest's length, and the digest.
 * @type {(codec: number, bytes: Uint8Array<ArrayBuffer>) => Promise<number[]>}
 */
const cidOf = async (codec, bytes) => [1, codec, 0x12, 32, ...(await sha256(bytes))]

/** @param {Part} part */
function linkTo({ cid, dagSize }) {
  return [
    ...bytesField(linkField.hash, cid),
    ...bytesField(linkField.name, []),
    ...numberField(linkField.dagSize, dagSize),
  ]
}

// A protobuf field begins with its number, shifted left by three bits that hold its wire type.
const wireTypes = { varint: 0, bytes: 2 }

/** @type {(number: number, value: number) => number[]} */
const numberField = (number, value) => [(number << 3) | wireTypes.varint, ...varint(value)]

/** @type {(number: number, bytes: number[]) => number[]} */
const bytesField = (number, bytes) => [(number << 3) | wireTypes.bytes, ...varint(bytes.length), ...bytes]

/**
 * Seven bits per byte, the lowest first. The highest bit of a byte says that another one follows.
 * @param {number} value
 */
function varint(value) {
  const bytes = []
  let rest = value
  while (rest >= 128) {
    bytes.push((rest % 128) + 128)
    rest = Math.floor(rest / 128)
  }
  return [...bytes, rest]
}

const base32Digits = 'abcdefghijklmnopqrstuvwxyz234567'

/** @param {number[]} bytes */
function base32(bytes) {
  const bits = bytes.map((byte) => byte.toString(2).padStart(8, '0')).join('')
  return bits.replace(/.{1,5}/g, (five) => base32Digits.charAt(Number.parseInt(five.padEnd(5, '0'), 2)))
}
