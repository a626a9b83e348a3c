// Decides whether a folder needs whole copies (a state with all its versions) for members whose potluck predates the
// replication in groups of blocks, and keeps this machine's copy whole while it does. legacy.ts has the steps: fetching
// all versions, and pinning states on other members.

import { sentenceOf } from '../../base/errors.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { folderLimits } from '../limits.ts'
import { completeState, LegacyStatePinner } from './legacy.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'

interface LegacyCopiesParts {
  set: FolderSet
  /** Resolves when content may be fetched without competing with the folder's disk. */
  mayFetch: (signal: AbortSignal) => Promise<void>
}

export class LegacyCopies implements Worker {
  readonly name: string
  readonly #folder: OwningFolder
  readonly #deps: ReplicationDeps
  readonly #parts: LegacyCopiesParts
  readonly #pinner: LegacyStatePinner
  /** While true, whole copies still count. That ends when the groups have been proven once. */
  #isMigrating: boolean
  /** The monotonic time of the pinner's next step. */
  #pinAtMs = Number.NEGATIVE_INFINITY
  /** Why the last attempt to fetch all versions failed. */
  #failure: string | undefined

  constructor(folder: OwningFolder, deps: ReplicationDeps, parts: LegacyCopiesParts) {
    this.name = `whole copies of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
    this.#parts = parts
    this.#pinner = new LegacyStatePinner(folder, deps)
    this.#isMigrating = folder.state.roots.whole !== undefined && !parts.set.isSealed
  }

  /**
   * True if whole copies are needed for an outdated member. A new member whose potluck version is still unknown does
   * not count.
   */
  get areNeeded(): boolean {
    const { upgrades } = this.#deps.pins.pool
    const { set } = this.#parts

    const lacksGroups = !set.isActive || upgrades.pending().some((peer) => upgrades.isOutdated(peer))
    return lacksGroups && this.#folder.state.roots.keeps === 'all' && !set.isSealed
  }

  /** True while whole copies count towards the folder's copies. */
  get areCounted(): boolean {
    return this.areNeeded || (this.#isMigrating && this.#folder.state.roots.keeps === 'all')
  }

  status(): string {
    if (!this.areNeeded) return 'not needed: all members are upgraded'
    return this.#failure ? `not all versions are here: ${this.#failure}` : this.#pinner.status()
  }

  onWork(wake: () => void): void {
    this.#folder.state.onChange(wake)
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { state } = this.#folder
    const { clock } = this.#deps
    const { set, mayFetch } = this.#parts

    if (this.areNeeded) {
      this.#isMigrating = true
    } else if (this.#isMigrating) {
      const areGroupsProven = set.covered && (await set.makesRedundant({ signal }))
      this.#isMigrating = !areGroupsProven
    }

    if (!this.areCounted) {
      // Release the root of the whole copy, or it would keep versions that are purged from now on.
      if (state.roots.whole) await state.between(() => state.roots.keepWhole(undefined))
      return whileActive(folderLimits.retryMs)
    }

    if (!state.roots.isWhole) await mayFetch(signal)
    this.#failure = await completeState(state, this.#deps, { signal }).then(() => undefined, sentenceOf)
    signal.throwIfAborted()

    if (this.areNeeded && clock.monotonicMs() >= this.#pinAtMs) {
      const result = await this.#pinner.step(signal)
      const pauseMs = result.next === 'later' ? result.delayMs : 0
      this.#pinAtMs = clock.monotonicMs() + pauseMs
    }

    return { next: 'later', delayMs: folderLimits.retryMs }
  }
}
