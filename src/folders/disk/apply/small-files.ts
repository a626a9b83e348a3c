// Pulls new small files in batches of hundreds: one fetch, one call to a worker thread, and one placement (the rename
// of the temporary files). Individually, the overhead of each file would be several times the cost of its content.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { textOf } from '../../../base/bytes.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { FolderState, Item, Wanted } from '../../types.ts'
import { ownersMode } from '../decide.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import { parentOf } from '../index/file-index.ts'
import type { DiskStore, Storage } from '../storage.ts'
import { LeanReader, readLocal } from './lean-reader.ts'
import type { Placer } from './placer.ts'

export interface SmallFilesDeps {
  log: Log
  files: UserFiles
  root: Root
  placer: Placer
  state: Pick<FolderState, 'fetchAll' | 'reader'>
  store: DiskStore
  storage: Storage
  /** Creates a directory and its parents. */
  needFolder: (folder: string) => Promise<void>
}

export interface SmallWanted extends Wanted {
  item: Extract<Item, { type: 'file' }>
}

/**
 * True for a single block that is stored inline in the store's database. Larger files are written individually, so
 * that the store can share their space with a copy-on-write clone.
 */
export function isSmall(wanted: Wanted): wanted is SmallWanted {
  const { item } = wanted
  return item?.type === 'file' && item.cid.code === codecs.raw && item.sizeBytes <= limits.inlineBytesMax
}

/** Fetches and places the files, and returns the errors by path. If the fetch fails, it throws and writes no file. */
export async function pullSmallFiles(
  { files, root, placer, state, store, storage, needFolder, log }: SmallFilesDeps,
  batch: readonly SmallWanted[],
  { signal }: Abortable,
): Promise<Map<string, unknown>> {
  const failed = new Map<string, unknown>()

  const parents = new Set(batch.map(({ path }) => parentOf(path)))
  await Promise.all(Array.from(parents, needFolder))

  const cids = batch.map(({ item }) => item.cid)
  const contents = await contentsOf({ state, store, storage }, cids, { signal })
  const toWrite = batch.map(({ path, item }, at) => {
    return { path: root.at(path), bytes: contents[at]!, mode: ownersMode(item), mtimeMs: item.mtimeMs }
  })

  const placeOne = async (wanted: SmallWanted, temporary: string | Error) => {
    if (temporary instanceof Error) throw temporary

    let isMoved = false
    try {
      isMoved = await placer.place(wanted, { path: temporary, isSynced: false })
    } finally {
      // The temporary file is unused if the path is up to date or another version is wanted.
      if (!isMoved) await files.remove(temporary).catch(logged(log, 'delete a temporary file'))
    }
  }

  await files.writeAll(toWrite, async (temporaries) => {
    const placements = batch.map((wanted, at) =>
      placeOne(wanted, temporaries[at]!).catch((error) => {
        failed.set(wanted.path, error)
      }),
    )
    await Promise.all(placements)
  })

  return failed
}

/**
 * Fetches the contents, and stores them unless the folder is lean (kept only as files). Oversized blocks are not
 * retained: the sender may have reported wrong sizes, and a batch of large blocks would exhaust memory.
 */
async function contentsOf(
  { state, store, storage }: Pick<SmallFilesDeps, 'state' | 'store' | 'storage'>,
  cids: CID[],
  { signal }: Abortable,
): Promise<Uint8Array[]> {
  const received = new ReceivedContents()
  const onLeaf = (cid: CID, block: Block) => received.add(cid, block)

  if (storage.isLean) {
    for (const cid of cids.filter((cid) => store.readable.has(cid))) {
      if (received.has(cid)) continue
      const block = await readLocal(store, cid, { signal })
      if (block) received.add(cid, block)
    }

    const remote = cids.filter((cid) => !received.has(cid))
    await state.fetchAll(remote, { signal, onLeaf, isKept: false })
  } else {
    await state.fetchAll(cids, { signal, onLeaf })
  }

  // Read the blocks that the fetch did not deliver, such as those that were already stored.
  const reader = storage.isLean ? new LeanReader({ state, store }) : store
  const contents: Uint8Array[] = []
  for (const cid of cids) {
    if (!received.has(cid)) received.add(cid, await reader.get(cid, { signal }))
    contents.push(received.require(cid))
  }

  return contents
}

/** The contents of a batch's files, by CID. */
class ReceivedContents {
  /** The value is undefined for an oversized block. */
  readonly #bytesByCid = new Map<string, Uint8Array | undefined>()

  add(cid: CID, block: Block): void {
    const isOversized = block.bytes.byteLength > limits.inlineBytesMax
    this.#bytesByCid.set(textOf(cid.bytes), isOversized ? undefined : block.lasting().bytes)
  }

  has(cid: CID): boolean {
    return this.#bytesByCid.has(textOf(cid.bytes))
  }

  /** Throws DAG_INVALID if the block was oversized. */
  require(cid: CID): Uint8Array {
    const bytes = this.#bytesByCid.get(textOf(cid.bytes))
    if (!bytes) throw new FilesError('DAG_INVALID', 'a file is larger than another machine reported')
    return bytes
  }
}
