// When a whole folder is moved off a slow disk, its first files vanish too slowly to look like a mass deletion, and
// their deletion is shared. Once the root has vanished too, this puts those files back into the shared state.
import type { FolderState } from '../../types.ts'
import { statsAtOnce } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import { editAndIndex } from '../index/indexed-edits.ts'
import { isFile } from './deletion-counts.ts'
import type { DeletionPace } from './deletion-pace.ts'

interface TakeBackDeps {
  index: FileIndex
  root: Root
  state: Pick<FolderState, 'edit'>
}

/** `deleted` are the former index entries of the files, and `pace` has the times of their deletion. */
export async function restoreDeleted(
  { index, root, state }: TakeBackDeps,
  deleted: readonly IndexEntry[],
  { pace, nowMs }: { pace: DeletionPace; nowMs: number },
): Promise<void> {
  const latestByPath = new Map(deleted.map((entry) => [entry.path, entry]))
  const isStillDeleted = ({ path }: IndexEntry): boolean => !index.get(path) && !index.wanted(path)
  // An entry's `tag` identifies it in the shared state.
  const wasShared = ({ tag }: IndexEntry): boolean => tag !== undefined
  const entries = [...latestByPath.values()].filter((entry) => wasShared(entry) && isStillDeleted(entry))
  if (entries.length === 0) return

  // Without a mass deletion, the root may have vanished for an unrelated reason. Restore the files only if the
  // remaining ones vanished so soon after them that one program seems to have removed both. A sample is enough to
  // count.
  const remainingFiles = index.all().take(statsAtOnce).filter(isFile).toArray().length
  const wasMassDeletion = pace.sinceMs !== undefined
  if (!wasMassDeletion) {
    const isSameProgram = pace.continues(remainingFiles, nowMs) && (await root.wasRemoved())
    if (!isSameProgram) return
  }

  await editAndIndex(
    { state, index },
    {
      edits: entries.map(({ path, item }) => ({ path, before: undefined, now: item })),
      changesFor: (tags) => entries.map((entry, at) => ({ entry: { ...entry, tag: tags[at] } })),
    },
  )
}
