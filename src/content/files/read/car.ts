// CAR files, which hold a DAG as one byte stream. Writes version 1, and reads versions 1 and 2. Input is untrusted:
// lengths are checked before memory is allocated, every block is verified before it is stored, and errors give the byte
// offset. Only a few blocks are buffered, so files of any size can be streamed. The framing is implemented here because
// @ipld/car's readers neither verify hashes nor limit sizes.
//
// Version 1 is a header with the roots, followed by *sections*: each is a length, a CID and the bytes of a block.
// Format: https://ipld.io/specs/transport/car/
import { decode as decodeCbor, encode as encodeCbor } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { ByteReader, varintBytes } from '../../../base/frames.ts'
import { Block, CoreError, inlineBytes, type LentMemory } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockWriter } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { Source } from '../pull.ts'
import { walkDag } from './dag.ts'

export interface Imported {
  roots: CID[]
  blocks: number
  /** Bytes of blocks. */
  sizeBytes: number
}

/** Small frames are combined into pieces of this size, because tiny writes to a socket or file are inefficient. */
const pieceBytes = 64 * 1024

/** The DAGs below the roots as CAR version 1, depth-first, each block once. Throws as `walkDag` does. */
export function exportCar(reader: BlockReader, roots: CID[], options: Abortable = {}): AsyncGenerator<Uint8Array> {
  return carOf(roots, walkDag(reader, roots, options))
}

/** These blocks as CAR version 1. */
export async function* carOf(roots: CID[], blocks: AsyncIterable<Block> | Iterable<Block>): AsyncGenerator<Uint8Array> {
  const header = encodeCbor({ version: 1, roots })
  if (header.byteLength > fileIoLimits.carHeaderBytesMax)
    throw new FilesError('DAG_TOO_LARGE', `${roots.length} roots do not fit into the header of one CAR`)

  let unsent = [varintBytes(header.byteLength), header]
  let unsentBytes = header.byteLength
  for await (const { cid, bytes } of blocks) {
    // An identity CID contains its block, so the block is not written separately.
    if (inlineBytes(cid)) continue

    const sectionBytes = cid.bytes.byteLength + bytes.byteLength
    unsent.push(varintBytes(sectionBytes), cid.bytes)
    unsentBytes += sectionBytes

    if (bytes.byteLength >= pieceBytes) {
      // A large block is passed on by itself, so that it is not copied.
      yield Buffer.concat(unsent)
      yield bytes
    } else {
      unsent.push(bytes)
      if (unsentBytes < pieceBytes) continue
      yield Buffer.concat(unsent)
    }
    unsent = []
    unsentBytes = 0
  }

  if (unsent.length > 0) yield Buffer.concat(unsent)
}

/**
 * Passes the blocks of a CAR to the writer, without flushing it. Throws CAR_INVALID, CAR_TRUNCATED, MISMATCH,
 * HASH_UNSUPPORTED, BLOCK_TOO_LARGE, and what the writer throws. Blocks written before an error are not removed.
 */
export async function importCar(
  deps: { writer: Pick<BlockWriter, 'put' | 'lend'>; onBlock?: ((cid: CID) => Promise<void>) | undefined },
  pieces: AsyncIterable<Uint8Array>,
  { signal, onProgress }: Abortable & Reporting = {},
): Promise<Imported> {
  const source = new Source(pieces)
  const input = new CarInput(source, signal)

  try {
    const { roots, end } = await readHeaders(input)
    const imported = { roots, blocks: 0, sizeBytes: 0 }
    for (;;) {
      const block = await nextBlock(input, end, deps.writer)
      if (!block) break

      try {
        if (!inlineBytes(block.cid)) await deps.writer.put(block, { signal })
      } finally {
        block.memory?.release()
      }
      if (deps.onBlock) await deps.onBlock(block.cid)
      imported.blocks++
      imported.sizeBytes += block.bytes.byteLength
      onProgress?.({ phase: 'reading', done: input.offset, unit: 'bytes' })
    }
    return imported
  } finally {
    source.release()
  }
}

