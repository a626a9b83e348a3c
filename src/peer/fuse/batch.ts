// Turns the changed paths of a mount (see `Place` in inode.ts) into one atomic change of the folder, called a commit
// here. Only their net effect counts, so an editor's temporary files and renames leave no trace. Pure.
import { isDiscarded } from '../../folders/map/renames.ts'
import type { Content, Inode, Place } from './inode.ts'
import { parentOf } from './paths.ts'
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
  const byPath = new Map(batch.map((one) => [one.path, one]))
  const renamed = batch.filter(
    ({ path, origin }) => origin && origin.path !== path && byPath.get(origin.path)?.before === origin.tag,
  )
  /** The new path of each moved directory, by its old path. */
  const targets = new Map<string, string>()
  for (const { path, now, origin } of renamed) if (now?.type === 'folder') targets.set(origin!.path, path)
  /** True if the path's former entry has left with its directory, and another directory has replaced that one. */
  const isVacated = ({ path, origin }: BatchEntry): boolean => {
    const parent = parentOf(path)
    const to = targets.get(parentOf(path))
    if (to === undefined || isDiscarded(parent, to) || origin?.path === path) return false
    return byPath.get(parent)?.now?.type === 'folder'
  }
  const isMove = ({ path, before, now, origin, stored }: BatchEntry): boolean => {
    if (now?.type === 'folder') return true
    const source = byPath.get(origin!.path)!
    if (source.now && !isVacated(source)) return false
    // A file that is renamed by itself over another continues the history of the replaced file, so it is not a move.
    return targets.get(parentOf(source.path)) === parentOf(path) || (before === null && origin!.cid === stored?.cid)
  }
  const moved = new Set(renamed.filter(isMove))
  return batch.map((one) => {
    const { path, before, now, stored, origin, isBeside } = one
    const from = moved.has(one) ? origin : undefined
    const isOther = now?.type === 'folder' ? moved.has(one) || targets.has(path) : isVacated(one) && !targets.has(path)
    return { path, before, now: now && { ...now, stored }, from, isDistinct: before !== null && isOther, isBeside }
  })
}
