// Moves stranded entries (see stranded.ts) to where their file or directory was renamed. A `Stranded` with a `base`,
// the version that was edited, is a file. One without is a directory.
import { posix } from 'node:path'
import type { DirectoriesDeps } from './directories.ts'
import { isDiscarded, isIntoTrash, isToBackup } from './discarded-paths.ts'
import { type Author, editState } from './edits.ts'
import { isAmong, isSameContent } from './entries.ts'
import { MoveEdits, unignoredIn } from './move-edits.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { destinationsOf, type Stranded } from './renames.ts'
import { isShown } from './shown.ts'
import type { Directory, Row, State } from './types.ts'

/**
 * The state with stranded entries moved to their new names. If the content at a new name has changed too, the two
 * contents become a conflict.
 */
export async function followRenames(
  deps: DirectoriesDeps,
  state: State,
  stranded: readonly Stranded[],
  mover: () => Author,
): Promise<State> {
  // Move files first, since a file's own rename may lead into a directory that has to be moved too.
  const { files = [], directories = [] } = Object.groupBy(stranded, ({ base }) => (base ? 'files' : 'directories'))
  const withFilesMoved = await moveToDestinations(deps, state, files, mover)
  return await moveToDestinations(deps, withFilesMoved, directories, mover)
}

/** Finds where each stranded file or directory has gone, and moves the entries at its old path there. */
async function moveToDestinations(
  deps: DirectoriesDeps,
  state: State,
  stranded: readonly Stranded[],
  mover: () => Author,
): Promise<State> {
  if (stranded.length === 0) return state

  const { nodes } = deps
  const rows = await rowsAt(nodes, state.top, new Set(stranded.map(({ path }) => path)))
  const stillThere = stranded.filter((each) => isStillThere(each, rows.get(each.path)))
  const remaining = await withoutUnrelated(nodes, state.top, stillThere)

  const sources = new Set(remaining.map(({ path }) => path))
  const unignored = unignoredIn(deps, state)
  const moves = new MoveEdits()

  // A directory's own rename takes precedence over the rename of an ancestor.
  const destinations = await destinationsOf(nodes, state.top, remaining)
  const deepestFirst = [...destinations].sort(([a], [b]) => b.path.length - a.path.length)
  for (const [source, destination] of deepestFirst) {
    const { path, base, entries } = source
    const { path: to, found: renamed } = destination

    if (!mayFollow(source, to, sources)) continue

    const { live, below } = rows.get(path)!
    if (base) {
      // The edit replaces the renamed file if that still has the old content. Otherwise the two become a conflict.
      const files = live.filter((entry) => entry.item.type !== 'folder' && isAmong(entries ?? live, entry))
      const replaced = isSameContent(renamed.item, base.item) ? renamed : undefined
      moves.add(path, to, files, replaced)
    } else if (renamed.item.type === 'folder') {
      for await (const [subpath, row] of shownBelow(nodes, below)) {
        moves.add(path + subpath, to + subpath, await unignored(to + subpath, row.live))
      }
    }
  }

  if (moves.edits.length === 0) return state
  const edited = await editState(deps, state, moves.edits, { ...mover(), isMover: true })
  return edited.state
}

/** `sources`: the paths of all stranded files or directories. */
function mayFollow({ path, base }: Stranded, to: string, sources: ReadonlySet<string>): boolean {
  // Skip a target that is itself stranded or is inside the source. Two machines could otherwise move entries between
  // the two paths for ever.
  if (sources.has(to) || to.startsWith(`${path}/`)) return false
  // Do not follow a move to the trash. To the user it is a deletion, and a concurrent edit wins over a deletion.
  if (isIntoTrash(path, to)) return false
  // Nor follow a file to a backup name such as `a~`. That move is only part of saving the file.
  if (base && isToBackup(path, to)) return false

  return true
}

/** True if the row at a stranded path still has something to move. */
function isStillThere({ base, entries }: Stranded, row: Row | undefined): boolean {
  if (!row || !isShown(row)) return false

  // A stranded directory has no entry of its own any more. It is shown only because of the files below it.
  const isDirectory = !base
  if (isDirectory) return row.live.length === 0

  return row.live.some((entry) => isAmong(entries ?? row.live, entry))
}

/**
 * Some programs save `a` by renaming it to `a~` and writing a new `a`. The new file counts as an edit of the old one,
 * and `Stranded.backup` is that rename. But if the old file went to another directory under its own name, as in a swap,
 * it was no backup, and the new file is unrelated to it. This drops those cases.
 */
async function withoutUnrelated(
  nodes: Nodes,
  top: Directory | undefined,
  all: readonly Stranded[],
): Promise<Stranded[]> {
  const related = new Set(all)
  const backups = all.flatMap((stranded) =>
    stranded.backup ? [{ ...stranded.backup, path: stranded.path, stranded }] : [],
  )

  const destinations = await destinationsOf(nodes, top, backups)
  for (const [backup, destination] of destinations) {
    const keepsName = posix.basename(backup.path) === posix.basename(destination.path)
    if (keepsName && !isDiscarded(backup.path, destination.path)) related.delete(backup.stranded)
  }
  return [...related]
}

/** The rows with live entries at any depth below a directory, each with a relative path such as `/sub/name`. */
export async function* shownBelow(
  nodes: Nodes,
  directory: Directory | undefined,
  pathPrefix = '',
): AsyncGenerator<[string, Row]> {
  const root = directory?.items ? directory.names : undefined
  for await (const rows of nodes.groups(root)) {
    for (const [name, row] of rows) {
      if (row.live.length > 0) yield [`${pathPrefix}/${name}`, row]
      yield* shownBelow(nodes, row.below, `${pathPrefix}/${name}`)
    }
  }
}
