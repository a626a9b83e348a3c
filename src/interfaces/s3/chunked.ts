// Decodes the `aws-chunked` body encoding: chunks with or without signatures, then optional trailers. Data is passed on
// before its chunk's signature is checked, so memory does not depend on the chunk size. The caller must not trust the
// data until `end` has returned.
//
// A chunk is a line `HEX_SIZE[;chunk-signature=…]` (the state `header`), its bytes (`data`) and an empty line
// (`data end`). After a chunk of size 0 come lines `NAME:VALUE` (`trailers`).
import { createHash, type Hash } from 'node:crypto'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { splitOnce } from './request.ts'
import type { ChunkSignatures } from './signature-v4.ts'

const lineFeed = 0x0a

export class ChunkDecoder {
  readonly #signatures: ChunkSignatures | undefined
  readonly #trailers = new Map<string, string>()
  #state: 'header' | 'data' | 'data end' | 'trailers' = 'header'
  #line = ''
  #leftBytes = 0
  #trailerLines = 0
  #signature = ''
  #hash: Hash | undefined

  constructor(signatures: ChunkSignatures | undefined) {
    this.#signatures = signatures
  }

  /** Returns the data in the next piece of the body. */
  push(piece: Buffer): Buffer[] {
    const data: Buffer[] = []
    let offset = 0

    while (offset < piece.byteLength) {
      if (this.#state === 'data') {
        const part = piece.subarray(offset, offset + this.#leftBytes)
        data.push(part)
        this.#takeData(part)
        offset += part.byteLength
      } else {
        offset = this.#readLine(piece, offset)
      }
    }

    return data
  }

  /** Returns the trailers. Throws if the body is cut off. */
  end(): ReadonlyMap<string, string> {
    if (this.#state !== 'trailers' || this.#line !== '') throw new S3Error('IncompleteBody', 'the body is cut off')

    const signature = this.#trailers.get('x-amz-trailer-signature')
    this.#trailers.delete('x-amz-trailer-signature')
    if (this.#trailers.size > 0) {
      const lines = [...this.#trailers].map(([name, value]) => `${name}:${value}\n`)
      this.#signatures?.verifyTrailers(lines.sort().join(''), signature ?? '')
    }

    return this.#trailers
  }

  #takeData(part: Buffer): void {
    this.#hash?.update(part)
    this.#leftBytes -= part.byteLength
    if (this.#leftBytes === 0) this.#endChunk('data end')
  }

  /** Continues the current line, which may span pieces. Returns the offset of the first byte that is not consumed. */
  #readLine(piece: Buffer, offset: number): number {
    const newline = piece.indexOf(lineFeed, offset)
    const end = newline < 0 ? piece.byteLength : newline
    if (this.#line.length + end - offset > s3Limits.chunkLineBytesMax) throw malformed()

    this.#line += piece.toString('latin1', offset, end)
    if (newline >= 0) this.#takeLine()
    return end + 1
  }

  #takeLine(): void {
    const line = this.#line.replace(/\r$/, '')
    this.#line = ''

    if (this.#state === 'header') this.#beginChunk(line)
    else if (this.#state === 'trailers') this.#takeTrailer(line)
    else if (line === '') this.#state = 'header'
    else throw malformed()
  }

  #beginChunk(line: string): void {
    const [, size, signature = ''] = /^([0-9a-fA-F]{1,12})(?:;chunk-signature=([0-9a-f]{64}))?$/.exec(line) ?? []
    if (size === undefined) throw malformed()

    this.#leftBytes = Number.parseInt(size, 16)
    this.#signature = signature
    this.#hash = this.#signatures && createHash('sha256')
    this.#state = 'data'
    if (this.#leftBytes === 0) this.#endChunk('trailers')
  }

  #endChunk(next: 'data end' | 'trailers'): void {
    this.#signatures?.verifyChunk(this.#hash!.digest('hex'), this.#signature)
    this.#state = next
  }

  /** Parses a trailer line. Empty lines are skipped, because clients differ in where they put them. */
  #takeTrailer(line: string): void {
    const [name, value] = splitOnce(line, ':')
    const lacksValue = line !== '' && value === ''
    this.#trailerLines++
    if (this.#trailerLines > s3Limits.trailersMax || lacksValue)
      throw new S3Error('MalformedTrailerError', 'the trailers of the body are malformed')

    if (line !== '') this.#trailers.set(name.toLowerCase(), value.trim())
  }
}

const malformed = (): S3Error => new S3Error('IncompleteBody', 'a chunk of the body is malformed')
