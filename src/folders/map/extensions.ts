// Carries a file's `extension`, the bytes of metadata that S3 stores with it, over to later edits. The metadata
// describes the content, so it stays when another writer renames the file or changes its mode or time.
//
// The folder's map has a *row* for each name, with an entry for each of its current (`live`) and earlier (`past`)
// versions. A *dot* identifies the write that made an entry. A *tag* names a version by its row and dots (tags.ts).
import type { Edit } from '../types.ts'
import { isSameContent, keyOfDot } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { parseTag } from './tags.ts'
import type { State, StoredItem } from './types.ts'

/** The version that an edit replaces or renames. */
interface Predecessor {
  rowPath: string
  dots: ReadonlySet<string>
}

/** Copies each missing extension from the entry that the edit replaces or renames, if the content is the same. */
export async function withExtensions(
  nodes: Nodes,
  { form, top }: State,
  edits: readonly Edit[],
): Promise<readonly Edit[]> {
  // Form 1, the first revision of the format, has no extensions.
  if (form === 1) return edits

  const predecessorByEdit = new Map(edits.map((edit) => [edit, predecessorOf(edit)]))
  const rowPaths = edits.flatMap((edit) => predecessorByEdit.get(edit)?.rowPath ?? [])
  const rows = await rowsAt(nodes, top, rowPaths)

  return edits.map((edit) => {
    const predecessor = predecessorByEdit.get(edit)
    const newItem = edit.now
    const row = predecessor && rows.get(predecessor.rowPath)
    if (!row || !newItem) return edit

    const entries = [...row.live, ...row.past].filter(({ dot }) => predecessor.dots.has(keyOfDot(dot)))
    const donor = entries.find(({ item }) => item.extension && isSameContent(item, newItem))
    const extension = donor?.item.extension
    return extension ? { ...edit, now: { ...newItem, extension } } : edit
  })
}

/** Undefined if the edit has no predecessor, does not write a file, or has an extension already. */
function predecessorOf({ path, before: replacedTag, from: renamedFrom, now: newItem }: Edit): Predecessor | undefined {
  const tag = renamedFrom?.tag ?? replacedTag
  if (tag === undefined || newItem?.type !== 'file' || (newItem as StoredItem).extension) return undefined

  // Take the name from the tag, because a conflict copy is shown under a name other than that of its row.
  const { row: rowName, dots } = parseTag(tag)
  const shownPath = renamedFrom?.path ?? path
  const directoryPrefix = shownPath.slice(0, shownPath.lastIndexOf('/') + 1)
  return { rowPath: directoryPrefix + rowName, dots }
}
