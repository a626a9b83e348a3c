// Reports the mass changes (mass deletions and rewrites) of a folder that have been neither undone nor dismissed. Each
// is measured against the present state, so its report grows while it continues, and ends when few of its files are
// still lost. Each mass change has a snapshot (`Kept`) of the state before it.

import type { Abortable } from '../../base/abort.ts'
import { Turns } from '../../base/turns.ts'
import type { Loss } from '../map/types.ts'
import { CurrentLosses, mainIdOf } from './current-losses.ts'
import type { Stored } from './loss-window.ts'
import { lostOf, massThreshold, measureLoss } from './losses.ts'
import { type FolderSnapshots, isMassChange, type Kept } from './snapshots.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

export interface Report {
  kept: Kept
  loss: Loss
  /** The change is undone by restoring only the deleted files, which leaves later work alone. */
  isDeletion: boolean
}

/** Handles a failed measurement: its result is unknown, unless the caller has aborted. */
function unmeasured({ signal }: Abortable): () => undefined {
  return () => {
    signal?.throwIfAborted()
    return undefined
  }
}

export class MassReports {
  readonly #deps: SnapshotsDeps
  readonly #folder: SnapshotsFolder
  readonly #snapshots: FolderSnapshots
  readonly #turns = new Turns()
  readonly #losses: CurrentLosses
  /** The pairs of snapshots in which the later one is known to lack files of the earlier. */
  readonly #pairsWithLoss = new Set<string>()
  /** Called with the state in which a mass change was found to be undone. */
  onUndone = (_: Stored): void => {}

  constructor(deps: SnapshotsDeps, folder: SnapshotsFolder, snapshots: FolderSnapshots) {
    this.#deps = deps
    this.#folder = folder
    this.#snapshots = snapshots
    this.#losses = new CurrentLosses(deps, folder, snapshots)
  }

  /**
   * The current reports, oldest first. Without `isFresh`, the counts of a large change may be some seconds or minutes
   * old.
   */
  current(options: Abortable & { isFresh?: boolean } = {}): Promise<Report[]> {
    return this.#turns.run(async () => {
      const all = this.#snapshots.isEmpty ? [] : await this.#snapshots.list()
      const open = all.filter((kept) => this.#isOpen(kept))
      this.#losses.retain(open)

      const reports: Report[] = []
      for (const [at, kept] of open.entries()) {
        const later = open.slice(at + 1)
        if (await this.#isSuperseded(kept, later, options)) {
          await this.#markUndone(kept)
          continue
        }

        const report = await this.#report(kept, options)
        if (report) reports.push(report)
      }
      return reports
    })
  }

  async hasOpen(): Promise<boolean> {
    const all = await this.#snapshots.list()
    return all.some((kept) => this.#isOpen(kept))
  }

  /**
   * Dismisses each mass change whose lost files are all at or below `names`, a path whose versions an admin has just
   * purged.
   */
  async dismissWithin(names: readonly string[], options: Abortable): Promise<void> {
    const { nodes, state } = this.#folder.state
    const within = names.map((name) => `${name}/`).join('')
    const purged: Kept[] = []

    const all = await this.#snapshots.list()
    for (const kept of all.filter(isMassChange)) {
      // `measureLoss` asks `counts` about each lost file. This one accepts them all, and tallies those within the path.
      let insideCount = 0
      const tallyInside = (_: unknown, { path }: { path: string }): boolean => {
        if (`${path}/`.startsWith(within)) insideCount++
        return true
      }
      const loss = await this.#snapshots
        .open(kept.name, options)
        .then(({ top }) =>
          measureLoss({ ...this.#deps, nodes }, { before: top, now: state.top }, { ...options, counts: tallyInside }),
        )
        .catch(unmeasured(options))

      const isAllInside = loss && insideCount > 0 && insideCount === lostOf(loss)
      if (isAllInside) purged.push(kept)
    }

    await this.#snapshots.remove(purged, options)
  }

  /** True for a mass change that has not been recorded as undone. */
  #isOpen(kept: Kept): boolean {
    if (!isMassChange(kept)) return false
    return !this.#snapshots.removals.observed.some(({ id, isUndone }) => isUndone && kept.ids.includes(id))
  }

  /**
   * True if the snapshot of a later mass change has all the files of this one's snapshot. This mass change must then
   * have been undone in between, even if this machine did not notice.
   */
  async #isSuperseded(kept: Kept, later: readonly Kept[], options: Abortable): Promise<boolean> {
    const deps = { ...this.#deps, nodes: this.#folder.state.nodes }
    for (const other of later) {
      const key = `${mainIdOf(kept)} ${mainIdOf(other)}`
      if (this.#pairsWithLoss.has(key)) continue

      const pair = { before: kept.snapshot.top, now: other.snapshot.top }
      const loss = await measureLoss(deps, pair, options).catch(unmeasured(options))
      if (loss && lostOf(loss) === 0) return true
      if (loss) this.#pairsWithLoss.add(key)
    }
    return false
  }

  /** Records that a mass change was undone. `removals.observe` saves the list that its callback returns. */
  #markUndone({ ids }: Kept): Promise<void> {
    // The present, on the clock by which snapshots age (see upkeep.ts).
    const nowMs = Math.ceil(this.#deps.pins.passed.elapsedAtMostMs)
    return this.#snapshots.removals.observe((observed) => {
      const others = observed.filter(({ id }) => !ids.includes(id))
      const undone = ids.map((id) => {
        // A snapshot that was observed before keeps the time of that observation.
        const earlier = observed.find((observation) => observation.id === id)
        return { id, sinceMs: earlier?.sinceMs ?? nowMs, isUndone: true }
      })
      return [...others, ...undone]
    })
  }

  /** The report of a mass change. Undefined if the change has been undone, which is then recorded. */
  async #report(kept: Kept, options: Abortable & { isFresh?: boolean }): Promise<Report | undefined> {
    const { snapshot } = kept
    const { cid, state } = this.#folder.state
    if (snapshot.kind !== 'massChange') return undefined

    const threshold = massThreshold(snapshot.top.files)
    const currentLoss = await this.#losses.measure({ ...kept, snapshot }, options).catch(unmeasured(options))
    const undoneBelowFiles = threshold / 2
    if (currentLoss && lostOf(currentLoss) < undoneBelowFiles) {
      await this.#markUndone(kept)
      this.onUndone({ cid: cid!, state })
      return undefined
    }

    const initialLoss = snapshot.loss
    const loss = { ...(currentLoss ?? initialLoss), machine: initialLoss.machine }

    // A change that began with deletions alone stays a deletion until its rewrites would be a mass change themselves.
    const beganAsDeletion = initialLoss.rewritten === 0 && initialLoss.added === 0
    const isDeletion = beganAsDeletion && loss.rewritten < threshold
    return { kept, loss, isDeletion }
  }
}
