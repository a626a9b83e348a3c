// Supports members whose potluck predates replication in groups of blocks. They replicate a folder only as a *whole
// copy*: its state with all its versions. A folder is in one of three phases:
// 1. Such a member exists, so whole copies are needed. This machine keeps one, and pins it on other members.
// 2. All members are upgraded, but the groups have no proven copies yet. This machine still keeps its whole copy.
// 3. The groups have been proven, and the whole copy is released.
// legacy.ts has the steps: fetching all versions, and pinning states on other members.

import { sentenceOf } from '../../base/errors.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { folderLimits } from '../limits.ts'
import { completeState } from './legacy.ts'
import { LegacyStatePinner } from './legacy-pinner.ts'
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
  /** True in phases 1 and 2. */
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

  /** True in phase 1. A new member whose potluck version is still unknown does not count as outdated. */
  get areNeeded(): boolean {
    const { upgrades } = this.#deps.pins.pool
    const { set } = this.#parts

    // The set of groups is inactive until the folder's first groups can be created.
    const groupsDoNotSuffice = !set.isActive || upgrades.pending().some((peer) => upgrades.isOutdated(peer))
    // A private (sealed) folder never has whole copies.
    return groupsDoNotSuffice && this.#storesAllContent && !set.isSealed
  }

  /** True in phases 1 and 2, in which whole copies count towards the folder's copies. */
  get areCounted(): boolean {
    return this.areNeeded || (this.#isMigrating && this.#storesAllContent)
  }

  /** False if this machine's store keeps only part of the folder, so that it cannot have a whole copy. */
  get #storesAllContent(): boolean {
    return this.#folder.state.roots.keeps === 'all'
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

    // Update the phase. Phase 2 ends once a state was found entirely in groups (`covered`), and they all have their
    // copies.
    if (this.areNeeded) {
      this.#isMigrating = true
    } else if (this.#isMigrating) {
      const areGroupsProven = set.covered && (await set.makesRedundant({ signal }))
      this.#isMigrating = !areGroupsProven
    }

    if (!this.areCounted) {
      // Release the whole copy, between two changes of the state. Otherwise it would keep versions that are purged
      // later.
      if (state.roots.whole) await state.between(() => state.roots.keepWhole(undefined))
      return whileActive(folderLimits.retryMs)
    }

    // Fetch the versions that are missing here. A failure is only kept for the status.
    if (!state.roots.isWhole) await mayFetch(signal)
    this.#failure = await completeState(state, this.#deps, { signal }).then(() => undefined, sentenceOf)
    signal.throwIfAborted()

    // Pin the state on other members, as often as the pinner asks.
    if (this.areNeeded && clock.monotonicMs() >= this.#pinAtMs) {
      const result = await this.#pinner.step(signal)
      const pauseMs = result.next === 'later' ? result.delayMs : 0
      this.#pinAtMs = clock.monotonicMs() + pauseMs
    }

    return { next: 'later', delayMs: folderLimits.retryMs }
  }
}
