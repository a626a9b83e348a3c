// Applies batches of remote changes to the file system, under the lock that excludes scans (`turns`). An existing file
// is never overwritten: it is exchanged with the new one or set aside, checked again, and restored if it has just
// changed. The index records the move beforehand, so that a crash in between is not mistaken for a deletion.
//
// `#placeAll` is the outline for one batch. The index has the last known state of each path. To "set aside" a file is
// to move it to a hidden place, where it is kept for a while (asides.ts).
import { sleep } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { limits } from '../../../core/limits.ts'
import { folderLimits } from '../../limits.ts'
import type { Wanted } from '../../types.ts'
import { stepTo } from '../decide.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexChange, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { type Stored, storedAside, storedNothing } from '../storage.ts'
import { type Admitted, BatchAdmission, type Request } from './admission.ts'
import { changedHere, Steps, statOfGone, type Temporary } from './steps.ts'

export interface PlacerDeps extends DiskParts {
  /** The number of paths being pulled. */
  underWay: () => number
  /**
   * Called when files were placed but could not be recorded, for example because the disk of the home directory is
   * full.
   */
  onUnrecorded: () => void
}

/** The outcome of a request: its index changes, or the error that prevented it. */
interface Result {
  request: Admitted
  changes?: IndexChange[]
  error?: unknown
}

export class Placer {
  readonly #deps: PlacerDeps
  readonly #admission: BatchAdmission
  readonly #steps: Steps
  #waiting: Request[] = []
  #isRunning = false

  constructor(deps: PlacerDeps) {
    this.#deps = deps
    this.#admission = new BatchAdmission(deps)
    this.#steps = new Steps(deps)
  }

