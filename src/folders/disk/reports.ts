// Per-path problems and warnings for the status: files that cannot be shared, and attributes that were not preserved.

import type { Problem, Warning } from '../types.ts'
import type { FileIndex, IndexEntry } from './index/file-index.ts'
import { diskLimits } from './limits.ts'

/** Values by path. Those that a full scan does not set again are dropped when the scan ends. */
export class ScanFindings<T> extends Map<string, T> {
  #unconfirmed = new Set<string>()

  override set(path: string, finding: T): this {
    this.#unconfirmed.delete(path)
    return super.set(path, finding)
  }

  beginScan(): void {
    this.#unconfirmed = new Set(this.keys())
  }

  endScan(): void {
    for (const path of this.#unconfirmed) this.delete(path)
  }
}

export class Reports {
  /** By path, why it is not shared. */
  readonly problems = new ScanFindings<string>()
  /** By path, the attributes that were not preserved. */
  readonly #losses = new Map<string, Warning['losses']>()

  constructor(index: FileIndex) {
    index.onWrite((change) => {
      if ('entry' in change) this.note(change.entry)
      else if ('forget' in change) this.#losses.delete(change.forget)
    })
  }

  get shown(): { problems: Problem[]; warnings: Warning[] } {
    return {
      problems: Array.from(this.problems.entries().take(diskLimits.problemsShown), ([path, why]) => ({ path, why })),
      warnings: Array.from(this.#losses, ([path, losses]) => ({ path, losses })),
    }
  }

  note({ path, losses }: IndexEntry): void {
    this.#losses.delete(path)
    // Warnings about hard links alone may fill only half the list. Some trees consist of hard links, and their warnings
    // would crowd out rarer ones.
    const hasOnlyHardLinks = losses?.every((loss) => loss === 'hard links')
    const warningsMax = hasOnlyHardLinks ? diskLimits.problemsShown / 2 : diskLimits.problemsShown
    if (losses?.length && this.#losses.size < warningsMax) this.#losses.set(path, losses)
  }
}

export const specialReason = 'it is not a regular file, a directory or a symbolic link'

/** True if a problem leaves content unshared. False for special files such as sockets, and for `lost+found`. */
export const leavesFileBehind = ({ path, why }: Problem): boolean =>
  why !== specialReason && path.split('/').at(-1) !== 'lost+found'
