// What has happened, in sentences for people. Pure: changes of folders, pins and what machines did become one list, in which a hundred
// files that a machine changed in a row are one entry.
import type { Happening } from '../../../api/overview.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { timeOf } from '../../../core/units.ts'
import type { Change } from '../../../folders/map/changes.ts'
import type { MachineEvent } from './machine-log.ts'

/** Changes that one machine made one after the other, without a long pause, as one entry each. They come newest first. */
export function inFolder(folder: string, changes: readonly Change[], { isAll = true } = {}): Happening[] {
  const rows: Change[][] = []
  for (const change of changes) {
    const row = rows.at(-1)
    const last = row?.at(-1)
    const isNext = last?.machine === change.machine && last.atMs - change.atMs <= times.activityPauseMs
    if (row && isNext) row.push(change)
    else rows.push([change])
  }
  return rows.map((row, index) => {
    const [{ machine, atMs, path }] = row as [Change]
    const paths = new Set(row.map(({ path }) => path))
    // Of the oldest row there may be more than was read.
    const least = isAll || index < rows.length - 1 ? '' : 'at least '
    const what = paths.size === 1 ? `'${path}'` : `${least}${paths.size} files`
    return {
      at: dateOf(atMs),
      about: 'folder',
      text: `${machine} ${doneTo(row)} ${what} in ${folder}`,
      machine,
      folder,
      ...(paths.size === 1 && { path }),
    }
  })
}

/** One word if all was done alike; who adds a file and goes on writing it has added it. */
function doneTo(row: readonly Change[]): string {
  const kinds = new Set(row.map(({ what }) => what))
  if (kinds.size === 1) return row[0]!.what
  return kinds.has('deleted') ? 'changed' : new Set(row.map(({ path }) => path)).size === 1 ? 'added' : 'changed'
}

type NameOf = (peer: PeerId) => string

/** What is remembered of content that somebody asked to keep: there may be very many. */
export type Kept = Pick<PinInfo, 'cid' | 'label' | 'held'> & { by: PeerId; atMs: number }

/** Undefined for what nobody knows the origin of. */
export function keptOf({ cid, label, by, since, held }: PinInfo): Kept | undefined {
  if (since === undefined || by === undefined) return undefined
  return { cid, label, held, by, atMs: Date.parse(since) }
}

/** What one machine added one after the other, without a long pause, is one entry. */
export function whenKept(all: readonly Kept[], nameOf: NameOf): Happening[] {
  const rows: Kept[][] = []
  for (const kept of all.toSorted((a, b) => b.atMs - a.atMs)) {
    const last = rows.at(-1)?.at(-1)
    if (last?.by === kept.by && last.atMs - kept.atMs <= times.activityPauseMs) rows.at(-1)!.push(kept)
    else rows.push([kept])
  }
  return rows.map((row) => {
    const [{ cid, label, held, by, atMs }] = row as [Kept]
    const machine = nameOf(by)
    const what = label === undefined ? 'content without a name' : `'${label}'`
    const more = row.length > 1 ? ` and ${row.length - 1} more` : ''
    const kept = row.length > 1 ? '' : `, kept on ${held === 1 ? '1 machine' : `${held} machines`}`
    const text = `${machine} added ${what}${more}${kept}`
    return { at: dateOf(atMs), about: 'content', text, machine, peerId: by, ...(row.length === 1 && { cid }) }
  })
}

export function whenRemoved({ cid, label, expires }: PinInfo): Happening | undefined {
  if (expires === undefined) return undefined
  const removedMs = new Date(expires).getTime() - times.trashMs
  const what = label === undefined ? 'content without a name' : `'${label}'`
  return { at: dateOf(removedMs), about: 'content', text: `${what} was removed, and can be restored`, cid }
}

const said: Record<MachineEvent['what'], string> = {
  joined: 'joined the cluster',
  left: 'has left the cluster',
  away: 'is away',
  back: 'is back',
}

export function ofMachine({ peer, atMs, what }: MachineEvent, nameOf: NameOf): Happening {
  const machine = nameOf(peer)
  return { at: dateOf(atMs), about: 'machine', text: `${machine} ${said[what]}`, machine, peerId: peer }
}

/** Clocks of other machines may say anything. */
function dateOf(atMs: number): string {
  return timeOf(Math.max(atMs, 0))
}
