// A shared folder on this machine's disk. One worker finds what somebody has done there and tells the folder's state; another writes out
// what others did. The files are their owner's: nothing that has changed since it was looked at is ever overwritten, and nothing is
// taken for deleted that merely cannot be seen.

import type { Abortable } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { ruleFileNames } from '../ignore/patterns.ts'
import type { Choice, DiskOptions, DiskStatus, FolderDisk, Reverted } from '../types.ts'
import { Asides, revertedName } from './apply/asides.ts'
import { Baseline } from './holds/baseline.ts'
import { Deselection, recordSelection } from './selection/deselection.ts'
import { Finding } from './scan/scanner.ts'
import { pathsWithin } from './holds/held-files.ts'
import { Memory } from './index/file-index.ts'
import type { LeftOut } from './scan/exclusions.ts'
import { Origins } from './scan/origins.ts'
import { type PartsDeps, type Shared, sharedParts } from './parts.ts'
import { Placing } from './apply/placer.ts'
import { Rehash } from './scan/rehash.ts'
import type { Root } from './fs/root.ts'
import { Scanning } from './scan/scheduler.ts'
import { rehashPauseMs } from './scan/intervals.ts'
import { Selection } from './selection/selection.ts'
import { isLean } from './storage.ts'
import { Watching } from './scan/watch-queue.ts'
import { Writing } from './apply/puller.ts'

const alteredReason =
  "they were changed or deleted on a receive-only machine; 'potluck folder revert' there undoes that"

export class Disk implements FolderDisk {
  readonly workers: readonly Worker[]
  readonly #deps: Shared
  readonly #memory: Memory
  readonly #mode: DiskOptions['mode']
  readonly #finding: Finding
  readonly #writing: Writing
  readonly #asides: Asides
  readonly #unsubscribe: () => void
  readonly #watching: Watching
  readonly #scanning: Scanning
  readonly #root: Root
  readonly #leftOut: LeftOut
  readonly #baseline: Baseline
  readonly #rehash: Rehash
  readonly #deselection: Deselection
  /** One pass at a time, whether the worker or a user asks for it. */
  readonly #passes = new Turns()
  readonly #closing = new AbortController()
  #cancelHeard: (() => void) | undefined
  readonly #activity: DiskOptions['activity']
  #isRecovered = false
  #isWriting = false
  /** Of the folder that was there last. */
  #mark: string | undefined
  #paused: string | undefined
  /** Why the last look for changes failed, as with a full home. */
  #failure: string | undefined
  #writeError: unknown
  #wakeFinder = () => {}
  #wakeWriter = () => {}

  /** The root is there, and its path is absolute and no link. */
  static async open(deps: PartsDeps, options: DiskOptions): Promise<Disk> {
    const memory = new Memory(deps.table, options.id)
    await memory.migrate()
    const now = memory.opening ? undefined : await deps.files.look(options.path)
    if (now || !new Selection(memory.selection.tracked).includes(new Selection(options.only)))
      await Baseline.request(deps, options)
    if (isLean(options)) await memory.setLean(true)
    await recordSelection(memory, options.only)
    if (now) await memory.write([{ opening: { device: now.device, mark: now.mark } }])
    return new Disk(deps, options, memory)
  }

