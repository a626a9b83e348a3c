// Turns the outcome of a batch of local changes into changes of the index, which has the last known state of each path.

import { logged } from '../../../base/failures.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { limits } from '../../../core/limits.ts'
import { unappliedKinds } from '../../types.ts'
import { isRacy } from '../decide.ts'
import type { FileStat } from '../fs/user-files.ts'
import { marked, maybeWritten, suspectHold } from '../holds/bit-rot.ts'
import { type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { type Batch, type BatchEdits, type Classified, entriesAmong, type Recheck } from './batch.ts'
import type { Read } from './reading.ts'

type IndexerDeps = Pick<DiskParts, 'index' | 'root' | 'files' | 'exclusions' | 'clock' | 'log'>

export class BatchIndexer {
  readonly #deps: IndexerDeps
  readonly #again: Map<string, Recheck>

  constructor(deps: IndexerDeps, again: Map<string, Recheck>) {
    this.#deps = deps
    this.#again = again
  }

  /** The index changes for everything that a batch has found and shared. `tags` belong to the batch's `edits`. */
  changesOf(
    batch: Batch,
    classified: Classified,
    { edits, edited, userEditCount, lateMoves }: BatchEdits,
    tags: readonly (string | undefined)[],
  ): IndexChange[] {
    const changes = [...classified.changes]
    for (const [at, { path, now }] of edits.slice(0, userEditCount).entries()) {
      const result = edited[at]
      changes.push(
        now && result ? { entry: this.entryOf(result, { tag: tags[at] }, batch.statAtMs) } : { forget: path },
      )

      // Cancel the queued removal of a deselected file that has changed. It must stay until that change is safe too.
      if (batch.hasWanted && !this.#deps.exclusions.selected.has(path)) changes.push({ done: path })
    }

    // Mark the entries of files that are in use, since they may change without a trace in their times.
    const markedChanges = changes.map((change) => marked(change, batch.inUse))
    const lateMoveChanges = lateMoves.map((entry, at) => ({
      entry: { ...entry, tag: tags[userEditCount + at] ?? entry.tag },
    }))
    return [...markedChanges, ...lateMoveChanges, ...classified.suspectFiles.map(suspectHold)]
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
    const stat = mayChangeSilently ? maybeWritten(diskStat!) : diskStat!
    return { path, tag, item: item!, stat, isMount, receivedAtMs, losses: allLosses.length > 0 ? allLosses : undefined }
  }

  /**
   * Flushes the files that the user has just written, and their directories, to the disk. Call it before they are
   * indexed, or a file that a power cut empties would look like a user's edit.
   */
  async flushFreshFiles({ changes }: Classified, { edited }: BatchEdits): Promise<void> {
    const { files, root, clock } = this.#deps
    const sinceMs = clock.nowMs() - diskLimits.writtenBackMs
    const isFresh = (stat: FileStat): boolean => stat.kind === 'file' && (stat.changedMs || stat.mtimeMs) > sinceMs

    const fresh: string[] = []
    for (const { path, stat, receivedAtMs } of entriesAmong(changes)) {
      if (!receivedAtMs && isFresh(stat)) fresh.push(path)
    }
    for (const { inspected, item } of edited) {
      if (item && isFresh(inspected.diskStat!)) fresh.push(inspected.path)
    }

    await files.syncAll(fresh.map((path) => root.at(path))).catch(logged(this.#deps.log, 'flush files to their disk'))

    await using lanes = new Lanes(limits.filesInFlightMax, {})
    for (const path of new Set(fresh.map(parentOf)))
      await lanes.start(() => files.sync(root.at(path)).catch(logged(this.#deps.log, 'flush a directory to its disk')))
    await lanes.idle()
  }
}
