// Notices that a folder's disk is older than this machine's index of it, as after a restore from a file system snapshot
// or a backup. What differs is then held instead of shared. The evidence is a time that no edit can produce: deleting
// or replacing a file gives its directory a new time, and changing it gives it a new change time. A single file that
// was copied back is an ordinary edit.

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
 * True if the times on disk show that a path's current state is older than its index entry. `above` is the stat of the
 * nearest existing directory above the path. Pure.
 */
export function isOlderThanIndex(
  { entry, diskStat, volume }: Inspected,
  above: FileStat | undefined,
  nowMs: number,
): boolean {
  const changedMs = indexedAtMs(entry)

  // Draw no conclusion from a time that is unknown, unreliable, or from a clock that was ahead.
  if (!entry || !changedMs || changedMs > nowMs) return false
  if (!above || !hasReliableTimes(above, volume)) return false

  const isEarlier = (timeMs: number): boolean => timeMs + diskLimits.timesApartMs < changedMs
  if (!diskStat) return isEarlier(above.mtimeMs)
  if (diskStat.kind === 'folder') return false

  const isReplaced =
    volume.stableInodes && entry.stat.inode !== undefined && !mayBeSameId(entry.stat.inode, diskStat.inode)
  return isEarlier(diskStat.changedMs) || (isReplaced && isEarlier(above.mtimeMs))
}

export class RollbackDetector {
  readonly #deps: RollbackDetectorDeps
  readonly #times: DirectoryTimes
  readonly #mark: SelectionMark
  /** The top directory's stat and names before potluck wrote to it. */
  #top: { stat: FileStat; names: Promise<ReadonlySet<string> | undefined> } | undefined
  /** True during a full scan. Only scans look for a rollback, since changes that the watcher reports are live edits. */
  #isScanning = true
  /** Set after a rollback was detected: the latest indexed time that the disk has lost. */
  #indexedMs: number | undefined
  /**
   * True if the current scan has detected a rollback. If false, any `#indexedMs` was restored from the holds of an
   * earlier run, whose scan may have been interrupted.
   */
  #isNewRollback = false
  /** Replaced directories, with the modification times of their parents. */
  readonly #replaced = new Map<string, number>()

  constructor(deps: RollbackDetectorDeps) {
    this.#deps = deps
    this.#times = new DirectoryTimes(deps)
    this.#mark = new SelectionMark(deps)

    for (const { path, reason } of deps.index.holds()) {
      if (reason !== 'rolledBack') continue
      const changedMs = deps.index.get(path)?.stat.changedMs
      if (changedMs) this.#indexedMs = Math.max(changedMs, this.#indexedMs ?? 0)
    }
  }

