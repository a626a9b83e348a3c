// Notices that a folder's disk is older than this machine's index of it, as after a restore from a file system snapshot
// or a backup. What differs is then held instead of shared. The evidence is a time that no edit can produce: deleting
// or replacing a file gives its directory a new time, and changing it gives it a new change time. A single file that
// was copied back is an ordinary edit.
//
// The index has the last known state of each path. A held file is neither shared nor overwritten until the user
// decides.
//
// A full scan calls `beginScan`, then `examine` and `screen` for each batch of paths, and `endScan`. The first evidence
// sets `#lostUntilMs`. From then until the scan ends, `screen` holds every difference that the rollback explains.

import * as syncAdvice from '../../../advice/sync.ts'
import type { Log } from '../../../base/log.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexChange, parentOf } from '../index/file-index.ts'
import type { Read } from '../scan/reading.ts'
import { SelectionMark, type SelectionMarkDeps } from '../selection/mark.ts'
import { DirectoryTimes, type DirectoryTimesDeps } from './directory-times.ts'
import type { HeldFiles } from './held-files.ts'
import { indexedAtMs, isOlderThanIndex, RollbackEvidence, type RollbackEvidenceDeps } from './rollback-evidence.ts'

interface RollbackDetectorDeps extends DirectoryTimesDeps, SelectionMarkDeps, RollbackEvidenceDeps {
  held: HeldFiles
  log: Log
}

export class RollbackDetector {
  readonly #deps: RollbackDetectorDeps
  readonly #directoryTimes: DirectoryTimes
  readonly #selectionMark: SelectionMark
  readonly #evidence: RollbackEvidence
  /** True during a full scan. Only scans look for a rollback, since changes that the watcher reports are live edits. */
  #isScanning = true
  /** Set after a rollback was detected: the latest indexed time that the disk has lost. */
  #lostUntilMs: number | undefined
  /**
   * True if the current scan has detected a rollback. If false, any `#lostUntilMs` was restored from the holds of an
   * earlier run, whose scan may have been interrupted.
   */
  #isNewRollback = false
  /** The stats of the directories above the current batch, by path. */
  #directories: ReadonlyMap<string, FileStat> = new Map()

  constructor(deps: RollbackDetectorDeps) {
    this.#deps = deps
    this.#directoryTimes = new DirectoryTimes(deps)
    this.#selectionMark = new SelectionMark(deps)
    this.#evidence = new RollbackEvidence(deps)

    for (const { path, reason } of deps.index.holds()) {
      if (reason !== 'rolledBack') continue
      const changedMs = deps.index.get(path)?.stat.changedMs
      if (changedMs) this.#lostUntilMs = Math.max(changedMs, this.#lostUntilMs ?? 0)
    }
  }

  /**
   * Records the top directory's state. Call it at startup or when the disk returns, before probing changes its times.
   */
  async beforeWriting(rootStat: FileStat): Promise<void> {
    await this.beginScan()
    await this.#evidence.rememberRoot(rootStat)
  }

  async beginScan(): Promise<void> {
    this.#isScanning = true
    const lostMs = await this.#directoryTimes.lostMs()
    if (lostMs !== undefined) this.#noteRollback(lostMs)
  }

  async endScan(): Promise<void> {
    await this.#selectionMark.update()
    // After a rollback, the directory times that were recorded before it are discarded.
    await this.#directoryTimes.save({ dropsOthers: this.#isNewRollback })

    this.#isScanning = false
    this.#isNewRollback = false
    this.#lostUntilMs = undefined
    this.#evidence.forgetRoot()
  }

  /** Call it when no change that was noticed is still to be indexed. */
  settle(): Promise<void> {
    return this.#evidence.forgetReplacements()
  }

  /**
   * Takes the times of the directories above a batch. Call it right after the batch's paths are inspected: reading them
   * may take minutes, and any change in a directory meanwhile would erase its evidence.
   */
  async examine(changed: readonly Inspected[]): Promise<void> {
    const telling = this.#isScanning ? changed.filter((inspected) => this.#mayBeEvidence(inspected)) : []
    this.#directories = telling.length > 0 ? await this.#evidence.examineAbove(telling) : new Map()
  }

