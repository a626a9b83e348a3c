// Reads the content of a ticket as a stream, for `get -o -`, `cat` and `browse`. Nothing is stored, so it cannot resume
// by itself.
import type { CID } from 'multiformats/cid'
import { option } from '../../../../advice/option.ts'
import type { CatOptions } from '../../../../api/content.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { advise } from '../../../../base/suggestions.ts'
import { FilesError } from '../../../../content/files/errors.ts'
import { fileOf, readFile } from '../../../../content/files/read/read.ts'
import { linksOf } from '../../../../content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../../content/store/memory.ts'
import { MemoryDisk } from '../../../../content/store/memory-disk.ts'
import type { Block } from '../../../../core/block.ts'
import type { BlockReader } from '../../../../core/ports.ts'
import { GuestDownload } from './download.ts'
import { Reporter } from './reporter.ts'
import { localNameOf } from './target.ts'
import { type GuestDeps, Visit } from './visit.ts'

export interface Delivery {
  doneBytes: number
  /** How many entries the guest could not take. */
  refused?: number
}

export interface TicketContent {
  root: CID
  name: string
  isFolder: boolean
  /** Verifies each block. */
  blocks: BlockReader
  signal: AbortSignal
  /** Reports the progress to the caller and the sender. */
  onProgress: Reporter['onProgress']
  /** Tells the sender what has arrived in the end. */
  finish(delivery: Delivery): Promise<unknown>
}

export type TicketOptions = Omit<CatOptions, 'offset' | 'length'>

/** Runs `work` during one visit. Throws what `Visit` throws. */
export async function* readByTicket<T>(
  deps: GuestDeps,
  ticket: string,
  options: TicketOptions,
  work: (content: TicketContent) => AsyncIterable<T>,
): AsyncGenerator<T> {
  using visit = new Visit(deps, ticket, options.password)
  const { dialog, shown } = await visit.look(options)

  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock: deps.clock })
  await using download = new GuestDownload(deps, store.readable, { visit, dialog, shown }, { signal: options.signal })
  using reporter = new Reporter(deps.clock, options)
  reporter.start(download)

  try {
    yield* work({
      root: shown.root,
      name: localNameOf(shown),
      isFolder: shown.isFolder,
      blocks: withoutStoring(download.content),
      signal: download.signal,
      onProgress: reporter.onProgress,
      finish: (delivery) => reporter.finish(delivery),
    })
  } catch (error) {
    download.explain(error)
  }
}

/** The one file of a ticket. Throws IS_DIRECTORY, and what `Visit` throws. */
export function streamByTicket(deps: GuestDeps, ticket: string, options: CatOptions): AsyncGenerator<Uint8Array> {
  return readByTicket(deps, ticket, options, (content) => fileOfTicket(content, options))
}

async function* fileOfTicket(
  { root, isFolder, blocks, signal, onProgress, finish }: TicketContent,
  { offset, length }: CatOptions,
): AsyncGenerator<Uint8Array> {
  if (isFolder)
    throw new FilesError(
      'IS_DIRECTORY',
      advise`this ticket has a directory, which cannot be a stream; get it to a path with ${option('output')}`,
    )

  const total = fileOf(await blocks.get(root, { signal })).sizeBytes
  let done = 0
  for await (const bytes of readFile(blocks, root, { offset, length, signal })) {
    done += bytes.byteLength
    yield bytes
    onProgress({ phase: 'fetching', done, total, unit: 'bytes' })
  }

  if (done === total) await finish({ doneBytes: done })
}

function withoutStoring(content: BlockReader): BlockReader {
  async function get(cid: CID, { signal }: Abortable = {}): Promise<Block> {
    let arrived!: Block
    const take = async (block: Block): Promise<void> => {
      arrived = block.lasting()
    }

    await content.use!(cid, take, { signal, isKept: false })
    return arrived
  }

  return { get }
}
