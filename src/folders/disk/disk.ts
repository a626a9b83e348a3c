// Synchronizes a folder with a local directory. The scanner reports local changes to the shared state, and the puller
// applies remote ones. A file that has changed since it was scanned is never overwritten, and an inaccessible file
// never counts as deleted.
//
// This class connects the parts and runs their workers. The index has the last known state of each path. A "pass" is
// one step of the scanner. The "baseline" is the first comparison of existing files with the folder, and "asides" are
// replaced or deleted files that are kept for a while.
//
// `state.root` identifies the folder's current shared state, and `state.done` the last one that the puller has applied.
// There are two locks: `#passes` keeps whole passes apart, and `turns` keeps scanning and writing apart.
// A worker that returns `whileActive` sleeps while the folder is idle, unless it still has work.

import type { Abortable } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { ruleFileNames } from '../ignore/patterns.ts'
import { folderLimits } from '../limits.ts'
import type { Choice, DiskOptions, DiskStatus, FolderDisk, Item, Reverted } from '../types.ts'
import { Asides, revertedName } from './apply/asides.ts'
import { Placer } from './apply/placer.ts'
import { Puller } from './apply/puller.ts'
import { recoverQueue } from './apply/queue-recovery.ts'
import { hasSameBytes, isSameContent } from './decide.ts'
import type { Root } from './fs/root.ts'
import { Baseline } from './holds/baseline.ts'
import { pathsWithin } from './holds/held-files.ts'
import { FileIndex } from './index/file-index.ts'
import { diskLimits } from './limits.ts'
import { type DiskParts, diskParts, type PartsDeps } from './parts.ts'
import type { Exclusions } from './scan/exclusions.ts'
import { rehashPauseMs } from './scan/intervals.ts'
import { Origins } from './scan/origins.ts'
import { Rehash } from './scan/rehash.ts'
import { Scanner } from './scan/scanner.ts'
import { ScanScheduler } from './scan/scheduler.ts'
import { WatchQueue, wakeDelayMs } from './scan/watch-queue.ts'
import { Deselection, recordSelection } from './selection/deselection.ts'
import { Selection } from './selection/selection.ts'
import { diskStatus } from './status.ts'
import { isLean } from './storage.ts'

/** The path of the root directory, relative to itself. */
const rootPath = ''

export class Disk implements FolderDisk {
  readonly workers: readonly Worker[]
  readonly #deps: DiskParts
  readonly #index: FileIndex
  readonly #mode: DiskOptions['mode']
  readonly #origins: Origins
  readonly #scanner: Scanner
  readonly #puller: Puller
  readonly #asides: Asides
  readonly #unsubscribe: () => void
  readonly #watchQueue: WatchQueue
  readonly #scheduler: ScanScheduler
  readonly #root: Root
  readonly #exclusions: Exclusions
  readonly #baseline: Baseline
  readonly #rehash: Rehash
  readonly #deselection: Deselection
  /** One pass at a time, whether the worker or a user asks for it. */
  readonly #passes = new Turns()
  readonly #closing = new AbortController()
  /** Cancels the timer that will wake the scanner; undefined if none is set. */
  #cancelCheck: (() => void) | undefined
  readonly #activity: DiskOptions['activity']
  /** The repairs that follow a start, a crash or the return of the disk are done (see `#pass`). */
  #isRecovered = false
  #isWriting = false
  /** The fingerprint of the root directory in the last pass. */
  #rootFingerprint: string | undefined
  /** Why the folder is paused, for example because its root is missing. */
  #pauseReason: string | undefined
  /** Why the last scan failed, for example because the disk of the home directory is full. */
  #scanFailure: string | undefined
  #writeError: unknown
  #wakeScanner = () => {}
  #wakePuller = () => {}

  /** The root must exist, and its path must be absolute, with symbolic links resolved. */
  static async open(deps: PartsDeps, options: DiskOptions): Promise<Disk> {
    const index = new FileIndex(deps.table, options.writer)
    await index.migrate()

    // A baseline is needed at the first opening, which alone reads `rootStat`, and when more of the folder is selected.
    const isFirstOpening = !index.rootIdentity
    const rootStat = isFirstOpening ? await deps.files.stat(options.path) : undefined
    const hasSelectionGrown = () => !new Selection(index.selection.tracked).includes(new Selection(options.only))
    const needsBaseline = rootStat !== undefined || hasSelectionGrown()
    if (needsBaseline) await Baseline.request(deps, options)

    if (isLean(options)) await index.setLean(true)
    await recordSelection(index, options.only)
    if (rootStat) await index.write([{ rootIdentity: { device: rootStat.device, fingerprint: rootStat.fingerprint } }])

    return new Disk(deps, options, index)
  }

