// Applies the changes of a mount to a folder. Each replaces only the version that the mount has seen, so that any other becomes a conflict.
import { CID } from 'multiformats/cid'
import { fileTimeOf } from '../../folders/map/dates.ts'
import type { Put } from '../../folders/map/put.ts'
import { markerName } from '../../folders/objects/keys.ts'
import { isMarker } from '../../folders/objects/markers.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import type { Item } from '../../folders/types.ts'
import type { Change } from '../../mount/protocol.ts'

/** Returns the tags of what is at the paths now. */
export async function commitChanges(
  { state }: OpenFolder,
  changes: readonly Change[],
  signal: AbortSignal,
): Promise<(string | null)[]> {
  const puts = changes.map(
    ({ path, before, now, from }): Put => ({
      names: path.split('/'),
      item: now && itemOf(now),
      copyOfMs: now?.copyOfMs,
      before,
      from,
    }),
  )
  // A mount does not show the S3 marker of a directory, which would bring that back.
  const ended = changes.filter(({ before, now }) => before !== null && now?.type !== 'folder')
  const markers = ended.map(({ path }) => `${path}/${markerName}`)
  for (const [path, { item }] of await state.nodes.shownAtAll(state.state.top, markers))
    if (isMarker(path, item)) puts.push({ names: path.split('/'), item: undefined })
  const tags = await state.put(puts, { signal, isExact: true })
  return changes.map((_, at) => tags[at] ?? null)
}

function itemOf({ type, mode, mtimeMs, stored }: NonNullable<Change['now']>): Item {
  if (type === 'folder') return { type, mode: mode & 0o777 }
  const content = { ...stored!, cid: CID.parse(stored!.cid) }
  return type === 'link' ? { type, ...content } : { type, ...content, mode: mode & 0o777, mtimeMs: fileTimeOf(mtimeMs) }
}
