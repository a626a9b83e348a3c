// Turns the changed paths of a mount (see `Place` in inode.ts) into one atomic change of the folder, called a commit
// here. Only their net effect counts, so an editor's temporary files and renames leave no trace. Pure.
import type { Content, Inode, Place } from './inode.ts'
import type { Attributes, Change, Stored } from './protocol.ts'

/** A copy of a `Place`'s state from the start of a batch. Programs may change the original during the commit. */
export interface BatchEntry extends Pick<Place, 'path' | 'before' | 'changes' | 'inode'> {
  place: Place
  now: (Attributes & Pick<Inode, 'copyOfMs'>) | undefined
  origin: Inode['origin']
  content: Content | undefined
  stored: Stored | undefined
  /** Set if the entry stays on this machine as a local file: `due` until that file is written. */
  local?: 'due' | 'written' | undefined
  /** The entry was a local file until now, so it must not replace the folder's entry at that path. */
  isBeside?: true | undefined
}

export const isReady = ({ changes, inode }: Place): boolean =>
  changes > 0 && (!inode || (inode.closed !== undefined && !inode.failed))
export const lacksContent = ({ now, stored, local }: BatchEntry): boolean =>
  local ? local === 'due' : now !== undefined && now.type !== 'folder' && !stored

export function take(place: Place): BatchEntry {
  const { path, before, changes, inode } = place
  const now = inode && { type: inode.type, mode: inode.mode, mtimeMs: inode.mtimeMs, copyOfMs: inode.copyOfMs }
  const content = inode?.closed
  return { place, path, before, changes, inode, now, origin: inode?.origin, content, stored: content?.stored }
}

/**
 * Omits the entries whose content could not be stored. If such a file was renamed, the deletion of its old path is
 * omitted too, so that the folder never lacks the file.
 */
export function committable(batch: readonly BatchEntry[]): BatchEntry[] {
  const kept = new Set(batch.filter(lacksContent).map(({ origin }) => origin?.path))
  return batch.filter((one) => !lacksContent(one) && (one.now !== undefined || !kept.has(one.path)))
}

export function changesOf(batch: readonly BatchEntry[]): Change[] {
  const deleted = new Map(batch.filter(({ now }) => !now).map(({ path, before }) => [path, before]))
  const tags = new Map(batch.map(({ path, before }) => [path, before]))
  const movedDirectories = new Map<string, string>()
  for (const { path, now, origin } of batch)
    if (now?.type === 'folder' && origin && origin.path !== path && tags.get(origin.path) === origin.tag)
      movedDirectories.set(path, origin.path)
  const vacated = new Set(movedDirectories.values())
  return batch.map(({ path, before, now, stored, origin, isBeside }) => {
    // A file that is renamed over another continues the history of the replaced file, so it is not a move.
    const isMoved = origin && before === null && deleted.get(origin.path) === origin.tag && origin.cid === stored?.cid
    const from = isMoved || movedDirectories.has(path) ? origin : undefined
    const isDistinct = now?.type === 'folder' && before !== null && (movedDirectories.has(path) || vacated.has(path))
    return { path, before, now: now && { ...now, stored }, from, isDistinct, isBeside }
  })
}
