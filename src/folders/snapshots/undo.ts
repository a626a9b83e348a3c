// Plans the undo of a mass change (a mass deletion or rewrite): a restore from the snapshot of the state before it,
// which leaves later work, including moves, as it is.
//
// For example, ransomware rewrites `a`, `b` and `c`. The user then renames `b` to `d`, and writes a new `c`. The undo
// restores `a` in place, restores the old content of `b` at `d` (a *redirect*), and keeps `c`.
//
// A *row* has the current entries (`live`) and the earlier versions (`past`) of one path. The *extent* of a mass change
// says until when it lasted (extent.ts).
import { emptyRow, isSameContent } from '../map/entries.ts'
import { withAncestors } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt } from '../map/paths.ts'
import type { RestoreStep } from '../map/restore-types.ts'
import type { Directory, Entry, Row, Snapshot, Version } from '../map/types.ts'
import { hasOnlyMassContent, isAddedBy, type Span } from './authorship.ts'
import { type Differing, differingFiles, filesOf } from './compare.ts'
import { belongsTo, type Extent, extentOf, isRolledBack, type MassSnapshot } from './extent.ts'
import { laterMoves } from './later-moves.ts'
import { versionOf } from './losses.ts'

interface Undo {
  /** Whether the restore may take this step, which adds the entries `coming` to a path and ends the entries `going`. */
  allows: (step: RestoreStep) => boolean
  /** Entries to restore at a path other than their own, by that path. An empty list removes what is there. */
  redirects: Map<string, readonly Entry[]>
  /** Maps old paths to present ones. */
  moves: Map<string, string>
  /** The files that the mass change hit, but that are not restored because of later work. */
  kept: string[]
}

/**
 * Chooses the restore steps that undo a mass change without undoing later work. Later mass changes among `all` do not
 * count as work, so several can be undone in any order.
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
  const oldAndNewPaths = new Set([...moves].flat())
  const rows = await rowsAt(nodes, top, oldAndNewPaths)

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
  readonly #restoredInPlace = new Set<string>()
  readonly #redirects = new Map<string, readonly Entry[]>()
  readonly #kept: string[] = []

  constructor(changes: Changes) {
    this.#changes = changes
  }

  /** Decides whether a lost file is restored in place, restored at its new path, or kept as it is. */
  addLostFile({ path, gone: lostEntries, before: snapshotRow, now: rowAtOldPath }: Differing): void {
    const newPath = this.#changes.moves.get(path)
    const row = newPath === undefined ? rowAtOldPath : this.#movedRow(path, newPath)

    const action = actionFor(lostEntries, row, this.#changes)
    if (action === 'ignore') return

    if (action === 'keep') this.#kept.push(newPath ?? path)
    else if (newPath === undefined) this.#restoredInPlace.add(path)
    else this.#redirects.set(newPath, snapshotRow!.live)
  }

  /** Decides about the moved paths that had no file in the snapshot. `snapshotRows` has its rows at the old paths. */
  addOtherMoves(snapshotRows: ReadonlyMap<string, Row>): void {
    const { moves } = this.#changes
    const newPathsOfFiles = new Set<string>()
    for (const [from, to] of moves) {
      if (filesOf(snapshotRows.get(from)).length > 0) newPathsOfFiles.add(to)
    }

    for (const [from, to] of moves) {
      if (newPathsOfFiles.has(to)) continue

      const snapshotRow = snapshotRows.get(from)
      // A directory can exist without an entry of its own, if there are files below it.
      const wasImplicitDirectory = Boolean(snapshotRow?.below?.items)
      if (snapshotRow?.live.length) this.#restoreMovedDirectory(from, to, snapshotRow.live)
      else if (!wasImplicitDirectory) this.#removeMovedAddition(from, to)
    }
  }

  /** Restores a directory's own entry at its new path, unless that path has an entry. */
  #restoreMovedDirectory(from: string, to: string, snapshotEntries: readonly Entry[]): void {
    const { live } = this.#movedRow(from, to)
    if (live.length === 0) this.#redirects.set(to, snapshotEntries)
  }

  /** Removes what the mass change added and the user then moved, such as a ransom note, unless it was edited since. */
  #removeMovedAddition(from: string, to: string): void {
    const { snapshot, extent, rows } = this.#changes
    const { live } = this.#movedRow(from, to)

    const versionsSinceSnapshot = rows.get(from)!.past.filter(({ untilMs }) => untilMs >= snapshot.atMs)
    const added = versionsSinceSnapshot.filter((version) => isAddedBy(extent, version))
    const hasOnlyAddedContent = live.every((entry) => hasContent(added, entry))
    if (hasOnlyAddedContent) this.#redirects.set(to, [])
  }

  finish(): Undo {
    const { extent, moves } = this.#changes
    const movedToPaths = withAncestors(moves.values())

    const allows = ({ path, coming, going, isFile }: RestoreStep): boolean => {
      if (this.#redirects.has(path)) return true

      // A later move stays: nothing comes back at its old path, and nothing replaces what is at its new one.
      if (moves.has(path) || movedToPaths.has(path)) return false
      if (this.#restoredInPlace.has(path)) return true

      // Of the remaining steps, allow those that bring back a directory or remove what the mass change added.
      if (coming.length > 0) return !isFile
      return going.every((entry) => isAddedBy(extent, entry))
    }

    // A file is not restored if something else has been moved to its path, or below it.
    const kept = [...this.#kept, ...this.#restoredInPlace.intersection(movedToPaths)]
    return { allows, redirects: this.#redirects, moves, kept }
  }

  /** The row at the present path, with the versions from before the move. */
  #movedRow(from: string, to: string): Row {
    const { rows } = this.#changes
    const row = rows.get(to) ?? emptyRow
    return { ...row, past: [...row.past, ...rows.get(from)!.past] }
  }
}

/**
 * What to do about a file that has lost the snapshot's entries `lostEntries`, and whose present row is `row`. `keep`
 * and `ignore` both leave it as it is, but `keep` also reports it.
 */
function actionFor(
  lostEntries: Differing['gone'],
  row: Row | undefined,
  { snapshot, extent, spans }: Changes,
): 'restore' | 'keep' | 'ignore' {
  const isIntact = lostEntries.every((entry) => hasContent(row?.live ?? [], entry))
  if (isIntact) return 'ignore'

  // A version that has expired or was purged is undefined here, and counts as lost in the mass change.
  const versions = lostEntries.map((entry) => versionOf(entry, row))
  const isLostInMassChange = versions.some((version) => belongsTo(extent, version))
  if (!isLostInMassChange) return 'ignore'

  const isLossUndated = versions.includes(undefined)
  if (isLossUndated || hasOnlyMassContent(row!, spans)) return 'restore'

  // The file was written again. That is not worth reporting if it only got back content from before the snapshot.
  return isRolledBack(snapshot, extent, row) ? 'ignore' : 'keep'
}

function endedVersionsOf({ path, gone, now }: Differing): { path: string; row: Row; version: Version }[] {
  const versions = gone.flatMap((entry) => versionOf(entry, now) ?? [])
  return versions.map((version) => ({ path, row: now!, version }))
}

function hasContent(entries: readonly Entry[], { item }: Entry): boolean {
  return entries.some((entry) => isSameContent(entry.item, item))
}
