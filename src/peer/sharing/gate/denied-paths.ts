// Keeps denied directories out of the local files that go to other people, as a snapshot or by `send`. Such a directory
// has other CIDs once it changes, so only its place shows it: its path on the disk, or in a shared folder.
import { relative, sep } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { followMovesIn } from '../../ground/folders/denied-moves.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { contentDenied } from '../../node/deny/guard.ts'
import { type Place, pathsOfPlace, placeOnDisk } from '../../node/deny/places.ts'
import type { Outgoing } from './outgoing.ts'

interface DeniedPathsDeps {
  reading: Pick<Reading, 'run' | 'takedowns'>
  folders: () => AllFolders | undefined
}

/** Throws CONTENT_DENIED if the path itself is denied. */
export async function withoutDenied(deps: DeniedPathsDeps, outgoing: Outgoing, options: Abortable): Promise<Outgoing> {
  const isDenied = await denialBelow(deps, outgoing.path, options)
  if (isDenied?.(outgoing.path)) throw contentDenied()

  const included = new Set([outgoing.path])

  return {
    ...outgoing,
    isLeftOut(path, isFolder) {
      if (outgoing.isLeftOut(path, isFolder) || (isFolder && isDenied?.(path))) return true
      if (isFolder) included.add(path)
      return false
    },
    async requireStillAllowed(options) {
      const isDeniedNow = await denialBelow(deps, outgoing.path, options)
      if (isDeniedNow && included.values().some(isDeniedNow)) throw contentDenied()
    },
  }
}

/** The test for the absolute paths at and below `top`. Undefined if there are no rules. */
async function denialBelow(
  { reading, folders }: DeniedPathsDeps,
  top: string,
  options: Abortable,
): Promise<((path: string) => boolean) | undefined> {
  const takedowns = await reading.takedowns(options)
  if (!takedowns || takedowns.rules.isEmpty) return undefined

  const overlapping = (folders()?.all() ?? []).filter(
    ({ options: { path } }) => path !== undefined && (isWithin(path, top) || isWithin(top, path)),
  )
  for (const folder of overlapping) await followMovesIn(reading, takedowns, folder, options)

  const placesOf = (path: string): Place[] => [
    placeOnDisk(path),
    ...overlapping
      .filter(({ options }) => isWithin(path, options.path!))
      .map(({ options, ids }) => ({
        source: options.name,
        folderIds: ids,
        names: relative(options.path!, path).split(sep),
      })),
  ]
  return (path) =>
    placesOf(path)
      .flatMap(pathsOfPlace)
      .some((place) => takedowns.rules.deniesPath(place))
}
