// Small files that come anew, hundreds at a time: fetched as one, written by one call to another thread, and given their places
// together. By itself each of them would cost several times as much as its bytes do.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { textOf } from '../../../base/bytes.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { FolderState, Item, Wanted } from '../../types.ts'
import { ownersMode } from '../decide.ts'
import { folderOf } from '../index/file-index.ts'
import type { Placing } from './placer.ts'
import { LeanReader, readLocal } from './downloader.ts'
import type { Root } from '../fs/root.ts'
import type { DiskStore, Storage } from '../storage.ts'
import type { UserFiles } from '../fs/user-files.ts'

export interface TogetherDeps {
  files: UserFiles
  root: Root
  placing: Placing
  state: Pick<FolderState, 'bringAll' | 'reader'>
  store: DiskStore
  storage: Storage
  /** Makes a folder with those above it. */
  needFolder: (folder: string) => Promise<void>
}

export interface SmallWanted extends Wanted {
  item: Extract<Item, { type: 'file' }>
}

/** All of it is one block, which lies in the catalog: larger ones lie on the disk once, and are written by themselves for that. */
export function isSmall(wanted: Wanted): wanted is SmallWanted {
  const { item } = wanted
  return item?.type === 'file' && item.cid.code === codecs.raw && item.sizeBytes <= limits.inlineBytesMax
}

/** Gives what went wrong, by path. Throws what fetching throws, and then none of them is there. */
export async function bringTogether(
  { files, root, placing, state, store, storage, needFolder }: TogetherDeps,
  all: readonly SmallWanted[],
  { signal }: Abortable,
): Promise<Map<string, unknown>> {
  const failed = new Map<string, unknown>()
  await Promise.all(Array.from(new Set(all.map(({ path }) => folderOf(path))), needFolder))
  const contents = await contentsOf(
    { state, store, storage },
    all.map(({ item }) => item.cid),
    { signal },
  )
  const written = all.map(({ path, item }, at) => {
    return { path: root.at(path), bytes: contents[at]!, mode: ownersMode(item), mtimeMs: item.mtimeMs }
  })
  const placeOne = async (wanted: SmallWanted, temporary: string | Error) => {
    if (temporary instanceof Error) throw temporary
    let isMoved = false
    try {
      isMoved = await placing.place(wanted, { path: temporary, isSynced: false })
    } finally {
      // It stays if something else shall be there by now, or is.
      if (!isMoved) await files.remove(temporary).catch(() => {})
    }
  }
  await files.writeAll(written, async (temporaries) => {
    const placed = all.map((wanted, at) =>
      placeOne(wanted, temporaries[at]!).catch((error) => void failed.set(wanted.path, error)),
    )
    await Promise.all(placed)
  })
  return failed
}

/**
 * They are in the store by then, unless the disk is lean. Whoever told of them may have told wrong sizes, and so many large ones
 * would fill the memory.
 */
async function contentsOf(
  { state, store, storage }: Pick<TogetherDeps, 'state' | 'store' | 'storage'>,
  cids: CID[],
  { signal }: Abortable,
): Promise<Uint8Array[]> {
  const came = new Map<string, Uint8Array | undefined>()
  const keyOf = (cid: CID): string => textOf(cid.bytes)
  const onLeaf = (cid: CID, block: Block) => {
    came.set(keyOf(cid), block.bytes.byteLength <= limits.inlineBytesMax ? block.lasting().bytes : undefined)
  }
  if (storage.isLean) {
    for (const cid of cids.filter((cid) => store.readable.has(cid))) {
      const block = came.has(keyOf(cid)) ? undefined : await readLocal(store, cid, { signal })
      if (block) onLeaf(cid, block)
    }
    const remote = cids.filter((cid) => !came.has(keyOf(cid)))
    await state.bringAll(remote, { signal, onLeaf, isKept: false })
  } else await state.bringAll(cids, { signal, onLeaf })
  const reader = storage.isLean ? new LeanReader({ state, store }) : store
  const contents: Uint8Array[] = []
  for (const cid of cids) {
    if (!came.has(keyOf(cid))) onLeaf(cid, await reader.get(cid, { signal }))
    const bytes = came.get(keyOf(cid))
    if (!bytes) throw new FilesError('DAG_INVALID', 'a file is larger than another machine reported')
    contents.push(bytes)
  }
  return contents
}
