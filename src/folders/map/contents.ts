// The content that a folder's map leads to: of all files and links that are there, and of all versions. Only what one state has and an
// earlier one had not is read.
import type { CID } from 'multiformats/cid'
import type { Nodes } from './nodes.ts'
import type { Directory, Row } from './types.ts'

/** Each may come several times. Throws what the reader of the nodes throws. */
export async function* contentsSince(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
): AsyncGenerator<CID> {
  for await (const some of nodes.differences(before?.names, now?.names))
    for (const [, old, row] of some) {
      if (!row) continue
      const known = old ? contentsOf(old) : []
      for (const cid of contentsOf(row)) if (!known.some((other) => other.equals(cid))) yield cid
      yield* contentsSince(nodes, old?.below, row.below)
    }
}

function contentsOf({ live, past }: Row): CID[] {
  return [...live, ...past].flatMap(({ item }) => (item.type === 'folder' ? [] : [item.cid]))
}
