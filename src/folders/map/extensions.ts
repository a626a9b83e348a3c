// Carries a file's `extension`, the bytes of metadata that S3 stores with it, over to later edits. The metadata
// describes the content, so it stays when another writer renames the file or changes its mode or time.
import type { Edit } from '../types.ts'
import { isSameContent, keyOfDot } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { parseTag } from './tags.ts'
import type { State, StoredItem } from './types.ts'

/** Copies each missing extension from the entry that the edit replaces or renames, if the content is the same. */
export async function withExtensions(
  nodes: Nodes,
  { form, top }: State,
  edits: readonly Edit[],
): Promise<readonly Edit[]> {
  // Form 1, the first revision of the format, has no extensions.
  if (form === 1) return edits

  const sources = edits.map(sourceOf)
  const paths = sources.flatMap((source) => source?.path ?? [])
  const rows = await rowsAt(nodes, top, paths)

  return edits.map((edit, at) => {
    const source = sources[at]
    const { now } = edit
    const row = source && rows.get(source.path)
    if (!row || !now) return edit

    const entry = [...row.live, ...row.past].find(
      ({ dot, item }) => item.extension && source.dots.has(keyOfDot(dot)) && isSameContent(item, now),
    )
    const extension = entry?.item.extension
    return extension ? { ...edit, now: { ...now, extension } } : edit
  })
}

/** The row and the writes (dots) of the version that an edit continues. Undefined if the edit needs no extension. */
function sourceOf({ path, before, from, now }: Edit): { path: string; dots: ReadonlySet<string> } | undefined {
  const tag = from?.tag ?? before
  if (tag === undefined || now?.type !== 'file' || (now as StoredItem).extension) return undefined

  // The tag names the entry's row, which differs from the shown name for a conflict copy.
  const { row, dots } = parseTag(tag)
  const shownPath = from?.path ?? path
  const directoryPrefix = shownPath.slice(0, shownPath.lastIndexOf('/') + 1)
  return { path: directoryPrefix + row, dots }
}
