// The content that a folder's map leads to: of all files and links that are there, and of all versions. Only what one state has and an
// earlier one had not is read.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Breaks } from '../../base/breaks.ts'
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

/** Every file and link below a directory, with its earlier versions. */
export async function* versionsIn(
  nodes: Nodes,
  directory: Directory | undefined,
  breaks: Breaks,
  options: Abortable,
  above = '',
): AsyncGenerator<{ cid: CID; path: string; sizeBytes: number; atMs: number; isCurrent: boolean }> {
  for await (const rows of nodes.groups(directory?.names))
    for (const [name, { live, past, below }] of rows) {
      await breaks.due(options)
      for (const [at, { item, atMs }] of [...live, ...past].entries())
        if (item.type !== 'folder')
          yield { cid: item.cid, path: above + name, sizeBytes: item.sizeBytes, atMs, isCurrent: at < live.length }
      if (below) yield* versionsIn(nodes, below, breaks, options, `${above}${name}/`)
    }
}
