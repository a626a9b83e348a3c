// Reads the one file of a ticket as a stream, for `get -o -` and `cat`. Nothing is stored, so it cannot resume by itself.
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
import { type GuestDeps, Visit } from './visit.ts'

/** Every byte is verified before it is yielded. Throws IS_DIRECTORY, and what `Visit` throws. */
export async function* streamByTicket(
  deps: GuestDeps,
  ticket: string,
  options: CatOptions,
): AsyncGenerator<Uint8Array> {
  const { offset, length } = options
  using visit = new Visit(deps, ticket, options.password)
  const { dialog, shown } = await visit.look(options)
  if (shown.isFolder)
    throw new FilesError(
      'IS_DIRECTORY',
      advise`this ticket has a directory, which cannot be a stream; get it to a path with ${option('output')}`,
    )

  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock: deps.clock })
  await using download = new GuestDownload(deps, store.readable, { visit, dialog, shown }, { signal: options.signal })
  using reporter = new Reporter(deps.clock, options)
  reporter.start(download)

  const { signal } = download
  const reader = withoutStoring(download.content)
  let done = 0

  try {
    const total = fileOf(await download.content.get(shown.root, { signal })).sizeBytes
    for await (const bytes of readFile(reader, shown.root, { offset, length, signal })) {
      done += bytes.byteLength
      yield bytes
      reporter.onProgress({ phase: 'fetching', done, total, unit: 'bytes' })
    }

    if (done === total) await reporter.finish({ doneBytes: done })
  } catch (error) {
    download.explain(error)
  }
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
