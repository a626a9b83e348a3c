// Updates a folder's selection (the paths that this machine synchronizes) after renames: finds the new names of
// selected paths, and stores the new selection.
import type { CID } from 'multiformats/cid'
import type { BlockReader, Table } from '../../core/ports.ts'
import { FoldersError } from '../errors.ts'
import { hasSeen } from '../map/entries.ts'
import { rowsAt } from '../map/paths.ts'
import { type Departure, departureOf, destinationsOf } from '../map/renames.ts'
import { isShown } from '../map/shown.ts'
import type { Row, Vector } from '../map/types.ts'
import { type OpenFolderOptions, sameLocalOptions } from '../registry/open-options.ts'
import { openRows, putOpenRow } from '../registry/open-rows.ts'
import { readState, type SharedState } from '../state/state.ts'
import type { SelectionKeeper } from '../types.ts'
import { formsOf } from './selection.ts'

/** The returned keeper's `keep` stores the new selection and also assigns it to `options.only`. */
export function selectionKeeper(
  { table, store }: { table: Table; store: BlockReader },
  shared: SharedState,
  options: OpenFolderOptions,
): SelectionKeeper {
  return {
    renamed: (paths, since) => renamedSince(store, shared, paths, since),
    async keep(only) {
      // Only the open instance of the folder may change its stored options.
      const row = openRows(table).find(({ name }) => name === options.name)
      if (row?.writer !== options.writer || !sameLocalOptions(row, options))
        throw new FoldersError(
          'FOLDER_PAUSED',
          'the selected paths were not saved, because the folder is being reopened with other options',
        )

      await table.write([putOpenRow({ ...row, only })])
      options.only = only
    },
  }
}

/**
 * The new paths of the selected paths that were renamed after the state `since`. By default that is the last state that
 * was fully applied to the disk. Earlier renames are not reported again, so a deselected path stays deselected.
 */
async function renamedSince(
  store: BlockReader,
  { nodes, state, roots, cid }: SharedState,
  selected: readonly string[],
  since: CID | undefined = roots.lastApplied,
): Promise<string[]> {
  if (!since || since.equals(cid)) return []

  // Garbage collection may have deleted that state, and renames cannot be traced without it.
  const earlierState = await readState(store, since).catch(() => undefined)
  if (!earlierState) return []

  // Find which of the paths, or of the directories above them, have been renamed or deleted since then.
  const paths = selected.flatMap(spellingsOf)
  const rows = await rowsAt(nodes, state.top, new Set(paths.flatMap(prefixesOf)))
  const departures = [...rows].flatMap(([path, row]) => unseenDepartures(path, row, earlierState.vector))

  // Find where they are now. Deleted ones have no destination.
  const destinations = await destinationsOf(nodes, state.top, departures)
  const newPathsByOldPath = new Map<string, string[]>()
  for (const [from, to] of destinations) {
    const earlier = newPathsByOldPath.get(from.path) ?? []
    newPathsByOldPath.set(from.path, [...earlier, to.path])
  }

  return oneSpellingEach(paths.flatMap((path) => pathsAfterRenames(path, newPathsByOldPath)))
}

/**
 * A path follows its own rename, or else that of its nearest renamed ancestor: if `a` has become `b`, then `a/x` is now
 * `b/x`. The result is empty if neither was renamed.
 */
function pathsAfterRenames(path: string, newPathsByOldPath: ReadonlyMap<string, string[]>): string[] {
  const renamedPrefix = prefixesOf(path).findLast((prefix) => newPathsByOldPath.has(prefix))
  if (renamedPrefix === undefined) return []

  const rest = path.slice(renamedPrefix.length)
  return newPathsByOldPath.get(renamedPrefix)!.map((newPrefix) => newPrefix + rest)
}

function oneSpellingEach(paths: readonly string[]): string[] {
  const spellings = Map.groupBy(paths, (path) => path.normalize())
  return Array.from(spellings.values(), ([first]) => first!)
}

/** The renames and deletions of a path that an earlier state, whose vector is `seen`, does not include. */
function unseenDepartures(path: string, row: Row, seen: Vector): Departure[] {
  const departures: Departure[] = []
  for (const version of row.past) {
    const endingWrite = version.by
    if (!endingWrite || hasSeen(seen, endingWrite)) continue

    // If a file exists at the old path again, the rename only made a backup and is not followed.
    if (version.item.type !== 'folder' && isShown(row)) continue

    const departure = departureOf(row, version)
    if (departure) departures.push({ path, ...departure })
  }
  return departures
}

/** The most Unicode spellings of a path that are tried. Each name with an accent doubles their number. */
const spellingsMax = 16

/** The ways to write a path in Unicode: `é` may be one code point or two, and each name may use either form. */
function spellingsOf(path: string): string[] {
  const [firstForms, ...laterForms] = path.split('/').map(formsOf)

  let spellings = firstForms!
  for (const forms of laterForms) {
    const extended = spellings.flatMap((above) => forms.map((name) => `${above}/${name}`))
    spellings = extended.slice(0, spellingsMax)
  }

  // The limit may have cut off the spellings in which all names have the same form, so always include those.
  return [...new Set([...formsOf(path), ...spellings])]
}

function prefixesOf(path: string): string[] {
  return path.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'))
}
