// Plans the undo of a mass change (a mass deletion or rewrite): a restore from the snapshot of the state before it,
// which leaves later work, including moves, as it is.
import { emptyRow, isSameContent, isSameDot } from '../map/entries.ts'
import { withAncestors } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt } from '../map/paths.ts'
import type { RestoreStep } from '../map/restore.ts'
import type { Directory, Entry, Row, Snapshot, Version } from '../map/types.ts'
import { type Differing, differingFiles, filesOf } from './compare.ts'
import { belongsTo, type Extent, extentOf, isRolledBack, isUndo, type MassSnapshot } from './extent.ts'
import { laterMoves } from './later-moves.ts'
import { massLimits } from './limits.ts'
import { versionOf } from './losses.ts'

interface Undo {
  allows: (step: RestoreStep) => boolean
  /** Entries to restore at a path other than their own, by that path. */
  redirects: Map<string, readonly Entry[]>
  /** Maps old paths to present ones. */
  moves: Map<string, string>
  kept: string[]
}

/** The time from the first to the last loss of a mass change. */
interface Span {
  atMs: number
  endMs: number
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
  const spans: Span[] = [{ atMs: snapshot.atMs, endMs: extent.endMs }]
  for (const later of all) {
    if (later.kind !== 'massChange' || later.atMs <= snapshot.atMs) continue
    const { endMs } = await extentOf(nodes, later, top)
    spans.push({ atMs: later.atMs, endMs })
  }

  // Find the files that have lost content since the snapshot, and where they were moved afterwards.
  const lost: Differing[] = []
  for await (const files of differingFiles(nodes, { before: snapshot.top, now: top })) {
    lost.push(...files.filter(({ gone }) => gone.length > 0))
  }
  const moves = await laterMoves({ nodes, top }, snapshot, extent, lost.flatMap(endedVersionsOf))
  const rows = await rowsAt(nodes, top, new Set([...moves].flat()))

  /** The row at the present path, with the versions from before the move. */
  const movedRow = (path: string): Row => {
    const row = rows.get(moves.get(path)!) ?? emptyRow
    return { ...row, past: [...row.past, ...rows.get(path)!.past] }
  }

  // Decide for each lost file whether it is restored in place, restored at its new path, or kept as it is.
  const damaged = new Set<string>()
  const kept: string[] = []
  const redirects = new Map<string, readonly Entry[]>()
  for (const { path, gone, before, now: rowAtOldPath } of lost) {
    const to = moves.get(path)
    const now = moves.has(path) ? movedRow(path) : rowAtOldPath
    if (gone.every((entry) => hasContent(now?.live ?? [], entry))) continue

    const versions = gone.map((entry) => versionOf(entry, now)).filter((version) => belongsTo(extent, version))
    // If the version has expired or was purged, the time of the loss is unknown, so treat the file as damaged.
    const isLossUndated = versions.includes(undefined)
    const isLostInMassChange = versions.length > 0
    if (isLossUndated || (isLostInMassChange && isDamaged(now!, spans))) {
      if (to === undefined) damaged.add(path)
      else redirects.set(to, before!.live)
    } else if (isLostInMassChange && !isRolledBack(snapshot, extent, now)) {
      kept.push(to ?? path)
    }
  }

  // At moved paths that had no file in the snapshot, restore a directory that the mass change deleted, or remove
  // something that it added.
  const snapshotRows = await rowsAt(nodes, snapshot.top, moves.keys())
  const movedFiles = moves.entries().filter(([from]) => filesOf(snapshotRows.get(from)).length > 0)
  const hadFile = new Set(movedFiles.map(([, to]) => to))
  for (const [from, to] of moves) {
    if (hadFile.has(to)) continue

    const { live } = movedRow(from)
    const entries = snapshotRows.get(from)?.live ?? []
    if (entries.length > 0) {
      if (live.length === 0) redirects.set(to, entries)
      continue
    }

    const { past } = rows.get(from)!
    const added = past.filter((version) => version.untilMs >= snapshot.atMs && isAddedBy(extent, version))
    const hadItems = Boolean(snapshotRows.get(from)?.below?.items)
    if (!hadItems && live.every((entry) => hasContent(added, entry))) redirects.set(to, entries)
  }

  const movedToPaths = withAncestors(moves.values())
  // Of the remaining steps, allow those that bring back a directory or remove what the mass change added.
  const allows = ({ path, coming, going, isFile }: RestoreStep): boolean => {
    if (redirects.has(path)) return true
    if (moves.has(path) || movedToPaths.has(path)) return false
    if (damaged.has(path)) return true
    return coming.length > 0 ? !isFile : going.every((entry) => isAddedBy(extent, entry))
  }

  kept.push(...damaged.intersection(movedToPaths))
  return { allows, redirects, moves, kept }
}

function endedVersionsOf({ path, gone, now }: Differing): { path: string; row: Row; version: Version }[] {
  const versions = gone.flatMap((entry) => versionOf(entry, now) ?? [])
  return versions.map((version) => ({ path, row: now!, version }))
}

/** True if all of the row's current content was written by one of the mass changes. */
function isDamaged({ live, past }: Row, spans: readonly Span[]): boolean {
  const isDuring = (timeMs: number): boolean => spans.some(({ atMs, endMs }) => timeMs >= atMs && timeMs <= endMs)

  // An entry is damage if it was written during a mass change. If its writer's clock was behind, the entry's own time
  // is too early, so also check when the version that it replaced ended.
  const isDamage = ({ dot, atMs }: Entry): boolean =>
    isDuring(atMs) || past.some(({ by, untilMs }) => by && isSameDot(by, dot) && isDuring(untilMs))

  return live.every((entry) =>
    [entry, ...past].some((other) => isSameContent(other.item, entry.item) && isDamage(other)),
  )
}

/** True if an entry that the snapshot lacks belongs to the mass change, and not to later work. */
function isAddedBy(extent: Extent, { dot, atMs }: Entry): boolean {
  return atMs <= extent.endMs + massLimits.pauseMs && !isUndo(extent, dot, atMs)
}

function hasContent(entries: readonly Entry[], { item }: Entry): boolean {
  return entries.some((entry) => isSameContent(entry.item, item))
}
