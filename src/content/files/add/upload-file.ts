// Converts one uploaded file to a DAG, in one of Kubo's two layouts: balanced, or trickle, in which a node has leaves
// followed by subtrees of increasing depth.
import type { Abortable } from '../../../base/abort.ts'
import { Source } from '../pull.ts'
import { FileLayout } from '../unixfs/layout.ts'
import { fileBlock, type Part, partOf } from '../unixfs/unixfs.ts'
import type { AddRun } from './add-run.ts'

/** Subtrees of each depth below a node of the trickle layout. */
const subtreesPerDepth = 4

interface FileToAdd {
  path: string
  content: AsyncIterable<Uint8Array>
  more: Uint8Array | undefined
  /** Called with each leaf, in the order of the content. */
  onLeaf?: ((leaf: Part) => void) | undefined
}

/** Returns the file's root. The option `more` is its encoded mode and time, which need a profile without raw leaves. */
export async function addUploadedFile(
  run: AddRun,
  { path, content, more: attributes, onLeaf }: FileToAdd,
): Promise<Part> {
  const file = { run, path, onLeaf, chunks: new Chunks(content, run.profile.chunkBytes, run) }
  if (run.profile.isTrickle) return await addTrickle(file, Number.POSITIVE_INFINITY, attributes)
  return await addBalanced(file, attributes)
}

interface UploadedFile extends Pick<FileToAdd, 'path' | 'onLeaf'> {
  run: AddRun
  chunks: Chunks
}

async function addLeaf({ run, path, onLeaf }: UploadedFile, bytes: Uint8Array, attributes?: Uint8Array): Promise<Part> {
  const leaf = await run.putCopiedLeaf(bytes, path, attributes)
  onLeaf?.(leaf)
  return leaf
}

async function addBalanced(file: UploadedFile, attributes: Uint8Array | undefined): Promise<Part> {
  const { run, chunks } = file
  const first = await chunks.next()
  if (!(await chunks.hasMore())) return await addLeaf(file, first, attributes)

  const layout = new FileLayout(run.profile)
  // A single leaf completes no inner node, so there are no blocks to put yet.
  layout.add(await addLeaf(file, first))
  while (await chunks.hasMore()) {
    const leaf = await addLeaf(file, await chunks.next())
    await run.putAll(layout.add(leaf))
  }

  const { root, done } = layout.finish(attributes)
  await run.putAll(done)
  return root
}

async function addTrickle(file: UploadedFile, depthMax: number, attributes?: Uint8Array): Promise<Part> {
  const { run, chunks } = file
  const parts: Part[] = []

  while (parts.length < run.profile.linksMax && (await chunks.hasMore())) {
    parts.push(await addLeaf(file, await chunks.next()))
  }

  for (let depth = 1; depth < depthMax && (await chunks.hasMore()); depth++) {
    for (let subtreeCount = 0; subtreeCount < subtreesPerDepth && (await chunks.hasMore()); subtreeCount++) {
      parts.push(await addTrickle(file, depth))
    }
  }

  const block = fileBlock(run.profile, parts, attributes)
  await run.put(block)
  const sizeBytes = parts.reduce((sum, part) => sum + part.sizeBytes, 0)
  return partOf(block, sizeBytes, parts)
}

/** Copies each piece of the content before it asks for the next, so the source may then free or reuse it. */
class Chunks {
  readonly #source: Source
  readonly #chunkBytes: number
  readonly #options: Abortable
  /** What is left of the last piece from the source; undefined at the end of the content. */
  #unreadBytes: Uint8Array | undefined = new Uint8Array(0)
  /** Holds one chunk after the other. It grows as needed, so that a small file does not allocate a whole chunk. */
  #buffer: Uint8Array = new Uint8Array(0)

  constructor(content: AsyncIterable<Uint8Array>, chunkBytes: number, options: Abortable) {
    this.#source = new Source(content)
    this.#chunkBytes = chunkBytes
    this.#options = options
  }

  async hasMore(): Promise<boolean> {
    while (this.#unreadBytes?.byteLength === 0) this.#unreadBytes = await this.#source.next(this.#options)
    return this.#unreadBytes !== undefined
  }

  /** The next `chunkBytes` bytes, or fewer at the end of the content. They are valid until the next call. */
  async next(): Promise<Uint8Array> {
    let filledBytes = 0
    while (filledBytes < this.#chunkBytes && (await this.hasMore())) {
      const piece = this.#unreadBytes!.subarray(0, this.#chunkBytes - filledBytes)
      this.#unreadBytes = this.#unreadBytes!.subarray(piece.byteLength)

      this.#growTo(filledBytes + piece.byteLength)
      this.#buffer.set(piece, filledBytes)
      filledBytes += piece.byteLength
    }
    return this.#buffer.subarray(0, filledBytes)
  }

  #growTo(sizeBytes: number): void {
    if (sizeBytes <= this.#buffer.byteLength) return

    const wantedBytes = Math.max(sizeBytes, 4 * this.#buffer.byteLength)
    const larger = Buffer.allocUnsafe(Math.min(wantedBytes, this.#chunkBytes))
    larger.set(this.#buffer)
    this.#buffer = larger
  }
}
