// Keeps a file's S3 metadata when another writer renames the file or changes its mode or time. The metadata describes
// the content, so it stays valid. It is stored in the field `extension`, which is unrelated to the suffix of a name.
//
// A folder's map has a *row* for each name, with its current (`live`) and earlier (`past`) versions. An edit names the
// version that it replaces by a *tag*. That has the name of the row, and the IDs of the version's writes (its *dots*).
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
function predecessorOf(edit: Edit): Predecessor | undefined {
  const { before: replacedTag, from: renamedFrom, now: newItem } = edit
  const tag = renamedFrom?.tag ?? replacedTag
  const needsExtension = newItem?.type === 'file' && !(newItem as StoredItem).extension
  if (tag === undefined || !needsExtension) return undefined

  // The row is in the directory of the old path, but may have another name: a conflict copy of `a.txt` may be stored in
  // the row `a.txt`, although the user sees it under a longer name. The tag has the name of the row.
  const oldPath = renamedFrom?.path ?? edit.path
  const directoryPrefix = oldPath.slice(0, oldPath.lastIndexOf('/') + 1)
  const { row: rowName, dots } = parseTag(tag)
  return { rowPath: directoryPrefix + rowName, dots }
}
