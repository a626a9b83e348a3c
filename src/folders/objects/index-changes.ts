// Turns the differences between two states of a folder into writes to its object index (object-index.ts).
//
// A directory has one `Row` for each name, with the current entries (`live`), the earlier versions (`past`) and the
// contents of a subdirectory (`below`). A *marker* is an empty object whose key ends in a slash. It is either stored,
// or implied by an empty directory.
import type { TableOperation } from '../../core/ports.ts'
import { changedKeys, infoOf, KeyVersions } from '../bucket/key-versions.ts'
import { longNamesIn } from '../map/names.ts'
import type { Directory, Row, State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { deleteKey, keyBytesMax, putKey, putObject } from './index-rows.ts'
import { placeOfKey } from './key-place.ts'
import { keyOfPath, markerName } from './keys.ts'
import { impliedMarker } from './markers.ts'
import { type ObjectInfo, objectIn } from './rows.ts'

/** The operations for the changes in the file tree, and then for those in the S3 versions. */
export async function* indexChanges(
  folder: OpenFolder,
  before: State | undefined,
  now: State,
): AsyncGenerator<TableOperation> {
  const { nodes } = folder.state
  yield* directoryChanges(folder, now.top, { path: [], before: before?.top, now: now.top })

  for await (const [key, hasVersions] of changedKeys(nodes, before?.bucket, now.bucket)) {
    yield hasVersions ? putKey('versioned', key) : deleteKey('versioned', key)

    // Index the current object from its S3 version, so that a version that becomes current again keeps its date.
    const { current } = await KeyVersions.of(nodes, now, key)
    const object = current && (infoOf(current) as ObjectInfo)
    if (object) yield putObject(object)
  }
}

interface ChangedDirectory {
  path: string[]
  before: Directory | undefined
  now: Directory | undefined
}

/** The operations for a directory and all below it. `top` is the top directory of the new state. */
async function* directoryChanges(
  folder: OpenFolder,
  top: Directory | undefined,
  { path, before, now }: ChangedDirectory,
): AsyncGenerator<TableOperation> {
  const { nodes } = folder.state

  for await (const rows of nodes.differences(before?.names, now?.names)) {
    for (const [name, oldRow, newRow] of rows) {
      const names = [...path, name]

      // A stored marker has the same key as an implied one, and either may replace the other. So delete an implied
      // marker before the directory's entries are indexed, and add one after them.
      const oldMarker = impliedMarkerAt(names, oldRow)
      const newMarker = impliedMarkerAt(names, newRow)
      if (oldMarker && !newMarker) yield deleteKey('live', oldMarker.key)
      if (oldRow?.below || newRow?.below) {
        yield* directoryChanges(folder, top, { path: names, before: oldRow?.below, now: newRow?.below })
      }
      if (newMarker) yield putObject(newMarker)

      const key = keyOfPath(names)
      if (key === undefined || key.length > keyBytesMax) continue

      // A key with a long segment can correspond to several paths, so look up the row that the key resolves to.
      const place = longNamesIn(key).length > 0 ? await placeOfKey(nodes, top, key) : undefined
      const currentRow = place ? place.row : newRow

      // Index the current object.
      const object = objectIn(key, currentRow)
      if (object) yield putObject(object)
      else if (oldRow?.live.length) yield deleteKey('live', key)

      // Index whether the key has earlier versions.
      if (currentRow?.past.length) yield putKey('past', key)
      else if (oldRow?.past.length) yield deleteKey('past', key)
    }
  }
}

/** The marker that the directory at the path `names` implies, if it is empty. */
function impliedMarkerAt(names: readonly string[], directory: Row | undefined): ObjectInfo | undefined {
  const row = impliedMarker(directory)
  const key = row && keyOfPath([...names, markerName])
  return key && key.length <= keyBytesMax ? objectIn(key, row) : undefined
}
