// Decides which lost files belong to a mass change (a mass deletion or rewrite): the files lost before it was noticed,
// and any that follow without a long pause. Later losses are ordinary work, or another mass change.
//
//   snapshot     losses     noticed     more losses     last loss     long pause     unrelated losses
//   (`atMs`)                                            (`endMs`)
//
// All times come from the writers' clocks, so every machine reaches the same result.
import { isSameContent } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import { successorOf } from '../map/renames.ts'
import type { Directory, Dot, Entry, Row, Snapshot, Summary, Version } from '../map/types.ts'
import { isRestore } from '../state/writers.ts'
import { noticedMsOf } from './labels.ts'
import { massLimits } from './limits.ts'
import { lostOf } from './losses.ts'

export type MassSnapshot = Extract<Snapshot, { kind: 'massChange' }>

export interface Extent {
  /** When the last known loss of the mass change happened. */
  endMs: number
  /** A longer pause between losses ends the mass change. */
  pauseMs: number
  /**
   * The restores, made after this mass change was noticed, that gave a file back its earlier content. A user who undoes
   * an older mass change also deletes and rewrites many files, and those must not count as losses of this one.
   */
  undos?: ReadonlySet<string>
}

/** The writes of one restore have the same writer and time, so this key also matches the deletions among them. */
const keyOfRestore = ({ writer }: Dot, atMs: number): string => `${writer} ${atMs}`

/** True if the write `dot`, made at `atMs`, is part of one of the restores in `undos`. */
export function isUndo({ undos }: Pick<Extent, 'undos'>, dot: Dot | undefined, atMs: number): boolean {
  if (dot === undefined || undos === undefined) return false
  return undos.has(keyOfRestore(dot, atMs))
}

/** The extent of a mass change when it was noticed. The slower its losses, the longer the pause that ends it. Pure. */
export function firstExtent({ label, atMs, loss }: Pick<MassSnapshot, 'label' | 'atMs' | 'loss'>): Extent {
  const endMs = Math.max(atMs, noticedMsOf(label) ?? atMs)
  const durationMs = endMs - atMs
  const lostFiles = Math.max(1, lostOf(loss))

  // The pause is `endPauses` times the mean interval between two losses, within fixed bounds.
  const unboundedPauseMs = (massLimits.endPauses * durationMs) / lostFiles
  const pauseMs = Math.min(massLimits.windowMs, Math.max(massLimits.endPauseLeastMs, unboundedPauseMs))
  return { endMs, pauseMs }
}

/** The extent after files were lost at these times. Pure. */
export function extended({ endMs, pauseMs }: Extent, lostAtMs: readonly number[]): Extent {
  let lastMs = endMs
  for (const atMs of lostAtMs.toSorted((a, b) => a - b)) {
    if (atMs - lastMs <= pauseMs) lastMs = Math.max(lastMs, atMs)
  }
  return { pauseMs, endMs: lastMs }
}

/**
 * True if the mass change replaced or deleted this version of a snapshot's file. Also true for undefined, which stands
 * for a version that has expired or was purged. Pure.
 */
export function belongsTo(extent: Extent, version: Version | undefined): boolean {
  if (version === undefined) return true

  // A version is a past entry of a file. The write `by` replaced or deleted it at `untilMs`.
  const hasEndedWithinExtent = version.untilMs <= extent.endMs
  return hasEndedWithinExtent && !isUndo(extent, version.by, version.untilMs)
}

/** The current extent of a mass change. It comes from the history, so restoring some files does not change it. */
export async function extentOf(nodes: Nodes, snapshot: MassSnapshot, top: Directory | undefined): Promise<Extent> {
  const first = firstExtent(snapshot)
  const later = new LaterChanges(nodes, snapshot.atMs, first.endMs)
  await later.collectBelow(top)

  const { losses, undos } = later
  const lossesWithoutUndos = losses.filter((version) => !isUndo({ undos }, version.by, version.untilMs))
  const lostAtMs = lossesWithoutUndos.map(({ untilMs }) => untilMs)
  return { ...extended(first, lostAtMs), undos }
}

/** Collects from a folder's history what has happened since a mass change was noticed. */
class LaterChanges {
  /** The snapshot's files that were lost since then. */
  readonly losses: Version[] = []
  /** The restores that have brought earlier content back since then; see `Extent.undos`. */
  readonly undos = new Set<string>()
  readonly #nodes: Nodes
  readonly #snapshotMs: number
  readonly #noticedMs: number

  constructor(nodes: Nodes, snapshotMs: number, noticedMs: number) {
    this.#nodes = nodes
    this.#snapshotMs = snapshotMs
    this.#noticedMs = noticedMs
  }

  async collectBelow(directory: Directory | undefined): Promise<void> {
    const hasLaterChanges = ({ latestMs }: Summary): boolean => latestMs > this.#noticedMs
    // A directory without `oldestMs` has no earlier versions.
    if (!directory || directory.oldestMs === undefined || !hasLaterChanges(directory)) return

    for await (const rows of this.#nodes.groupsWhere(directory.names, hasLaterChanges)) {
      for (const [, row] of rows) {
        this.#collectLosses(row)
        this.#collectUndos(row)
        await this.collectBelow(row.below)
      }
    }
  }

  #collectLosses(row: Row): void {
    for (const version of row.past) {
      const wasInSnapshot = version.atMs < this.#snapshotMs
      const hasEndedAfterNotice = version.untilMs > this.#noticedMs
      if (!wasInSnapshot || !hasEndedAfterNotice) continue

      // Replacing a file with its own earlier content is no loss.
      if (!repeatsEarlierContent(row, successorOf(row, version))) this.losses.push(version)
    }
  }

  #collectUndos(row: Row): void {
    for (const entry of [...row.live, ...row.past]) {
      const isRestoreAfterNotice = entry.atMs > this.#noticedMs && isRestore(entry.dot)
      if (isRestoreAfterNotice && repeatsEarlierContent(row, entry)) this.undos.add(keyOfRestore(entry.dot, entry.atMs))
    }
  }
}

/** True if the entry brings back content that the file had before. */
function repeatsEarlierContent({ past }: Row, entry: Entry | undefined): boolean {
  if (!entry) return false

  const endedBeforeEntry = (version: Version): boolean => version.untilMs < entry.atMs
  return past.some((version) => endedBeforeEntry(version) && isSameContent(version.item, entry.item))
}

/**
 * True if, after the mass change, the file got content that is older than the snapshot, as happens when an earlier mass
 * change is undone. For example, it was A, then B in the snapshot, then C by the mass change, and is A again. Pure.
 */
export function isRolledBack(snapshot: MassSnapshot, { endMs }: Extent, row: Row | undefined): boolean {
  if (!row) return false

  const endedBeforeSnapshot = row.past.filter(({ untilMs }) => untilMs < snapshot.atMs)
  const writtenAfterMassChange = row.live.filter(({ atMs }) => atMs > endMs)
  return writtenAfterMassChange.some(({ item }) => endedBeforeSnapshot.some((old) => isSameContent(old.item, item)))
}
