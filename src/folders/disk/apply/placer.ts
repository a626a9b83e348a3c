// Applies batches of remote changes to the file system, under the lock that excludes scans (`turns`). An existing file
// is never overwritten: it is exchanged with the new one or set aside, checked again, and restored if it has just
// changed. The index records the move beforehand, so that a crash in between is not mistaken for a deletion.
//
// `#placeAll` is the outline for one batch. The index has the last known state of each path. To "set aside" a file is
// to move it to a hidden place, where it is kept for a while (asides.ts).
import { sleep } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { limits } from '../../../core/limits.ts'
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { Wanted } from '../../types.ts'
import { stepTo } from '../decide.ts'
import { type Inspected, inUse, isInaccessible } from '../fs/inspector.ts'
import { heldHere } from '../holds/held-files.ts'
import { type Aside, type IndexChange, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { databaseOf, hasDatabaseSize } from '../sqlite/journals.ts'
import { type Stored, storedAside, storedNothing } from '../storage.ts'
import { changedHere, type Placement, Steps, statOfGone, type Temporary } from './steps.ts'

export interface PlacerDeps extends DiskParts {
  /** The number of paths being pulled. */
  underWay: () => number
  /**
   * Called when files were placed but could not be recorded, for example because the disk of the home directory is
   * full.
   */
  onUnrecorded: () => void
}

interface Request {
  wanted: Wanted
  /**
   * The file to move into place, if the item is a file. It is normally a download. If `temporary.aside` is set, it is a
   * set-aside file that is reused, because the remote change was a rename.
   */
  temporary: Temporary | undefined
  /** The promise that `place` returned. */
  settled: PromiseWithResolvers<boolean>
}

/**
 * A request that can be applied now, together with the inspection of its path. Applying it (steps.ts, `#putAll`) notes
 * two results in it: `isMoved` once the temporary file is at the path, and `asidePlace` once the old file is set aside.
 */
type Admitted = Request & Placement

/** The outcome of a request: its index changes, or the error that prevented it. */
interface Result {
  request: Admitted
  changes?: IndexChange[]
  error?: unknown
}

export class Placer {
  readonly #deps: PlacerDeps
  readonly #steps: Steps
  #waiting: Request[] = []
  #isRunning = false

  constructor(deps: PlacerDeps) {
    this.#deps = deps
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
    const admitted = await this.#admit(batch)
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

  /** Returns the requests that can be applied now, and settles the others. */
  async #admit(batch: Request[]): Promise<Admitted[]> {
    const { index, root, inspector } = this.#deps
    await root.require()
    const inspected = await inspector.at(batch.map(({ wanted }) => wanted.path))

    const admitted: Admitted[] = []
    for (const [at, request] of batch.entries()) {
      const { wanted, settled } = request
      const inspection = inspected[at]!

      // A newer change may have replaced this one in the index's queue.
      const latest = index.wanted(wanted.path)
      if (!latest || latest.tag !== wanted.tag) {
        settled.resolve(false)
        continue
      }
      if (isInaccessible(inspection)) {
        settled.reject(new FoldersError('FOLDER_PAUSED', inspection.why))
        continue
      }

      const refusal = this.#refusalOf(wanted, inspection)
      if (refusal) settled.reject(refusal)
      else admitted.push({ ...request, ...inspection, aside: this.#asideOf(wanted, inspection), isMoved: false })
    }

    await this.#noteJournals(admitted)
    return await this.#withoutFilesInUse(admitted)
  }

  /** Updates each request's `journals`, and marks the incoming files that are SQLite journals themselves. */
  async #noteJournals(admitted: Admitted[]): Promise<void> {
    const { databases } = this.#deps

    // A deleted database may have left journals beside the path of an incoming one.
    const newDatabases = admitted.filter(mayBeNewDatabase)
    const orphanedJournals = await databases.journalsOf(newDatabases.map(({ path }) => path))
    for (const request of admitted) {
      const { path, temporary } = request
      request.journals = orphanedJournals.get(path) ?? request.journals
      if (temporary && databaseOf(path) !== undefined)
        request.isJournal ||= await databases.isJournal(path, temporary.path)
      // A journal is never set aside.
      if (request.isJournal) request.aside = undefined
    }
  }

  /** Rejects the requests that would move a file that a program is using, and returns the others. */
  async #withoutFilesInUse(admitted: Admitted[]): Promise<Admitted[]> {
    const { inspector, mode } = this.#deps

    // Besides the files that are set aside, a receive-only folder moves locally changed files.
    const displacesFile = ({ aside, isJournal, wanted, entry, diskStat }: Admitted): boolean => {
      if (aside !== undefined) return true

      const hasLocalChange = (): boolean => stepTo(wanted, entry, diskStat) === 'scan'
      return mode === 'receive' && !isJournal && hasLocalChange()
    }

    const pathsInUse = await inspector.inUse(admitted.filter(displacesFile))
    for (const { path, settled } of admitted) {
      if (pathsInUse.has(path)) settled.reject(inUse(path))
    }

    return admitted.filter(({ path }) => !pathsInUse.has(path))
  }

  /** The reason why a change cannot be applied to a path in its current state, if there is one. */
  #refusalOf({ item }: Wanted, { path, parent, isTaken, volume }: Inspected): Error | undefined {
    if (this.#deps.held.has(path)) return heldHere(path)
    if (!item) return undefined

    if (!parent) return changedHere(path)
    if (isTaken) return nameTaken(path)
    if (item.type === 'link' && volume.probed && !volume.symlinks)
      return new FilesError('SPECIAL_FILE', `'${path}' is a symbolic link, which this disk cannot store`)
    return undefined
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

    return requests.map((request, at) => {
      const outcome = outcomes[at]
      const wasPathTaken = outcome === undefined
      if (wasPathTaken) return { request, error: changedHere(request.path) }
      if (outcome instanceof Error) return { request, error: outcome }

      request.isMoved = true
      // The outcome is the file's new stat, or null if the file vanished right after the move.
      const stat = outcome ?? statOfGone(request)
      return { request, changes: this.#steps.placed(request, stat) }
    })
  }

  /** Describes the file that must be set aside, if any. */
  #asideOf(wanted: Wanted, { entry, diskStat }: Inspected): Aside | undefined {
    const { random, clock, state } = this.#deps
    const step = stepTo(wanted, entry, diskStat)
    if (step !== 'replace' && step !== 'remove') return undefined
    if (!entry || !diskStat || diskStat.kind === 'folder') return undefined

    const file = Buffer.from(random.bytes(12)).toString('hex')
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    const cid = entry.item.type === 'folder' ? undefined : entry.item.cid
    const mtimeMs = entry.item.type === 'file' ? entry.item.mtimeMs : undefined
    return { file, path: wanted.path, tag: entry.tag, stat: entry.stat, root: state.root, atMs, cid, mtimeMs }
  }
}

function mayBeNewDatabase({ diskStat, wanted: { item } }: Admitted): boolean {
  return !diskStat && item?.type === 'file' && hasDatabaseSize(item)
}

function isNewFile({ wanted, entry, diskStat, temporary, isJournal, journals }: Admitted): boolean {
  if (isJournal || journals.paths.length > 0) return false
  return wanted.item?.type === 'file' && temporary !== undefined && stepTo(wanted, entry, diskStat) === 'put'
}

export function nameTaken(path: string): FilesError {
  const why = `'${path}' cannot be written: this disk has a file or directory whose name differs only in case or Unicode form, and treats the two names as the same; rename one of them`
  return new FilesError('TARGET_EXISTS', why, { retryable: true })
}