  #mayBeEvidence({ path, entry }: Inspected): boolean {
    return indexedAtMs(entry) !== 0 && !this.#deps.held.has(path)
  }

  /** Records the ctimes of directories after remote deletions, since a rollback may come before the next scan. */
  async afterWriting(): Promise<void> {
    if (!this.#isScanning) await this.#directoryTimes.save({ dropsOthers: false })
  }

  /**
   * Returns the edits among `differing` that may be shared. For those that a rollback explains, it adds holds to
   * `changes` instead. `read` is the whole batch, including the paths that do not differ.
   */
  async screen(read: readonly Read[], differing: Read[], changes: IndexChange[]): Promise<Read[]> {
    const edited = this.#isScanning ? await this.#withoutDeselected(differing, changes) : differing

    // Record the times of directories with deletions, so that a later rollback of those deletions is noticed.
    if (!this.#isNewRollback) {
      const deleted = edited.filter(({ item }) => !item).map(({ inspected }) => inspected)
      const parents = deleted.map(({ path, parent, volume }) => ({ path: parentOf(path), stat: parent, volume }))
      changes.push(...(await this.#directoryTimes.changesFor(parents)))
    }

    for (const { inspected } of read) this.#evidence.noteIfReplaced(inspected)
    changes.push(...this.#evidence.takeChanges())
    if (!this.#isScanning) return edited

    // Look for evidence in this batch. An earlier batch may already have found some.
    this.#lookForRollback(edited)

    return this.#holdRolledBack(edited, changes)
  }

  /** Adds a hold to `changes` for each edit that a detected rollback explains, and returns the other edits. */
  #holdRolledBack(edited: Read[], changes: IndexChange[]): Read[] {
    const lostUntilMs = this.#lostUntilMs
    if (lostUntilMs === undefined) return edited

    const usersEdits: Read[] = []
    for (const edit of edited) {
      if (this.#isUsersEdit(edit.inspected, lostUntilMs)) usersEdits.push(edit)
      else changes.push(rollbackHold(edit))
    }
    return usersEdits
  }

  /** True if a rollback that lost everything up to `lostUntilMs` does not explain a difference. */
  #isUsersEdit({ path, entry, diskStat }: Inspected, lostUntilMs: number): boolean {
    // The user has changed a file that was already held.
    if (this.#deps.held.has(path)) return true

    // A rollback that was just detected explains every difference at an indexed path.
    if (entry && this.#isNewRollback) return false
    return diskStat !== undefined && diskStat.mtimeMs > lostUntilMs
  }

  /**
   * A file may be missing because the user deselected it, although the index no longer says so (selection/mark.ts).
   * Such a file is queued to be written again, so that its absence is not shared as a deletion. Returns the other edits.
   */
  async #withoutDeselected(differing: readonly Read[], changes: IndexChange[]): Promise<Read[]> {
    const edited: Read[] = []
    for (const edit of differing) {
      const { path, entry, diskStat } = edit.inspected
      // An entry has a `tag` if it corresponds to a version in the folder's state.
      const wasDeselected = !diskStat && entry?.tag !== undefined && (await this.#selectionMark.excluded(path))
      if (!wasDeselected) {
        edited.push(edit)
        continue
      }

      changes.push({ forget: path })
      if (!this.#deps.index.wanted(path)) changes.push({ wanted: { path, item: entry.item, tag: entry.tag } })
    }
    return edited
  }

  #lookForRollback(edited: readonly Read[]): void {
    const { clock, log } = this.#deps
    for (const { inspected } of edited) {
      if (!this.#mayBeEvidence(inspected)) continue

      const changedMs = indexedAtMs(inspected.entry)
      if (this.#evidence.wasReplacedByUser(inspected.path, changedMs)) continue

      const ancestorStat = this.#evidence.statAbove(inspected, this.#directories)
      if (!isOlderThanIndex(inspected, ancestorStat, clock.nowMs())) continue

      if (!this.#isNewRollback) log.info(describeEvidence(inspected, ancestorStat!))
      this.#noteRollback(changedMs)
    }
  }

  #noteRollback(lostUntilMs: number): void {
    const { log, root } = this.#deps
    if (!this.#isNewRollback)
      log.warn(
        `'${root.path}' is older than when it was last synchronized, as after a restore from a backup; files that differ are held ${syncAdvice.untilYouDecide}`,
      )

    this.#isNewRollback = true
    this.#lostUntilMs = Math.max(lostUntilMs, this.#lostUntilMs ?? 0)
  }
}

/** The times in milliseconds that show a rollback, for the log. */
function describeEvidence({ path, entry, diskStat }: Inspected, directory: FileStat): string {
  const found = diskStat ? `last changed at ${diskStat.changedMs}` : 'is missing'
  return `'${path}' had a change at ${indexedAtMs(entry)}, but ${found}, and its directory last changed at ${directory.mtimeMs}`
}

function rollbackHold({ inspected: { path, diskStat }, item }: Read): IndexChange {
  const cid = item?.type === 'folder' ? undefined : item?.cid
  return { hold: { path, reason: 'rolledBack', stat: diskStat, cid } }
}
