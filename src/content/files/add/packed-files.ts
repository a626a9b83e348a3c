// Reads the files of a directory from one stream, which a browser can send without loading them. Each entry is a
// varint, that many bytes of JSON such as `{"path":"a/b.txt","size":3}`, and the content. A directory has no `size`.
import type { Abortable } from '../../../base/abort.ts'
import { ByteReader } from '../../../base/frames.ts'
import { FilesError } from '../errors.ts'
import { Source } from '../pull.ts'
import type { MemoryEntry } from './add-entries.ts'

const headerBytesMax = 16 * 1024
const pieceBytes = 256 * 1024

/** An entry's content can be read until the next entry is requested. Throws NAME_INVALID, TRUNCATED, FRAME_TOO_LARGE. */
export async function* unpackFiles(packed: AsyncIterable<Uint8Array>, options: Abortable): AsyncGenerator<MemoryEntry> {
  const source = new Source(packed)
  const reader = new ByteReader(async () => {
    const piece = await source.next(options)
    return piece && [piece]
  })

  let leftBytes = 0
  async function* content(): AsyncGenerator<Uint8Array> {
    while (leftBytes > 0) yield await nextPiece()
  }
  function nextPiece(): Promise<Uint8Array> {
    const length = Math.min(leftBytes, pieceBytes)
    leftBytes -= length
    return reader.exact(length)
  }

  try {
    for (let frame = await reader.frame(headerBytesMax); frame; frame = await reader.frame(headerBytesMax)) {
      const { path, size } = headerOf(frame)
      leftBytes = size ?? 0
      yield { path, content: size === undefined ? undefined : content() }

      while (leftBytes > 0) await nextPiece()
    }
  } finally {
    source.release()
  }
}

function headerOf(frame: Uint8Array): { path: string; size: number | undefined } {
  try {
    const { path, size } = JSON.parse(new TextDecoder().decode(frame))
    const isSize = size === undefined || (Number.isSafeInteger(size) && size >= 0)
    if (typeof path === 'string' && isSize) return { path, size }
  } catch {
    // The error below says what is expected.
  }

  throw new FilesError('NAME_INVALID', 'each entry must begin with JSON that has its `path`, and the `size` of a file')
}
