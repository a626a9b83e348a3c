// Tells a partial disk where its selected paths were renamed to, and stores the selection that follows them.
import type { CID } from 'multiformats/cid'
import type { BlockReader, Table } from '../../core/ports.ts'
import { FoldersError } from '../errors.ts'
import { hasSeen } from '../map/entries.ts'
import { rowsAt } from '../map/paths.ts'
import { departureOf, destinationsOf } from '../map/renames.ts'
import { isShown } from '../map/shown.ts'
import { type OpenFolderOptions, sameLocalOptions } from '../registry/open-options.ts'
import { openRows, putOpenRow } from '../registry/open-rows.ts'
import { readState, type SharedState } from '../state/state.ts'
import type { SelectionKeeper } from '../types.ts'

/** `keep` also changes `options.only`. */
export function selectionKeeper(
  { table, store }: { table: Table; store: BlockReader },
  shared: SharedState,
  options: OpenFolderOptions,
): SelectionKeeper {
  return {
    renamed: (paths, since) => renamedSinceWritten(store, shared, paths, since),
    async keep(only) {
      const row = openRows(table).find(({ name }) => name === options.name)
      if (row?.writer !== options.writer || !sameLocalOptions(row, options))
        throw new FoldersError('FOLDER_PAUSED', 'the folder is being opened with other options')
      await table.write([putOpenRow({ ...row, only })])
      options.only = only
    },
  }
}

/** Each rename counts once, so a path that the user deselects afterwards stays deselected. */
async function renamedSinceWritten(
  store: BlockReader,
  { nodes, state, roots, cid }: SharedState,
  paths: readonly string[],
  since: CID | undefined = roots.done,
): Promise<string[]> {
  if (!since || since.equals(cid)) return []
  const written = await readState(store, since).catch(() => undefined)
  if (!written) return []
  const rows = await rowsAt(nodes, state.top, new Set(paths.flatMap(prefixesOf)))
  const departures = [...rows].flatMap(([path, row]) =>
    row.past
      // A file that is there again was only renamed to a backup.
      .filter(({ item, by }) => by && !hasSeen(written.vector, by) && (item.type === 'folder' || !isShown(row)))
      .flatMap((version) => departureOf(row, version) ?? [])
      .map((departure) => ({ path, ...departure })),
  )
  const moved = Map.groupBy(await destinationsOf(nodes, state.top, departures), ([{ path }]) => path)
  return paths.flatMap((path) => {
    const nearest = prefixesOf(path).findLast((prefix) => moved.has(prefix))
    return nearest === undefined ? [] : moved.get(nearest)!.map(([, to]) => to.path + path.slice(nearest.length))
  })
}

function prefixesOf(path: string): string[] {
  return path.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'))
}