  private constructor(deps: PartsDeps, options: DiskOptions, memory: Memory) {
    const common = sharedParts(deps, options, memory)
    const { root, leftOut } = common
    this.#deps = common
    this.#memory = memory
    this.#mode = options.mode
    this.#activity = options.activity
    const onChanged = (path: string): void => this.#watching.suspect(path)
    const onDamaged = (path: string): void => {
      deps.log.warn(`'${root.at(path)}' did not reach the disk intact, and is written again`)
      this.#wakeWriter()
    }
    this.#finding = new Finding({ ...common, origins: new Origins(common), onDamaged })
    this.#asides = new Asides(common, options)
    this.#rehash = new Rehash({ ...common, onChanged })
    const writing = { ...common, onUnrecorded: () => this.#startOver() }
    this.#writing = new Writing({
      ...writing,
      placing: new Placing({ ...writing, underWay: () => this.#writing.underWay }),
      setAside: this.#asides,
      onChanged,
      onFree: () => this.#wakeWriter(),
    })
    this.#deselection = new Deselection({
      ...common,
      hasReported: (isRelevant) => this.#scanning.isScanned && !this.#finding.again.keys().some(isRelevant),
      onProgress: () => {
        this.#wakeWriter()
        this.#wakeFinder()
      },
    })
    this.#baseline = new Baseline(common, options)
    this.#root = root
    this.#leftOut = leftOut
    this.#watching = new Watching(deps, root.path, () => this.#heard())
    this.#scanning = new Scanning({
      ...common,
      ...{
        finding: this.#finding,
        watching: this.#watching,
        scansAlways: options.scansAlways,
        activity: options.activity,
      },
      onChecked: (paths) => {
        // Nearly all that is heard of is what it has just written, and it would go through its list each time.
        if (!paths || this.#writing.looked(paths)) this.#wakeWriter()
      },
    })
    this.#unsubscribe = this.#subscribe()
    this.workers = this.#workers(options)
  }

  #subscribe(): () => void {
    const { state, store, storage } = this.#deps
    const stopLosses = store.onLost((cid) => {
      storage.noteLoss()
      this.#activity?.note()
      if (cid) this.#rehash.checkFilesAt(store.references.pathsOf(cid)).catch(() => {})
    })
    const stopChanges = state.onChange(() => {
      this.#wakeWriter()
      // The ignore rules may have changed.
      this.#heard()
    })
    const stopPulses = this.#activity?.onPulse(() => {
      this.#scanning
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
    const finder: Worker = {
      name: `changes in ${options.path}`,
      status: () => this.#paused ?? (this.#scanning.isScanned ? 'waits for changes' : 'looks at everything'),
      onWork: (wake) => {
        this.#wakeFinder = wake
      },
      step: (signal) => this.#pausing(() => this.#findAndNote(signal)),
    }
    const writer: Worker = {
      name: `writing to ${options.path}`,
      status: () => this.#paused ?? `${this.#writing.missing.files} files are still to be written`,
      onWork: (wake) => {
        this.#wakeWriter = wake
      },
      step: (signal) => this.#pausing(() => this.#write(signal)),
    }
    const rehasher: Worker = {
      name: `rehashing ${options.path}`,
      status: () => this.#paused ?? 'compares files with their hashes from time to time',
      step: (signal) => this.#pausing(() => this.#rehashSlice(signal)),
    }
    const deselector: Worker = {
      name: `deselecting in ${options.path}`,
      status: () => this.#paused ?? `waiting for ${this.#deselection.status?.waitingFor ?? 'nothing'}`,
      step: (signal) => this.#pausing(() => this.#deselection.step(signal)),
    }
    const storer: Worker = {
      name: `storing ${options.path}`,
      status: () => this.#paused ?? 'records where the blocks of files are, and copies those that the store lacks',
      step: (signal) => this.#pausing(() => this.#repairStorage(signal)),
    }
    const all = options.mode === 'send' ? [finder, rehasher, storer] : [finder, writer, rehasher, storer]
    return this.#leftOut.isDeselecting ? [...all, deselector] : all
  }

  get isFetching(): boolean {
    if (this.#mode === 'send' || this.#paused !== undefined) return false
    return this.#isWriting || this.#writing.underWay > 0 || this.#deps.state.done !== this.#deps.state.root
  }

  get #hasWrites(): boolean {
    const { done, root } = this.#deps.state
    if (this.#mode === 'send' || root === '') return false
    return done !== root || this.#leftOut.areNew || this.#writing.isBusy || this.#writing.isTrying
  }

  status(): DiskStatus {
    const { reports, localChanges, volumes } = this.#deps
    const [missing, altered] = [this.#writing.missing, localChanges.missing]
    const why = this.#root.silence ?? this.#paused
    const state = this.#scanning.isScanned ? (missing.files > 0 ? 'writing' : 'watching') : 'scanning'
    return {
      state: why === undefined ? state : 'paused',
      why,
      failure: this.#failure,
      isWriting: this.#hasWrites,
      writeError: this.#writeError,
      missing: missing.files === 0 && altered.files > 0 ? { ...altered, why: alteredReason } : missing,
      extraBytes: this.#asides.bytes,
      referencedBytes: this.#memory.leanBytes,
      ...reports.shown,
      warnings: [...this.#leftOut.warnings, ...reports.shown.warnings],
      pending: this.#finding.pending,
      localChanges: localChanges.shown,
      held: this.#deps.held.shown,
      comparison: this.#baseline.status,
      scannedAtMs: this.#scanning.last?.atMs,
      rehashedAtMs: this.#rehash.doneAtMs,
      volumes: volumes.all,
      deselecting: this.#deselection.status ?? (this.#mode === 'send' ? undefined : this.#asides.deselecting),
    }
  }

  async prepare(options: Abortable = {}): Promise<void> {
    await this.#leftOut.read(options)
    await this.#baseline.establish(options)
    // Other machines need new rules before anything else.
    if (this.#leftOut.needsScan && this.#mode !== 'receive') await this.#finding.lookAt(new Set(ruleFileNames), options)
  }

  async scan({ rehash = false, ...options }: Abortable & { rehash?: boolean } = {}): Promise<void> {
    const signal = this.#untilClosed(options)
    if (rehash) await this.#rehash.all({ signal })
    this.#watching.suspect(undefined)
    await this.#findAndNote(signal)
    // A file that was written a moment ago is worth a short wait; one that never rests is not.
    for (let ms = 0; this.#finding.pending > 0 && ms <= times.folderScanMs; ms += times.folderBusyMs) {
      await sleep(this.#deps.clock, times.folderBusyMs, signal)
      await this.#findAndNote(signal)
    }
    this.#writing.retryAll()
    this.#wakeWriter()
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
    this.#wakeWriter()
    while (this.#writing.isBusy && this.#paused === undefined) await sleep(clock, times.folderDiskLookMs, signal)
    return reverted
  }

  async untilWritten(options: Abortable = {}): Promise<void> {
    const { state, clock } = this.#deps
    const signal = this.#untilClosed(options)
    const isBusy = (): boolean => !this.#scanning.isScanned || (state.done ?? '') !== state.root || this.#writing.isBusy
    while (isBusy() && (this.#paused ?? this.#failure) === undefined) await sleep(clock, times.folderDiskLookMs, signal)
  }

  async hasRoot(): Promise<boolean> {
    return !this.#baseline.status.isPending && (await this.#root.require().then(Boolean, () => false))
  }

  readonly whyUnwritten = (path: string): string | undefined => this.#writing.whyUnwritten(path)

  readonly has = (path: string): Promise<boolean> => this.#root.has(path)

  wasRemoved(): Promise<boolean> {
    return this.#root.wasRemoved()
  }

  async forget(): Promise<void> {
    await this.#baseline.save()
    await this.#memory.clear()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unsubscribe()
    this.#watching.stop()
    this.#cancelHeard?.()
    this.#closing.abort(new DOMException('the folder is being closed', 'AbortError'))
    await this.#passes.run(async () => this.#watching.stop())
    await this.#writing[Symbol.asyncDispose]()
    await this.#rehash.close().catch(() => {})
    if (this.#scanning.isScanned) await this.#deps.damage.close().catch(() => {})
  }

  /** As after a crash, nothing more is written until the disk has been compared with what is known of it. */
  #startOver(): void {
    this.#isRecovered = false
    this.#scanning.restart()
    this.#wakeFinder()
  }

  #untilClosed({ signal }: Abortable): AbortSignal {
    return AbortSignal.any([this.#closing.signal, ...(signal ? [signal] : [])])
  }

  /** Most of what is heard while much is written out is that: it is looked at once, later. */
  #heard(): void {
    this.#activity?.note()
    const afterMs = this.#writing.underWay <= 1 ? 0 : times.folderHearLaterMs
    this.#cancelHeard ??= this.#deps.clock.timer(afterMs, () => {
      this.#cancelHeard = undefined
      this.#wakeFinder()
    })
  }

  async #findAndNote(signal: AbortSignal): Promise<StepResult> {
    try {
      const result = await this.#passes.run(() => this.#find(signal))
      this.#failure = undefined
      return result
    } catch (error) {
      this.#scanning.requestScan()
      if (codeOf(error) !== 'FOLDER_PAUSED' && !signal.aborted)
        this.#failure = `new changes cannot be recorded: ${sentenceOf(error)}`
      throw error
    }
  }

  async #find(signal: AbortSignal): Promise<StepResult> {
    signal.throwIfAborted()
    const { volumes, damage, rolledBack, turns } = this.#deps
    const top = await this.#root.require()
    const { mark } = top
    if (!this.#isRecovered) await turns.run(() => this.#writing.directoryMoves.finish())
    if (!this.#isRecovered) await turns.run(() => rolledBack.beforeWriting(top).then(() => damage.suspect(top)))
    await volumes.at('', top)
    if (mark !== this.#mark && this.#mark !== undefined) {
      // The system goes on telling of the folder that was there.
      this.#watching.stop()
      this.#scanning.requestScan()
    }
    this.#mark = mark
    if (!this.#isRecovered) await turns.run(() => this.#asides.recover())
    this.#isRecovered = true
    await this.prepare({ signal })
    this.#paused = undefined
    const delayMs = await this.#scanning.pass(signal)
    if (this.#mode === 'send') await this.#leftOut.settled()
    return whileActive(delayMs, { unless: !this.#scanning.mayPause })
  }

  async #write(signal: AbortSignal): Promise<StepResult> {
    // The finder wakes this worker.
    if (!this.#scanning.mayWrite) return { next: 'later', delayMs: times.folderRetryMostMs }
    this.#isWriting = true
    this.#writeError = undefined
    const delayMs = await this.#writing
      .takeOn({ signal })
      .then(() => this.#writing.work({ signal }))
      .catch((error: unknown) => {
        this.#writeError = error
        throw error
      })
      .finally(() => {
        this.#isWriting = false
      })
    if (await this.#writing.tidy({ signal })) return { next: 'now' }
    const { tidyInMs } = this.#asides
    return whileActive(Math.min(delayMs ?? times.folderRetryMostMs, tidyInMs), {
      unless: delayMs !== undefined || Number.isFinite(tidyInMs) || this.#asides.bytes > 0,
    })
  }

  async #rehashSlice(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const beganMs = clock.monotonicMs()
    // Saves keep this worker awake, and must not make it read the whole folder more often than when idle.
    const isDone = this.#scanning.reliesOnWatcher && this.#rehash.isDoneForBatch
    if (this.#scanning.isScanned && !isDone) await this.#rehash.slice({ signal })
    return whileActive(rehashPauseMs(clock.monotonicMs() - beganMs), { unless: this.#rehash.isOverdue })
  }

  async #repairStorage(signal: AbortSignal): Promise<StepResult> {
    const { storage } = this.#deps
    if (!this.#scanning.mayWrite) return { next: 'later', delayMs: times.folderBusyMs }
    if (storage.needsRepair) await storage.repair({ signal })
    return whileActive(times.folderRootMs, { unless: storage.needsRepair })
  }

  /** A folder whose root is not there waits for it. */
  async #pausing(work: () => Promise<StepResult>): Promise<StepResult> {
    try {
      return await work()
    } catch (error) {
      this.#activity?.note()
      // What was to be looked at has been taken, and may not have been.
      this.#scanning.requestScan()
      if (codeOf(error) !== 'FOLDER_PAUSED') throw error
      if (this.#paused === undefined) this.#deps.log.warn(sentenceOf(error))
      this.#paused = sentenceOf(error)
      // What it tells of may be another disk's.
      this.#watching.stop()
      if (!(await this.#root.require().catch(() => undefined))) {
        this.#isRecovered = false
        this.#scanning.restart()
        this.#deps.volumes.forget('')
      }
      return { next: 'later', delayMs: times.folderScanMs }
    }
  }
}
