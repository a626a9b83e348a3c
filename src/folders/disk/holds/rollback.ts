// Notices that a folder's disk is older than this machine's index of it, as after a restore from a file system snapshot
// or a backup. What differs is then held instead of shared. The evidence is a time that no edit can produce: deleting
// or replacing a file gives its directory a new time, and changing it gives it a new change time. A single file that
// was copied back is an ordinary edit.
//
// The index has the last known state of each path. A held file is neither shared nor overwritten until the user
// decides.
//
// A full scan calls `beginScan`, then `screen` for each batch of paths, and `endScan`. The first evidence sets
// `#lostUntilMs`. From then until the scan ends, `screen` holds every difference that the rollback explains.

import * as syncAdvice from '../../../advice/sync.ts'
import type { Log } from '../../../base/log.ts'
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import type { Inspected } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Read } from '../scan/read-items.ts'
import { SelectionMark, type SelectionMarkDeps } from '../selection/mark.ts'
import { DirectoryTimes, type DirectoryTimesDeps, hasReliableTimes } from './directory-times.ts'
import type { HeldFiles } from './held-files.ts'

interface RollbackDetectorDeps extends DirectoryTimesDeps, SelectionMarkDeps {
  held: HeldFiles
  log: Log
}

/**
 * The time of a path's last change according to its index entry, or 0 if unknown. Falls back to the time when the file
 * was received, since after a crash a file that had just arrived has no indexed change time.
 */
function indexedAtMs(entry: IndexEntry | undefined): number {
  if (!entry) return 0
  return entry.stat.kind === 'folder' ? entry.stat.mtimeMs : entry.stat.changedMs || (entry.receivedAtMs ?? 0)
}

/**
 * True if the times on disk show that a path's current state is older than its index entry. `ancestorStat` is the stat
 * of the nearest existing directory above the path. Pure.
 */
export function isOlderThanIndex(
  { entry, diskStat, volume }: Inspected,
  ancestorStat: FileStat | undefined,
  nowMs: number,
): boolean {
  const changedMs = indexedAtMs(entry)

  // Draw no conclusion from a time that is unknown, unreliable, or from a clock that was ahead.
  if (!entry || !changedMs || changedMs > nowMs) return false
  if (!ancestorStat || !hasReliableTimes(ancestorStat, volume)) return false

  const isEarlier = (timeMs: number): boolean => timeMs + diskLimits.timesApartMs < changedMs
  if (!diskStat) return isEarlier(ancestorStat.mtimeMs)
  if (diskStat.kind === 'folder') return false

  const isReplaced =
    volume.stableInodes && entry.stat.inode !== undefined && !mayBeSameId(entry.stat.inode, diskStat.inode)
  return isEarlier(diskStat.changedMs) || (isReplaced && isEarlier(ancestorStat.mtimeMs))
}

export class RollbackDetector {
  readonly #deps: RollbackDetectorDeps
  readonly #directoryTimes: DirectoryTimes
  readonly #selectionMark: SelectionMark
  /** The top directory's stat and names before potluck wrote to it. */
  #originalRoot: { stat: FileStat; names: Promise<ReadonlySet<string> | undefined> } | undefined
  /** True during a full scan. Only scans look for a rollback, since changes that the watcher reports are live edits. */
  #isScanning = true
  /** Set after a rollback was detected: the latest indexed time that the disk has lost. */
  #lostUntilMs: number | undefined
  /**
   * True if the current scan has detected a rollback. If false, any `#lostUntilMs` was restored from the holds of an
   * earlier run, whose scan may have been interrupted.
   */
  #isNewRollback = false
  /** Replaced directories, with the modification times of their parents. */
  readonly #replacedAtMs = new Map<string, number>()

