// Which losses belong to a mass change: those until it was noticed, and those that follow without a long pause. Later ones are ordinary
// work, or another mass change. Times are those of the writers' clocks, so every machine comes to the same result.
import { isSameContent, isSameDot } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import { successorOf } from '../map/renames.ts'
import type { RestoreStep } from '../map/restore.ts'
import type { Directory, Dot, Entry, Row, Snapshot, Summary, Version } from '../map/types.ts'
import { differingFiles } from './compare.ts'
import { noticedMsOf } from './labels.ts'
import { massLimits } from './limits.ts'
import { isRestore, lostOf, versionOf } from './losses.ts'

export type MassSnapshot = Extract<Snapshot, { kind: 'massChange' }>

export interface Extent {
  /** When its last known loss happened. */
  endMs: number
  /** A longer pause ends it. */
  pauseMs: number
  /** The writes that have undone an earlier mass change since. What they deleted or brought back is no part of this one. */
  undos?: ReadonlySet<string>
}

const keyOfWrite = ({ writer }: Dot, atMs: number): string => `${writer} ${atMs}`
const isUndo = ({ undos }: Pick<Extent, 'undos'>, dot: Dot | undefined, atMs: number): boolean =>
  dot !== undefined && undos?.has(keyOfWrite(dot, atMs)) === true

/** The extent of a mass change when it was noticed. Slow damage has long pauses by nature. Pure. */
export function firstExtent({ label, atMs, loss }: Pick<MassSnapshot, 'label' | 'atMs' | 'loss'>): Extent {
  const endMs = Math.max(atMs, noticedMsOf(label) ?? atMs)
  const pauseMs = (massLimits.endPauses * (endMs - atMs)) / Math.max(1, lostOf(loss))
  return { endMs, pauseMs: Math.min(massLimits.windowMs, Math.max(massLimits.endPauseLeastMs, pauseMs)) }
}

/** The extent after files were lost at these times. Pure. */
export function extended({ endMs, pauseMs }: Extent, lostAtMs: readonly number[]): Extent {
  const inOrder = lostAtMs.toSorted((a, b) => a - b)
  return {
    pauseMs,
    endMs: inOrder.reduce((last, atMs) => (atMs - last <= pauseMs ? Math.max(last, atMs) : last), endMs),
  }
}

/** `version`: of a file in the snapshot. One that has expired or was purged cannot tell, and counts. Pure. */
export function belongsTo(extent: Extent, version: Version | undefined): boolean {
  return version === undefined || (version.untilMs <= extent.endMs && !isUndo(extent, version.by, version.untilMs))
}

/** Reads the history and not the present files, so that restoring some of them does not change the result. */
export async function extentOf(nodes: Nodes, snapshot: MassSnapshot, top: Directory | undefined): Promise<Extent> {
  const [first, losses, undos] = [firstExtent(snapshot), [] as Version[], new Set<string>()]
  const isLater = ({ latestMs }: Summary): boolean => latestMs > first.endMs
  const visit = async (directory: Directory | undefined): Promise<void> => {
    if (!directory || directory.oldestMs === undefined || !isLater(directory)) return
    for await (const rows of nodes.groupsWhere(directory.names, isLater))
      for (const [, row] of rows) {
        const lost = row.past.filter(({ atMs, untilMs }) => atMs < snapshot.atMs && untilMs > first.endMs)
        losses.push(...lost.filter((version) => !isReturn(row, successorOf(row, version))))
        for (const entry of [...row.live, ...row.past])
          if (entry.atMs > first.endMs && isRestore(entry.dot) && isReturn(row, entry))
            undos.add(keyOfWrite(entry.dot, entry.atMs))
        await visit(row.below)
      }
  }
  await visit(top)
  const lostAtMs = losses.flatMap(({ by, untilMs }) => (isUndo({ undos }, by, untilMs) ? [] : untilMs))
  return { ...extended(first, lostAtMs), undos }
}

/** True if the entry brings back content that the file had before. */
function isReturn({ past }: Row, entry: Entry | undefined): boolean {
  return !!entry && past.some(({ item, untilMs }) => untilMs < entry.atMs && isSameContent(item, entry.item))
}

/** True if, after the mass change, the file got content from before its snapshot back, as by the undo of an earlier one. Pure. */
export function isRolledBack(snapshot: MassSnapshot, { endMs }: Extent, row: Row | undefined): boolean {
  const earlier = row?.past.filter(({ untilMs }) => untilMs < snapshot.atMs) ?? []
  return !!row?.live.some(({ item, atMs }) => atMs > endMs && earlier.some((old) => isSameContent(old.item, item)))
}

/**
 * Chooses the steps of a restore from the snapshot that undo the mass change, and no later work. `kept` has the files that it damaged
 * and that were changed again since. What a later mass change among `all` did to them is no work, so two can be undone in any order.
 */
export async function undoing(
  { nodes, top }: { nodes: Nodes; top: Directory | undefined },
  snapshot: MassSnapshot,
  all: readonly Snapshot[],
): Promise<{ allows: (step: RestoreStep) => boolean; kept: string[] }> {
  const extent = await extentOf(nodes, snapshot, top)
  const spans = [{ ...extent, atMs: snapshot.atMs }]
  for (const later of all)
    if (later.kind === 'massChange' && later.atMs > snapshot.atMs)
      spans.push({ ...(await extentOf(nodes, later, top)), atMs: later.atMs })
  const isDuring = (timeMs: number): boolean => spans.some(({ atMs, endMs }) => timeMs >= atMs && timeMs <= endMs)
  // Under a clock that is behind, only the end of the replaced version has a usable time.
  const isDamage = ({ dot, atMs }: Entry, past: readonly Version[]): boolean =>
    isDuring(atMs) || past.some(({ by, untilMs }) => by && isSameDot(by, dot) && isDuring(untilMs))
  const isDamaged = ({ live, past }: Row): boolean =>
    live.every((one) => [one, ...past].some((other) => isSameContent(other.item, one.item) && isDamage(other, past)))
  const [damaged, kept] = [new Set<string>(), [] as string[]]
  for await (const some of differingFiles(nodes, { before: snapshot.top, now: top }))
    for (const { path, gone, now } of some) {
      const versions = gone.map((entry) => versionOf(entry, now)).filter((version) => belongsTo(extent, version))
      // Without its version, the time of the damage is unknown.
      if (versions.includes(undefined) || (versions.length > 0 && isDamaged(now!))) damaged.add(path)
      else if (versions.length > 0 && !isRolledBack(snapshot, extent, now)) kept.push(path)
    }
  const isAddedByIt = ({ dot, atMs }: Entry): boolean =>
    atMs <= extent.endMs + massLimits.pauseMs && !isUndo(extent, dot, atMs)
  const allows = ({ path, coming, going, isFile }: RestoreStep): boolean =>
    damaged.has(path) || (coming.length > 0 ? !isFile : going.every(isAddedByIt))
  return { allows, kept }
}
