// One disk for block files, and its health. A check reads the disk's marker file and free space, which the system has
// cached, so it wakes no sleeping disk. A test write, or *probe*, is made only when the disk is first checked, added or
// moved, after an error, or while it is not `ok`.
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import type { BlockFiles } from '../block-files.ts'
import { homeTag } from '../file-ids.ts'
import { storeLimits, storeTimes } from '../limits.ts'
import { HangDetector } from './hang-detector.ts'
import type { DiskHost, DiskPlace, Volume } from './host.ts'

/** Blocks on a `readonly` disk still count as stored. Blocks on a `missing` or `failed` disk do not. */
export type DiskState = 'ok' | 'readonly' | 'missing' | 'failed'

interface Health {
  state: DiskState
  why?: string
  /** Calls to the disk do not return. */
  hangs?: true
}

const notAnswering: Health = { state: 'failed', why: 'it does not answer', hangs: true }

export interface DiskDeps {
  host: DiskHost
  clock: Clock
  log: Log
  /** The ID by which the disks' marker files refer to this store. */
  store: () => string
  onState: (disk: StoreDisk, before: DiskState | undefined) => void
}

export class StoreDisk {
  readonly #deps: DiskDeps
  place: DiskPlace
  files: BlockFiles
  /** The last known state; undefined until the first check. */
  #health: Health | undefined
  /** The last measurement of the disk's space, less the bytes written since. */
  volume: Volume = { freeBytes: 0, totalBytes: 0, device: '' }
  /** The size of the files that are being written or await their commit. */
  pendingBytes = 0
  /** How many bytes this disk is behind its share of the writes (shares.ts). */
  owedBytes = 0
  readonly #hangDetector: HangDetector
  /** The current check. It stays set after its timeout until the disk answers, so that checks do not pile up. */
  #checking: Promise<void> | undefined
  /** Resolves when the running check ends, or after `storeTimes.diskBriefMs`. */
  #checkingBriefly: Promise<void> | undefined
  /** True while the running check has taken longer than `storeTimes.diskBriefMs`. */
  #isCheckLate = false
  #needsProbe = true
  /** Set when the disk fails with errors, until it recovers, is moved or goes missing. Probes wait for `retryAtMs`. */
  #failure: { retryAtMs: number } | undefined
  /** The number of consecutive reads that have failed. */
  #readErrors = 0

  constructor(deps: DiskDeps, place: DiskPlace, files: BlockFiles = deps.host.files(place)) {
    this.#deps = deps
    this.place = place
    this.files = files
    this.#hangDetector = new HangDetector(deps.clock, () => this.#setHealth(notAnswering))
  }

  /** True if the disk answers slowly, so that new writes should go to another disk if possible. */
  get isSlow(): boolean {
    return this.#isCheckLate || this.#hangDetector.isSlow
  }

  /**
   * Awaits a call to this disk's files, and rejects if an added disk hangs. If `mayLeave` returns true, it already
   * rejects when the disk is merely slow.
   */
  wait<T>(call: Promise<T>, mayLeave?: () => boolean): Promise<T> {
    return this.place.tag === homeTag ? call : this.#hangDetector.wait(call, mayLeave)
  }

  get state(): DiskState {
    return this.#health?.state ?? 'missing'
  }

  get why(): string | undefined {
    return this.#health?.why
  }

  get isReadable(): boolean {
    return this.state === 'ok' || this.state === 'readonly'
  }

  /** Changes the disk's path, and checks it again at once regardless of earlier errors. */
  async moveTo(path: string): Promise<void> {
    await this.#checking
    if (path !== this.place.path) {
      this.place = { ...this.place, path }
      this.files = this.#deps.host.files(this.place)
    }
    this.#failure = undefined
    await this.checkAfterError()
  }

  /** Updates the state, and never rejects. Calls share one check, and a disk that hangs fails after a timeout. */
  check(): Promise<void> {
    this.#checking ??= this.#startCheck()
    return this.#checking
  }

  /**
   * Resolves when the disk answers, or at the timeout. An answer that comes after the timeout still updates the state.
   */
  #startCheck(): Promise<void> {
    return new Promise((resolve) => {
      const isHome = this.place.tag === homeTag
      const cancelTimeout = this.#deps.clock.timer(storeTimes.diskAnswerMs, () => {
        this.#setHealth(isHome ? { state: 'ok' } : notAnswering)
        resolve()
      })