  constructor(deps: RollbackDetectorDeps) {
    this.#deps = deps
    this.#directoryTimes = new DirectoryTimes(deps)
    this.#selectionMark = new SelectionMark(deps)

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
    const { files, root } = this.#deps
    await this.beginScan()
    if (this.#originalRoot?.stat.fingerprint === rootStat.fingerprint) return

    // Not awaited, so that the listing does not delay the start of watching.
    const names = files.list(root.path).then(
      (listed) => new Set(listed.names.map((name) => name.normalize())),
      // The scan reports a root that cannot be listed.
      () => undefined,
    )
    this.#originalRoot = { stat: rootStat, names }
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
    this.#originalRoot = undefined
    this.#replacedAtMs.clear()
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
    if (!this.#isScanning) return edited

    // Look for evidence in this batch. An earlier batch may already have found some.
    for (const { inspected } of read) this.#noteIfReplaced(inspected)
    await this.#lookForRollback(edited)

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

  /** Notes a directory that is not the indexed one any more, for `#wasReplacedByUser`. */
  #noteIfReplaced({ path, entry, diskStat, parent }: Inspected): void {
    const isReplaced = diskStat?.kind === 'folder' && entry && entry.stat.fingerprint !== diskStat.fingerprint
    if (!isReplaced || !parent) return

    const originalTop = parentOf(path) === '' ? this.#originalRoot?.stat : undefined
    this.#replacedAtMs.set(path, (originalTop ?? parent).mtimeMs)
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
   * Handles files that are missing because they were deselected, when the index no longer records that deselection (see
   * selection/mark.ts). Queues them to be written again instead of sharing their deletion. Returns the other edits.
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

  async #lookForRollback(edited: readonly Read[]): Promise<void> {
    const { clock, held } = this.#deps
    const directories = new Map<string, FileStat | undefined>()
    for (const { inspected } of edited) {
      const changedMs = indexedAtMs(inspected.entry)
      if (!changedMs || held.has(inspected.path) || this.#wasReplacedByUser(inspected.path, changedMs)) continue

      const ancestorStat = await this.#statAbove(inspected, directories)
      if (isOlderThanIndex(inspected, ancestorStat, clock.nowMs())) this.#noteRollback(changedMs)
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

  /**
   * The stat of the nearest existing directory above a path. If that is the top directory, its stat from before potluck
   * wrote to it is preferred, because those writes have changed its times.
   */
  async #statAbove(
    { path, diskStat, parent }: Inspected,
    cache: Map<string, FileStat | undefined>,
  ): Promise<FileStat | undefined> {
    const [topLevelName = '', ...below] = path.split('/')
    const isTopLevel = below.length === 0
    const originalRoot = this.#originalRoot

    if (originalRoot && diskStat && isTopLevel) return originalRoot.stat

    // Use the top directory's original times for a missing path only if its name was already missing then.
    if (originalRoot && !diskStat) {
      const originalNames = await originalRoot.names
      if (originalNames && !originalNames.has(topLevelName.normalize())) return originalRoot.stat
    }

    return parent ?? (await this.#nearestDirectory(parentOf(path), cache))
  }

  /**
   * True if a directory above the path was moved into place at about `sinceMs` or later. Such a directory keeps its old
   * times, which looks like a rollback, but its parent gets a new modification time.
   */
  #wasReplacedByUser(path: string, sinceMs: number): boolean {
    for (let above = parentOf(path); above !== ''; above = parentOf(above)) {
      const replacedAtMs = this.#replacedAtMs.get(above) ?? 0
      if (replacedAtMs + diskLimits.timesApartMs >= sinceMs) return true
    }
    return false
  }

  async #nearestDirectory(path: string, cache: Map<string, FileStat | undefined>): Promise<FileStat | undefined> {
    const { files, root } = this.#deps
    if (cache.has(path)) return cache.get(path)

    // If the directory cannot be examined, the one above it stands in for it.
    let stat = await files.stat(root.at(path)).catch(() => undefined)
    if (stat?.kind !== 'folder') stat = path === '' ? undefined : await this.#nearestDirectory(parentOf(path), cache)

    cache.set(path, stat)
    return stat
  }
}

function rollbackHold({ inspected: { path, diskStat }, item }: Read): IndexChange {
  const cid = item?.type === 'folder' ? undefined : item?.cid
  return { hold: { path, reason: 'rolledBack', stat: diskStat, cid } }
}
