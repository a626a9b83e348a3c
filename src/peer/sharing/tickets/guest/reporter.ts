// Tells a running `send` how far this guest is, and whether everything has arrived. A download never fails for the
// sake of a report.
import type { Clock } from '../../../../base/clock.ts'
import { useFallback } from '../../../../base/failures.ts'
import type { Progress, Reporting } from '../../../../core/progress.ts'
import { guestTimes } from '../limits.ts'
import type { GuestReport } from '../messages.ts'
import type { GuestDownload } from './download.ts'

type Download = Pick<GuestDownload, 'shown' | 'report'>

export class Reporter implements Disposable {
  readonly #clock: Clock
  readonly #options: Reporting
  #download: Download | undefined
  #doneBytes = 0
  #cancelTimer: (() => void) | undefined

  constructor(clock: Clock, options: Reporting) {
    this.#clock = clock
    this.#options = options
  }

  /** Notes the progress of the download, and passes it on. */
  readonly onProgress = (progress: Progress): void => {
    if (progress.unit === 'bytes') this.#doneBytes = Math.max(this.#doneBytes, progress.done)
    this.#options.onProgress?.(progress)
  }

  start(download: Download): void {
    if (!download.shown.takesReports) return

    this.#download = download
    void this.#reportRegularly()
  }

  /** False if the sender wants to know the outcome, and has not confirmed it. */
  async finish(outcome: Partial<Omit<GuestReport, 'isLast'>>): Promise<boolean> {
    const download = this.#download
    this[Symbol.dispose]()
    if (!download) return true

    const report = { doneBytes: this.#doneBytes, withheld: 0, refused: 0, ...outcome, isLast: true }
    return await download.report(report).then(
      () => true,
      () => false,
    )
  }

  [Symbol.dispose](): void {
    this.#download = undefined
    this.#cancelTimer?.()
  }

  async #reportRegularly(): Promise<void> {
    const report = { doneBytes: this.#doneBytes, withheld: 0, refused: 0, isLast: false }
    await this.#download?.report(report).catch(useFallback)
    if (!this.#download) return

    this.#cancelTimer = this.#clock.timer(guestTimes.reportEveryMs, () => void this.#reportRegularly())
  }
}
