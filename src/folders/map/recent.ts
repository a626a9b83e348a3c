// Finds the latest changes below a directory. Nodes are read in the order of their latest times, and the search ends when no unread
// node can contain a later change.
import type { CID } from 'multiformats/cid'
import { bisect } from '../../base/bisect.ts'
import { type Change, changesOf, newestFirst } from './changes.ts'
import { mapLimits } from './limits.ts'
import { below, type Nodes } from './nodes.ts'
import type { Directory } from './types.ts'

export interface Place {
  /** Empty, or ends with a slash. */
  path: string
  directory: Directory
}

interface Unread {
  path: string
  cid: CID
  at: string
  latestMs: number
}

/**
 * Merges `known` with the changes below `place`, and returns up to `most` of them, newest first. If very many changes
 * share the time of the last result, it is unspecified which of them are returned.
 */
export async function recentIn(nodes: Nodes, place: Place, known: Change[], most: number): Promise<Change[]> {
  /** Sorted, with the latest at the end. */
  const unread = [rootOf(place)]
  let found = known
  let tiedRows = 0

  for (let next = unread.pop(); next; next = unread.pop()) {
    const { path, cid, at, latestMs } = next
    const cutoffMs = found[most - 1]?.atMs ?? -1
    if (latestMs < cutoffMs || (latestMs === cutoffMs && tiedRows >= mapLimits.tiedRowsMax)) break

    const { rows = [], parts = [] } = await nodes.node(cid, at)
    if (latestMs === cutoffMs) tiedRows += rows.length
    for (const [digit, part] of parts.entries()) {
      if (!part) continue
      const summary = await nodes.summaryOf(part, below(at, digit))
      insert(unread, { path, cid: part.cid, at: below(at, digit), latestMs: summary.latestMs })
    }
    for (const [name, { below: directory }] of rows.toReversed()) {
      if (directory) insert(unread, rootOf({ path: `${path}${name}/`, directory }))
    }

    const changes = rows.flatMap(([name, row]) => changesOf(path + name, row)).filter(({ atMs }) => atMs >= cutoffMs)
    if (changes.length > 0) found = newestFirst([...found, ...changes]).slice(0, most)
  }
  return found
}

function rootOf({ path, directory }: Place): Unread {
  return { path, cid: directory.names, at: '', latestMs: directory.latestMs }
}

/** Inserts after equal times, which makes the search depth-first among them. */
function insert(unread: Unread[], node: Unread): void {
  const low = bisect(0, unread.length, (at) => unread[at]!.latestMs <= node.latestMs)
  unread.splice(low, 0, node)
}
