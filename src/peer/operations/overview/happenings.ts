// Builds the entries of the activity list from folder changes, pins and machine events. Changes by one machine in quick
// succession, such as a hundred added files, become a single entry. These are pure functions.
import type { Happening } from '../../../api/overview.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { timeOf } from '../../../core/units.ts'
import type { Change } from '../../../folders/map/changes.ts'
import { operationTimes } from '../../ground/limits.ts'
import type { MachineEvent } from './machine-log.ts'

/** Makes one entry for each run of changes by one machine without a long pause. `changes` must be newest first. */
export function inFolder(folder: string, changes: readonly Change[], { isAll = true } = {}): Happening[] {
  const runs = runsOf(changes, ({ machine }) => machine)

  return runs.map((run, index) => {
    const [{ machine, atMs, path }] = run as [Change]
    const paths = new Set(run.map(({ path }) => path))

    // The oldest run may have more changes than were read.
    const mayHaveMore = !isAll && index === runs.length - 1
    const count = mayHaveMore ? `at least ${paths.size}` : paths.size
    const what = paths.size === 1 ? `'${path}'` : `${count} files`

    return {
      at: dateOf(atMs),
      about: 'folder',
      text: `${machine} ${verbFor(run, paths)} ${what} in ${folder}`,
      machine,
      folder,
      ...(paths.size === 1 && { path }),
    }
  })
}

/** Splits events, newest first, wherever their author changes or there is a long pause. */
function runsOf<T extends { atMs: number }>(events: readonly T[], authorOf: (event: T) => string): T[][] {
  const continues = (last: T, event: T): boolean =>
    authorOf(last) === authorOf(event) && last.atMs - event.atMs <= operationTimes.activityPauseMs

  const runs: T[][] = []
  for (const event of events) {
    const run = runs.at(-1)
    if (run && continues(run.at(-1)!, event)) run.push(event)
    else runs.push([event])
  }

  return runs
}

/** The verb for a run of changes. A single file that was added and then edited counts as added. */
function verbFor(run: readonly Change[], paths: ReadonlySet<string>): string {
  const kinds = new Set(run.map(({ what }) => what))
  if (kinds.size === 1) return run[0]!.what

  return paths.size === 1 && !kinds.has('deleted') ? 'added' : 'changed'
}

type NameOf = (peer: PeerId) => string

/** Only the fields of a pin that the activity list needs, since there may be very many pins. */
export type Kept = Pick<PinInfo, 'cid' | 'label' | 'held'> & { by: PeerId; atMs: number }

/** Undefined if it is not known which machine requested the pin, or when. */
export function keptOf({ cid, label, by, since, held }: PinInfo): Kept | undefined {
  if (since === undefined || by === undefined) return undefined
  return { cid, label, held, by, atMs: Date.parse(since) }
}

/** Makes one entry for each run of pins that one machine added without a long pause. */
export function pinAddedEntries(all: readonly Kept[], nameOf: NameOf): Happening[] {
  const newestFirst = all.toSorted((a, b) => b.atMs - a.atMs)

  return runsOf(newestFirst, ({ by }) => by).map((run) => {
    const [{ cid, label, held, by, atMs }] = run as [Kept]
    const machine = nameOf(by)
    const isSingle = run.length === 1

    const holders = held === 1 ? '1 machine' : `${held} machines`
    const details = isSingle ? `, kept on ${holders}` : ` and ${run.length - 1} more`
    const text = `${machine} added ${titleOf(label)}${details}`

    return { at: dateOf(atMs), about: 'content', text, machine, peerId: by, ...(isSingle && { cid }) }
  })
}

export function pinRemovedEntry({ cid, label, expires }: PinInfo): Happening | undefined {
  if (expires === undefined) return undefined

  const removedMs = new Date(expires).getTime() - times.trashMs
  return { at: dateOf(removedMs), about: 'content', text: `${titleOf(label)} was removed, and can be restored`, cid }
}

function titleOf(label: string | undefined): string {
  return label === undefined ? 'content without a name' : `'${label}'`
}

const eventTexts: Record<MachineEvent['what'], string> = {
  joined: 'joined the cluster',
  left: 'has left the cluster',
  away: 'went offline',
  back: 'is back online',
}

export function ofMachine({ peer, atMs, what }: MachineEvent, nameOf: NameOf): Happening {
  const machine = nameOf(peer)
  return { at: dateOf(atMs), about: 'machine', text: `${machine} ${eventTexts[what]}`, machine, peerId: peer }
}

/** Clamps the time, because it may come from another machine's wrong clock. */
function dateOf(atMs: number): string {
  return timeOf(Math.max(atMs, 0))
}