  private constructor(deps: PartsDeps, options: DiskOptions, index: FileIndex) {
    const parts = diskParts(deps, options, index)
    const { root, exclusions } = parts
    this.#deps = parts
    this.#index = index
    this.#mode = options.mode
    this.#activity = options.activity

    // The parts call each other through callbacks. Those run only after construction, so they may use later parts.
    const onChanged = (path: string): void => this.#watchQueue.suspect(path)
    const onDamaged = (path: string): void => {
      deps.log.warn(`'${root.at(path)}' did not reach the disk intact, and is written again`)
      this.#wakePuller()
    }

    this.#origins = new Origins(parts)
    this.#scanner = new Scanner({
      ...parts,
      origins: this.#origins,
      onDamaged,
      queued: () => this.#watchQueue.paths,
    })
    this.#asides = new Asides(parts, options)
    this.#rehash = new Rehash({ ...parts, onChanged })
    this.#puller = this.#createPuller(onChanged)
    this.#deselection = this.#createDeselection()

    this.#baseline = new Baseline(parts, options)
    this.#root = root
    this.#exclusions = exclusions

    this.#watchQueue = new WatchQueue(parts, root.path, () => this.#scheduleCheck())
    this.#scheduler = this.#createScheduler(options)

    this.#unsubscribe = this.#subscribe()
    this.workers = this.#workers(options)
  }

  #createPuller(onChanged: (path: string) => void): Puller {
    const applyDeps = { ...this.#deps, onUnrecorded: () => this.#startOver() }

    return new Puller({
      ...applyDeps,
      placer: new Placer({ ...applyDeps, underWay: () => this.#puller.underWay }),
      setAside: this.#asides,
      onChanged,
      isScanned: () => this.#scheduler.isScanned,
      onFree: () => this.#wakePuller(),
    })
  }

  #createDeselection(): Deselection {
    return new Deselection({
      ...this.#deps,
      hasReported: (isRelevant) => {
        if (!this.#scheduler.isScanned) return false

        const pathsToRecheck = this.#scanner.again.keys()
        const unreported = [...pathsToRecheck, ...this.#deps.deletions.delayed]
        return !unreported.some(isRelevant)
      },
      onProgress: () => {
        this.#wakePuller()
        this.#wakeScanner()
      },
    })
  }

  #createScheduler({ scansAlways, activity }: DiskOptions): ScanScheduler {
    return new ScanScheduler({
      ...this.#deps,
      scanner: this.#scanner,
      watchQueue: this.#watchQueue,
      scansAlways,
      activity,
      onChecked: (paths) => {
        // After a check of single paths, wake the puller only if one of them has a postponed write to retry. Most
        // events come from the puller's own writes, and each wake-up makes it go through its whole queue.
        if (!paths || this.#puller.retryScanned(paths)) this.#wakePuller()
      },
    })
  }

  #subscribe(): () => void {
    const { state, store, storage } = this.#deps

    const stopLosses = store.onLost((cid) => {
      storage.noteLoss()
      this.#activity?.note()
      if (!cid) return

      const paths = store.references.pathsOf(cid)
      this.#rehash.checkFilesAt(paths).catch(logged(this.#deps.log, 'schedule a check of damaged files'))
    })

    const stopChanges = state.onChange(() => {
      this.#wakePuller()
      // Also wake the scanner, since the ignore rules may have changed.
      this.#scheduleCheck()
    })

    const stopPulses = this.#activity?.onPulse(() => {
      this.#scheduler
        .checkUnwatched(this.#closing.signal)
        .catch((error: unknown) => this.#deps.log.debug(`checking ${this.#root.path}: ${sentenceOf(error)}`))
    })

    return () => {
      stopPulses?.()
      stopLosses()
      stopChanges()
    }
  }

  #workers(options: DiskOptions): Worker[] {
    const scanWorker: Worker = {
      name: `changes in ${options.path}`,
      status: () => this.#pauseReason ?? (this.#scheduler.isScanned ? 'waits for changes' : 'scans all files'),
      onWork: (wake) => {
        this.#wakeScanner = wake
      },
      step: (signal) => this.#pausing(() => this.#runPass(signal)),
    }

    const pullWorker: Worker = {
      name: `writing to ${options.path}`,
      status: () => this.#pauseReason ?? `${counted(this.#puller.missing.files, 'file')} still to be written`,
      onWork: (wake) => {
        this.#wakePuller = wake
      },
      step: (signal) => this.#pausing(() => this.#write(signal)),
    }

    const rehasher: Worker = {
      name: `rehashing ${options.path}`,
      status: () => this.#pauseReason ?? 'compares files with their hashes from time to time',
      step: (signal) => this.#pausing(() => this.#rehashSlice(signal)),
    }

    const deselector: Worker = {
      name: `deselecting in ${options.path}`,
      status: () => this.#pauseReason ?? `waiting for ${this.#deselection.status?.waitingFor ?? 'nothing'}`,
      step: (signal) => this.#pausing(() => this.#deselection.step(signal)),
    }

    const storer: Worker = {
      name: `storing ${options.path}`,
      status: () => this.#pauseReason ?? 'records where the blocks of files are, and copies those that the store lacks',
      step: (signal) => this.#pausing(() => this.#repairStorage(signal)),
    }

    const all = options.mode === 'send' ? [scanWorker, rehasher, storer] : [scanWorker, pullWorker, rehasher, storer]
    return this.#exclusions.isDeselecting ? [...all, deselector] : all
  }

  /** True while files are being fetched to be written, or are about to be. */
  get isFetching(): boolean {
    if (this.#mode === 'send' || this.#pauseReason !== undefined) return false
    return this.#isWriting || this.#puller.underWay > 0 || this.#deps.state.done !== this.#deps.state.root
  }

  status(): DiskStatus {
    return diskStatus(this.#deps, {
      scanner: this.#scanner,
      scheduler: this.#scheduler,
      puller: this.#puller,
      asides: this.#asides,
      baseline: this.#baseline,
      rehash: this.#rehash,
      deselection: this.#deselection,
      pauseReason: this.#pauseReason,
      scanFailure: this.#scanFailure,
      writeError: this.#writeError,
    })
  }

  async prepare(options: Abortable = {}): Promise<void> {
    await this.#exclusions.read(options)
    await this.#baseline.establish(options)

    // Scan changed ignore files first, so that other machines get the new rules before any other change.
    if (this.#exclusions.needsScan && this.#mode !== 'receive') {
      const ignoreFiles = new Set(ruleFileNames).difference(this.#exclusions.shortenedFiles)
      await this.#scanner.checkPaths(ignoreFiles, options)
    }
  }

  async scan({ rehash = false, ...options }: Abortable & { rehash?: boolean } = {}): Promise<void> {
    const signal = this.#untilClosed(options)
    if (rehash) await this.#rehash.all({ signal })

    // Without a path, this requests a scan of everything.
    this.#watchQueue.suspect(undefined)
    await this.#runPass(signal)
    await this.shareDeletions({ signal })

    // Wait for files that were written a moment ago, but only briefly: some never stop changing.
    for (let waitedMs = 0; this.#scanner.pending > 0 && waitedMs <= diskLimits.scanMs; waitedMs += times.folderBusyMs) {
      await sleep(this.#deps.clock, times.folderBusyMs, signal)
      await this.#runPass(signal)
    }

    this.#puller.retryAll()
    this.#wakePuller()
  }

  async shareDeletions(options: Abortable & { confirms?: boolean } = {}): Promise<void> {
    const { deletions, clock } = this.#deps
    const signal = this.#untilClosed(options)

    // A mass deletion is shared only once it has ended. Wait for the current one, but not for one that begins later.
    const { roundId } = deletions
    while (deletions.isSettling && deletions.roundId === roundId) {
      const remainingMs = Math.ceil(deletions.settlesAtMs - clock.monotonicMs())
      await sleep(clock, Math.max(1, remainingMs), signal)
      await this.#runPass(signal)
    }

    if (options.confirms !== false) deletions.confirm()
  }

  async accept({ paths, ...options }: Choice = {}): Promise<number> {
    const { held } = this.#deps
    const signal = this.#untilClosed(options)
    await this.scan({ signal })

    const accepted = pathsWithin(held.paths, paths)
    await this.#passes.run(() => held.accept(accepted))
    await this.scan({ signal })

    return accepted.length
  }

  async revert({ paths, ...options }: Choice = {}): Promise<Reverted> {
    const { localChanges, clock } = this.#deps
    const signal = this.#untilClosed(options)
    await this.scan({ signal })

    const reverted = await this.#passes.run(() => localChanges.revert(revertedName(this.#deps), paths))
    this.#wakePuller()

    while (this.#puller.isBusy && this.#pauseReason === undefined) await sleep(clock, times.folderDiskPollMs, signal)
    return reverted
  }

  async untilWritten(options: Abortable = {}): Promise<void> {
    const { state, clock } = this.#deps
    const signal = this.#untilClosed(options)
    const isBusy = (): boolean => !this.#scheduler.isScanned || (state.done ?? '') !== state.root || this.#puller.isBusy
    const isStuck = (): boolean => this.#pauseReason !== undefined || this.#scanFailure !== undefined

    while (isBusy() && !isStuck()) await sleep(clock, times.folderDiskPollMs, signal)
  }

  async hasRoot(): Promise<boolean> {
    return !this.#baseline.status.isPending && (await this.#root.require().then(Boolean, () => false))
  }

  async hasContent(path: string, item: Item): Promise<boolean> {
    const { files, held } = this.#deps
    const entry = this.#index.get(path)
    if (!entry || !isSameContent(entry.item, item) || held.has(path)) return false

    const stat = await files.stat(this.#root.at(path)).catch(logged(this.#deps.log, 'check a file in the directory'))
    if (!stat) return false

    // An edit that is about to be shared counts, since it is the file's next version.
    const sharesEdits = this.#mode !== 'receive'
    return sharesEdits || hasSameBytes(entry.stat, stat)
  }

  readonly whyUnwritten = (path: string): string | undefined => this.#puller.whyUnwritten(path)

  readonly has = (path: string): Promise<boolean> => this.#root.has(path)
  readonly isTooLong = (path: string): Promise<boolean> => this.#root.isTooLong(path)
  readonly ignores = (path: string, isFolder: boolean): boolean => this.#exclusions.matchesRule(path, isFolder)

  wasRemoved(): Promise<boolean> {
    return this.#root.wasRemoved()
  }

  async forget(): Promise<void> {
    await this.#baseline.save()
    await this.#index.clear()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unsubscribe()
    this.#watchQueue.stop()
    this.#cancelCheck?.()

    this.#closing.abort(new DOMException('the folder is being closed', 'AbortError'))
    // Wait for a running pass, and stop the watcher again, since that pass may have restarted it.
    await this.#passes.run(async () => this.#watchQueue.stop())
    await this.#puller[Symbol.asyncDispose]()
    await this.#rehash.close().catch(logged(this.#deps.log, 'store the progress of file checks'))

    if (this.#scheduler.isScanned)
      await this.#deps.damage.close().catch(logged(this.#deps.log, 'record that a folder was closed cleanly'))
  }

  /** Stops writes until the disk has been compared with the index, as after a crash. */
  #startOver(): void {
    this.#isRecovered = false
    this.#scheduler.restart()
    this.#wakeScanner()
  }

  #untilClosed({ signal }: Abortable): AbortSignal {
    const signals = [this.#closing.signal]
    if (signal) signals.push(signal)
    return AbortSignal.any(signals)
  }

  /** Wakes the scanner after the debounce. */
  #scheduleCheck(): void {
    this.#activity?.note()

    this.#cancelCheck ??= this.#deps.clock.timer(wakeDelayMs(this.#puller.underWay), () => {
      this.#cancelCheck = undefined
      this.#wakeScanner()
    })
  }

  async #runPass(signal: AbortSignal): Promise<StepResult> {
    try {
      const result = await this.#passes.run(() => this.#pass(signal))
      this.#scanFailure = undefined
      return result
    } catch (error) {
      this.#scheduler.requestScan()
      if (codeOf(error) !== 'FOLDER_PAUSED' && !signal.aborted)
        this.#scanFailure = `new changes cannot be recorded: ${sentenceOf(error)}`
      throw error
    }
  }

  async #pass(signal: AbortSignal): Promise<StepResult> {
    signal.throwIfAborted()
    const { volumes, damage, rollbackDetector, turns } = this.#deps
    const rootStat = await this.#root.require()

    // Recover in two parts. First look for a rollback of the disk, finish interrupted directory moves, and look for lost
    // writes. Those checks rely on the times of directories, which the probe of the file system changes.
    if (!this.#isRecovered) {
      await turns.run(async () => {
        await rollbackDetector.beforeWriting(rootStat)
        await this.#puller.directoryMoves.finish()
        await damage.suspect(rootStat)
      })
    }

    // Probe what the root's file system supports, unless that is known.
    await volumes.at(rootPath, rootStat)
    this.#noteRootFingerprint(rootStat.fingerprint)

    // Then recover the files that were being set aside or placed, which the scan would otherwise report as edits.
    if (!this.#isRecovered) {
      await turns.run(async () => {
        await this.#asides.recover()
        await recoverQueue({ ...this.#deps, origins: this.#origins }, { signal })
      })
    }
    this.#isRecovered = true

    await this.prepare({ signal })
    this.#pauseReason = undefined

    const delayMs = await this.#scheduler.pass(signal)
    if (this.#deps.stubs.isUnsaved) await this.#deps.stubs.save()
    if (this.#mode === 'send') await this.#exclusions.settled()

    const hasWorkLeft = !this.#scheduler.mayPause
    return whileActive(delayMs, { unless: hasWorkLeft })
  }

  #noteRootFingerprint(fingerprint: string): void {
    const isReplaced = this.#rootFingerprint !== undefined && fingerprint !== this.#rootFingerprint
    if (isReplaced) {
      // The watcher is still attached to the previous directory.
      this.#watchQueue.stop()
      this.#scheduler.requestScan()
    }
    this.#rootFingerprint = fingerprint
  }

  async #write(signal: AbortSignal): Promise<StepResult> {
    // The delay can be long, because the scanner wakes this worker once it may write.
    if (!this.#scheduler.mayWrite) return { next: 'later', delayMs: folderLimits.retryMostMs }

    this.#isWriting = true
    this.#writeError = undefined
    const delayMs = await this.#puller
      .enqueueChanges({ signal })
      .then(() => this.#puller.work({ signal }))
      .catch((error: unknown) => {
        this.#writeError = error
        throw error
      })
      .finally(() => {
        this.#isWriting = false
      })

    if (await this.#puller.tidy({ signal })) return { next: 'now' }

    const { tidyInMs } = this.#asides
    const nextMs = Math.min(delayMs ?? folderLimits.retryMostMs, tidyInMs)
    const hasWorkLeft = delayMs !== undefined || Number.isFinite(tidyInMs) || this.#asides.bytes > 0
    return whileActive(nextMs, { unless: hasWorkLeft })
  }

  async #rehashSlice(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const beganMs = clock.monotonicMs()

    // A user's saves keep this worker active, but must not cause more rehashing than an idle peer does.
    const isDone = this.#scheduler.reliesOnWatcher && this.#rehash.isDoneForBatch
    if (this.#scheduler.isScanned && !isDone) await this.#rehash.slice({ signal })

    return whileActive(rehashPauseMs(clock.monotonicMs() - beganMs), { unless: this.#rehash.isOverdue })
  }

  async #repairStorage(signal: AbortSignal): Promise<StepResult> {
    const { storage } = this.#deps
    if (!this.#scheduler.mayWrite) return { next: 'later', delayMs: times.folderBusyMs }
    if (storage.needsRepair) await storage.repair({ signal })
    return whileActive(folderLimits.rootMs, { unless: storage.needsRepair })
  }

  /** Runs a worker's step, and pauses the folder on FOLDER_PAUSED, as when its root is missing. */
  async #pausing(work: () => Promise<StepResult>): Promise<StepResult> {
    try {
      return await work()
    } catch (error) {
      this.#activity?.note()

      // Request a full scan, since the failed step may have taken paths from the watch queue without scanning them.
      this.#scheduler.requestScan()
      if (codeOf(error) !== 'FOLDER_PAUSED') throw error

      if (this.#pauseReason === undefined) this.#deps.log.warn(sentenceOf(error))
      this.#pauseReason = sentenceOf(error)
      // Stop the watcher, since another disk may be at this path when the folder resumes.
      this.#watchQueue.stop()

      // If the root is gone, recover when it returns. Files that seemed to be deleted just before it vanished are
      // restored in the shared state. The error of this check adds nothing to the pause that was logged above.
      const rootStat = await this.#root.require().catch(() => undefined)
      if (!rootStat) {
        this.#isRecovered = false
        this.#scheduler.restart()
        this.#deps.volumes.forget(rootPath)
        await this.#deps.turns.run(() => this.#deps.deletions.takeBack())
      }

      return { next: 'later', delayMs: diskLimits.scanMs }
    }
  }
}
