// Turns the bytes that a client uploads into blocks, before they are added to a folder. The blocks are kept until the
// result is disposed of.

import type { Abortable } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import { addStream } from '../../content/files/add/add.ts'
import { defaultProfile } from '../../content/files/unixfs/profiles.ts'
import { Block, codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Ingested } from './objects.ts'

export interface IngestOptions extends Abortable {
  /** The size that the client has announced. */
  expectedBytes?: number | undefined
}

/** Stores the content durably. `onFailed` is called if that fails, which may leave unused blocks behind. */
export async function ingestIntoStore(
  { store }: OpenFolder,
  content: AsyncIterable<Uint8Array>,
  options: IngestOptions,
  onFailed: () => void,
): Promise<Ingested> {
  await using scope = new Scope()
  await using writer = store.writer(scope.use(store.lease('put into a folder', { isHeldNext: true })))

  try {
    const { cid, dagBytes, sizeBytes } = await addStream({ writer }, content, { ...options, profile: defaultProfile })
    await writer.flush(options)
    const kept = scope.move()
    return { cid, dagBytes, sizeBytes, [Symbol.asyncDispose]: () => kept.close() }
  } catch (error) {
    onFailed()
    throw error
  }
}

/** Keeps small content in memory, and passes larger content to `ingestLarge`. */
export async function ingestSmallInMemory(
  content: AsyncIterable<Uint8Array>,
  ingestLarge: (content: AsyncIterable<Uint8Array>) => Promise<Ingested>,
): Promise<Ingested> {
  // Read until the content ends, or turns out to be too large for memory.
  const chunks = content[Symbol.asyncIterator]()
  let firstBytes = Buffer.alloc(0)
  while (firstBytes.byteLength <= limits.inlineBytesMax) {
    const { done, value } = await chunks.next()
    if (done) return ingestedInMemory(firstBytes)
    firstBytes = Buffer.concat([firstBytes, value])
  }

  return await ingestLarge(withFirstBytes(firstBytes, chunks))
}

function ingestedInMemory(bytes: Uint8Array): Ingested {
  const block = Block.of(codecs.raw, bytes)
  const sizeBytes = bytes.byteLength
  return { block, cid: block.cid, sizeBytes, dagBytes: sizeBytes, [Symbol.asyncDispose]: async () => {} }
}

/** Puts the bytes that were already read from an iterator back in front of its remaining chunks. */
async function* withFirstBytes(firstBytes: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield firstBytes
    yield* { [Symbol.asyncIterator]: () => rest }
  } finally {
    await rest.return?.()
  }
}
