// Finds the latest changes below a directory. Its rows, one for each name, are stored in a tree of nodes, and each node
// knows the time of the latest change below it. Nodes are read in the order of those times, and the search ends when no
// unread node can contain a later change.
import type { CID } from 'multiformats/cid'
import { bisect } from '../../base/bisect.ts'
import { type Change, changesOf, newestFirst } from './changes.ts'
import { mapLimits } from './limits.ts'
import { below as childPrefix, type Nodes } from './nodes.ts'
import type { Directory } from './types.ts'

export interface Place {
  /** Empty, or ends with a slash. */
  path: string
  directory: Directory
}

interface Unread {
  path: string
  cid: CID
  /** The node's position in its directory's tree: the hex digits with which the hashes of all its names begin. */
  hashPrefix: string
  latestMs: number
}

/** Earlier than any change. */
const noCutoff = -1

/**
 * Merges `ownChanges` with the changes below `place`, and returns up to `most` of them, newest first. If very many
 * changes share the time of the last result, it is unspecified which of them are returned.
 */
export async function recentIn(nodes: Nodes, place: Place, ownChanges: Change[], most: number): Promise<Change[]> {
  /** Sorted, with the latest at the end. */
  const unread = [rootOf(place)]
  let found = ownChanges
  let tiedRowCount = 0

  while (unread.length > 0) {
    const { path, cid, hashPrefix, latestMs } = unread.pop()!

    // Once there are enough results, only a change at least as late as the last of them matters.
    const cutoffMs = found[most - 1]?.atMs ?? noCutoff
    if (latestMs < cutoffMs) break

    // Any number of changes can have exactly the cutoff time, so limit the rows that are read only for such ties.
    const isTied = latestMs === cutoffMs
    if (isTied && tiedRowCount >= mapLimits.tiedRowsMax) break

    const { rows = [], parts: children = [] } = await nodes.node(cid, hashPrefix)
    if (isTied) tiedRowCount += rows.length

    for (const [digit, child] of children.entries()) {
      if (!child) continue
      const prefix = childPrefix(hashPrefix, digit)
      const summary = await nodes.summaryOf(child, prefix)
      insert(unread, { path, cid: child.cid, hashPrefix: prefix, latestMs: summary.latestMs })
    }

    // Queue the subdirectories in reverse, so that those with equal times are read in the order of their names.
    for (const [name, { below: directory }] of rows.toReversed()) {
      if (directory) insert(unread, rootOf({ path: `${path}${name}/`, directory }))
    }

    const changes = rows.flatMap(([name, row]) => changesOf(path + name, row)).filter(({ atMs }) => atMs >= cutoffMs)
    if (changes.length > 0) found = newestFirst([...found, ...changes]).slice(0, most)
  }
  return found
}

function rootOf({ path, directory }: Place): Unread {
  return { path, cid: directory.names, hashPrefix: '', latestMs: directory.latestMs }
}

/** Inserts after equal times, which makes the search depth-first among them. */
function insert(unread: Unread[], node: Unread): void {
  const position = bisect(0, unread.length, (index) => unread[index]!.latestMs <= node.latestMs)
  unread.splice(position, 0, node)
}
