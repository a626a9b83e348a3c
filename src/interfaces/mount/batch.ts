// Turns the changed places of a mount into one change of the folder. Only their net effect counts, so temporary files and the renames
// of a save leave no trace. Pure.
import type { Content, Inode, Place } from './inode.ts'
import type { Attributes, Change, Stored } from './protocol.ts'

/** A place as it was when the batch began. Programs go on changing the place and its inode. */
export interface Taken extends Pick<Place, 'path' | 'before' | 'changes' | 'inode'> {
  place: Place
  now: (Attributes & Pick<Inode, 'copyOfMs'>) | undefined
  origin: Inode['origin']
  content: Content | undefined
  stored: Stored | undefined
  /** Set if it stays on this machine. */
  local?: 'due' | 'written' | undefined
  /** It was a local file until now. */
  isBeside?: true | undefined
}

export const isReady = ({ changes, inode }: Place): boolean =>
  changes > 0 && (!inode || (inode.closed !== undefined && !inode.failed))
export const lacksContent = ({ now, stored, local }: Taken): boolean =>
  local ? local === 'due' : now !== undefined && now.type !== 'folder' && !stored

export function take(place: Place): Taken {
  const { path, before, changes, inode } = place
  const now = inode && { type: inode.type, mode: inode.mode, mtimeMs: inode.mtimeMs, copyOfMs: inode.copyOfMs }
  const content = inode?.closed
  return { place, path, before, changes, inode, now, origin: inode?.origin, content, stored: content?.stored }
}

/** Leaves out what could not be stored. Such a file also keeps its former name for now, so that the folder never lacks it. */
export function committable(batch: readonly Taken[]): Taken[] {
  const kept = new Set(batch.filter(lacksContent).map(({ origin }) => origin?.path))
  return batch.filter((one) => !lacksContent(one) && (one.now !== undefined || !kept.has(one.path)))
}

export function changesOf(batch: readonly Taken[]): Change[] {
  const deleted = new Map(batch.filter(({ now }) => !now).map(({ path, before }) => [path, before]))
  return batch.map(({ path, before, now, stored, origin, isBeside }) => {
    // A file that replaces another continues the history of that one.
    const isMoved = origin && before === null && deleted.get(origin.path) === origin.tag && origin.cid === stored?.cid
    return { path, before, now: now && { ...now, stored }, from: isMoved ? origin : undefined, isBeside }
  })
}
