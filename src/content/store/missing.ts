// Files of blocks that are gone: deleted by somebody, or lost by the disk. To read everything takes a month, so here it is only
// looked whether the files are there, a few at a time in the order of keys. That is no order of the folder's, so that a
// few say much about all: a folder that was emptied is noticed with the first, half a minute later. Where one is missing
// all are looked for at once. What is gone is not listed any more, and whoever keeps copies hears of it.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { formatSize } from '../../core/units.ts'
import type { Store } from './open.ts'

export interface MissingDeps {
  store: Pick<Store, 'look' | 'stats' | 'onLost' | 'requireHome'>
  clock: Clock
  log: Log
  /** Some are gone, and all have been looked for. */
  onMissing: () => void
}

export class MissingFiles implements Worker {
  readonly name = 'looking for files of blocks'
  readonly #deps: MissingDeps
  #upTo: Uint8Array | undefined
  /** Blocks and bytes missing so far, while all are looked for. */
  #search: { blocks: number; bytes: number } | undefined
  #lost = 0
  #lookedAtMs: number | undefined
  /** Files whose turn has come. Many after an idle time. */
  #due = 0

  constructor(deps: MissingDeps) {
    this.#deps = deps
  }

  /** Blocks whose files were found missing since the start. */
  get lost(): number {
    return this.#lost
  }

  // A block that somebody could not read may be one of many.
  onWork(wake: () => void): void {
    this.#deps.store.onLost(() => {
      if (!this.#search) wake()
    })
  }

  status(): string {
    if (this.#search) return `some block files are missing; checking all of them`
    return this.#lost === 0 ? 'no block file was found missing' : `${this.#lost} found missing since the start`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { store } = this.#deps
    store.requireHome()
    const { lost, upTo } = await store.look(this.#upTo, this.#search ? limits.filesLookedForMost : this.#pace(), {
      signal,
    })
    this.#upTo = upTo
    this.#lost += lost.length
    if (lost.length > 0 && !this.#search) {
      this.#search = { blocks: 0, bytes: 0 }
      this.#upTo = undefined
    }
    if (!this.#search) return this.#due > 0 ? { next: 'now' } : whileActive(times.filesLookMs)
    this.#search.blocks += lost.length
    for (const { entry } of lost) this.#search.bytes += entry.sizeBytes
    if (this.#upTo || lost.length > 0) return { next: 'now' }
    this.#tell(this.#search)
    this.#search = undefined
    return { next: 'later', delayMs: times.filesLookMs }
  }

  /** As many as it takes to have looked for all once in a day. */
  #pace(): number {
    const { blocks } = this.#deps.store.stats()
    const nowMs = this.#deps.clock.monotonicMs()
    const passedMs = this.#lookedAtMs === undefined ? times.filesLookMs : nowMs - this.#lookedAtMs
    this.#lookedAtMs = nowMs
    const perMs = Math.min(blocks / times.filesCycleMs, limits.filesLookedForMost / times.filesLookMs)
    const due = Math.min(blocks, this.#due + Math.ceil(perMs * passedMs))
    const count = Math.min(limits.filesLookedForMost, Math.max(limits.filesLookedForLeast, due))
    this.#due = Math.max(0, due - count)
    return count
  }

  #tell({ blocks, bytes }: { blocks: number; bytes: number }): void {
    const what = blocks === 1 ? 'the file of 1 block is' : `the files of ${blocks} blocks are`
    this.#deps.log.warn(
      `${what} gone from the folder 'blocks' (${formatSize(bytes)}): what other machines keep is fetched again, and adding the same files again brings back the rest`,
    )
    this.#deps.onMissing()
  }
}
