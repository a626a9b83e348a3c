// Plans the undo of a mass change (a mass deletion or rewrite): a restore from the snapshot of the state before it,
// which leaves later work, including moves, as it is.
//
// A *row* has the current entries (`live`) and the earlier versions (`past`) of one path. A *dot* identifies the write
// that made an entry, and a version's `by` is the write that ended it. The *extent* of a mass change says until when
// it lasted (extent.ts).
import { emptyRow, isSameContent, isSameDot } from '../map/entries.ts'
import { withAncestors } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt } from '../map/paths.ts'
import type { RestoreStep } from '../map/restore-types.ts'
import type { Directory, Entry, Row, Snapshot, Version } from '../map/types.ts'
import { type Differing, differingFiles, filesOf } from './compare.ts'
import { belongsTo, type Extent, extentOf, isRolledBack, isUndo, type MassSnapshot } from './extent.ts'
import { laterMoves } from './later-moves.ts'
import { massLimits } from './limits.ts'
import { versionOf } from './losses.ts'

interface Undo {
  /** Whether the restore may take this step, which adds the entries `coming` to a path and ends the entries `going`. */
  allows: (step: RestoreStep) => boolean
  /** Entries to restore at a path other than their own, by that path. An empty list removes what is there. */
  redirects: Map<string, readonly Entry[]>
  /** Maps old paths to present ones. */
  moves: Map<string, string>
  /** The damaged files that are not restored. */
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

  const planner = new UndoPlanner({ snapshot, extent, spans, moves, rows })
  for (const file of lost) planner.addLostFile(file)
  planner.addOtherMoves(await rowsAt(nodes, snapshot.top, moves.keys()))
  return planner.finish()
}

/** What has happened since the snapshot. */
interface Changes {
  snapshot: MassSnapshot
  extent: Extent
  /** This mass change and the later ones. */
  spans: readonly Span[]
  /** Maps old paths to present ones. */
  moves: Map<string, string>
  /** The present rows at both ends of each move. */
  rows: ReadonlyMap<string, Row>
}

class UndoPlanner {
  readonly #changes: Changes
  /** The paths of the files to restore in place. */
  readonly #damaged = new Set<string>()
  readonly #redirects = new Map<string, readonly Entry[]>()
  readonly #kept: string[] = []

  constructor(changes: Changes) {
    this.#changes = changes
  }

  /** Decides whether a lost file is restored in place, restored at its new path, or kept as it is. */
  addLostFile({ path, gone: lostEntries, before, now: rowAtOldPath }: Differing): void {
    const { snapshot, extent, spans, moves } = this.#changes
    const newPath = moves.get(path)
    const now = newPath === undefined ? rowAtOldPath : this.#movedRow(path, newPath)
    const isIntact = lostEntries.every((entry) => hasContent(now?.live ?? [], entry))
    if (isIntact) return

    // A version that has expired or was purged is undefined here. The time of its loss is then unknown, so it counts as
    // lost in the mass change, and the file as damaged.
    const versions = lostEntries.map((entry) => versionOf(entry, now))
    const isLostInMassChange = versions.some((version) => belongsTo(extent, version))
    if (!isLostInMassChange) return

    const isLossUndated = versions.includes(undefined)
    if (isLossUndated || isDamaged(now!, spans)) {
      if (newPath === undefined) this.#damaged.add(path)
      else this.#redirects.set(newPath, before!.live)
    } else if (!isRolledBack(snapshot, extent, now)) {
      this.#kept.push(newPath ?? path)
    }
  }

  /** Decides about the moved paths that had no file in the snapshot. `snapshotRows` has its rows at the old paths. */
  addOtherMoves(snapshotRows: ReadonlyMap<string, Row>): void {
    const { moves } = this.#changes
    const newPathsOfFiles = new Set<string>()
    for (const [from, to] of moves) {
      if (filesOf(snapshotRows.get(from)).length > 0) newPathsOfFiles.add(to)
    }

    for (const [from, to] of moves) {
      if (!newPathsOfFiles.has(to)) this.#addOtherMove(from, to, snapshotRows.get(from))
    }
  }

  /** At the new path, restores a directory that the mass change deleted, or removes something that it added. */
  #addOtherMove(from: string, to: string, snapshotRow: Row | undefined): void {
    const { snapshot, extent, rows } = this.#changes
    const { live } = this.#movedRow(from, to)

    const snapshotEntries = snapshotRow?.live ?? []
    if (snapshotEntries.length > 0) {
      if (live.length === 0) this.#redirects.set(to, snapshotEntries)
      return
    }

    // The snapshot had no entry at the old path. A directory can exist without one, if there are files below it.
    const wasDirectory = Boolean(snapshotRow?.below?.items)
    if (wasDirectory) return

    const { past } = rows.get(from)!
    const added = past.filter((version) => version.untilMs >= snapshot.atMs && isAddedBy(extent, version))
    const hasOnlyAddedContent = live.every((entry) => hasContent(added, entry))
    if (hasOnlyAddedContent) this.#redirects.set(to, [])
  }

  finish(): Undo {
    const { extent, moves } = this.#changes
    const movedToPaths = withAncestors(moves.values())

    const allows = ({ path, coming, going, isFile }: RestoreStep): boolean => {
      if (this.#redirects.has(path)) return true
      if (moves.has(path) || movedToPaths.has(path)) return false
      if (this.#damaged.has(path)) return true

      // Of the remaining steps, allow those that bring back a directory or remove what the mass change added.
      if (coming.length > 0) return !isFile
      return going.every((entry) => isAddedBy(extent, entry))
    }

    // A damaged file is not restored if something else has been moved to its path, or below it.
    const kept = [...this.#kept, ...this.#damaged.intersection(movedToPaths)]
    return { allows, redirects: this.#redirects, moves, kept }
  }

  /** The row at the present path, with the versions from before the move. */
  #movedRow(from: string, to: string): Row {
    const { rows } = this.#changes
    const row = rows.get(to) ?? emptyRow
    return { ...row, past: [...row.past, ...rows.get(from)!.past] }
  }
}

function endedVersionsOf({ path, gone, now }: Differing): { path: string; row: Row; version: Version }[] {
  const versions = gone.flatMap((entry) => versionOf(entry, now) ?? [])
  return versions.map((version) => ({ path, row: now!, version }))
}

/** True if all of the row's current content was written by one of the mass changes. */
function isDamaged({ live, past }: Row, spans: readonly Span[]): boolean {
  const isDuring = (timeMs: number): boolean => spans.some(({ atMs, endMs }) => timeMs >= atMs && timeMs <= endMs)

  // If its writer's clock was behind, an entry's own time is too early. So also check when the version that it replaced
  // ended.
  const isFromMassChange = ({ dot, atMs }: Entry): boolean =>
    isDuring(atMs) || past.some(({ by, untilMs }) => by && isSameDot(by, dot) && isDuring(untilMs))

  // The earlier versions count too, since a later write may have repeated the content that a mass change wrote.
  const hasDamagedContent = (entry: Entry): boolean =>
    [entry, ...past].some((other) => isSameContent(other.item, entry.item) && isFromMassChange(other))

  return live.every(hasDamagedContent)
}

/** True if an entry that the snapshot lacks belongs to the mass change, and not to later work. */
function isAddedBy(extent: Extent, { dot, atMs }: Entry): boolean {
  return atMs <= extent.endMs + massLimits.pauseMs && !isUndo(extent, dot, atMs)
}

function hasContent(entries: readonly Entry[], { item }: Entry): boolean {
  return entries.some((entry) => isSameContent(entry.item, item))
}
