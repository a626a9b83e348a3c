// Plans the deletion of a path and its undoing as puts, so that many paths can share one change. Only the folder's map is read.
import { FilesError } from '../../files/errors.ts'
import { FoldersError } from '../../folders/errors.ts'
import { keyOfDot } from '../../folders/map/entries.ts'
import type { Nodes } from '../../folders/map/nodes.ts'
import type { Put } from '../../folders/map/put.ts'
import { isShown, type Shown, shownIn } from '../../folders/map/shown.ts'
import { tagOf } from '../../folders/map/tags.ts'
import type { Directory, Row, Version } from '../../folders/map/types.ts'
import { requireParents } from '../../folders/move.ts'
import { unknownPath } from './files.ts'

type Names = readonly string[]

/** Removes only the writes that it has seen, so an edit that arrives meanwhile survives. Throws FOLDER_PATH_UNKNOWN. */
export async function planDelete(nodes: Nodes, top: Directory | undefined, path: Names): Promise<Put[]> {
  const first = await nodes.shownAt(top, path)
  if (!first) throw unknownPath(path.join('/'))
  const puts: Put[] = []
  const waiting: [Names, Shown][] = [[path, first]]
  for (let next = waiting.pop(); next; next = waiting.pop()) {
    const [names, shown] = next
    puts.push({ names, item: undefined, before: tagOf(shown) })
    for (const child of shown.below ? shownIn(await nodes.rows(shown.below.names)) : [])
      waiting.push([[...names, child.name], child])
  }
  return puts
}

/**
 * Restores what was deleted at and below a path since a time; default: its last deletion. Nothing is replaced. Throws
 * FOLDER_PATH_UNKNOWN, and TARGET_EXISTS if a name is in use again.
 */
export async function planUndelete(
  nodes: Nodes,
  top: Directory | undefined,
  path: Names,
  givenMs: number | undefined,
): Promise<Put[]> {
  let first: Row | undefined
  for (const [level, name] of path.entries()) first = await nodes.row((level === 0 ? top : first?.below)?.names, name)
  const sinceMs = givenMs ?? Math.max(first?.past[0]?.untilMs ?? 0, first?.below?.latestMs ?? 0)
  await requireParents(nodes, top, path)
  const puts: Put[] = []
  const waiting: [Names, Row][] = first ? [[path, first]] : []
  for (let next = waiting.pop(); next; next = waiting.pop()) {
    const [names, row] = next
    const deleted = lastDeleted(row, sinceMs)
    const below = row.below && row.below.latestMs >= sinceMs ? await nodes.rows(row.below.names) : []
    const hasFile = row.live.some(({ item }) => item.type !== 'folder')
    if (
      deleted.some(({ item }) => item.type !== 'folder') ? isShown(row) : hasFile && deleted.length + below.length > 0
    )
      throw new FilesError('TARGET_EXISTS', `'${names.join('/')}' exists again; rename or delete it first`)
    for (const { item, isCopy, atMs } of deleted)
      puts.push({ names, item, before: null, copyOfMs: isCopy ? atMs : undefined })
    for (const [name, child] of below) waiting.push([[...names, name], child])
  }
  if (puts.length === 0)
    throw new FoldersError('FOLDER_PATH_UNKNOWN', `no deleted version of '${path.join('/')}' is kept`)
  return puts
}

/** The versions that the row's last deletion ended: several if they were in conflict. */
function lastDeleted({ live, past }: Row, sinceMs: number): Version[] {
  const writes = new Set([...live, ...past].map(({ dot }) => keyOfDot(dot)))
  const deleted = past.filter(({ by, untilMs }) => untilMs >= sinceMs && !(by && writes.has(keyOfDot(by))))
  return deleted.filter(({ untilMs }) => untilMs === deleted[0]!.untilMs)
}
