// Decides what is checked for local changes: the paths that the watcher names, and everything when a scan is due. A scan of a large
// folder takes minutes, so it regularly makes way for watched changes and does not hold up the writer.

import type { Activity } from '../../../base/activity.ts'
import { sleep } from '../../../base/clock.ts'
import { times } from '../../../core/times.ts'
import type { Finding } from './scanner.ts'
import { diskLimits } from '../limits.ts'
import type { Shared } from '../parts.ts'
import { type ScanCost, scanPauseMs, type WatcherCoverage } from './intervals.ts'
import { UnseenWrites } from './unseen-writes.ts'
import type { Watching } from './watch-queue.ts'

interface ScanningDeps extends Shared {
  finding: Finding
  watching: Watching
  activity: Activity | undefined
  scansAlways: boolean | undefined
  /** These paths have been checked. Without paths: the writer may have something to do anywhere. */
  onChecked: (paths?: ReadonlySet<string>) => void
}

export class Scanning {
  readonly #deps: ScanningDeps
  /** A full scan has ended since the disk was opened, or came back. */
  isScanned = false
  last: (ScanCost & { atMs: number }) | undefined
  #scannedAtMs = Number.NEGATIVE_INFINITY
  /** The sleeps, batches, changes of mounts and overflows of the watcher before the last scan began. */
  #scannedEvents: number | undefined
  /** A scan has found a change that the watcher did not report, as with hard links and memory maps. More may follow. */
  #distrustedUntilMs = Number.NEGATIVE_INFINITY
  #mayWriteEarly = false
  #restarts = 0
  readonly #unseenWrites: UnseenWrites
  #isCheckingUnwatched = false

  constructor(deps: ScanningDeps) {
    this.#deps = deps
    this.#unseenWrites = new UnseenWrites({ ...deps, onChanged: (path) => deps.watching.suspect(path) })
  }

  /** Writing before the first scan has ended is safe: the writer checks each path itself, and replaces nothing that has changed. */
  get mayWrite(): boolean {
    return this.isScanned || this.#mayWriteEarly
  }

  /** True if the watcher can be relied on, and a scan has found whatever it missed. */
  get mayPause(): boolean {
    return this.reliesOnWatcher && this.#deps.finding.again.size === 0
  }

  get reliesOnWatcher(): boolean {
    const { scansAlways, activity, clock } = this.#deps
    if (scansAlways || !activity || !this.isScanned || activity.parentEvents !== this.#scannedEvents) return false
    return this.#coverage === 'full' && clock.monotonicMs() >= this.#distrustedUntilMs
  }

  /** The next pass scans everything. */
  requestScan(): void {
    this.#scannedAtMs = Number.NEGATIVE_INFINITY
  }

  /** The index may no longer describe the disk. */
  restart(): void {
    this.#restarts++
    this.isScanned = this.#mayWriteEarly = false
  }

  /** While scans pause, looks for what no watcher reports. */
  async checkUnwatched(signal: AbortSignal): Promise<void> {
    const { finding, watching } = this.#deps
    if (!this.reliesOnWatcher || this.#isCheckingUnwatched) return
    this.#isCheckingUnwatched = true
    try {
      await this.#unseenWrites.round({ signal })
      if (await finding.isUnblocked({ signal })) watching.suspect(undefined)
    } finally {
      this.#isCheckingUnwatched = false
    }
  }

  /** Returns the time until the next pass. */
  async pass(signal: AbortSignal): Promise<number> {
    const { clock, watching, finding, leftOut, damage, turns, onChecked } = this.#deps
    const restarts = this.#restarts
    const makeWay = this.#wayMaker(signal)
    const isDue = clock.monotonicMs() - this.#scannedAtMs >= this.#scanEveryMs
    // A directory must be watched before it is scanned.
    if (isDue) watching.start()
    while (watching.isStarting) await sleep(clock, diskLimits.watcherPollMs, signal).then(makeWay)
    const hasMissed = watching.takeMissed()
    const { events } = watching
    await this.#checkSuspects(signal, { withBusy: true })
    if (hasMissed || isDue || !this.isScanned || leftOut.needsScan) {
      const isRoutine = this.isScanned && !hasMissed && !leftOut.needsScan && finding.again.size === 0
      const reported = finding.reported
      leftOut.needsScan = false
      this.#scannedEvents = this.#deps.activity?.parentEvents
      this.last = { atMs: clock.nowMs(), ...(await finding.scan({ signal, makeWay, checksStorage: !this.isScanned })) }
      this.#scannedAtMs = clock.monotonicMs()
      this.#unseenWrites.afterScan()
      if (isRoutine && finding.reported > reported && watching.events === events)
        this.#distrustedUntilMs = this.#scannedAtMs + times.batchEveryMs
      await turns.run(() => damage.settle())
      this.isScanned = restarts === this.#restarts
      onChecked()
    }
    if (finding.again.size > 0) return times.folderBusyMs
    const untilScanMs = Math.max(0, Math.ceil(this.#scannedAtMs + this.#scanEveryMs - clock.monotonicMs()))
    return Math.min(untilScanMs, times.folderRootMs)
  }

  async #checkSuspects(signal: AbortSignal, { withBusy }: { withBusy: boolean }): Promise<void> {
    const { watching, finding, onChecked } = this.#deps
    const suspects = new Set([...watching.take(), ...(withBusy ? finding.again.keys() : [])])
    if (suspects.size === 0) return
    await finding.lookAt(suspects, { signal })
    onChecked(suspects)
  }

  /** Gives the function that a pass calls between its steps. */
  #wayMaker(signal: AbortSignal): () => Promise<void> {
    const { clock, finding, damage, onChecked } = this.#deps
    const [beganMs, restarts, reported] = [clock.monotonicMs(), this.#restarts, finding.reported]
    let [checkedAtMs, busyCheckedAtMs] = [beganMs, beganMs]
    return async () => {
      signal.throwIfAborted()
      const nowMs = clock.monotonicMs()
      if (nowMs - beganMs < diskLimits.scanAloneMs || nowMs - checkedAtMs < diskLimits.scanSliceMs) return
      const couldWrite = this.mayWrite
      // A write would move the time span in which crash damage is looked for.
      this.#mayWriteEarly =
        restarts === this.#restarts && !damage.hasCrashed && finding.reported - reported <= diskLimits.earlyEditsMax
      if (this.mayWrite && !couldWrite) onChecked()
      const withBusy = nowMs - busyCheckedAtMs >= times.folderBusyMs
      await this.#checkSuspects(signal, { withBusy })
      checkedAtMs = clock.monotonicMs()
      if (withBusy) busyCheckedAtMs = checkedAtMs
    }
  }

  get #scanEveryMs(): number {
    if (this.reliesOnWatcher) return times.batchEveryMs
    return scanPauseMs(this.last ?? { files: 0, tookMs: 0 }, this.#coverage)
  }

  get #coverage(): WatcherCoverage {
    const { volumes, watching } = this.#deps
    return !watching.isOn ? 'none' : volumes.all.some(({ remote }) => remote) ? 'partial' : 'full'
  }
}
