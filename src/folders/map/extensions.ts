// Only S3 writes extensions. They describe a file's content, so they stay when another writer renames it or changes its mode or time.
import type { Edit } from '../types.ts'
import { isSameContent, keyOfDot } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { parseTag } from './tags.ts'
import type { State, StoredItem } from './types.ts'

/** Gives each file without an extension that of the entry which it replaces or was renamed from, if the content is the same. */
export async function withExtensions(
  nodes: Nodes,
  { form, top }: State,
  edits: readonly Edit[],
): Promise<readonly Edit[]> {
  if (form === 1) return edits
  const sources = edits.map(sourceOf)
  const rows = await rowsAt(
    nodes,
    top,
    sources.flatMap((source) => source?.path ?? []),
  )
  return edits.map((edit, at) => {
    const [source, { now }] = [sources[at], edit]
    const row = source && rows.get(source.path)
    if (!row || !now) return edit
    const extension = [...row.live, ...row.past].find(
      ({ dot, item }) => item.extension && source.dots.has(keyOfDot(dot)) && isSameContent(item, now),
    )?.item.extension
    return extension ? { ...edit, now: { ...now, extension } } : edit
  })
}

function sourceOf({ path, before, from, now }: Edit): { path: string; dots: ReadonlySet<string> } | undefined {
  const tag = from?.tag ?? before
  if (tag === undefined || now?.type !== 'file' || (now as StoredItem).extension) return undefined
  const { row, dots } = parseTag(tag)
  return { path: (from?.path ?? path).replace(/[^/]*$/, () => row), dots }
}
