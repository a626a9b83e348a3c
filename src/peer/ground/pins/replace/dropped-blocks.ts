// Finds the blocks of a DAG that its successor lacks. Both are read level by level, and only where they differ, so the
// cost follows the change. A block that the successor has only below a shared node may be listed too.
import type { CID } from 'multiformats/cid'
import { keyOfNode } from '../../../../core/walk.ts'

/** The blocks that only one DAG is known to have, by `keyOfNode`. */
interface Side {
  blocks: Map<string, { cid: CID; children: string[] }>
  unread: string[]
}

export async function droppedBlocks(
  linksAt: (cid: CID) => Promise<readonly CID[]>,
  roots: { old: CID; successor: CID | undefined },
): Promise<CID[]> {
  const old: Side = { blocks: new Map(), unread: [] }
  const successor: Side = { blocks: new Map(), unread: [] }
  const sides = [successor, old]
  const shared = new Set<string>()

  const share = (first: string): void => {
    const keys = new Set([first])
    for (const key of keys) {
      shared.add(key)
      for (const { blocks } of sides) {
        for (const child of blocks.get(key)?.children ?? []) keys.add(child)
        blocks.delete(key)
      }
    }
  }

  const meet = (side: Side, cid: CID): string => {
    const key = keyOfNode(cid)
    if (shared.has(key) || side.blocks.has(key)) return key

    if (sides.some(({ blocks }) => blocks.has(key))) {
      share(key)
    } else {
      side.blocks.set(key, { cid, children: [] })
      side.unread.push(key)
    }
    return key
  }

  meet(old, roots.old)
  if (roots.successor) meet(successor, roots.successor)

  while (old.blocks.size > 0 && sides.some(({ unread }) => unread.length > 0)) {
    for (const side of sides) {
      for (const key of side.unread.splice(0)) {
        const block = side.blocks.get(key)
        if (block) block.children = (await linksAt(block.cid)).map((link) => meet(side, link))
      }
    }
  }

  return Array.from(old.blocks.values(), ({ cid }) => cid)
}
