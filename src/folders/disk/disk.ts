// A shared folder on this machine's disk. One worker finds what somebody has done there and tells the folder's state; another writes out
// what others did. The files are their owner's: nothing that has changed since it was looked at is ever overwritten, and nothing is
// taken for deleted that merely cannot be seen.
import { join, resolve } from 'node:path'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { makeFolders, realPath } from '../../files/disk.ts'
import { ruleFileNames } from '../ignore/patterns.ts'
import type { DiskOptions, DiskStatus, FolderDisk, FolderState } from '../types.ts'
import { AsidePlaces } from './aside-places.ts'
import { Asides } from './asides.ts'
import { Baseline } from './baseline.ts'
import { Finding } from './finding.ts'
import { Memory } from './known.ts'
import { LeftOut } from './left-out.ts'
import { Looking } from './looking.ts'
import { Placing } from './placing.ts'
import { Root } from './root.ts'
import { type UserFiles, type UserFilesDeps, userFiles } from './user-files.ts'
import { Watching } from './watching.ts'
import { Writing } from './writing.ts'

export interface DiskDeps extends UserFilesDeps {
  state: FolderState
  store: BlockStore
  table: Table
  /** The home of this peer, which is never taken; replaced files go there if it is on the same disk. */
  home: string
  clock: Clock
  log: Log
}

/** Opens a folder on the disk; makes it the first time. Throws what the disk throws. */
export async function openDisk(deps: DiskDeps, options: DiskOptions): Promise<FolderDisk> {
  // One that was there and is not now is missing, and not empty.
  if (!new Memory(deps.table, options.id).opening) await makeFolders(options.path)
  const asides = join(deps.home, 'replaced', options.id)
  await makeFolders(asides)
  const path = await realPath(options.path).catch(() => resolve(options.path))
  const parts = { files: userFiles(deps), asides, home: await realPath(deps.home) }
  return await Disk.open({ ...deps, ...parts }, { ...options, path })
}

export interface PartsDeps extends DiskDeps {
  files: UserFiles
  /** Absolute path of a folder for replaced files. */
  asides: string
}

export class Disk implements FolderDisk {
  readonly workers: readonly Worker[]
  readonly #deps: PartsDeps
  readonly #memory: Memory
  readonly #mode: DiskOptions['mode']
  readonly #finding: Finding
  readonly #writing: Writing
  readonly #asides: Asides
  readonly #unsubscribe: () => void
  readonly #watching: Watching
  readonly #root: Root
  readonly #leftOut: LeftOut
  readonly #baseline: Baseline
  /** Files to which somebody is writing. */
  readonly #busy = new Set<string>()
  #cancelHeard: (() => void) | undefined
  #isScanned = false
  #isWriting = false
  /** Of the folder that was there last. */
  #mark: string | undefined
  #scannedAtMs = Number.NEGATIVE_INFINITY
  #scanTookMs = 0
  #paused: string | undefined
  /** Why the last look for changes failed, as with a full home. */
  #failure: string | undefined
  #wakeFinder = () => {}
  #wakeWriter = () => {}

  /** The root is there, and its path is absolute and no link. */
  static async open(deps: PartsDeps, options: DiskOptions): Promise<Disk> {
    const memory = new Memory(deps.table, options.id)
    await memory.migrate()
    const now = memory.opening ? undefined : await deps.files.look(options.path)
    if (now) await Baseline.request(deps.table, options)
    if (now) await memory.write([{ opening: { device: now.device, mark: now.mark } }])
    return new Disk(deps, options, memory)
  }

