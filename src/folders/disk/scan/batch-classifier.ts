// Finds out why each path of a batch differs from the index. The cause may be the user, bit rot, or a crash while the
// puller (the worker that applies remote changes) was writing the file.

import type { Wanted } from '../../types.ts'
import { isSameContent, isSameItem } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import { asBefore } from '../holds/bit-rot.ts'
import { isStillHeld } from '../holds/held-files.ts'
import type { IndexChange } from '../index/file-index.ts'
import type { Origin } from '../moves/local/renames.ts'
import type { DiskParts } from '../parts.ts'
import { type Batch, type Classified, isPartlySelected } from './batch.ts'
import type { BatchIndexer } from './batch-indexer.ts'
import type { Read } from './reading.ts'

type ClassifierDeps = Pick<DiskParts, 'mode' | 'index' | 'damage' | 'exclusions' | 'held' | 'localChanges'>

export class BatchClassifier {
  readonly #deps: ClassifierDeps
  readonly #indexer: BatchIndexer

  constructor(deps: ClassifierDeps, indexer: BatchIndexer) {
    this.#deps = deps
    this.#indexer = indexer
  }

  /** Separates the user's edits from what only changes the index, from crash damage and from bit rot. */
  async classify(batch: Batch): Promise<Classified> {
    const { index, damage } = this.#deps
    const { read, renamed, replaced, recreated, hasWanted, statAtMs } = batch
    const changes: IndexChange[] = []
    const classified: Classified = { differing: [], suspectFiles: [], damaged: [], changes }

    const unignored = await this.#withoutMovedIgnores(read, renamed)
    for (const result of this.#withoutHeld(unignored, changes)) {
      const { inspected, item } = result
      const { path, entry } = inspected

      // The item is unchanged, so only its stat is recorded.
      const isAnother = replaced.has(path) || recreated.has(path)
      if (item && entry?.tag !== undefined && isSameItem(entry.item, item) && !isAnother) {
        changes.push({ entry: this.#indexer.entryOf(result, entry, statAtMs) })
        continue
      }

      // The puller has written this file, but a crash kept it from being indexed.
      const wanted = hasWanted ? index.wanted(path) : undefined
      if (wanted && isUnindexedWrite(result, wanted)) {
        const received = { ...wanted, receivedAtMs: statAtMs }
        changes.push({ entry: this.#indexer.entryOf({ ...result, item: wanted.item }, received, statAtMs) })
        continue
      }

      // A crash has damaged a file that the puller wrote.
      const repair = await damage.repairOf(inspected, item, wanted)
      if (repair) {
        changes.push(...repair)
        classified.damaged.push(path)
        continue
      }

      this.#classifyLocalChange(result, batch, classified)
    }
    return classified
  }

  /** Adds a path to `classified` that neither the puller nor a crash has changed. */
  #classifyLocalChange(result: Read, { renamed, suspects }: Batch, classified: Classified): void {
    const { mode, localChanges } = this.#deps
    const { inspected, item } = result
    const { path } = inspected

    if (mode === 'receive') {
      localChanges.record(inspected)
    } else if (!item && isPartlySelected(this.#deps, inspected)) {
      classified.changes.push(...this.#dropPartlySelected(inspected))
    } else if (suspects.has(path)) {
      classified.suspectFiles.push(result)
      // The rename of a suspect file is still shared, but with the file's previous content.
      if (renamed.has(path)) classified.differing.push(asBefore(result, suspects.get(path)!))
    } else {
      classified.differing.push(result)
    }
  }

  /** Filters out paths that were ignored until their directory was renamed. */
  async #withoutMovedIgnores(read: readonly Read[], renamed: ReadonlyMap<string, Origin>): Promise<readonly Read[]> {
    const { mode, exclusions } = this.#deps
    if (mode === 'receive') return read

    const hasFollowed = await exclusions.follow(renamed)
    const added = read.filter(({ inspected, item }) => item && !renamed.has(inspected.path))
    const entries = added.map(({ inspected, item }) => ({ path: inspected.path, isFolder: item?.type === 'folder' }))
    const hasHeldBack = await exclusions.screen(entries)
    if (!hasFollowed && !hasHeldBack) return read

    return read.filter(({ inspected, item }) => !exclusions.matchesRule(inspected.path, item?.type === 'folder'))
  }

  /** Filters out paths that stay held, and adds the updates of their holds to `changes`. */
  #withoutHeld(read: readonly Read[], changes: IndexChange[]): Read[] {
    return read.filter(({ inspected: { path, diskStat }, item }) => {
      const hold = this.#deps.held.get(path)
      if (!hold) return true

      const staysHeld = isStillHeld(hold, diskStat, item)
      changes.push(staysHeld ? { hold: { ...hold, stat: diskStat } } : { released: path })
      return !staysHeld
    })
  }

  /** Drops a locally deleted, partly selected directory from the index. A two-way folder queues it to be made again. */
  #dropPartlySelected({ path, entry }: Inspected): IndexChange[] {
    const { mode, index, exclusions } = this.#deps
    const isQueuedAgain =
      mode === 'both' && !index.wanted(path) && entry?.tag !== undefined && exclusions.selected.has(path)
    if (!isQueuedAgain) return [{ forget: path }]

    return [{ forget: path }, { wanted: { path, item: entry.item, tag: entry.tag } }]
  }
}

/** True if a path has just got its wanted content. The puller may have written it just before a crash. */
function isUnindexedWrite({ inspected: { entry }, item }: Read, wanted: Wanted): boolean {
  if (!item || !wanted.item || !isSameContent(wanted.item, item)) return false
  return !entry || !isSameContent(entry.item, item)
}
