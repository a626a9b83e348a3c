// Applies batches of remote changes to the file system, under the lock that excludes scans (`turns`). An existing file
// is never overwritten: it is exchanged with the new one or set aside, checked again, and restored if it has just
// changed. The index records the move beforehand, so that a crash in between is not mistaken for a deletion.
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

interface Waiting {
  wanted: Wanted
  /** The downloaded file, if the item is a file. */
  temporary: Temporary | undefined
  settled: PromiseWithResolvers<boolean>
}

type Placed = Waiting & Placement

interface Result {
  one: Placed
  changes?: IndexChange[]
  error?: unknown
}

export class Placer {
  readonly #deps: PlacerDeps
  readonly #steps: Steps
  #waiting: Waiting[] = []
  #isRunning = false

  constructor(deps: PlacerDeps) {
    this.#deps = deps
    this.#steps = new Steps(deps)
  }

  /**
   * Resolves when the change is durable or has been superseded; true if the temporary file was used. Throws FILE_CHANGED if the path
   * has an unscanned local change, FOLDER_PAUSED, and file system errors.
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

  /** Returns the requests that can be applied now, and settles the others. */
  async #admit(batch: Waiting[]): Promise<Placed[]> {
    const { index, root, inspector, databases, mode } = this.#deps
    await root.require()
    const inspected = await inspector.at(batch.map(({ wanted }) => wanted.path))
    const placed: Placed[] = []
    for (const [at, one] of batch.entries()) {
      const current = inspected[at]!
      const latest = index.wanted(one.wanted.path)
      if (!latest || latest.tag !== one.wanted.tag) one.settled.resolve(false)
      else if (isInaccessible(current)) one.settled.reject(new FoldersError('FOLDER_PAUSED', current.why))
      else if (this.#deps.held.has(current.path)) one.settled.reject(heldHere(current.path))
      else if (!current.parent && one.wanted.item) one.settled.reject(changedHere(current.path))
      else if (current.isTaken && one.wanted.item) one.settled.reject(nameTaken(current.path))
      else if (one.wanted.item?.type === 'link' && current.volume.probed && !current.volume.symlinks)
        one.settled.reject(
          new FilesError('SPECIAL_FILE', `'${current.path}' is a symbolic link, which this disk cannot store`),
        )
      else placed.push({ ...one, ...current, aside: this.#asideOf(one.wanted, current), isMoved: false })
    }
    const vacant = placed.filter(({ now, wanted: { item } }) => !now && item?.type === 'file' && hasDatabaseSize(item))
    const orphans = await databases.journalsOf(vacant.map(({ path }) => path))
    for (const one of placed) {
      one.journals = orphans.get(one.path) ?? one.journals
      if (one.temporary && databaseOf(one.path) !== undefined)
        one.isJournal ||= await databases.isJournal(one.path, one.temporary.path)
      if (one.isJournal) one.aside = undefined
    }
    const isDisplaced = ({ aside, isJournal, wanted, entry, now }: Placed): boolean =>
      aside !== undefined || (mode === 'receive' && !isJournal && stepTo(wanted, entry, now) === 'scan')
    const used = await inspector.inUse(placed.filter(isDisplaced))
    for (const { path, settled } of placed) if (used.has(path)) settled.reject(inUse(path))
    return placed.filter(({ path }) => !used.has(path))
  }

  async #placeAll(batch: Waiting[]): Promise<void> {
    const { index, root, files, readOnly, places, damage, storage } = this.#deps
    const placed = await this.#admit(batch)
    for (const [folder, parent] of new Map(placed.map(({ path, parent }) => [parentOf(path), parent]))) {
      // If the directory stays read-only, each write into it reports that.
      await readOnly.unlock(folder, parent).catch(() => {})
    }
    const asides = placed.flatMap(({ aside }) => (aside ? [{ aside }] : []))
    if (asides.length > 0) await index.write(asides)
    const results: Result[] = []
    const areNew = Map.groupBy(placed, isNewFile)
    // Sequential, because a directory's contents must be removed before it.
    for (const one of areNew.get(false) ?? [])
      try {
        results.push({ one, changes: await this.#steps.carryOut(one) })
      } catch (error) {
        results.push({ one, error })
      }
    results.push(...(await this.#putAll(areNew.get(true) ?? [])))
    const changed = results.filter(({ changes }) => changes !== undefined)
    await using lanes = new Lanes(limits.filesInFlightMax, {})
    const directories = new Set(changed.map(({ one }) => parentOf(one.wanted.path)))
    for (const folder of directories)
      await lanes.start(() =>
        files.sync(root.at(folder)).catch(logged(this.#deps.log, 'flush a directory to its disk')),
      )
    await lanes.idle()
    // FUSE may ignore the sync of a directory. Syncing the file itself makes its new name durable too.
    const unsure = changed.filter(({ one }) => one.isMoved && one.volume.remote)
    await files
      .syncAll(unsure.map(({ one }) => root.at(one.path)))
      .catch(logged(this.#deps.log, 'flush files to their disk'))
    try {
      await storage.record(changed.flatMap((result) => this.#storedOf(result)))
      if (changed.length > 0)
        await index.write([...changed.flatMap(({ changes }) => changes!), damage.written(directories)])
    } catch (error) {
      this.#deps.onUnrecorded()
      throw error
    }
    const reused = changed.findLast(({ one }) => one.temporary?.aside !== undefined)
    if (reused) await places.vacated(reused.one.temporary!.path)
    for (const { one, error } of results) {
      if (error === undefined) one.settled.resolve(one.isMoved)
      else one.settled.reject(error)
    }
  }

  /** The files that a step has moved, with their content at their new places. */
  #storedOf({ one: { path, wanted, aside, asidePlace, temporary, isMoved } }: Result): Stored[] {
    const { storage } = this.#deps
    const stored = isMoved || asidePlace !== undefined ? [storage.at(path, wanted.item)] : []
    if (aside && asidePlace !== undefined) stored.push(storedAside(aside, asidePlace))
    if (isMoved && temporary?.aside !== undefined) stored.push(storedNothing(temporary.path))
    return stored
  }

  /** Moves new files into place in one call, since their order does not matter. */
  async #putAll(all: Placed[]): Promise<Result[]> {
    const { files, root } = this.#deps
    if (all.length === 0) return []
    const moved = await files.moveAll(
      all.map(({ temporary, wanted }) => ({ from: temporary!.path, to: root.at(wanted.path) })),
    )
    return all.map((one, at) => {
      const now = moved[at]
      if (now === undefined || now instanceof Error) return { one, error: now ?? changedHere(one.path) }
      one.isMoved = true
      return { one, changes: this.#steps.placed(one, now ?? statOfGone(one)) }
    })
  }

  /** The record for the file that must be set aside, if any. */
  #asideOf(wanted: Wanted, { entry, now }: Inspected): Aside | undefined {
    const { random, clock, state } = this.#deps
    const step = stepTo(wanted, entry, now)
    if (!entry || !now || now.kind === 'folder' || (step !== 'replace' && step !== 'remove')) return undefined
    const file = Buffer.from(random.bytes(12)).toString('hex')
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    const cid = entry.item.type === 'folder' ? undefined : entry.item.cid
    const mtimeMs = entry.item.type === 'file' ? entry.item.mtimeMs : undefined
    return { file, path: wanted.path, tag: entry.tag, stat: entry.stat, root: state.root, atMs, cid, mtimeMs }
  }
}

function isNewFile({ wanted, entry, now, temporary, isJournal, journals }: Placed): boolean {
  if (isJournal || journals.paths.length > 0) return false
  return wanted.item?.type === 'file' && temporary !== undefined && stepTo(wanted, entry, now) === 'put'
}

export function nameTaken(path: string): FilesError {
  const why = `'${path}' cannot be written: this disk has a file or directory whose name differs only in case or Unicode form, and treats the two names as the same; rename one of them`
  return new FilesError('TARGET_EXISTS', why, { retryable: true })
}
