// Notices that a folder's disk is older than this machine's index of it, as after a restore from a snapshot or a backup. What
// differs is then held instead of shared. The evidence is a time that no edit can produce: deleting or replacing a file gives its
// directory a new time, and changing it gives it a new change time. A single file that was copied back is an ordinary edit.
import type { Log } from '../../../base/log.ts'
import { DirectoryTimes, type DirectoryTimesDeps, hasReliableTimes } from './directory-times.ts'
import type { HeldFiles } from './held-files.ts'
import { type Change, folderOf, type Known } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Looked } from '../fs/inspector.ts'
import type { Read } from '../scan/read-items.ts'
import { SelectionMark, type SelectionMarkDeps } from '../selection/mark.ts'
import type { Seen } from '../fs/user-files.ts'

interface RolledBackDeps extends DirectoryTimesDeps, SelectionMarkDeps {
  held: HeldFiles
  log: Log
}

/** When the index last saw a path change; 0 if unknown. After a crash, files that have just arrived have no change time. */
function indexedAtMs(known: Known | undefined): number {
  if (!known) return 0
  return known.seen.kind === 'folder' ? known.seen.mtimeMs : known.seen.changedMs || (known.receivedAtMs ?? 0)
}

/** True if the disk shows a path as it was before the index saw it. `above`: the nearest directory that exists. Pure. */
export function isOlderThanIndex({ known, now, volume }: Looked, above: Seen | undefined, nowMs: number): boolean {
  const changedMs = indexedAtMs(known)
  // The time may be unknown, or come from a clock that was ahead.
  if (!known || !changedMs || changedMs > nowMs || !above || !hasReliableTimes(above, volume)) return false
  const isEarlier = (timeMs: number): boolean => timeMs + diskLimits.timesApartMs < changedMs
  if (!now) return isEarlier(above.mtimeMs)
  if (now.kind === 'folder') return false
  const isReplaced = volume.stableInodes && known.seen.inode !== undefined && known.seen.inode !== now.inode
  return isEarlier(now.changedMs) || (isReplaced && isEarlier(above.mtimeMs))
}

export class RolledBack {
  readonly #deps: RolledBackDeps
  readonly #times: DirectoryTimes
  readonly #mark: SelectionMark
  /** The top directory before this program wrote to it. */
  #top: { seen: Seen; names: Promise<ReadonlySet<string> | undefined> } | undefined
  /** A change that the watcher reports was made while the disk was in use, so only scans look for evidence. */
  #isScanning = true
  /** The index has seen the disk at this time, and the disk is older. */
  #indexedMs: number | undefined
  /** The evidence is that of this scan. Otherwise it is from a run that may have ended before its scan did. */
  #isNew = false
  /** Directories that are others than before, with the time of their parents. */
  readonly #replaced = new Map<string, number>()

  constructor(deps: RolledBackDeps) {
    this.#deps = deps
    this.#times = new DirectoryTimes(deps)
    this.#mark = new SelectionMark(deps)
    for (const { path, reason } of deps.memory.holds()) {
      const changedMs = reason === 'rolledBack' && deps.memory.get(path)?.seen.changedMs
      if (changedMs) this.#indexedMs = Math.max(changedMs, this.#indexedMs ?? 0)
    }
  }

