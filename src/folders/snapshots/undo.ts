// Plans the undo of a mass change (a mass deletion or rewrite): a restore from the snapshot of the state before it,
// which leaves later work, including moves, as it is.
import { emptyRow, isSameContent, isSameDot } from '../map/entries.ts'
import { withAncestors } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt } from '../map/paths.ts'
import type { RestoreStep } from '../map/restore.ts'
import type { Directory, Entry, Row, Snapshot, Version } from '../map/types.ts'
import { type Differing, differingFiles, filesOf } from './compare.ts'
import { belongsTo, extentOf, isRolledBack, isUndo, type MassSnapshot } from './extent.ts'
import { laterMoves } from './later-moves.ts'
import { massLimits } from './limits.ts'
import { versionOf } from './losses.ts'

interface Undo {
  allows: (step: RestoreStep) => boolean
  redirects: Map<string, readonly Entry[]>
  /** Maps old paths to present ones. */
  moves: Map<string, string>
  kept: string[]
}

/**
 * Chooses the restore steps that undo a mass change without undoing later work. `kept` lists the damaged files that
 * were changed again since. Later mass changes among `all` do not count as work, so several can be undone in any
 * order.
 */
export async function planUndo(
  { nodes, top }: { nodes: Nodes; top: Directory | undefined },
  snapshot: MassSnapshot,
  all: readonly Snapshot[],
): Promise<Undo> {
  const extent = await extentOf(nodes, snapshot, top)
  const spans = [{ ...extent, atMs: snapshot.atMs }]
  for (const later of all)
    if (later.kind === 'massChange' && later.atMs > snapshot.atMs)
      spans.push({ ...(await extentOf(nodes, later, top)), atMs: later.atMs })
  const isDuring = (timeMs: number): boolean => spans.some(({ atMs, endMs }) => timeMs >= atMs && timeMs <= endMs)
  // An entry is damage if it was written during a mass change. If its writer's clock was behind, the entry's own time
  // is too early, so also check when the version that it replaced ended.
  const isDamage = ({ dot, atMs }: Entry, past: readonly Version[]): boolean =>
    isDuring(atMs) || past.some(({ by, untilMs }) => by && isSameDot(by, dot) && isDuring(untilMs))
  const isDamaged = ({ live, past }: Row): boolean =>
    live.every((one) => [one, ...past].some((other) => isSameContent(other.item, one.item) && isDamage(other, past)))
  const isAddedByIt = ({ dot, atMs }: Entry): boolean =>
    atMs <= extent.endMs + massLimits.pauseMs && !isUndo(extent, dot, atMs)
  const lost: Differing[] = []
  for await (const some of differingFiles(nodes, { before: snapshot.top, now: top }))
    lost.push(...some.filter(({ gone }) => gone.length > 0))
  const ended = lost.flatMap(({ path, gone, now }) =>
    gone.flatMap((entry) => versionOf(entry, now) ?? []).map((version) => ({ path, row: now!, version })),
  )
  const moves = await laterMoves({ nodes, top }, snapshot, extent, ended)
  const rows = await rowsAt(nodes, top, new Set([...moves].flat()))
  /** The row at the present path, with the versions from before the move. */
  const movedRow = (path: string): Row => {
    const row = rows.get(moves.get(path)!) ?? emptyRow
    return { ...row, past: [...row.past, ...rows.get(path)!.past] }
  }
  const damaged = new Set<string>()
  const kept = [] as string[]
  const redirects = new Map<string, readonly Entry[]>()
  for (const { path, gone, before, now: own } of lost) {
    const to = moves.get(path)
    const now = moves.has(path) ? movedRow(path) : own
    if (gone.every((entry) => hasContent(now?.live ?? [], entry))) continue
    const versions = gone.map((entry) => versionOf(entry, now)).filter((version) => belongsTo(extent, version))
    // If the version has expired or was purged, the time of the loss is unknown, so treat the file as damaged.
    if (versions.includes(undefined) || (versions.length > 0 && isDamaged(now!))) {
      if (to === undefined) damaged.add(path)
      else redirects.set(to, before!.live)
    } else if (versions.length > 0 && !isRolledBack(snapshot, extent, now)) kept.push(to ?? path)
  }
  const saved = await rowsAt(nodes, snapshot.top, moves.keys())
  const hadFile = new Set(moves.entries().flatMap(([from, to]) => (filesOf(saved.get(from)).length > 0 ? [to] : [])))
  for (const [from, to] of moves.entries().filter(([, to]) => !hadFile.has(to))) {
    const { live } = movedRow(from)
    const { past } = rows.get(from)!
    const entries = saved.get(from)?.live ?? []
    const added = past.filter((one) => one.untilMs >= snapshot.atMs && isAddedByIt(one))
    // Restore a directory that the mass change deleted, or remove something that it added.
    if (
      entries.length > 0
        ? live.length === 0
        : !saved.get(from)?.below?.items && live.every((one) => hasContent(added, one))
    )
      redirects.set(to, entries)
  }
  const arrivals = withAncestors(moves.values())
  const allows = ({ path, coming, going, isFile }: RestoreStep): boolean => {
    if (redirects.has(path)) return true
    if (moves.has(path) || arrivals.has(path)) return false
    return damaged.has(path) || (coming.length > 0 ? !isFile : going.every(isAddedByIt))
  }
  kept.push(...damaged.intersection(arrivals))
  return { allows, redirects, moves, kept }
}

const hasContent = (entries: readonly Entry[], { item }: Entry): boolean =>
  entries.some((one) => isSameContent(one.item, item))