  private constructor(deps: PartsDeps, options: DiskOptions, memory: Memory) {
    this.#deps = deps
    this.#memory = memory
    this.#mode = options.mode
    const root = new Root({ files: deps.files, memory }, options.path)
    const looking = new Looking({ files: deps.files, memory, root })
    const turns = new Turns()
    const leftOut = new LeftOut({ ...deps, memory, root, turns, shared: options.shared })
    const places = new AsidePlaces({ ...deps, memory, root })
    const common = { ...deps, memory, root, looking, leftOut, places, turns, mode: options.mode }
    this.#finding = new Finding(common)
    this.#writing = new Writing({
      ...common,
      placing: new Placing({ ...common, underWay: () => this.#writing.underWay }),
      onChanged: (path) => this.#watching.suspect(path),
      onFree: () => this.#wakeWriter(),
    })
    this.#asides = new Asides(common, options)
    this.#baseline = new Baseline(common, options)
    this.#root = root
    this.#leftOut = leftOut
    this.#watching = new Watching(deps, root.path, () => this.#heard())
    this.#unsubscribe = deps.state.onChange(() => {
      this.#wakeWriter()
      // The ignore rules may have changed.
      this.#heard()
    })
    const finder: Worker = {
      name: `changes in ${options.path}`,
      status: () => this.#paused ?? (this.#isScanned ? 'waits for changes' : 'looks at everything'),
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
    this.workers = options.mode === 'send' ? [finder] : [finder, writer]
  }

  get isFetching(): boolean {
    if (this.#mode === 'send' || this.#paused !== undefined) return false
    return this.#isWriting || this.#writing.underWay > 0 || this.#deps.state.done !== this.#deps.state.root
  }

  status(): DiskStatus {
    const missing = this.#writing.missing
    const state = this.#isScanned ? (missing.files > 0 ? 'writing' : 'watching') : 'scanning'
    return {
      state: this.#paused === undefined ? state : 'paused',
      why: this.#paused,
      failure: this.#failure,
      missing,
      extraBytes: this.#asides.bytes,
      problems: Array.from(this.#finding.problems.entries().take(limits.folderProblemsShown), ([path, why]) => ({
        path,
        why,
      })),
    }
  }

  async prepare(options: Abortable = {}): Promise<void> {
    await this.#leftOut.read(options)
    await this.#baseline.establish(options)
    // Other machines need new rules before anything else.
    if (this.#leftOut.needsScan && this.#mode !== 'receive') await this.#finding.lookAt(ruleFileNames, options)
  }

  async scan(options: Abortable = {}): Promise<void> {
    const { clock } = this.#deps
    await this.prepare(options)
    this.#leftOut.needsScan = false
    const beganMs = clock.monotonicMs()
    const busy = this.#mode === 'receive' ? [] : await this.#finding.lookBelow('', options)
    this.#isScanned = true
    this.#scannedAtMs = clock.monotonicMs()
    this.#scanTookMs = this.#scannedAtMs - beganMs
    for (const path of busy) this.#busy.add(path)
  }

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
    await this.#writing[Symbol.asyncDispose]()
  }

  /** Most of what is heard while much is written out is that: it is looked at once, later. */
  #heard(): void {
    const afterMs = this.#writing.underWay <= 1 ? 0 : times.folderHearLaterMs
    this.#cancelHeard ??= this.#deps.clock.timer(afterMs, () => {
      this.#cancelHeard = undefined
      this.#wakeFinder()
    })
  }

  async #findAndNote(signal: AbortSignal): Promise<StepResult> {
    try {
      const result = await this.#find(signal)
      this.#failure = undefined
      return result
    } catch (error) {
      if (codeOf(error) !== 'FOLDER_PAUSED') this.#failure = `what is new is not taken in: ${sentenceOf(error)}`
      throw error
    }
  }

  async #find(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const { mark } = await this.#root.require()
    if (mark !== this.#mark && this.#mark !== undefined) {
      // The system goes on telling of the folder that was there.
      this.#watching.stop()
      this.#scannedAtMs = Number.NEGATIVE_INFINITY
    }
    this.#mark = mark
    await this.#asides.recover()
    await this.prepare({ signal })
    this.#paused = undefined
    const isDue = clock.monotonicMs() - this.#scannedAtMs >= this.#scanEveryMs
    if (isDue) this.#watching.start()
    const paths = this.#watching.take()
    const suspects = new Set([...(paths ?? []), ...this.#busy])
    this.#busy.clear()
    if (suspects.size > 0 && this.#mode !== 'receive')
      for (const path of await this.#finding.lookAt(suspects, { signal })) this.#busy.add(path)
    const isAll = !paths || isDue || this.#leftOut.needsScan
    if (isAll) await this.scan({ signal })
    if (this.#mode === 'send') await this.#leftOut.settled()
    // Nearly all that is heard of is what it has just written, and it would go through its list each time.
    if (this.#writing.looked(suspects) || isAll) this.#wakeWriter()
    if (this.#busy.size > 0) return { next: 'later', delayMs: times.folderBusyMs }
    return { next: 'later', delayMs: Math.min(this.#scanEveryMs, times.folderRootMs) }
  }

  /** Of a large folder no more than a twentieth of the time goes into looking. */
  get #scanEveryMs(): number {
    return this.#watching.isOn ? times.folderScanWatchedMs : Math.max(times.folderScanMs, 20 * this.#scanTookMs)
  }

  async #write(signal: AbortSignal): Promise<StepResult> {
    // What was there before must be known first. The finder wakes this worker.
    if (!this.#isScanned) return { next: 'later', delayMs: times.folderRetryMostMs }
    this.#isWriting = true
    const delayMs = await this.#writing
      .takeOn({ signal })
      .then(() => this.#writing.work({ signal }))
      .finally(() => {
        this.#isWriting = false
      })
    await this.#asides.tidy({ signal })
    return { next: 'later', delayMs: delayMs ?? times.folderRetryMostMs }
  }

  /** A folder whose root is not there waits for it. */
  async #pausing(work: () => Promise<StepResult>): Promise<StepResult> {
    try {
      return await work()
    } catch (error) {
      // What was to be looked at has been taken, and may not have been.
      this.#scannedAtMs = Number.NEGATIVE_INFINITY
      if (codeOf(error) !== 'FOLDER_PAUSED') throw error
      if (this.#paused === undefined) this.#deps.log.warn(sentenceOf(error))
      this.#paused = sentenceOf(error)
      // What it tells of may be another disk's.
      this.#watching.stop()
      return { next: 'later', delayMs: times.folderScanMs }
    }
  }
}