  /**
   * Records the top directory's state. Call it at startup or when the disk returns, before probing changes its times.
   */
  async beforeWriting(top: FileStat): Promise<void> {
    const { files, root } = this.#deps
    await this.beginScan()
    if (this.#top?.stat.fingerprint === top.fingerprint) return

    // Not awaited, so that the listing does not delay the start of watching.
    const names = files.list(root.path).then(
      (listed) => new Set(listed.names.map((name) => name.normalize())),
      // The scan reports a root that cannot be listed.
      () => undefined,
    )
    this.#top = { stat: top, names }
  }

  async beginScan(): Promise<void> {
    this.#isScanning = true
    const lostMs = await this.#times.lostMs()
    if (lostMs !== undefined) this.#noteRollback(lostMs)
  }

  async endScan(): Promise<void> {
    await this.#mark.update()
    await this.#times.save({ dropsOthers: this.#isNewRollback })

    this.#isScanning = false
    this.#isNewRollback = false
    this.#indexedMs = undefined
    this.#top = undefined
    this.#replaced.clear()
  }

  /** Records the ctimes of directories after remote deletions, since a rollback may come before the next scan. */
  async afterWriting(): Promise<void> {
    if (!this.#isScanning) await this.#times.save({ dropsOthers: false })
  }

  /**
   * Returns the edits among `differing` that may be shared. For those that a rollback explains, it adds holds to
   * `changes` instead. `read` is the whole batch, including the paths that do not differ.
   */
  async screen(read: readonly Read[], differing: Read[], changes: IndexChange[]): Promise<Read[]> {
    const edited = this.#isScanning ? await this.#withoutDeselected(differing, changes) : differing

    if (!this.#isNewRollback) {
      const deleted = edited.filter(({ item }) => !item).map(({ inspected }) => inspected)
      const parents = deleted.map(({ path, parent, volume }) => ({ path: parentOf(path), stat: parent, volume }))
      changes.push(...(await this.#times.changesFor(parents)))
    }
    if (!this.#isScanning) return edited

    for (const { inspected } of read) this.#noteIfReplaced(inspected)
    await this.#examine(edited)
    const indexedMs = this.#indexedMs
    if (indexedMs === undefined) return edited

    const shared: Read[] = []
    for (const edit of edited) {
      if (this.#isUsersEdit(edit.inspected, indexedMs)) shared.push(edit)
      else changes.push(rollbackHold(edit))
    }
    return shared
  }

  #noteIfReplaced({ path, entry, diskStat, parent }: Inspected): void {
    const isReplaced = diskStat?.kind === 'folder' && entry && entry.stat.fingerprint !== diskStat.fingerprint
    if (!isReplaced || !parent) return

    const originalTop = parentOf(path) === '' ? this.#top?.stat : undefined
    this.#replaced.set(path, (originalTop ?? parent).mtimeMs)
  }

  /** True if a rollback that lost everything up to `indexedMs` does not explain a difference. */
  #isUsersEdit({ path, entry, diskStat }: Inspected, indexedMs: number): boolean {
    // The user has changed a file that was already held.
    if (this.#deps.held.has(path)) return true

    if (entry && this.#isNewRollback) return false
    return diskStat !== undefined && diskStat.mtimeMs > indexedMs
  }

  /**
   * Handles files that are missing because they were deselected, when the index no longer records that deselection (see
   * selection/mark.ts). Queues them to be written again instead of sharing their deletion. Returns the other edits.
   */
  async #withoutDeselected(differing: readonly Read[], changes: IndexChange[]): Promise<Read[]> {
    const edited: Read[] = []
    for (const edit of differing) {
      const { path, entry, diskStat } = edit.inspected
      const wasDeselected = !diskStat && entry?.tag !== undefined && (await this.#mark.excluded(path))
      if (!wasDeselected) {
        edited.push(edit)
        continue
      }

      changes.push({ forget: path })
      if (!this.#deps.index.wanted(path)) changes.push({ wanted: { path, item: entry.item, tag: entry.tag } })
    }
    return edited
  }

  async #examine(edited: readonly Read[]): Promise<void> {
    const { clock, held } = this.#deps
    const directories = new Map<string, FileStat | undefined>()
    for (const { inspected } of edited) {
      const changedMs = indexedAtMs(inspected.entry)
      if (!changedMs || held.has(inspected.path) || this.#wasReplacedByUser(inspected.path, changedMs)) continue

      const above = await this.#statAbove(inspected, directories)
      if (isOlderThanIndex(inspected, above, clock.nowMs())) this.#noteRollback(changedMs)
    }
  }

  #noteRollback(indexedMs: number): void {
    const { log, root } = this.#deps
    if (!this.#isNewRollback)
      log.warn(
        `'${root.path}' is older than when it was last synchronized, as after a restore from a backup; files that differ are held ${syncAdvice.untilYouDecide}`,
      )

    this.#isNewRollback = true
    this.#indexedMs = Math.max(indexedMs, this.#indexedMs ?? 0)
  }

  /** The stat of the nearest existing directory above a path. */
  async #statAbove(
    { path, diskStat, parent }: Inspected,
    cache: Map<string, FileStat | undefined>,
  ): Promise<FileStat | undefined> {
    const [first = '', ...below] = path.split('/')
    const top = this.#top

    if (top && diskStat && below.length === 0) return top.stat

    // Use the top directory's original times for a missing path only if its name was already missing then.
    if (top && !diskStat) {
      const originalNames = await top.names
      if (originalNames && !originalNames.has(first.normalize())) return top.stat
    }

    return parent ?? (await this.#nearest(parentOf(path), cache))
  }

  /**
   * True if a directory above the path was moved into place at about `sinceMs` or later. Such a directory keeps its old
   * times, which looks like a rollback, but its parent gets a new modification time.
   */
  #wasReplacedByUser(path: string, sinceMs: number): boolean {
    for (let above = parentOf(path); above !== ''; above = parentOf(above)) {
      const replacedAtMs = this.#replaced.get(above) ?? 0
      if (replacedAtMs + diskLimits.timesApartMs >= sinceMs) return true
    }
    return false
  }

  async #nearest(path: string, cache: Map<string, FileStat | undefined>): Promise<FileStat | undefined> {
    const { files, root } = this.#deps
    if (cache.has(path)) return cache.get(path)

    // If the directory cannot be examined, the one above it stands in for it.
    let stat = await files.stat(root.at(path)).catch(() => undefined)
    if (stat?.kind !== 'folder') stat = path === '' ? undefined : await this.#nearest(parentOf(path), cache)

    cache.set(path, stat)
    return stat
  }
}

function rollbackHold({ inspected: { path, diskStat }, item }: Read): IndexChange {
  const cid = item?.type === 'folder' ? undefined : item?.cid
  return { hold: { path, reason: 'rolledBack', stat: diskStat, cid } }
}