  /** After a start, or after the disk was away, and before it is probed: that changes the times of its top directory. */
  async beforeWriting(top: Seen): Promise<void> {
    const { files, root } = this.#deps
    await this.beginScan()
    if (this.#top?.seen.mark === top.mark) return
    // Watching must not wait for it.
    const names = files.list(root.path).then(
      (listed) => new Set(listed.names.map((name) => name.normalize())),
      () => undefined,
    )
    this.#top = { seen: top, names }
  }

  async beginScan(): Promise<void> {
    this.#isScanning = true
    const lostMs = await this.#times.lostMs()
    if (lostMs !== undefined) this.#found(lostMs)
  }

  async endScan(): Promise<void> {
    await this.#mark.update()
    await this.#times.save({ dropsOthers: this.#isNew })
    this.#isScanning = this.#isNew = false
    this.#indexedMs = this.#top = undefined
    this.#replaced.clear()
  }

  /** Records the deletions that have just been received, which the next scan may be too late for. */
  async afterWriting(): Promise<void> {
    if (!this.#isScanning) await this.#times.save({ dropsOthers: false })
  }

  /** Returns the edits that may be shared, and adds holds for the others to `changes`. `read`: all paths of the batch. */
  async screen(read: readonly Read[], differing: Read[], changes: Change[]): Promise<Read[]> {
    const edited = this.#isScanning ? await this.#withoutDeselected(differing, changes) : differing
    const parents = edited
      .filter(({ item }) => !item)
      .map(({ looked }) => ({
        path: folderOf(looked.path),
        seen: looked.parent,
        volume: looked.volume,
      }))
    if (!this.#isNew) changes.push(...(await this.#times.changesFor(parents)))
    if (!this.#isScanning) return edited
    for (const { path, known, now, parent } of read.map(({ looked }) => looked))
      if (now?.kind === 'folder' && known && known.seen.mark !== now.mark && parent)
        this.#replaced.set(path, ((folderOf(path) === '' && this.#top?.seen) || parent).mtimeMs)
    await this.#examine(edited)
    if (this.#indexedMs === undefined) return edited
    return edited.filter(({ looked, item }) => {
      const { path, known, now } = looked
      // The user has changed a held file.
      if (this.#deps.held.has(path)) return true
      if (now && now.mtimeMs > this.#indexedMs! && !(known && this.#isNew)) return true
      changes.push({
        hold: { path, reason: 'rolledBack', seen: now, cid: item?.type === 'folder' ? undefined : item?.cid },
      })
      return false
    })
  }

  /** Files that a deselection has removed, of which this home knows nothing, are fetched again. */
  async #withoutDeselected(differing: readonly Read[], changes: Change[]): Promise<Read[]> {
    const edited: Read[] = []
    for (const one of differing) {
      const { path, known, now } = one.looked
      if (now || known?.tag === undefined || !(await this.#mark.leftOut(path))) edited.push(one)
      else if (this.#deps.memory.wanted(path)) changes.push({ forget: path })
      else changes.push({ forget: path }, { wanted: { path, item: known.item, tag: known.tag } })
    }
    return edited
  }

  async #examine(edited: readonly Read[]): Promise<void> {
    const { clock, held } = this.#deps
    const directories = new Map<string, Seen | undefined>()
    for (const { looked } of edited) {
      const changedMs = indexedAtMs(looked.known)
      if (!changedMs || held.has(looked.path) || this.#wasReplacedByUser(looked.path, changedMs)) continue
      if (isOlderThanIndex(looked, await this.#above(looked, directories), clock.nowMs())) this.#found(changedMs)
    }
  }

  #found(indexedMs: number): void {
    const { log, root } = this.#deps
    if (!this.#isNew) log.warn(`'${root.path}' is older than when it was last synchronized; what differs is held`)
    this.#isNew = true
    this.#indexedMs = Math.max(indexedMs, this.#indexedMs ?? 0)
  }

  async #above({ path, now, parent }: Looked, cache: Map<string, Seen | undefined>): Promise<Seen | undefined> {
    const [first = '', ...below] = path.split('/')
    const top = this.#top
    // A name that was listed then has been deleted since.
    if (top && (now ? below.length === 0 : (await top.names)?.has(first.normalize()) === false)) return top.seen
    return parent ?? (await this.#nearest(folderOf(path), cache))
  }

  /** A directory that was moved into place keeps its old times, but its parent gets a new one. */
  #wasReplacedByUser(path: string, sinceMs: number): boolean {
    for (let above = folderOf(path); above !== ''; above = folderOf(above))
      if ((this.#replaced.get(above) ?? 0) + diskLimits.timesApartMs >= sinceMs) return true
    return false
  }

  async #nearest(path: string, cache: Map<string, Seen | undefined>): Promise<Seen | undefined> {
    const { files, root } = this.#deps
    if (!cache.has(path)) {
      const seen = await files.look(root.at(path)).catch(() => undefined)
      cache.set(
        path,
        seen?.kind === 'folder' ? seen : path === '' ? undefined : await this.#nearest(folderOf(path), cache),
      )
    }
    return cache.get(path)
  }
}