/** Reads only the roots from a CAR's header. Throws CAR_INVALID, and CAR_TRUNCATED if the header is incomplete. */
export async function carRoots(pieces: AsyncIterable<Uint8Array>): Promise<CID[]> {
  const source = new Source(pieces)
  try {
    const { roots } = await readHeaders(new CarInput(source, undefined))
    return roots
  } finally {
    source.release()
  }
}

/** Reads frames from the stream, and tracks the offset for error messages. */
class CarInput {
  readonly #reader: ByteReader
  readonly #options: Abortable
  #pulledBytes = 0

  constructor(source: Source, signal: AbortSignal | undefined) {
    this.#options = { signal }
    this.#reader = new ByteReader(async (options) => {
      const piece = await source.next(options)
      this.#pulledBytes += piece?.byteLength ?? 0
      return piece && [piece]
    })
  }

  /** Bytes read so far. */
  get offset(): number {
    return this.#pulledBytes - this.#reader.buffered
  }

  atEnd(): Promise<boolean> {
    return this.#reader.atEnd(this.#options)
  }

  exact(length: number, into?: Uint8Array): Promise<Uint8Array> {
    return this.#withCarErrors(() => this.#reader.exact(length, { ...this.#options, into }))
  }

  varint(): Promise<number> {
    return this.#withCarErrors(() => this.#reader.varint(this.#options))
  }

  /** The next available bytes: at least one, and at most `length` or `pieceBytes`. */
  async upTo(length: number): Promise<Uint8Array> {
    // At the end of the input, asking for one more byte throws CAR_TRUNCATED.
    if (await this.atEnd()) return await this.exact(1)
    return await this.exact(Math.min(length, this.#reader.buffered, pieceBytes))
  }

  async #withCarErrors<T>(read: () => Promise<T>): Promise<T> {
    try {
      return await read()
    } catch (error) {
      if (codeOf(error) === 'TRUNCATED')
        throw new FilesError(
          'CAR_TRUNCATED',
          `the CAR is cut off: it ends after ${this.#pulledBytes} bytes, in the middle of a header or block; download or export it again`,
        )
      if (codeOf(error) === 'FRAME_TOO_LARGE') throw damagedAt(this.offset, 'there is a length that is too large')
      throw error
    }
  }
}

function damagedAt(offset: number, what: string): FilesError {
  return new FilesError('CAR_INVALID', `the CAR is damaged: at byte ${offset} ${what}`)
}

function notCar(why: string): FilesError {
  return new FilesError('CAR_INVALID', `this is not a CAR file: ${why}`)
}

/** Version 1 does not state where its blocks end: they continue to the end of the input. */
const endOfInput = Number.POSITIVE_INFINITY
/** The first byte of a CBOR map with one entry, and with two. */
const headerFirstBytes = [0xa1, 0xa2]
/** The fixed header of version 2: its size, and the positions of two 64-bit fields. */
const headerV2 = { bytes: 40, dataOffsetAt: 16, dataSizeAt: 24 }

/** The roots, and the offset where blocks end. */
async function readHeaders(input: CarInput): Promise<{ roots: CID[]; end: number }> {
  if (await input.atEnd()) throw notCar('it is empty')
  const outerHeader = await readHeader(input)
  if (outerHeader.version === 1) return { roots: outerHeader.roots, end: endOfInput }

  // Version 2 wraps a CAR of version 1.
  const fixedHeader = await input.exact(headerV2.bytes)
  const view = new DataView(fixedHeader.buffer, fixedHeader.byteOffset, fixedHeader.byteLength)
  const dataOffset = Number(view.getBigUint64(headerV2.dataOffsetAt, true))
  const end = dataOffset + Number(view.getBigUint64(headerV2.dataSizeAt, true))
  if (dataOffset < input.offset || !Number.isSafeInteger(end))
    throw damagedAt(input.offset, 'the header gives an invalid position for the data')

  // Skip the padding before the data.
  while (input.offset < dataOffset) await input.upTo(dataOffset - input.offset)
  const innerHeader = await readHeader(input)
  if (innerHeader.version !== 1 || input.offset > end) throw damagedAt(dataOffset, 'there is no CAR version 1 inside')
  return { roots: innerHeader.roots, end }
}

