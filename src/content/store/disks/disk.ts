// One place for block files, and whether it works. A check reads the marker and the free space, which the system has cached, so it
// wakes no sleeping disk. It writes only after an error, and when the disk appears.
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { BlockFiles } from '../block-files.ts'
import { homeTag } from '../file-ids.ts'
import { storeLimits, storeTimes } from '../limits.ts'
import type { DiskHost, DiskPlace, Volume } from './host.ts'
import { Silence } from './hang-detector.ts'

/** The blocks of a `readonly` disk still count. Those of a `missing` or `failed` one do not. */
export type DiskState = 'ok' | 'readonly' | 'missing' | 'failed'

interface Health {
  state: DiskState
  why?: string
}

const silent: Health = { state: 'failed', why: 'it does not answer' }

export interface DiskDeps {
  host: DiskHost
  clock: Clock
  /** The ID of this home in markers. */
  store: () => string
  onState: (disk: Disk, before: DiskState | undefined) => void
}

export class Disk {
  readonly #deps: DiskDeps
  place: DiskPlace
  files: BlockFiles
  /** Undefined until the first check. */
  #health: Health | undefined
  /** The last reading, less what was written since. */
  volume: Volume = { freeBytes: 0, totalBytes: 0, device: '' }
  /** Of files that are being written or wait for their commit. */
  pendingBytes = 0
  /** What it is behind its share of the writes (shares.ts). */
  owedBytes = 0
  readonly #silence: Silence
  #checking: Promise<void> | undefined
  /** Resolves with the check, or when that is late. */
  #checkingBriefly: Promise<void> | undefined
  #isCheckLate = false
  #needsProbe = true
  /** A disk that has failed by errors is left alone until then. */
  #retryAtMs: number | undefined
  #readErrors = 0

  constructor(deps: DiskDeps, place: DiskPlace, files: BlockFiles = deps.host.files(place)) {
    this.#deps = deps
    this.place = place
    this.files = files
    this.#silence = new Silence(deps.clock, () => this.#set(silent))
  }

  /** It keeps calls waiting, and should get no more if another disk can take them. */
  get isSlow(): boolean {
    return this.#isCheckLate || this.#silence.isSlow
  }

  /** The result of a call to its files. See `Silence.wait`. */
  wait<T>(call: Promise<T>, mayLeave?: () => boolean): Promise<T> {
    return this.place.tag === homeTag ? call : this.#silence.wait(call, mayLeave)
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

  /** Looks for it at this path from now on, and forgets its errors. */
  async moveTo(path: string): Promise<void> {
    await this.#checking
    if (path !== this.place.path) {
      this.place = { ...this.place, path }
      this.files = this.#deps.host.files(this.place)
    }
    this.#retryAtMs = undefined
    await this.checkAfterError()
  }

  /** Never rejects. A disk that hangs has one request outstanding, and fails after a while. */
  check(): Promise<void> {
    this.#checking ??= new Promise((resolve) => {
      const end = (health: Health): void => {
        this.#set(health)
        resolve()
      }
      const isHome = this.place.tag === homeTag
      const hangs = (): void => end(isHome ? { state: 'ok' } : silent)
      const cancel = this.#deps.clock.timer(storeTimes.diskAnswerMs, hangs)
      void (isHome ? this.#readHome() : this.#examine().catch(failure)).then((health) => {
        cancel()
        this.#checking = undefined
        end(health)
      })
    })
    return this.#checking
  }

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

  async checkAfterError(): Promise<void> {
    await this.#checking
    this.#needsProbe = true
    await this.check()
  }

  /** A few errors are bad sectors, which cost only their blocks. */
  noteRead(error?: unknown): void {
    this.#readErrors = error === undefined ? 0 : this.#readErrors + 1
    if (this.#readErrors >= storeLimits.readErrorsMax) this.#set(this.#giveUp(error))
  }

  /** The home does not go missing: home-watch.ts ends the peer then. */
  async #readHome(): Promise<Health> {
    this.volume = await this.#deps.host.volume(this.place.path).catch(() => this.volume)
    return { state: 'ok' }
  }

  async #examine(): Promise<Health> {
    const { host, clock, store } = this.#deps
    const { place } = this
    // Its marker may still be in the system's cache.
    if (this.#silence.hangs) return silent
    const marker = await host.marker(place.path)
    if (marker?.disk !== place.id) {
      this.#retryAtMs = undefined
      return {
        state: 'missing',
        why: marker ? 'another disk is at its path' : 'it is not mounted, or its marker is gone',
      }
    }
    if (marker.home !== host.home && (await host.isUsedBy(marker.home, place.id)))
      return {
        state: 'missing',
        why: `the home ${marker.home} uses it; if this home replaces that one, rename that one`,
      }
    if (!(await host.hasDirectory(place))) return { state: 'failed', why: 'its directory of blocks is gone' }
    this.volume = await host.volume(place.path)
    if (this.state === 'ok' && !this.#needsProbe) return { state: 'ok' }
    if (clock.monotonicMs() < (this.#retryAtMs ?? 0)) return this.#health!
    this.#needsProbe = false
    const health = await this.#probe()
    if (health.state === 'ok' && marker.home !== host.home)
      await host.mark(place, { disk: place.id, store: store(), home: host.home }).catch(() => {})
    return health
  }

  async #probe(): Promise<Health> {
    try {
      await this.#deps.host.probe(this.place)
    } catch (error) {
      const code = codeOf(error) ?? ''
      const isDenied = ['EROFS', 'EACCES', 'EPERM'].includes(code)
      // A file system that has met errors turns read-only, which is no recovery.
      if (isDenied && this.#retryAtMs === undefined) return { state: 'readonly', why: sentenceOf(error) }
      if (!['ENOSPC', 'EDQUOT'].includes(code)) return this.#giveUp(error)
    }
    this.#retryAtMs = undefined
    return { state: 'ok' }
  }

  #giveUp(error: unknown): Health {
    this.#readErrors = 0
    this.#retryAtMs = this.#deps.clock.monotonicMs() + storeTimes.diskRetryMs
    return failure(error)
  }

  #set(health: Health): void {
    const before = this.#health?.state
    this.#health = health
    if (health === silent) this.#silence.freeAll()
    if (health.state !== before) this.#deps.onState(this, before)
  }
}

function failure(error: unknown): Health {
  return { state: codeOf(error) === 'ENOENT' ? 'missing' : 'failed', why: sentenceOf(error) }
}
