// Reports the mass changes (mass deletions and rewrites) of a folder that have been neither undone nor dismissed. Each
// is measured against the present state, so its report grows while it continues, and ends when few of its files are
// still lost. Each mass change has a snapshot (`Kept`) of the state before it.

import type { Abortable } from '../../base/abort.ts'
import { Turns } from '../../base/turns.ts'
import type { Loss, Version } from '../map/types.ts'
import type { Differing } from './compare.ts'
import { belongsTo, extentOf, isRolledBack, type MassSnapshot } from './extent.ts'
import { massLimits } from './limits.ts'
import type { Stored } from './loss-window.ts'
import { lostOf, type Measured, massThreshold, measureLoss } from './losses.ts'
import { type FolderSnapshots, isMassChange, type Kept } from './snapshots.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

export interface Report {
  kept: Kept
  loss: Loss
  /** The change is undone by restoring only the deleted files, which leaves later work alone. */
  isDeletion: boolean
}

/** Equal snapshots that several machines took at once are listed as one. The first of their IDs stands for all. */
const mainIdOf = ({ ids }: Kept): string => ids[0]!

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
  /**
   * The last measurement of each mass change, by snapshot ID. `unixfsRoot` is the folder's content at that time, and
   * `nextMs` is when it may be measured again.
   */
  readonly #measured = new Map<string, { loss: Measured; unixfsRoot: string; nextMs: number }>()
  /** Caches the pairs of snapshots in which the later one lacks files of the earlier. */
  readonly #distinctPairs = new Set<string>()
  /** Called with the state in which a mass change was found to be undone. */
  onUndone = (_: Stored): void => {}

  constructor(deps: SnapshotsDeps, folder: SnapshotsFolder, snapshots: FolderSnapshots) {
    this.#deps = deps
    this.#folder = folder
    this.#snapshots = snapshots
  }

  /**
   * The current reports, oldest first. Without `isFresh`, the counts of a large change may be some seconds or minutes
   * old.
   */
  current(options: Abortable & { isFresh?: boolean } = {}): Promise<Report[]> {
    return this.#turns.run(async () => {
      const all = this.#snapshots.isEmpty ? [] : await this.#snapshots.list()
      const open = all.filter((kept) => this.#isOpen(kept))
      for (const id of this.#measured.keys()) {
        if (!open.some((kept) => mainIdOf(kept) === id)) this.#measured.delete(id)
      }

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

  #isOpen(kept: Kept): boolean {
    return (
      isMassChange(kept) &&
      !this.#snapshots.removals.observed.some(({ id, isUndone }) => isUndone && kept.ids.includes(id))
    )
  }

  /**
   * True if the snapshot of a later mass change has all the files of this one's snapshot. This mass change must then
   * have been undone in between, even if this machine did not notice.
   */
  async #isSuperseded(kept: Kept, later: readonly Kept[], options: Abortable): Promise<boolean> {
    const deps = { ...this.#deps, nodes: this.#folder.state.nodes }
    for (const other of later) {
      const key = `${mainIdOf(kept)} ${mainIdOf(other)}`
      if (this.#distinctPairs.has(key)) continue

      const pair = { before: kept.snapshot.top, now: other.snapshot.top }
      const loss = await measureLoss(deps, pair, options).catch(unmeasured(options))
      if (loss && lostOf(loss) === 0) return true
      if (loss) this.#distinctPairs.add(key)
    }
    return false
  }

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
    const currentLoss = await this.#measure({ ...kept, snapshot }, options).catch(unmeasured(options))
    if (currentLoss && lostOf(currentLoss) < threshold / 2) {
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

  async #measure(
    kept: Kept & { snapshot: MassSnapshot },
    { isFresh, signal }: Abortable & { isFresh?: boolean },
  ): Promise<Measured> {
    const { name, snapshot } = kept
    const { clock } = this.#deps
    const { nodes, state } = this.#folder.state

    // The last measurement is exact if the folder's content has not changed since.
    const last = this.#measured.get(mainIdOf(kept))
    const unixfsRoot = `${state.top?.unixfsRoot}`
    if (last?.unixfsRoot === unixfsRoot) return last.loss

    // Otherwise it is reused until `nextMs`, except after a complete restore, which must end the report at once.
    const isRestored = snapshot.top.unixfsRoot.equals(state.top?.unixfsRoot)
    const mayBeOld = !isFresh && !isRestored
    if (last && mayBeOld && clock.monotonicMs() < last.nextMs) return last.loss

    // Only a view (a folder opened just for reading) fetches the snapshot's map here. Others do so in the background.
    if (this.#folder.options.isView) await this.#snapshots.open(name, { signal })

    // Count only the files that were lost during the mass change (its `extent` in time), and leave out those that have
    // since got back content from before the snapshot.
    const extent = await extentOf(nodes, snapshot, state.top)
    let comparedCount = 0
    const isPartOfChange = (version: Version | undefined, { now }: Differing): boolean => {
      comparedCount++
      return belongsTo(extent, version) && !isRolledBack(snapshot, extent, now)
    }

    const pair = { before: snapshot.top, now: state.top }
    const loss = await measureLoss({ ...this.#deps, nodes }, pair, { counts: isPartOfChange, signal })

    // The more files a measurement had to compare, the longer its result is reused.
    const fileCount = comparedCount + loss.moved + loss.added
    const nextMs = clock.monotonicMs() + Math.max(0, fileCount - massLimits.cheapFiles) * massLimits.msPerFile
    this.#measured.set(mainIdOf(kept), { loss, unixfsRoot, nextMs })
    return loss
  }
}
