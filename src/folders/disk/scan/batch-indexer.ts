// Writes the outcome of a batch of local changes to the index, which has the last known state of each path.

import { logged } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { limits } from '../../../core/limits.ts'
import { folderLimits } from '../../limits.ts'
import { unappliedKinds } from '../../types.ts'
import { isRacy } from '../decide.ts'
import type { UserFiles } from '../fs/user-files.ts'
import { marked, suspectHold } from '../holds/bit-rot.ts'
import { type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { type Batch, type Classified, entriesAmong, type Recheck, type SharedEdits } from './batch.ts'
import type { Read } from './reading.ts'

type IndexerDeps = Pick<DiskParts, 'index' | 'root' | 'files' | 'exclusions' | 'clock' | 'log'>

/** An index entry with this ctime never matches the file, so the next scan reads the file again. */
const readAgainCtimeMs = 0

export class BatchIndexer {
  readonly #deps: IndexerDeps
  readonly #again: Map<string, Recheck>

  constructor(deps: IndexerDeps, again: Map<string, Recheck>) {
    this.#deps = deps
    this.#again = again
  }

  /** Writes everything that a batch has found and shared to the index. */
  async updateIndex(batch: Batch, { suspectFiles, changes }: Classified, shared: SharedEdits): Promise<void> {
    const { edits, lateMoves } = shared
    this.#indexEdits(edits, batch.statAtMs, changes)
    if (batch.hasWanted) this.#cancelDeselectedRemovals(edits, changes)

    // Sync new files first, or a file that a power cut empties would look like a user's edit.
    await this.#flushFreshFiles(changes, this.#deps.files)

    const lateMoveChanges = lateMoves.map(({ entry, tag }) => ({ entry: { ...entry, tag: tag ?? entry.tag } }))
    // Mark the entries of files that are in use, since they may change without a trace in their times.
    const markedChanges = changes.map((change) => marked(change, batch.inUse))
    await this.#writeIndex([...markedChanges, ...lateMoveChanges, ...suspectFiles.map(suspectHold)])
  }

  /** Adds the index changes for shared edits to `changes`. */
  #indexEdits(edits: SharedEdits['edits'], statAtMs: number, changes: IndexChange[]): void {
    for (const { edit, result, tag } of edits) {
      if (edit.now && result) changes.push({ entry: this.entryOf(result, { tag }, statAtMs) })
      else changes.push({ forget: edit.path })
    }
  }

  /**
   * Cancels the queued removals of deselected files that have changed. They must stay until that change is safe too.
   */
  #cancelDeselectedRemovals(edits: SharedEdits['edits'], changes: IndexChange[]): void {
    for (const { edit } of edits) {
      if (!this.#deps.exclusions.selected.has(edit.path)) changes.push({ done: edit.path })
    }
  }

  /** Writes to the index, in parts for a large rename. A crash between them only makes a scan repeat edits. */
  async #writeIndex(changes: readonly IndexChange[]): Promise<void> {
    const areIndependent = changes.every(
      (change) => 'entry' in change || 'forget' in change || 'directoryTimes' in change,
    )

    const parts = areIndependent ? chunksOf(changes, folderLimits.smallEditsAtOnce) : [changes]
    for (const part of parts) await this.#deps.index.write(part)
  }

  /** The index entry for a path that has been read. A file that may still change unnoticed is checked again. */
  entryOf(
    { inspected, item, unsent }: Read,
    { tag, receivedAtMs, losses = [] }: Pick<IndexEntry, 'tag' | 'receivedAtMs' | 'losses'>,
    statAtMs: number,
  ): IndexEntry {
    const { path, diskStat, isMount, volume } = inspected
    const mayChangeSilently = isRacy(diskStat!, volume, statAtMs)
    if (mayChangeSilently) this.#again.set(path, 'racy')

    const allLosses = [...unappliedKinds.filter((kind) => losses.includes(kind)), ...unsent]
    const stat = mayChangeSilently ? { ...diskStat!, changedMs: readAgainCtimeMs } : diskStat!
    return { path, tag, item: item!, stat, isMount, receivedAtMs, losses: allLosses.length > 0 ? allLosses : undefined }
  }

  /** Flushes the files that the user has just written, and their directories, to the disk. */
  async #flushFreshFiles(changes: readonly IndexChange[], files: UserFiles): Promise<void> {
    const { root, clock } = this.#deps
    const sinceMs = clock.nowMs() - diskLimits.writtenBackMs
    const isFresh = ({ stat, receivedAtMs }: IndexEntry) =>
      stat.kind === 'file' && !receivedAtMs && (stat.changedMs || stat.mtimeMs) > sinceMs
    const fresh = entriesAmong(changes)
      .filter(isFresh)
      .map(({ path }) => path)

    await files.syncAll(fresh.map((path) => root.at(path))).catch(logged(this.#deps.log, 'flush files to their disk'))

    await using lanes = new Lanes(limits.filesInFlightMax, {})
    for (const path of new Set(fresh.map(parentOf)))
      await lanes.start(() => files.sync(root.at(path)).catch(logged(this.#deps.log, 'flush a directory to its disk')))
    await lanes.idle()
  }
}
