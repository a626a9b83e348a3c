// Replication of one folder: the workers that put its blocks into groups, and what is proven about their copies.
// It is the only part of an open folder that talks to the pins. replication/legacy.ts serves members of release e252ece.

import type { Replication } from '../../api/pins.ts'
import { type Abortable, abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { type Scans, whileScanning } from '../../content/pins/safety/verdict.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import type { Head } from '../registry/records.ts'
import { hooksOf } from './hooks.ts'
import { Copying, completeState, hasWholeCopies, legacyStatus } from './legacy.ts'
import { Pushes } from './pushes.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'
import { HistoryBudget } from '../space/budget.ts'
import { readState } from '../state/state.ts'
import { VersionExpiry } from '../versions/expiry.ts'

export class FolderReplication implements AsyncDisposable {
  /** They must not run while the folder is paused. */
  readonly workers: readonly Worker[]
  readonly set: FolderSet
  readonly pushes: Pushes
  readonly #deps: ReplicationDeps
  readonly #folder: OwningFolder
  readonly #scope = new Scope()
  /** Monotonic time since when holding has waited for the disk. */
  #yieldingSinceMs: number | undefined
  #hadFiles = false
  /** Whole copies count until the groups have been proven once. */
  #isMigrating: boolean
  /** Many set-aside files ask in a row. */
  #lastProof: { key: string; atMs: number; isProven: Promise<boolean> } | undefined

  constructor(folder: OwningFolder, deps: ReplicationDeps) {
    const { pool } = deps.pins
    const { id, isView } = folder.options
    this.#deps = deps
    this.#folder = folder
    this.set = this.#scope.use(pool.replicate(folder, hooksOf(folder, deps)))
    this.pushes = new Pushes(folder, deps, this.set)
    this.pushes.due.add(() => this.set.worker.wake())
    this.#isMigrating = folder.state.roots.whole !== undefined && !this.set.isSealed
    if (!isView && folder.access !== 'none')
      this.#scope.use(pool.gate(id, (signal, isLarge) => this.#mayFetch(signal, isLarge)))
    folder.state.mayUpgrade = () => this.set.isSealed || pool.upgrades.pending().length === 0
    folder.state.requireUpgraded = (feature, options) => pool.upgrades.requireForm3(feature, options)
    folder.state.longNamesRefusal = (options) => pool.upgrades.longNamesRefusal(options)
    const expiry =
      folder.access === 'write' && !isView ? [new VersionExpiry(folder, deps), new HistoryBudget(folder, deps)] : []
    this.workers = [this.set.worker, ...expiry, this.#legacyWorker()]
  }

  /** What this machine tells the others about its copy. */
  head(): Pick<Head, 'isWhole' | 'keeps' | 'grouped' | 'acceptsPushes'> {
    const { isWhole, keeps } = this.#folder.state.roots
    return {
      isWhole: isWhole && this.#countsWhole,
      keeps,
      acceptsPushes: this.pushes.accepts,
      ...(this.set.isSealed && { grouped: this.set.covered }),
    }
  }

  /** Calls back when a state of a private folder has been grouped. */
  onGrouped(listener: () => void): void {
    if (this.set.isSealed) this.#scope.defer(this.set.onCovered(listener))
  }

  /** Other machines can fetch the state of a private folder only from its groups. */
  untilFetchable(signal: AbortSignal): Promise<void> {
    return this.set.isSealed ? this.untilGrouped(signal) : Promise.resolve()
  }

  /** The locks of the state have been announced by then. */
  async untilGrouped(signal: AbortSignal): Promise<void> {
    if (this.pushes.delaysGroups) await this.requestCheckpoint({ signal })
    const { cid } = this.#folder.state
    if (!cid || this.set.covered?.equals(cid)) return
    const { promise, resolve } = Promise.withResolvers<void>()
    using _listening = {
      [Symbol.dispose]: this.set.onCovered(() => void (this.set.covered?.equals(this.#folder.state.cid) && resolve())),
    }
    await abortable(promise, signal)
  }

  /**
   * An edit destroys the content of a lean file. This copies into the store what no holder has proven yet, as far as some machine
   * that is here has it. Throws DISK_FULL, TIMED_OUT if the state is not grouped, and what fetching throws.
   */
  async secureContent(signal: AbortSignal): Promise<void> {
    const { store, clock, headroom } = this.#deps
    const { state, options } = this.#folder
    if (state.roots.keeps === 'all') return
    await withDeadline(clock, folderLimits.copiesStalledMs, 'grouping', (signal) => this.untilGrouped(signal), {
      signal,
    })
    const lacking = (await this.set.keepUnproven({ signal })).filter(({ cid }) => !store.has(cid))
    const cids = lacking.map(({ cid }) => cid)
    const absent = new Set((await this.set.probe(cids, { signal })).absent)
    using _room = await headroom?.roomOf(options.id).claim(lacking.reduce((sum, one) => sum + one.sizeBytes, 0))
    await state.bringAll(
      cids.filter((cid) => !absent.has(cid)),
      { linksOf: () => [], signal },
    )
  }

  /** True if other machines have proven copies of all that a state has seen, so that this one may drop its own. */
  async isSafe(state: State): Promise<boolean> {
    const { store, clock } = this.#deps
    if (this.#isLegacy && (await hasWholeCopies(this.#folder, this.#deps, state))) return true
    const { covered } = this.set
    const checked = covered && (await readState(store, covered).catch(() => undefined))
    if (!checked || !includes(checked, state)) return false
    const [key, atMs] = [covered.toString(), clock.monotonicMs()]
    if (this.#lastProof?.key !== key || atMs - this.#lastProof.atMs >= times.folderEchoMs)
      this.#lastProof = { key, atMs, isProven: this.set.isProvenElsewhere().catch(() => false) }
    return await this.#lastProof.isProven
  }

  /** True if the groups have all of the present state, and for each of them a machine that answers now has proven a copy. */
  async isOnAnotherMachine(): Promise<boolean> {
    return this.set.covered?.equals(this.#folder.state.cid) === true && (await this.set.isProvenElsewhere(1))
  }

  /** Has all machines take their checkpoints and publish the heads that they have withheld. Throws only if it is aborted. */
  async requestCheckpoint({ signal }: Abortable): Promise<void> {
    const refresh = (signal: AbortSignal): Promise<void> => this.#folder.refresh(signal)
    await withDeadline(this.#deps.clock, 1.5 * folderLimits.checkpointWaitMs, 'a checkpoint', refresh, {
      signal,
    }).catch(() => signal?.throwIfAborted())
  }

  async status(options: Abortable = {}): Promise<Replication> {
    if (this.pushes.awaitsCheckpoint) await this.requestCheckpoint(options)
    // A scan that ends meanwhile may have added files that the verdict is not about.
    const scans = this.#scans
    return whileScanning(await this.#statusOfState(options), scans)
  }

  /** The first scans, here or on a machine that answers, which may still find files that the state lacks. */
  get #scans(): Scans {
    const { disk, others } = this.#folder
    const { state, failure } = disk.status()
    const isElsewhere = others.some(
      ({ peer, isScanning, trouble }) =>
        isScanning && !trouble && this.#deps.membership.member(peer)?.liveness === 'alive',
    )
    return { isHere: state === 'scanning', isElsewhere, failure }
  }

  async #statusOfState(options: Abortable): Promise<Replication> {
    const wanted = this.#deps.copies()
    if (!this.#folder.state.cid) {
      const none = { wanted, copies: 0, copiesWithAway: 0, holders: [], groups: 0 }
      const isEmpty = this.#folder.others.every(({ root }) => !root)
      return isEmpty ? { ...none, state: 'safe' } : { ...none, state: 'unknown', why: 'its state has not arrived here' }
    }
    await this.set.load(options)
    const legacy = this.#countsWhole ? await legacyStatus(this.#folder, this.#deps, options) : undefined
    if (legacy && !this.set.isActive) return legacy
    const grouped = await this.set.status(options)
    return legacy && !grouped.lost && legacy.copiesWithAway > grouped.copiesWithAway ? legacy : grouped
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  /** The files that people wait for go first. They are most of what is missing, and are not fetched twice. */
  async #mayFetch(signal: AbortSignal, isLarge = false): Promise<void> {
    const { clock } = this.#deps
    const { disk, options } = this.#folder
    if (options.isPaused) throw new FoldersError('FOLDER_PAUSED', `the folder '${options.name}' is paused there`)
    while (disk.isFetching || (isLarge && this.#awaitsFirstFiles)) {
      this.#yieldingSinceMs ??= clock.monotonicMs()
      if (clock.monotonicMs() - this.#yieldingSinceMs >= times.folderDiskFirstMs) return
      await sleep(clock, times.folderDiskLookMs, signal)
    }
    this.#yieldingSinceMs = undefined
  }

  /** The groups of a private folder come before its state. Fetched first, they would be stored encrypted and then once more. */
  get #awaitsFirstFiles(): boolean {
    const { state, options } = this.#folder
    if (!this.set.isSealed || options.path === undefined || this.#hadFiles) return false
    this.#hadFiles =
      Boolean(state.state.top?.files) && (state.done === state.root || this.#folder.disk.isFetching === true)
    return !this.#hadFiles
  }

  /** A member that has only just joined is not known to be upgraded, but changes nothing until it is known not to be. */
  get #isLegacy(): boolean {
    const { upgrades } = this.#deps.pins.pool
    const isNeeded = !this.set.isActive || upgrades.pending().some((peer) => upgrades.isOutdated(peer))
    return isNeeded && this.#folder.state.roots.keeps === 'all' && !this.set.isSealed
  }

  get #countsWhole(): boolean {
    return this.#isLegacy || (this.#isMigrating && this.#folder.state.roots.keeps === 'all')
  }

  #legacyWorker(): Worker {
    const { state, options } = this.#folder
    const { clock } = this.#deps
    const copying = new Copying(this.#folder, this.#deps)
    let pinAtMs = Number.NEGATIVE_INFINITY
    let failure: string | undefined
    const step = async (signal: AbortSignal): Promise<StepResult> => {
      if (this.#isLegacy) this.#isMigrating = true
      else if (this.#isMigrating) this.#isMigrating = !(this.set.covered && (await this.set.makesRedundant({ signal })))
      if (!this.#countsWhole) {
        // It would keep what is purged from now on.
        if (state.roots.whole) await state.between(() => state.roots.keepWhole(undefined))
        return whileActive(times.folderAgainMs)
      }
      if (!state.roots.isWhole) await this.#mayFetch(signal)
      failure = await completeState(state, this.#deps, { signal }).then(() => undefined, sentenceOf)
      signal.throwIfAborted()
      if (this.#isLegacy && clock.monotonicMs() >= pinAtMs) {
        const result = await copying.step(signal)
        pinAtMs = clock.monotonicMs() + (result.next === 'later' ? result.delayMs : 0)
      }
      return { next: 'later', delayMs: times.folderAgainMs }
    }
    const status = (): string =>
      !this.#isLegacy
        ? 'not needed: all members are upgraded'
        : failure
          ? `not all versions are here: ${failure}`
          : copying.status()
    return { name: `whole copies of folder ${options.name}`, status, step, onWork: (wake) => void state.onChange(wake) }
  }
}
