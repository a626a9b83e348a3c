// Receives the content of a resumable upload, and stores it outside the folder like the parts of an S3 upload. An
// upload is identified by its folder, directory, CID and size, so a client can resume without having saved an ID.
import { abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { abandoned } from '../../../base/failures.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { CoreError } from '../../../core/block.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Ingested, ServedFolders } from '../../buckets/folders.ts'
import type { Upload, UploadPart, Uploads } from '../../buckets/uploads.ts'
import { joinParts } from '../../buckets/uploads-join.ts'
import { fileLimits } from '../../ground/folders/limits.ts'
import { NodeError } from '../../home/errors.ts'

export interface UploadPartsDeps {
  clock: Clock
  served: Pick<ServedFolders, 'ingest' | 'read' | 'isOnStoreDisk'>
  uploads: Uploads
}

/** The file that a client says it will send. */
export interface Claim {
  names: readonly string[]
  cid: string
  size: number
}

const { chunkBytes } = defaultProfile
const identityOf = ({ names, cid, size }: Claim): string => JSON.stringify([names.slice(0, -1), cid, size])
const bytesIn = (parts: readonly UploadPart[]): number => parts.reduce((sum, part) => sum + part.sizeBytes, 0)

export class UploadParts {
  readonly #deps: UploadPartsDeps
  readonly #turns = new TurnsByKey<string>()

  constructor(deps: UploadPartsDeps) {
    this.#deps = deps
  }

  /** The number of bytes that are stored so far. The client continues from there. */
  offset(folder: OpenFolder, claim: Claim): number {
    return bytesIn(this.#parts(folder, claim))
  }

  /**
   * Throws UPLOADS_FULL unless the store has room for the rest of the file. If the folder's directory is on the store's
   * disk, there must also be room to write this file and all other pending files to that directory.
   */
  async requireRoom(folder: OpenFolder, { size }: Claim, offset: number): Promise<void> {
    const { path } = folder.options
    const isOnStoreDisk = path !== undefined && (await this.#deps.served.isOnStoreDisk(path))
    const directoryBytes = isOnStoreDisk ? size + folder.disk.status().missing.bytes : 0

    await this.#deps.uploads.requireRoom(size - offset + directoryBytes)
  }

  /** Returns the new offset. If the content breaks off, its complete chunks are stored before the error is thrown. */
  async write(
    folder: OpenFolder,
    claim: Claim,
    { offset: start, content, signal }: { offset: number; content: AsyncIterable<Uint8Array>; signal: AbortSignal },
  ): Promise<number> {
    const { clock, served, uploads } = this.#deps
    if (start !== this.offset(folder, claim)) return this.offset(folder, claim)
    await this.requireRoom(folder, claim, start)

    await using reader = new ChunkReader(clock, content, claim.size - start, signal)
    let offset = start
    while (await reader.hasMore()) {
      // No signal is passed, so that the received data is stored even if the client has disconnected.
      await using part = await served.ingest(folder, reader.take(fileLimits.partBytes), {})
      const isStored = await this.#storePart(folder, claim, part, offset)
      if (!isStored) break

      offset += part.sizeBytes
      // Asking for no extra bytes throws if the store has filled up meanwhile.
      if (offset < claim.size) await uploads.requireRoom(0)
    }

    if (reader.failure) throw reader.failure
    return this.offset(folder, claim)
  }

  /**
   * Joins the parts into the whole file; undefined if some have not been sent. If the result has the wrong CID,
   * discards the upload and throws MISMATCH.
   */
  async join(folder: OpenFolder, claim: Claim, signal: AbortSignal): Promise<Ingested | undefined> {
    const parts = this.#parts(folder, claim)
    if (bytesIn(parts) !== claim.size) return undefined

    const wholeFile = await joinParts(this.#deps.served, folder, parts, { signal })
    if (wholeFile.cid.toString() === claim.cid) return wholeFile

    await wholeFile[Symbol.asyncDispose]()
    await this.discard(folder, claim)
    throw new CoreError('MISMATCH', 'the content does not match its CID; the file may have changed during the upload')
  }

  /** Deletes an upload. `isUsed` means that the folder now keeps its content, so there is no garbage to collect. */
  discard(folder: OpenFolder, claim: Claim, { isUsed = false } = {}): Promise<void> {
    const { uploads } = this.#deps
    return this.#turns.run(identityOf(claim), async () => {
      const upload = this.#find(folder, claim)
      if (!upload) return

      if (isUsed) await uploads.complete(upload, async () => {})
      else await uploads.abort(upload)
    })
  }

  /**
   * Appends a part at `offset`. False if the upload is no longer at that offset: a request from a broken connection may
   * still be running alongside the client's retry, and only one of them may store this part.
   */
  #storePart(folder: OpenFolder, claim: Claim, part: Ingested, offset: number): Promise<boolean> {
    const { uploads } = this.#deps

    return this.#turns.run(identityOf(claim), async () => {
      if (offset !== this.offset(folder, claim)) return false

      const upload = await uploads.resumable(folder, identityOf(claim))
      const { cid, sizeBytes } = part
      await uploads.putPart(folder, upload, { number: offset / chunkBytes, cid, sizeBytes, note: new Uint8Array() })
      return true
    })
  }

  #find(folder: OpenFolder, claim: Claim): Upload | undefined {
    return this.#deps.uploads.findResumable(folder, identityOf(claim))
  }

  #parts(folder: OpenFolder, claim: Claim): UploadPart[] {
    const upload = this.#find(folder, claim)
    return upload ? this.#deps.uploads.parts(upload).sort((a, b) => a.number - b.number) : []
  }
}

