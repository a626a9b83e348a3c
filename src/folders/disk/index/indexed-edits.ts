// Gives a disk's edits to the shared state, in one transaction with the index entries that describe them. If a crash
// could come between the two, the index would lack this machine's latest versions. The user's next change of those
// paths would then look concurrent with them, and end in a conflict copy or be undone.
import type { Edit, EditOptions, FolderState } from '../../types.ts'
import type { FileIndex, IndexChange } from './file-index.ts'

export interface IndexedEdits {
  edits: readonly Edit[]
  /** The index changes, given the tag of each edit's result. */
  changesFor: (tags: readonly (string | undefined)[]) => IndexChange[]
}

/** Flushes `options.unflushed` no later than it writes the index. */
export async function editAndIndex(
  { state, index }: { state: Pick<FolderState, 'edit'>; index: FileIndex },
  { edits, changesFor }: IndexedEdits,
  options: Omit<EditOptions, 'commit'> = {},
): Promise<void> {
  let isIndexed = false
  const commit: EditOptions['commit'] = async (tags, commitWith) => {
    await index.write(changesFor(tags), { commitWith })
    isIndexed = true
  }

  const tags = edits.length > 0 ? await state.edit(edits, { ...options, commit }) : []
  await options.unflushed?.flush()

  // The edits have not changed the state.
  if (!isIndexed) await index.write(changesFor(tags))
}
