// Applies the changes of a mount to a folder. A change replaces only the version that the mount has seen, so a
// concurrent edit from elsewhere results in a conflict copy instead of being lost.
// A change has the *tag* (the ID) of that version as `before`, and the new state of the path as `now`. Its fields
// `from`, `isDistinct` and `copyOfMs` describe renames and conflict copies, and are passed on to the folder's `Put`.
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
  // A change has `isBeside` if its file was kept only on this machine until now. The mount has then never shown what
  // the folder has at that path, so look that up in order not to replace it.
  const besidePaths = changes.filter(({ isBeside }) => isBeside).map(({ path }) => path)
  const unseenItems = await state.nodes.shownAtAll(state.state.top, besidePaths)
  const puts = changes.map((change) => putOf(change, unseenItems.get(change.path)?.item, { options, nowMs }))

  // Delete a removed directory's S3 marker (the object `dir/`) too. A mount does not show the marker, and leaving it
  // would keep the directory in the folder.
  const markerCandidates = await state.nodes.shownAtAll(state.state.top, possibleMarkerPaths(changes))
  for (const [path, { item }] of markerCandidates) {
    if (isMarker(path, item)) puts.push({ names: path.split('/'), item: undefined })
  }

  // With `isExact`, each put replaces only the version in its `before`, even if this machine has written a later one.
  const tags = await state.put(puts, { signal, isExact: true })

  // The first entries of `puts` and `tags` correspond to `changes`. Those for markers follow them.
  return changes.map(({ path }, at) => {
    const isConflictCopy = puts[at]!.names.join('/') !== path
    if (isConflictCopy) return null
    return tags[at] || null
  })
}

/** A path that is deleted, or is now a file or link, may have been a directory. Returns the marker path for each. */
function possibleMarkerPaths(changes: readonly Change[]): string[] {
  const removals = changes.filter(({ before, now }) => before !== null && now?.type !== 'folder')
  return removals.map(({ path }) => `${path}/${markerName}`)
}

/** `unseen` is the folder's item at the same path. It is looked up only for a change with `isBeside`. */
function putOf(
  { path, before, now, from, isDistinct, isBeside }: Change,
  unseen: Item | undefined,
  { options, nowMs }: { options: OpenFolder['options']; nowMs: number },
): Put {
  const names = path.split('/')
  const item = now && itemOf(now)
  const isConflict = item && unseen && !isSameContent(unseen, item)
  if (!isConflict) {
    // `null` says that the change replaces no version.
    const replacedTag = isBeside ? null : before
    return { names, item, copyOfMs: now?.copyOfMs, before: replacedTag, from, isDistinct }
  }

  // Keep both: the change goes beside the unseen item, under the name of a conflict copy.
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