      const examining = isHome ? this.#readHome() : this.#examine().catch(healthAfterError)
      void examining.then((health) => {
        cancelTimeout()
        this.#checking = undefined
        this.#setHealth(health)
        resolve()
      })
    })
  }

  /** Like `check`, but resolves early if the check is slow. */
  checkBriefly(): Promise<void> {
    this.#checkingBriefly ??= new Promise((resolve) => {
      const cancel = this.#deps.clock.timer(storeTimes.diskBriefMs, () => {
        this.#isCheckLate = true
        resolve()
      })

      void this.check().then(() => {
        cancel()
        this.#isCheckLate = false
        this.#checkingBriefly = undefined
        resolve()
      })
    })
    return this.#checkingBriefly
  }

  /** Waits for the running check, and then checks again with a probe. */
  async checkAfterError(): Promise<void> {
    await this.#checking
    this.#needsProbe = true
    await this.check()
  }

  /** Fails the disk after repeated read errors. Isolated errors are bad sectors, which lose only their own blocks. */
  noteRead(error?: unknown): void {
    this.#readErrors = error === undefined ? 0 : this.#readErrors + 1
    if (this.#readErrors >= storeLimits.readErrorsMax) this.#setHealth(this.#failUntilRetry(error))
  }

  /** The home directory always counts as working. If it disappears, home-watch.ts stops the peer. */
  async #readHome(): Promise<Health> {
    this.volume = await this.#deps.host.volume(this.place.path).catch(() => this.volume)
    return { state: 'ok' }
  }

  /**
   * Checks an added disk: that it answers, that it is the right disk and ours, and if necessary that it takes writes.
   */
  async #examine(): Promise<Health> {
    const { host, clock, store } = this.#deps
    const { place } = this
    // Ask the hang detector first. Reading the marker would not reveal a hang, because the system may have cached it.
    if (this.#hangDetector.hangs) return notAnswering

    const marker = await host.marker(place.path)
    if (marker?.disk !== place.id) {
      this.#failure = undefined
      const why = marker ? 'another disk is at its path' : 'it is not mounted, or its marker file is missing'
      return { state: 'missing', why }
    }

    const hasOtherHome = marker.home !== host.home
    if (hasOtherHome && (await host.isUsedBy(marker.home, place.id))) {
      const why = `another potluck, whose home directory is ${marker.home}, uses the disk; if this potluck replaces it, rename that directory`
      return { state: 'missing', why }
    }

    if (!(await host.hasDirectory(place))) return { state: 'failed', why: 'its directory of blocks is gone' }

    this.volume = await host.volume(place.path)
    if (this.state === 'ok' && !this.#needsProbe) return { state: 'ok' }

    const isTooEarlyToRetry = clock.monotonicMs() < (this.#failure?.retryAtMs ?? 0)
    if (isTooEarlyToRetry) return this.#health!

    this.#needsProbe = false
    const health = await this.#probe()

    // The marker names a home directory that no longer uses the disk, so put ours there.
    if (health.state === 'ok' && hasOtherHome) {
      const marking = host.mark(place, { disk: place.id, store: store(), home: host.home })
      await marking.catch(logged(this.#deps.log, 'update the marker file of a disk'))
    }
    return health
  }

  async #probe(): Promise<Health> {
    try {
      await this.#deps.host.probe(this.place)
    } catch (error) {
      return this.#healthAfterFailedProbe(error)
    }
    return this.#recover()
  }

  #healthAfterFailedProbe(error: unknown): Health {
    const code = codeOf(error) ?? ''

    // A full disk is healthy.
    const isFull = ['ENOSPC', 'EDQUOT'].includes(code)
    if (isFull) return this.#recover()

    // A file system turns read-only after errors, so a failed disk that is now read-only has not recovered.
    const isDenied = ['EROFS', 'EACCES', 'EPERM'].includes(code)
    if (isDenied && !this.#failure) return { state: 'readonly', why: sentenceOf(error) }

    return this.#failUntilRetry(error)
  }

  #recover(): Health {
    this.#failure = undefined
    return { state: 'ok' }
  }

  #failUntilRetry(error: unknown): Health {
    this.#readErrors = 0
    this.#failure = { retryAtMs: this.#deps.clock.monotonicMs() + storeTimes.diskRetryMs }
    return healthAfterError(error)
  }

  #setHealth(health: Health): void {
    const before = this.#health?.state
    this.#health = health

    // Reject the calls that are waiting for a disk that hangs.
    if (health.hangs) this.#hangDetector.freeAll()
    if (health.state !== before) this.#deps.onState(this, before)
  }
}

function healthAfterError(error: unknown): Health {
  return { state: codeOf(error) === 'ENOENT' ? 'missing' : 'failed', why: sentenceOf(error) }
}