async function readHeader(input: CarInput): Promise<{ version: 1; roots: CID[] } | { version: 2 }> {
  const start = input.offset
  const length = await input.varint().catch((error) => {
    throw codeOf(error) === 'CAR_INVALID' ? notCar('it does not begin with a header') : error
  })
  if (length === 0 || length > fileIoLimits.carHeaderBytesMax)
    throw notCar(`it begins with a header of ${length} bytes, and the limit is ${fileIoLimits.carHeaderBytesMax}`)

  // A header is a CBOR map of one or two entries. Checking that first distinguishes a truncated CAR from another
  // format.
  const firstByte = await input.exact(1)
  if (!headerFirstBytes.includes(firstByte[0]!)) throw notCar('it does not begin with a header')

  const rest = await input.exact(length - 1)
  const { version, roots } = decodeHeader(Buffer.concat([firstByte, rest])) ?? {}
  if (version === 1 && Array.isArray(roots) && roots.every((root) => CID.asCID(root)))
    return { version, roots: roots.map((root) => CID.asCID(root)!) }
  // Version 2 cannot be nested, so its header is valid only at the start.
  if (version === 2 && roots === undefined && start === 0) return { version }
  throw notCar('its header is not of version 1 or 2')
}

function decodeHeader(bytes: Uint8Array): { version?: unknown; roots?: unknown } | undefined {
  try {
    return decodeCbor(bytes)
  } catch {
    return undefined
  }
}

/** The next block, verified; undefined at the end. The caller must release its `memory`. */
async function nextBlock(
  input: CarInput,
  dataEnd: number,
  pool: Pick<BlockWriter, 'lend'>,
): Promise<Block | undefined> {
  const start = input.offset
  if (start === dataEnd) return undefined
  if (dataEnd === endOfInput && (await input.atEnd())) return undefined

  const length = await input.varint()
  if (length === 0) return await skipPadding(input, start, dataEnd)
  if (input.offset + length > dataEnd) throw damagedAt(start, 'there is a block that reaches past the end of the data')
  if (length > limits.blockBytesMax + cidBytesMax)
    throw new FilesError(
      'BLOCK_TOO_LARGE',
      `the CAR has a block of ${length} bytes at byte ${start}; the limit is ${limits.blockBytesMax}`,
    )

  // A small section is read at once. Of a large one, first read only enough to find the CID.
  const isLarge = length > limits.inlineBytesMax
  const head = await input.exact(isLarge ? cidBytesMax : length)
  const [cid, firstBytes] = splitSection(head, start)
  if (!isLarge) return verified(cid, firstBytes, { start })

  const sizeBytes = firstBytes.byteLength + length - head.byteLength
  const memory = pool.lend?.(sizeBytes)
  const bytes = memory?.bytes ?? Buffer.allocUnsafeSlow(sizeBytes)
  try {
    bytes.set(firstBytes)
    await input.exact(length - head.byteLength, bytes.subarray(firstBytes.byteLength))
    return verified(cid, bytes, { start, memory })
  } catch (error) {
    memory?.release()
    throw error
  }
}

/** `start` is the offset of the block's section, for the error message. */
function verified(
  cid: CID,
  bytes: Uint8Array,
  { start, memory }: { start: number; memory?: LentMemory | undefined },
): Block {
  try {
    return Block.verify(cid, bytes, memory)
  } catch (error) {
    if (!(error instanceof CoreError)) throw error
    throw new FilesError(error.code as 'MISMATCH', `the CAR is damaged at byte ${start}: ${error.message}`, {
      cause: error,
    })
  }
}

/** The longest binary CID that can be verified: the largest identity multihash, plus its varint prefixes. */
const cidBytesMax = limits.identityBytesMax + 32

function splitSection(section: Uint8Array, start: number): [CID, Uint8Array] {
  try {
    return CID.decodeFirst(section)
  } catch {
    throw damagedAt(start, 'there is no CID where a block should begin')
  }
}

// Some writers pad a CAR with zeros to a multiple of the sector size. Any other byte after the padding is damage.
async function skipPadding(input: CarInput, start: number, dataEnd: number): Promise<undefined> {
  while (input.offset < dataEnd) {
    if (dataEnd === endOfInput && (await input.atEnd())) return

    const bytes = await input.upTo(dataEnd - input.offset)
    if (bytes.some((byte) => byte !== 0)) throw damagedAt(start, 'there is an empty block')
  }
}
