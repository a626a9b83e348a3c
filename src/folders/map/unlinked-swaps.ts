// Recognizes two files that have swapped names, where the map has an edit of each instead of the renames. That happens
// if a scan sees one of the names before the other. Nothing here changes the map.
import { saveMs } from './discarded-paths.ts'
import { keyOfDot } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { searchRows } from './paths.ts'
import { successorOf } from './renames.ts'
import type { Directory, Dot, Entry, Row, Summary, Version } from './types.ts'

/** For each swapped version, by the key of its dot, the write that would be its `by` if the rename had been linked. */
export type SwapLinks = ReadonlyMap<string, Dot>

/** A version, and the entry that took its name. */
interface Replacement {
  path: string
  old: Version
  next: Entry
  oldKey: string
  nextKey: string
}

/**
 * The swaps of the files in these rows, by path. Equal content alone proves nothing, so each file must have received both
 * the content and the modification time of the other, from one writer and at about the same time.
 */
export async function unlinkedSwapsOf(
  nodes: Nodes,
  top: Directory | undefined,
  rows: ReadonlyMap<string, Row>,
): Promise<SwapLinks> {
  const links = new Map<string, Dot>()
  const own = [...rows].flatMap(([path, row]) => replacementsIn(path, row))
  if (own.length === 0) return links

  const byKeys = Map.groupBy(own, ({ oldKey, nextKey }) => `${oldKey} ${nextKey}`)
  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined

  for await (const [otherPath, row] of searchRows(nodes, top, hasVersions, own[0]!.path)) {
    for (const other of replacementsIn(otherPath, row)) {
      const mirrored = byKeys.get(`${other.nextKey} ${other.oldKey}`)?.find((one) => isSameMove(one, other))
      if (!mirrored) continue

      links.set(keyOfDot(mirrored.old.dot), other.next.dot)
      links.set(keyOfDot(other.old.dot), mirrored.next.dot)
    }
  }
  return links
}

/** The row as it would be if the swaps had been linked. */
export function withSwapsLinked(row: Row, links: SwapLinks): Row {
  if (links.size === 0) return row

  const past = row.past.map((version) => ({ ...version, by: links.get(keyOfDot(version.dot)) ?? version.by }))
  return { ...row, past }
}

function replacementsIn(path: string, row: Row): Replacement[] {
  return row.past.flatMap((old) => {
    const next = successorOf(row, old)
    if (!next) return []

    const oldKey = likenessKey(old)
    const nextKey = likenessKey(next)
    return oldKey && nextKey && oldKey !== nextKey ? [{ path, old, next, oldKey, nextKey }] : []
  })
}

/** A file's content and modification time. Empty files have no key, since they are all alike. */
function likenessKey({ item }: Entry): string | undefined {
  return item.type === 'file' && item.sizeBytes > 0 ? `${item.cid}@${item.mtimeMs}` : undefined
}

function isSameMove(one: Replacement, other: Replacement): boolean {
  const isSimultaneous = Math.abs(one.next.atMs - other.next.atMs) <= saveMs
  return one.path !== other.path && one.next.dot.writer === other.next.dot.writer && isSimultaneous
}
