// Counts what one run of `writeTo` has written, and reports its progress. Files that were already on the disk count as
// written, so a resumed run reaches the same totals.
import type { Reporting } from '../../../core/progress.ts'

export class WriteProgress {
  /** An estimate, which `doneBytes` may exceed. */
  totalBytes: number | undefined
  doneBytes = 0
  /** Files and symbolic links. */
  fileCount = 0
  /** How many of those were already there. */
  keptCount = 0
  readonly #options: Reporting

  constructor(options: Reporting) {
    this.#options = options
  }

  add(sizeBytes: number, path: string): void {
    this.doneBytes += sizeBytes
    this.#options.onProgress?.({
      phase: 'writing',
      done: this.doneBytes,
      total: this.totalBytes && Math.max(this.totalBytes, this.doneBytes),
      unit: 'bytes',
      note: path,
    })
  }
}