/**
 * Cuts content into the file's chunks. An incomplete chunk is dropped, and an error ends the content and is kept in
 * `failure`.
 */
class ChunkReader implements AsyncDisposable {
  failure: unknown
  readonly #chunks: AsyncGenerator<Uint8Array>
  #next: Uint8Array | undefined

  constructor(clock: Clock, content: AsyncIterable<Uint8Array>, sizeBytes: number, signal: AbortSignal) {
    this.#chunks = readChunks(withSilenceTimeout(clock, content, signal), sizeBytes)
  }

  async hasMore(): Promise<boolean> {
    try {
      this.#next ??= (await this.#chunks.next()).value
    } catch (error) {
      this.failure = error
    }
    return this.#next !== undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return(undefined)
  }

  async *take(bytesMax: number): AsyncGenerator<Uint8Array> {
    for (let taken = 0; taken < bytesMax && (await this.hasMore()); taken += chunkBytes) {
      const chunk = this.#next!
      this.#next = undefined
      yield chunk
    }
  }
}

/** Regroups pieces of any size into chunks of `chunkBytes`. Only the last chunk of the file is shorter. */
async function* readChunks(content: AsyncIterable<Uint8Array>, sizeBytes: number): AsyncGenerator<Uint8Array> {
  let remainingBytes = sizeBytes
  let chunk = Buffer.allocUnsafe(Math.min(chunkBytes, remainingBytes))
  let filledBytes = 0

  for await (const piece of content) {
    if (filledBytes + piece.byteLength > remainingBytes)
      throw new NodeError('REQUEST_INVALID', 'the content is longer than its declared size')

    for (let pieceOffset = 0; pieceOffset < piece.byteLength;) {
      const part = piece.subarray(pieceOffset, pieceOffset + chunk.byteLength - filledBytes)
      chunk.set(part, filledBytes)
      pieceOffset += part.byteLength
      filledBytes += part.byteLength
      if (filledBytes < chunk.byteLength) continue

      yield chunk
      remainingBytes -= filledBytes
      filledBytes = 0
      chunk = Buffer.allocUnsafe(Math.min(chunkBytes, remainingBytes))
    }
  }
}

async function* withSilenceTimeout(
  clock: Clock,
  content: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const pieces = content[Symbol.asyncIterator]()
  const read = (signal: AbortSignal) => abortable(pieces.next(), signal)

  try {
    for (;;) {
      const next = await withDeadline(clock, fileLimits.uploadSilenceMs, 'the upload', read, { signal })
      if (next.done) return
      yield next.value
    }
  } finally {
    // Not awaited, because `return` does not settle while a read is pending.
    pieces.return?.().catch(abandoned)
  }
}
