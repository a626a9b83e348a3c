// Applies remote changes. They are first added to a durable queue in the index. Files are then downloaded concurrently
// to temporary names, and renamed when complete. A file that is unavailable or cannot be written is postponed and
// blocks no other.
//
// A worker calls these three methods in turn, and `deps.onFree` wakes it for another round:
//
// 1. `enqueueChanges` copies the changes of the shared state to the queue. A queued change is a `Wanted`: the item that
//    a path should have, or no item for a removal. Its `tag` identifies the version.
// 2. `work` applies moves and removals, and begins the downloads, which continue in the background. New small files are
//    pulled in batches (`#beginBatch`), and everything else one by one (`#begin`). The *placer* makes the final change
//    at each path. It *sets aside* a file that it replaces or removes, so that a rename can reuse it.
// 3. `tidy` cleans up.
//
// Besides the queue, the index has an *entry* with the last known state of each path on disk. parts.ts describes the
// other dependencies.

import { type Abortable, abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { platform } from '../../../base/platform.ts'
import { requirePath } from '../../../content/files/write/names.ts'
import { folderLimits } from '../../limits.ts'
import { longNamesIn } from '../../map/names.ts'
import type { DiskStatus, Wanted } from '../../types.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { inUse } from '../fs/inspector.ts'
import { diskLimits } from '../limits.ts'
import { DepartedParents } from '../moves/remote/departed-parents.ts'
import { DirectoryMoves } from '../moves/remote/directory-moves.ts'
import { ReusedPaths } from '../moves/remote/reused-paths.ts'
import { nameTaken } from './admission.ts'
import { Enqueuer } from './enqueuer.ts'
import { Parents } from './parents.ts'
import { PathPuller } from './path-puller.ts'
import { Postponed } from './postponed.ts'
import type { PullerDeps } from './puller-deps.ts'
import { isSmall, pullSmallFiles, type SmallWanted } from './small-files.ts'

/** A pull that has begun, of one path or of a batch of small files. */
interface UnderWay {
  stop: AbortController
  ended: Promise<void>
  /** Part of a batch, which continues even if this file becomes outdated. */
  isBatched: boolean
  /** The batch has failed, or one of its files has a newer version. The worker is woken when the batch ends. */
  isOutdated: boolean
}

/** The state of one call of `work`. */
interface Round extends Abortable {
  /** The earliest monotonic time at which something that this round skips becomes due. */
  nextRetryAtMs: number | undefined
}

export class Puller implements AsyncDisposable {
  readonly #deps: PullerDeps
  readonly #underWay = new Map<string, UnderWay>()
  /** Small files whose batch failed. They are retried individually. */
  readonly #unbatched = new Set<string>()
  /** Downloads in progress, without the files that only wait for the placer. */
  readonly #downloadCounts = { large: 0, small: 0 }
  /** Resolves when the next file has been downloaded or placed. */
  #nextProgress = Promise.withResolvers<void>()
  /** The paths whose write has failed, and when each is tried again. */
  readonly #postponed: Postponed
  /** Creates the directories that files are written into, and unlocks read-only ones. */
  readonly #parents: Parents
  /** Holds back changes below a directory that the user has moved, until a scan has found where. */
  readonly #departed: DepartedParents
  readonly #enqueuer: Enqueuer
  readonly #pathPuller: PathPuller
  /** Moves ignored files along with a remotely moved directory whose old path another directory has taken. */
  readonly #reusedPaths: ReusedPaths
  readonly directoryMoves: DirectoryMoves
  /** A write has found the disk full since space was last made. */
  #needsSpace = false

  constructor(deps: PullerDeps) {
    this.#deps = deps
    this.#postponed = new Postponed(deps.clock, (path) => deps.index.wanted(path) !== undefined)
    this.#parents = new Parents(deps)
    this.#departed = new DepartedParents(deps)
    this.#enqueuer = new Enqueuer(deps, (path) => this.#supersede(path))
    this.#pathPuller = new PathPuller(deps, { parents: this.#parents, postponed: this.#postponed })
    this.#reusedPaths = new ReusedPaths({ ...deps, parents: this.#parents })
    this.directoryMoves = new DirectoryMoves(deps)

    deps.index.onWrite((change) => {
      if ('done' in change) {
        // The path has left the queue.
        this.#postponed.delete(change.done)
      } else if ('released' in change) {
        // The path is no longer held for the user's decision, so its write can be tried again at once.
        const wasPostponed = this.#postponed.delete(change.released)
        if (wasPostponed) deps.onFree()
      }
    })
  }

  get missing(): DiskStatus['missing'] {
    const { files, bytes, others } = this.#deps.index.missing
    // `others` are queued removals and directories. They are reported only when no file is queued.
    const count = files > 0 ? files : others
    return { files: count, bytes, why: this.#postponed.commonestReason, cause: this.#postponed.cause }
  }

  /** True while the queue has a path that is not postponed after a failure. */
  get isBusy(): boolean {
    const { files, others } = this.#deps.index.missing
    return files + others > this.#postponed.size
  }

  /** True while a write is on its first or second attempt, or a retry was requested. Later attempts rarely succeed. */
  get isTrying(): boolean {
    const isEarly = (path: string): boolean => (this.#postponed.get(path)?.failures ?? 0) < 2
    if (this.#underWay.keys().some(isEarly)) return true

    // `Postponed.retry` requests a retry by setting `untilMs` to 0.
    return this.#postponed.values().some(({ untilMs }) => untilMs === 0)
  }

  /** Why the file with this path in the shared state is not on disk. Undefined if it is there, or is not selected. */
  whyUnwritten(stored: string): string | undefined {
    const { index, exclusions, spellings } = this.#deps
    const path = index.wanted(stored) ? stored : spellings.local(stored)
    if (!exclusions.selected.has(path)) return undefined
    if (exclusions.matchesRule(path, false)) return 'an ignore rule excludes it'

    const entry = index.get(path)
    if (!entry || index.wanted(path)) return this.#postponed.get(path)?.why ?? 'it is not written yet'
    return entry.losses?.includes('journal') ? 'the journal of a database is never written to a directory' : undefined
  }

  get underWay(): number {
    return this.#underWay.size
  }

  /** Adds the changes of the shared state to the queue. */
  async enqueueChanges({ signal }: Abortable = {}): Promise<void> {
    await this.#deps.turns.run(async () => {
      await this.#enqueuer.enqueue({ signal })
      await this.#departed.check({ signal })
    })
  }

  /** Abandons the attempts to write an older version of a path. */
  #supersede(path: string): void {
    this.#postponed.delete(path)

    const underWay = this.#underWay.get(path)
    if (underWay?.isBatched) underWay.isOutdated = true
    else underWay?.stop.abort(new Error('there is a newer version'))
  }

  /** Starts the work that is due. Returns the delay until the next retry, or undefined if there is none. */
  async work({ signal }: Abortable = {}): Promise<number | undefined> {
    const { clock } = this.#deps
    const nextRetryAtMs = this.#departed.isWaiting ? clock.monotonicMs() + diskLimits.scanMs : undefined
    const round: Round = { signal, nextRetryAtMs }

    await this.#checkInUse()
    await this.#followMoves({ signal })
    // Removals come before writes, because they free space and names.
    await this.#applyRemovals(round)
    await this.#beginWrites(round)

    if (round.nextRetryAtMs === undefined) return undefined
    return Math.max(0, round.nextRetryAtMs - clock.monotonicMs())
  }

  /** Applies remote moves by renaming local files, so that those files need not be downloaded. */
  async #followMoves(options: Abortable): Promise<void> {
    const { stubs, pendingFollowers } = this.#deps

    // iCloud leaves stubs in place of evicted files, and followers are the ignored files of a moved directory. Both
    // exist only on this disk, so no other machine moves them.
    await stubs.follow()
    if (pendingFollowers.isInterrupted) await pendingFollowers.resume((path) => this.#parents.need(path))
    await this.directoryMoves.follow(this.#parents, (path) => this.#isPathBusy(path))
    await this.#reusedPaths.follow(options)
  }

  async #applyRemovals(round: Round): Promise<void> {
    const dueRemovals = this.#deps.index.queuedRemovals().filter((wanted) => this.#checkDue(wanted, round))

    let hasRemoved = false
    for (const removals of chunksOf(dueRemovals, folderLimits.smallEditsAtOnce)) {
      await this.#remove(removals)
      if (await this.#parents.listLeftBehind(removals)) this.#deps.onFree()
      hasRemoved ||= removals.some(({ path }) => !this.#postponed.has(path))
    }

    // A removal may have freed the space or the name that a postponed write lacked.
    if (hasRemoved) this.#postponed.retry(this.#postponed.failedWith('DISK_FULL', 'TARGET_EXISTS'))
  }

  /** Begins the writes that are due: new small files in batches, and everything else individually. */
  async #beginWrites(round: Round): Promise<void> {
    const { index, clock, files, root, twins } = this.#deps
    const { signal } = round
    const breaks = new Breaks(clock)
    let batch = new SmallBatch()

    for (const wanted of index.queuedWrites()) {
      await breaks.due({ signal })
      if (!wanted.item || !this.#checkDue(wanted, round)) continue

      try {
        requirePath(wanted.path, platform.name)
        // Twins are names that differ only in Unicode form. Some disks can store only one of them.
        if (!twins.admit(wanted)) throw nameTaken(wanted.path)
        // Test a long name with `stat`, or each attempt would write the whole file before the disk refuses the name.
        if (longNamesIn(wanted.path).length > 0) await files.stat(root.at(wanted.path))
      } catch (error) {
        this.#postpone(wanted.path, error)
        continue
      }

      if (isSmall(wanted) && this.#isBatchable(wanted)) {
        batch.add(wanted)
      } else {
        await this.#beginSingle(wanted, { signal })
      }

      if (batch.isFull) {
        await this.#beginBatchWhenFree(batch.files, { signal })
        batch = new SmallBatch()
      }
    }

    if (batch.files.length > 0) await this.#beginBatchWhenFree(batch.files, { signal })
  }

  /** True if a change may be applied now. If it is postponed instead, notes the time of its retry in `round`. */
  #checkDue(wanted: Wanted, round: Round): boolean {
    const { deletions, clock } = this.#deps
    round.signal?.throwIfAborted()
    if (this.#isPathBusy(wanted.path) || deletions.blocks(wanted)) return false

    const untilMs = this.#postponed.get(wanted.path)?.untilMs ?? 0
    if (untilMs <= clock.monotonicMs()) return true

    round.nextRetryAtMs = Math.min(round.nextRetryAtMs ?? Number.POSITIVE_INFINITY, untilMs)
    return false
  }

  #isPathBusy(path: string): boolean {
    return this.#underWay.has(path) || this.#departed.blocks(path)
  }

  /** Begins one write once a slot is free. Leaves a large download to a later round if too many are running. */
  async #beginSingle(wanted: Wanted, { signal }: Abortable): Promise<void> {
    const isLarge = this.#isLargeDownload(wanted)
    if (isLarge && this.#downloadCounts.large >= diskLimits.largeFilesAtOnce) return

    while (this.#downloadCounts.small >= diskLimits.filesAtOnce || this.#underWay.size >= diskLimits.filesUnderWay)
      await abortable(this.#nextProgress.promise, signal)
    const ended = this.#begin(wanted, { isLarge })

    // If this directory replaces a file or link, wait for that, since nothing can be written into it until then.
    if (this.#changesToDirectory(wanted)) await abortable(ended, signal)
  }

  async #beginBatchWhenFree(batch: SmallWanted[], { signal }: Abortable): Promise<void> {
    while (this.#underWay.size + batch.length > diskLimits.filesUnderWay)
      await abortable(this.#nextProgress.promise, signal)
    this.#beginBatch(batch)
  }

  #isLargeDownload(wanted: Wanted): boolean {
    const { item } = wanted
    if (!item || item.type === 'folder') return false
    return item.sizeBytes > diskLimits.largeFileBytes && !this.#deps.setAside.sourceOf(wanted)
  }

  #changesToDirectory({ path, item }: Wanted): boolean {
    if (item?.type !== 'folder') return false

    const entry = this.#deps.index.get(path)
    return entry !== undefined && entry.item.type !== 'folder'
  }

  /**
   * Cleans up leftover directories and set-aside files, and returns true if there is more to try at once. Call it after
   * `work`, which reuses set-aside files for renames.
   */
  async tidy(options: Abortable): Promise<boolean> {
    const { leftovers, pendingFollowers } = this.#deps

    // Directories may be removed or made read-only again only while nothing is written into them. A leftover is a local
    // directory that is no longer in the folder.
    if (this.#isIdle) {
      if (pendingFollowers.hasStaying) await pendingFollowers.dropSettled()
      const hasTidied = await leftovers.tidy((path) => this.#parents.need(path))
      if (hasTidied || leftovers.isDue) return true
    }

    // Check again, since the steps above have waited.
    if (this.#isIdle) await this.#parents.release()

    const needsSpace = this.#needsSpace
    this.#needsSpace = false
    const hasFreed = await this.#deps.setAside.tidy({ ...options, needsSpace })
    await this.#deps.rollbackDetector.afterWriting()
    if (!hasFreed) return false

    const hasWritesToRetry = this.#postponed.retry(this.#postponed.failedWith('DISK_FULL'))
    return hasWritesToRetry
  }

  get #isIdle(): boolean {
    return this.#underWay.size === 0
  }

  /** Extends the wait of files that are still in use, so that their new versions are not downloaded for each retry. */
  async #checkInUse(): Promise<void> {
    const { inspector } = this.#deps
    const paths = this.#postponed.failedWith('FILE_IN_USE')
    if (!paths.some((path) => this.#postponed.isDue(path))) return

    const inspected = await inspector.at(paths)
    const accessible = inspected.filter((each): each is Inspected => !isInaccessible(each))
    const used = await inspector.inUse(accessible)
    for (const path of used) this.#postponed.fail(path, inUse(path))
  }

  /** Removes the deepest paths first, because only an empty directory can be removed. */
  async #remove(gone: readonly Wanted[]): Promise<void> {
    const byDepth = Map.groupBy(gone, ({ path }) => path.split('/').length)
    const deepestFirst = [...byDepth].sort(([a], [b]) => b - a)

    for (const [, level] of deepestFirst) {
      for (const group of chunksOf(level, folderLimits.editsAtOnce)) {
        await Promise.all(group.map((wanted) => this.#begin(wanted, { isLarge: false })))
      }
    }
  }

  /** Retries the postponed writes to paths that have just been scanned. False if there were none. */
  retryScanned(paths: Iterable<string>): boolean {
    // Skip files in use, and files that the scanner could not read. Retrying an unreadable file would fail and ask for
    // another scan, in an endless loop.
    const isWorthRetrying = (path: string): boolean =>
      this.#postponed.get(path)?.code !== 'FILE_IN_USE' && !this.#deps.reports.problems.has(path)
    return this.#postponed.retry(Array.from(paths).filter(isWorthRetrying))
  }

  /** Makes all postponed writes due now. */
  retryAll(): void {
    this.#postponed.retry(this.#postponed.keys())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const all = [...this.#underWay.values()]

    for (const { stop } of all) stop.abort(new DOMException('the folder is being closed', 'AbortError'))
    await Promise.all(all.map(({ ended }) => ended))
    await this.#parents.release().catch(logged(this.#deps.log, 'restore the modes of directories'))
  }

  #signalProgress(): void {
    this.#nextProgress.resolve()
    this.#nextProgress = Promise.withResolvers()

    const { readOnly, leftovers } = this.#deps
    const shouldTidy = this.#isIdle && (readOnly.paths.length > 0 || leftovers.isDue)
    if (shouldTidy) this.#deps.onFree()
  }

  /** A batch only creates new files. Any path that needs more care is pulled on its own. */
  #isBatchable(wanted: Wanted): boolean {
    const { path } = wanted
    if (this.#deps.setAside.sourceOf(wanted) || this.#deps.held.has(path)) return false
    return this.#deps.mode !== 'receive' && !this.#unbatched.has(path) && !this.#deps.index.get(path)
  }

  #beginBatch(batch: SmallWanted[]): void {
    const stop = new AbortController()
    const deps = { ...this.#deps, needFolder: (folder: string) => this.#parents.need(folder) }

    const onPulled = (failed: ReadonlyMap<string, unknown>) => {
      for (const { path } of batch) {
        if (!failed.has(path)) this.#postponed.delete(path)
      }
      for (const [path, error] of failed) this.#postpone(path, error)
    }
    const onBatchFailed = () => {
      for (const { path } of batch) this.#unbatched.add(path)
      underWay.isOutdated = true
    }

    const onEnded = () => {
      for (const { path } of batch) this.#underWay.delete(path)
      this.#signalProgress()

      const needsAnotherRound = underWay.isOutdated || batch.some(({ path }) => this.#postponed.has(path))
      if (needsAnotherRound) this.#deps.onFree()
    }

    // The callbacks run later, when `underWay` exists.
    const ended = pullSmallFiles(deps, batch, { signal: stop.signal }).then(onPulled, onBatchFailed).finally(onEnded)

    const underWay: UnderWay = { stop, ended, isBatched: true, isOutdated: false }
    for (const { path } of batch) this.#underWay.set(path, underWay)
  }

  #begin(wanted: Wanted, { isLarge }: { isLarge: boolean }): Promise<void> {
    const { path } = wanted
    const stop = new AbortController()
    const kind = isLarge ? 'large' : 'small'

    // `onWritten` frees the download slot. It can be called several times, and only the first call counts.
    let isWritten = false
    const onWritten = () => {
      if (!isWritten) this.#downloadCounts[kind]--
      isWritten = true
      this.#signalProgress()
    }
    this.#downloadCounts[kind]++

    const onPulled = () => {
      this.#postponed.delete(path)
      this.#unbatched.delete(path)
    }
    const onFailed = (error: unknown) => {
      if (!stop.signal.aborted) this.#postpone(path, error)
    }
    const onEnded = () => {
      this.#underWay.delete(path)
      onWritten()

      // Another large file may be waiting for this slot, a newer version may be queued, or a retry must be scheduled.
      const needsAnotherRound = isLarge || stop.signal.aborted || this.#postponed.has(path)
      if (needsAnotherRound) this.#deps.onFree()
    }

    const ended = this.#pathPuller.pull(wanted, stop.signal, onWritten).then(onPulled, onFailed).finally(onEnded)

    this.#underWay.set(path, { stop, ended, isBatched: false, isOutdated: false })
    return ended
  }

  #postpone(path: string, error: unknown): void {
    const { log, onChanged } = this.#deps
    this.#postponed.fail(path, error)
    if (codeOf(error) === 'DISK_FULL') this.#needsSpace = true

    log.debug(`writing '${path}' is postponed: ${sentenceOf(error)}`)
    if (codeOf(error) === 'FILE_CHANGED') onChanged(path)
  }
}

/** New small files that are collected to be pulled together. */
class SmallBatch {
  readonly files: SmallWanted[] = []
  #bytes = 0

  add(wanted: SmallWanted): void {
    this.files.push(wanted)
    this.#bytes += wanted.item.sizeBytes
  }

  get isFull(): boolean {
    return this.files.length >= diskLimits.smallTogether || this.#bytes >= diskLimits.smallTogetherBytes
  }
}
