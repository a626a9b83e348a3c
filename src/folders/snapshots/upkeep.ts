// The background work on a folder's snapshots: applying removals, taking scheduled snapshots, and removing automatic
// ones that have expired. Any machine may remove a snapshot that only it keeps. Only an admin removes those that are
// shared with other machines, by the ages that it has measured itself.
import { sentenceOf } from '../../base/errors.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import { idOf } from '../map/snapshots.ts'
import type { Listed } from './labels.ts'
import { snapshotLimits } from './limits.ts'
import type { Observation } from './removals.ts'
import { expired } from './schedule.ts'
import type { FolderSnapshots, Kept } from './snapshots.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

/** How long a scheduled snapshot waits for running scans: a day, the interval at which old versions are deleted. */
const scanWaitMaxMs = times.folderForgetEveryMs

export class SnapshotUpkeep extends WakeableWorker {
  readonly name: string
  readonly #deps: SnapshotsDeps
  readonly #folder: SnapshotsFolder
  readonly #snapshots: FolderSnapshots
  /** A fingerprint that wakes the worker when the snapshot entries change or the folder gets its first file. */
  #fingerprint = ''
  /** Monotonic time since when a scheduled snapshot has been due. */
  #dueSinceMs: number | undefined

  constructor(deps: SnapshotsDeps, folder: SnapshotsFolder, snapshots: FolderSnapshots) {
    super()
    this.name = `snapshots of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#snapshots = snapshots

    folder.state.onChange(() => {
      const { snapshots: entries, top } = folder.state.state
      const fingerprint = entries ? `${entries.map(idOf)} ${Boolean(top?.files)}` : ''
      if (fingerprint !== this.#fingerprint) this.wake()
      this.#fingerprint = fingerprint
    })
  }

  status(): string {
    return 'takes scheduled snapshots, and removes those that have expired'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const snapshots = this.#snapshots
    if (snapshots.isEmpty) return whileActive(snapshotLimits.upkeepMs)

    await snapshots.refresh({ signal, repairs: this.#folder.access === 'write' })
    const waitMs = await this.#takeDue(signal)
    await this.expire(signal)
    if (waitMs !== undefined) return { next: 'later', delayMs: waitMs }

    // Poll sooner while the states differ: this machine may have missed the notification of a removal.
    const { others, state } = this.#folder
    const differs = others.some(({ root }) => !root.equals(state.cid))
    return whileActive(differs ? folderLimits.headsEveryMs : snapshotLimits.upkeepMs)
  }

  async expire(signal: AbortSignal): Promise<void> {
    const due = await this.#updateAgesAndListExpired()
    if (due.length === 0) return

    // Merge the other machines' states first, and remove nothing unless all were merged. The schedule's counts may have
    // been raised while this machine was offline.
    const { unreached, unmerged } = await this.#folder.mergeHeads(signal)
    if (unreached.length + unmerged.length > 0) return

    const stillDue = await this.#updateAgesAndListExpired()
    await this.#snapshots.remove(stillDue, { signal })
  }

  /** Takes the snapshots that are due. Returns the delay before the next attempt if one has to wait. */
  async #takeDue(signal: AbortSignal): Promise<number | undefined> {
    const { clock, membership } = this.#deps
    const { access, others, disk } = this.#folder
    const isDue = access === 'write' && this.#snapshots.isDue
    if (!isDue) {
      this.#dueSinceMs = undefined
      return undefined
    }
    this.#dueSinceMs ??= clock.monotonicMs()

    // The machines take turns in the order of their IDs.
    const rank = others.filter(({ peer }) => peer < membership.self).length
    const ownTurnAtMs = this.#dueSinceMs + (rank + 1) * snapshotLimits.turnMs
    const overdueMs = clock.monotonicMs() - ownTurnAtMs
    if (overdueMs < 0) return -overdueMs

    const { scanning } = await this.#folder.mergeHeads(signal)
    // Wait for running scans, so that the snapshot is not partial, but not indefinitely.
    const isScanning = scanning.length > 0 || disk.status().state === 'scanning'
    if (isScanning && overdueMs < scanWaitMaxMs) return folderLimits.headsEveryMs

    await this.#scanBeforeSnapshot(signal)
    await this.#snapshots.takeDue({ signal })
    this.#dueSinceMs = undefined
    return undefined
  }

  /** A failed scan is only logged, or a persistent failure would leave the period without a snapshot. */
  async #scanBeforeSnapshot(signal: AbortSignal): Promise<void> {
    const unshared = await this.#folder
      .beforeSnapshot(signal)
      .catch((error: unknown) => [{ message: sentenceOf(error) }])
    signal.throwIfAborted()

    // If the snapshot is no longer due, none will be taken, so there is nothing to warn about.
    if (!this.#snapshots.isDue) return
    for (const { message } of unshared) this.#deps.log.warn(`a scheduled snapshot lacks some changes: ${message}`)
  }

  /** Records when this machine first saw each snapshot, and returns the expired ones that it may remove. */
  async #updateAgesAndListExpired(): Promise<Listed[]> {
    const { removals, schedule } = this.#snapshots
    const all = await this.#snapshots.list()

    // `elapsedMs` is the time that has certainly passed. `elapsedAtMostMs` adds unconfirmed gaps, such as a sleep. A
    // snapshot is stamped with the larger value, and its age is measured against the smaller one. A wrong clock can
    // therefore only make it seem younger.
    const { elapsedMs, elapsedAtMostMs } = this.#deps.pins.passed
    const ids = all.flatMap(({ ids }) => ids)
    await removals.observe((observed) => withObservationsOf(ids, observed, Math.ceil(elapsedAtMostMs)))

    // Equal snapshots that several machines took at once are listed as one, which is as old as the newest of them.
    const firstSeenMs = new Map(removals.observed.map(({ id, sinceMs }) => [id, sinceMs]))
    const ageMs = ({ ids }: Listed): number => {
      const newestMs = Math.max(...ids.map((id) => firstSeenMs.get(id) ?? elapsedMs))
      return Math.max(0, elapsedMs - newestMs)
    }

    const mayRemoveShared = removals.mayRemove && this.#folder.access === 'write'
    const allExpired = expired(all, schedule, ageMs) as Kept[]
    return allExpired.filter(({ isLocal }) => mayRemoveShared || isLocal)
  }
}

/**
 * One observation for each of the snapshots `ids`, or `observed` itself if nothing changes. A snapshot that is new here
 * is noted as first seen at `stampMs`. So is one with a later time, which stems from an unconfirmed clock jump.
 */
function withObservationsOf(
  ids: readonly string[],
  observed: readonly Observation[],
  stampMs: number,
): readonly Observation[] {
  const byId = new Map(observed.map((observation) => [observation.id, observation]))
  const next = ids.map((id) => {
    const earlier = byId.get(id)
    if (earlier && earlier.sinceMs <= stampMs) return earlier
    return { id, sinceMs: stampMs, isUndone: earlier?.isUndone ?? false }
  })

  const isUnchanged = byId.size === ids.length && next.every((observation) => observation === byId.get(observation.id))
  return isUnchanged ? observed : next
}
