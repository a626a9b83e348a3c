// Finds where a folder's map stores an S3 key. A key segment that is too long for an ordinary file name is stored
// escaped if S3 created it, and verbatim if it came from a disk, so a key may have several possible paths.
import { isName, longNamesIn } from '../map/names.ts'
import type { Nodes } from '../map/nodes.ts'
import { storedLongNames } from '../map/paths.ts'
import type { Directory } from '../map/types.ts'
import { pathOfKey } from './keys.ts'
import { objectIn, type Place, placeAt } from './rows.ts'

/** A valid key fits at most three long segments. The limit bounds the search for a request with an overlong key. */
const longSegmentsMax = 3

/**
 * Locates a key in the map. If several of its possible paths have the object, the escaped one wins. Writing to the
 * returned path never adds a long name to the map.
 */
export async function placeOfKey(nodes: Nodes, top: Directory | undefined, key: string): Promise<Place> {
  const longNames = longNamesIn(key).filter(isName).slice(0, longSegmentsMax)

  // Each long segment may be stored either way, so try every subset of them as the verbatim ones.
  const subsets: string[][] = [[]]
  for (const name of longNames) subsets.push(...subsets.map((subset) => [...subset, name]))

  const places: Place[] = []
  for (const unescaped of subsets) {
    const names = pathOfKey(key, unescaped)
    if (unescaped.length > 0) {
      const stored = await storedLongNames(nodes, top, [names.join('/')])
      if (!new Set(unescaped).isSubsetOf(stored)) continue
    }
    places.push(await placeAt(nodes, top, names))
  }

  if (places.length === 1) return places[0]!

  const withObject = places.find(({ row }) => objectIn(key, row))
  const withRow = places.find(({ row }) => row)
  return withObject ?? withRow ?? places.at(-1)!
}