  /**
   * Resolves when the change is durable or has been superseded; true if the temporary file was used. Throws
   * FILE_CHANGED if the path has an unscanned local change, FOLDER_PAUSED, and file system errors.
   */
  place(wanted: Wanted, temporary?: Temporary): Promise<boolean> {
    const settled = Promise.withResolvers<boolean>()
    this.#waiting.push({ wanted, temporary, settled })
    if (!this.#isRunning) void this.#run()
    return settled.promise
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    // Calls made in the same tick join the batch.
    await Promise.resolve()

    while (this.#waiting.length > 0) {
      // Wait briefly for running downloads: a batch inspects each parent and writes the index only once.
      if (this.#deps.underWay() > this.#waiting.length) await sleep(this.#deps.clock, diskLimits.gatherMs)

      const batch = this.#waiting.splice(0, folderLimits.editsAtOnce)
      const unsynced = batch.flatMap(({ temporary }) => (temporary?.isSynced === false ? [temporary.path] : []))
      await this.#deps.files
        .syncAll(unsynced)
        .then(() => this.#deps.turns.run(() => this.#placeAll(batch)))
        .catch((error) => {
          for (const { settled } of batch) settled.reject(error)
        })
    }

    this.#isRunning = false
  }

  async #placeAll(batch: Request[]): Promise<void> {
    const admitted = await this.#admission.admit(batch)
    await this.#prepare(admitted)

    const results = await this.#changeDisk(admitted)
    const applied = results.filter(({ changes }) => changes !== undefined)

    // Make the new names durable before the index records them.
    const directories = new Set(applied.map(({ request }) => parentOf(request.wanted.path)))
    await this.#syncNames(applied, directories)
    await this.#record(applied, directories)

    // A rename may have taken the last file out of the hidden directory for set-aside files.
    const reused = applied.findLast(({ request }) => request.temporary?.aside !== undefined)
    if (reused) await this.#deps.places.vacated(reused.request.temporary!.path)

    for (const { request, error } of results) {
      if (error === undefined) request.settled.resolve(request.isMoved)
      else request.settled.reject(error)
    }
  }

  /** Unlocks the parent directories, and records the files that will be set aside before any of them is moved. */
  async #prepare(admitted: Admitted[]): Promise<void> {
    const { index, readOnly } = this.#deps

    const parents = new Map(admitted.map(({ path, parent }) => [parentOf(path), parent]))
    for (const [folder, stat] of parents) {
      // If the directory stays read-only, each write into it reports that.
      await readOnly.unlock(folder, stat).catch(() => {})
    }

    const asides = admitted.flatMap(({ aside }) => (aside ? [{ aside }] : []))
    if (asides.length > 0) await index.write(asides)
  }

  async #changeDisk(admitted: Admitted[]): Promise<Result[]> {
    const { newFiles = [], others = [] } = Object.groupBy(admitted, (each) => (isNewFile(each) ? 'newFiles' : 'others'))
    const results: Result[] = []

    // Sequential, because a directory's contents must be removed before it.
    for (const request of others) {
      try {
        results.push({ request, changes: await this.#steps.carryOut(request) })
      } catch (error) {
        results.push({ request, error })
      }
    }

    results.push(...(await this.#putAll(newFiles)))
    return results
  }

  async #syncNames(applied: Result[], directories: Set<string>): Promise<void> {
    const { root, files, log } = this.#deps

    await using lanes = new Lanes(limits.filesInFlightMax, {})
    for (const folder of directories) {
      await lanes.start(() => files.sync(root.at(folder)).catch(logged(log, 'flush a directory to its disk')))
    }
    await lanes.idle()

    // FUSE may ignore the sync of a directory. Syncing the file itself makes its new name durable too.
    const onRemoteDisks = applied.filter(({ request }) => request.isMoved && request.volume.remote)
    const unsynced = onRemoteDisks.map(({ request }) => root.at(request.path))
    await files.syncAll(unsynced).catch(logged(log, 'flush files to their disk'))
  }

  /** Tells the store where the moved content is now, and updates the index. */
  async #record(applied: Result[], directories: Set<string>): Promise<void> {
    const { index, damage, storage } = this.#deps

    try {
      await storage.record(applied.flatMap(({ request }) => this.#storedOf(request)))
      if (applied.length === 0) return

      const indexChanges = applied.flatMap(({ changes }) => changes!)
      // The index also notes where files were just written, so that damage from a crash can be recognized there.
      await index.write([...indexChanges, damage.written(directories)])
    } catch (error) {
      this.#deps.onUnrecorded()
      throw error
    }
  }

  /** For each place on the disk that a request has changed, the content that is there now. */
  #storedOf({ path, wanted, aside, asidePlace, temporary, isMoved }: Admitted): Stored[] {
    const wasSetAside = asidePlace !== undefined
    const stored: Stored[] = []

    // The path has the new content, or none after a deletion.
    if (isMoved || wasSetAside) stored.push(this.#deps.storage.at(path, wanted.item))
    // The old content is at its hidden place.
    if (aside && wasSetAside) stored.push(storedAside(aside, asidePlace))
    // A set-aside file that was reused has left its hidden place.
    if (isMoved && temporary?.aside !== undefined) stored.push(storedNothing(temporary.path))

    return stored
  }

  /** Moves new files into place in one call, since their order does not matter. */
  async #putAll(requests: Admitted[]): Promise<Result[]> {
    const { files, root } = this.#deps
    if (requests.length === 0) return []

    const moves = requests.map(({ temporary, wanted }) => ({ from: temporary!.path, to: root.at(wanted.path) }))
    const outcomes = await files.moveAll(moves)

    return requests.map((request, at) => this.#resultOfMove(request, outcomes[at]))
  }

  /**
   * `outcome` is the moved file's stat, null if it vanished right after the move, or undefined if the path was taken.
   */
  #resultOfMove(request: Admitted, outcome: FileStat | null | undefined | Error): Result {
    if (outcome === undefined) return { request, error: changedHere(request.path) }
    if (outcome instanceof Error) return { request, error: outcome }

    request.isMoved = true
    const stat = outcome ?? statOfGone(request)
    return { request, changes: this.#steps.placed(request, stat) }
  }
}

function isNewFile({ wanted, entry, diskStat, temporary, isJournal, journals }: Admitted): boolean {
  if (isJournal || journals.paths.length > 0) return false
  return wanted.item?.type === 'file' && temporary !== undefined && stepTo(wanted, entry, diskStat) === 'put'
}
