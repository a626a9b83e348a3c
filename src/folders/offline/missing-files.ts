// The files for offline use that are not known to be completely stored. A missing file is *due* to be fetched until an
// attempt fails. It then waits for the next retry.
import { offlineLimits } from './limits.ts'

export class MissingOfflineFiles {
  readonly #sizeByPath = new Map<string, number>()
  readonly #due = new Set<string>()
  #bytes = 0

  get count(): number {
    return this.#sizeByPath.size
  }

  get bytes(): number {
    return this.#bytes
  }

  get hasDue(): boolean {
    return this.#due.size > 0
  }

  get hasFailed(): boolean {
    return this.#sizeByPath.size > this.#due.size
  }

  /** Marks a file as missing, and as due to be fetched. */
  add(path: string, sizeBytes: number): void {
    this.#bytes += sizeBytes - (this.#sizeByPath.get(path) ?? 0)
    this.#sizeByPath.set(path, sizeBytes)
    this.#due.add(path)
  }

  /** Call when a file is completely stored, or no longer wanted. */
  remove(path: string): void {
    this.#bytes -= this.#sizeByPath.get(path) ?? 0
    this.#sizeByPath.delete(path)
    this.#due.delete(path)
  }

  clear(): void {
    for (const path of this.#sizeByPath.keys()) this.remove(path)
  }

  noteFailure(path: string): void {
    this.#due.delete(path)
  }

  makeAllDue(): void {
    for (const path of this.#sizeByPath.keys()) this.#due.add(path)
  }

  /** The first due files, within the limits of a batch. A file that exceeds them is a batch of its own. */
  nextBatch(): { path: string; sizeBytes: number }[] {
    const files: { path: string; sizeBytes: number }[] = []
    let bytes = 0
    for (const path of this.#due.values().take(offlineLimits.batchFiles)) {
      const sizeBytes = this.#sizeByPath.get(path)!
      bytes += sizeBytes
      if (files.length > 0 && bytes > offlineLimits.batchBytes) break
      files.push({ path, sizeBytes })
    }
    return files
  }
}
