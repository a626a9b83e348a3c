// Renames a file or directory in a folder's state. Only the map is read: the content need not be on this machine.

import { FilesError } from '../../content/files/errors.ts'
import { limits } from '../../core/limits.ts'
import { FoldersError } from '../errors.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Put } from '../map/put.ts'
import { type Shown, shownIn } from '../map/shown.ts'
import { tagOf } from '../map/tags.ts'
import type { Directory } from '../map/types.ts'

type Names = readonly string[]

/**
 * Returns the writes (`puts`) of a move, to be applied in one change, and how many files they move. Only the versions
 * that are copied to the target are removed from the source, so an edit that arrives in between is not lost. Throws
 * FOLDER_PATH_UNKNOWN, TARGET_EXISTS, OPTION_CONFLICT and NAME_INVALID.
 */
export async function planMove(
  nodes: Nodes,
  top: Directory | undefined,
  { from, to }: { from: Names; to: Names },
): Promise<{ puts: Put[]; files: number }> {
  const source = from.join('/')
  const target = to.join('/')
  const moved = await nodes.shownAt(top, from)
  if (!moved) throw new FoldersError('FOLDER_PATH_UNKNOWN', `there is no '${source}' in the folder now`)

  if (`${target}/`.startsWith(`${source}/`)) {
    const preposition = source === target ? 'onto' : 'into'
    throw new FilesError('OPTION_CONFLICT', `'${source}' cannot be moved ${preposition} itself`)
  }

  const existing = await nodes.shownAt(top, to)
  if (existing) {
    const hint = existing.item.type === 'folder' ? `to move into it, give '${target}/${moved.name}'` : 'delete it first'
    throw new FilesError('TARGET_EXISTS', `'${target}' exists already; ${hint}`)
  }
  await requireParents(nodes, top, to)

  const puts = await putsOfMove(nodes, moved, { from, to })
  return { puts, files: puts.filter(({ item }) => item && item.type !== 'folder').length }
}

/** A deletion and an addition for the moved item, and for everything in it. */
async function putsOfMove(nodes: Nodes, moved: Shown, { from, to }: { from: Names; to: Names }): Promise<Put[]> {
  // `below` is an item's path relative to the moved one.
  const puts: Put[] = []
  const waiting: { below: Names; shown: Shown }[] = [{ below: [], shown: moved }]
  while (waiting.length > 0) {
    const { below, shown } = waiting.pop()!
    // Paths that came from a disk may exceed the limit already, so check only moves that make them deeper.
    if (to.length > from.length) requireDepth(to.length + below.length)

    // A conflict copy that is given another name is an ordinary file.
    const newName = below.at(-1) ?? to.at(-1)
    const staysCopy = shown.isCopy && shown.name === newName
    const copyOfMs = staysCopy ? shown.entries[0]?.atMs : undefined

    // Delete exactly this version at the old path, and add it at the new one without replacing anything.
    const names = [...from, ...below]
    const tag = tagOf(shown)
    puts.push({ names, item: undefined, before: tag })
    puts.push({
      names: [...to, ...below],
      item: shown.item,
      before: null,
      copyOfMs,
      from: { path: names.join('/'), tag },
    })

    if (!shown.below) continue
    const rows = await nodes.rows(shown.below.names)
    for (const child of shownIn(rows)) waiting.push({ below: [...below, child.name], shown: child })
  }

  return puts
}

/** Throws NAME_INVALID. Maps are walked recursively, so a very deep path would stop the folder on every machine. */
export function requireDepth(levels: number, levelsMax: number = limits.pathDepthMax): void {
  if (levels > levelsMax)
    throw new FilesError('NAME_INVALID', `a path in a folder can have at most ${levelsMax} levels, not ${levels}`)
}

/** Throws TARGET_EXISTS if a file is where a parent directory of the path has to be. */
export async function requireParents(nodes: Nodes, top: Directory | undefined, names: Names): Promise<void> {
  let directory = top
  for (const [level, name] of names.slice(0, -1).entries()) {
    const shown = await nodes.shownAt(directory, [name])
    if (!shown) return
    if (shown.item.type !== 'folder')
      throw new FilesError(
        'TARGET_EXISTS',
        `'${names.slice(0, level + 1).join('/')}' is a file already, so it cannot be a parent directory`,
      )
    directory = shown.below
  }
}
