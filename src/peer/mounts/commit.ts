// Applies the changes of a mount to a folder. A change replaces only the version that the mount has seen, so a
// concurrent edit from elsewhere results in a conflict copy instead of being lost.
// A change has the *tag* (the ID) of that version as `before`, and the new state of the path as `now`. Its fields
// The fields that describe renames, replacements and conflict copies are passed on to the folder's `Put`.
import { CID } from 'multiformats/cid'
import { conflictName } from '../../folders/map/conflict-names.ts'
import { fileTimeOf } from '../../folders/map/dates.ts'
import { isSameContent, machineOf } from '../../folders/map/entries.ts'
import type { Put } from '../../folders/map/put.ts'
import { markerName } from '../../folders/objects/keys.ts'
import { isMarker } from '../../folders/objects/markers.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Item } from '../../folders/types.ts'
import type { Change } from '../fuse/protocol.ts'

/** Returns each change's new version tag, or null if its path was deleted or it was saved as a conflict copy. */
export async function commitChanges(
  { state, options }: OpenFolder,
  changes: readonly Change[],
  signal: AbortSignal,
  nowMs = 0,
): Promise<(string | null)[]> {
  const currentItemsAt = (paths: string[]) => state.nodes.shownAtAll(state.state.top, paths)

  // A file that was kept only on this machine (`isBeside`) has hidden whatever the folder has at its path. The user has
  // never seen that item, so it must not be replaced.
  const hiddenPaths = changes.filter(({ isBeside }) => isBeside).map(({ path }) => path)
  const hiddenItems = await currentItemsAt(hiddenPaths)
  const puts = changes.map((change) => putOf(change, hiddenItems.get(change.path)?.item, { options, nowMs }))

  // Delete a removed directory's S3 marker (the object `dir/`) too. A mount does not show the marker, and leaving it
  // would keep the directory in the folder.
  const markerDeletions: Put[] = []
  for (const [path, { item }] of await currentItemsAt(possibleMarkerPaths(changes))) {
    if (isMarker(path, item)) markerDeletions.push({ names: path.split('/'), item: undefined })
  }

  // With `isExact`, each put replaces only the version in its `before`, even if this machine has written a later one.
  const tags = await state.put([...puts, ...markerDeletions], { signal, isExact: true })

  return changes.map((change, at) => newTagOf(change, puts[at]!, tags[at]))
}

/** The tag of the version that a change has left at its own path, or null if it has left none there. */
function newTagOf(change: Change, put: Put, writtenTag: string | undefined): string | null {
  const isConflictCopy = put.names.join('/') !== change.path
  if (isConflictCopy || !writtenTag) return null
  return writtenTag
}

/** A path that is deleted, or is now a file or link, may have been a directory. Returns the marker path for each. */
function possibleMarkerPaths(changes: readonly Change[]): string[] {
  const removals = changes.filter(({ before, now }) => before !== null && now?.type !== 'folder')
  return removals.map(({ path }) => `${path}/${markerName}`)
}

/** `hidden` is the folder's item that the changed file has hidden, if there is one. */
function putOf(
  { path, before, now, from, isDistinct, isRecreated, isBeside }: Change,
  hidden: Item | undefined,
  { options, nowMs }: { options: OpenFolder['options']; nowMs: number },
): Put {
  const names = path.split('/')
  const item = now && itemOf(now)
  const isConflict = item && hidden && !isSameContent(hidden, item)
  if (!isConflict) {
    // `null` says that the change replaces no version.
    const replacedTag = isBeside ? null : before
    return { names, item, copyOfMs: now?.copyOfMs, before: replacedTag, from, isDistinct, isRecreated }
  }

  // Keep both: the change goes beside the hidden item, under the name of a conflict copy.
  const copyOfMs = Math.round(nowMs)
  const copyName = conflictName(names.at(-1)!, machineOf(options), copyOfMs)
  return { names: names.with(-1, copyName), item, copyOfMs, before: null }
}

function itemOf({ type, mode, mtimeMs, stored }: NonNullable<Change['now']>): Item {
  if (type === 'folder') return { type, mode: mode & 0o777 }

  const content = { ...stored!, cid: CID.parse(stored!.cid) }
  if (type === 'link') return { type, ...content }
  return { type, ...content, mode: mode & 0o777, mtimeMs: fileTimeOf(mtimeMs) }
}
