// Keeps a scan from sharing a leftover (see leftovers.ts) or its ignored files.
//
// For example, another machine has moved `a` to `b`, and the ignore rule `a/*.log` has become `b/*.log`. A scan here
// then finds `a` and `a/x.log`, and both look like additions by the user.

import { withAncestors } from '../../../map/moved-directories.ts'
import type { Inspected } from '../../fs/inspected.ts'
import { type FileIndex, parentOf } from '../../index/file-index.ts'
import type { Exclusions } from '../../scan/exclusions.ts'
import type { Destinations } from './destinations.ts'

interface FilterDeps {
  index: FileIndex
  exclusions: Exclusions
  destinations: Destinations
}

/** By the path of a directory on this disk, the path that the shared folder now has it at. */
type CurrentPaths = ReadonlyMap<string, string | undefined>

/** The changes that may be shared. `isFromPuller` is true for a directory that the user did not add. */
export async function withoutLeftovers(
  deps: FilterDeps,
  changed: Inspected[],
  isFromPuller: (addition: Inspected) => boolean,
): Promise<Inspected[]> {
  const { destinations } = deps
  // An addition is on the disk, but has no version in the folder.
  const added = changed.filter(({ entry, diskStat }) => diskStat && entry?.tag === undefined)
  if (added.length === 0) return changed

  const pullerDirectories = new Set(added.filter(isFromPuller).map(({ path }) => path))

  // Look up where the folder now has the directories that contain the additions.
  const indexedAncestors = nearestIndexed(
    deps,
    added.map(({ path }) => parentOf(path)),
  )
  const directories = new Set([...pullerDirectories, ...indexedAncestors.values()])
  directories.delete('')
  const currentPaths = await destinations.locate([...directories])

  // Drop the additions that would be ignored at the new path of their directory.
  const isIgnored = (addition: Inspected): boolean => {
    const ancestor = indexedAncestors.get(parentOf(addition.path))!
    return isIgnoredAfterMove(deps, addition, ancestor, currentPaths.get(ancestor))
  }
  const ignored = new Set(added.filter(isIgnored))
  const unignored = changed.filter((inspected) => !ignored.has(inspected))
  if (pullerDirectories.size === 0) return unignored

  const userAdditions = added.filter((inspected) => !pullerDirectories.has(inspected.path) && !ignored.has(inspected))
  return withoutDeparted(unignored, { pullerDirectories, userAdditions, currentPaths })
}

interface Additions {
  pullerDirectories: ReadonlySet<string>
  userAdditions: readonly Inspected[]
  currentPaths: CurrentPaths
}

/** Drops the puller's directories, unless the user has added something to them or the folder still has them. */
function withoutDeparted(
  changed: Inspected[],
  { pullerDirectories, userAdditions, currentPaths }: Additions,
): Inspected[] {
  const filledByUser = withAncestors(userAdditions.map(({ path }) => path))

  return changed.filter(({ path }) => {
    if (!pullerDirectories.has(path)) return true

    const isStillInFolder = currentPaths.get(path) === path
    return filledByUser.has(path) || isStillInFolder
  })
}

/**
 * True if an ancestor of an entry was moved, and the path that the entry would have there is ignored. A rule that
 * names the ancestor may have been updated along with the move.
 */
function isIgnoredAfterMove(
  deps: FilterDeps,
  { path, diskStat }: Inspected,
  ancestor: string,
  movedTo: string | undefined,
): boolean {
  if (movedTo === undefined || movedTo === ancestor) return false

  const pathAfterMove = movedTo + path.slice(ancestor.length)
  return deps.exclusions.ignores(pathAfterMove, diskStat!.kind === 'folder')
}

/** Maps each directory to itself if it is indexed, and otherwise to its nearest indexed ancestor. */
function nearestIndexed(deps: FilterDeps, directories: readonly string[]): Map<string, string> {
  const indexedAncestors = new Map([['', '']])

  for (const path of [...withAncestors(directories)].sort()) {
    const base = deps.index.get(path) ? path : indexedAncestors.get(parentOf(path))!
    indexedAncestors.set(path, base)
  }
  return indexedAncestors
}
