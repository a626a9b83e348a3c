// Putting things where they shall be on this disk, many at a time, and alone: nobody looks for changes meanwhile. What is in the way is
// never overwritten: it is exchanged with the new file, or moved aside first, looked at once more there, and put back if somebody has just changed it. Before that
// the disk remembers it, so that a crash between the two cannot make it seem deleted by somebody.
import { sleep } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { FoldersError } from '../../errors.ts'
import type { Wanted } from '../../types.ts'
import { stepTo } from '../decide.ts'
import { heldHere } from '../holds/held-files.ts'
import { type Aside, type Change, folderOf } from '../index/file-index.ts'
import { inUse, isHidden, type Looked } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import { databaseOf, hasDatabaseSize } from '../sqlite/journals.ts'
import { changedHere, type Placement, Steps, seenOfGone, type Temporary } from './steps.ts'
import { type Stored, storedAside, storedNothing } from '../storage.ts'

export interface PlacingDeps extends Shared {
  /** Files that are on their way here. */
  underWay: () => number
  /** Is told when files have taken their places and that could not be recorded, as with a full home. */
  onUnrecorded: () => void
}

interface Waiting {
  wanted: Wanted
  /** Where the file has been written, if it is one. */
  temporary: Temporary | undefined
  settled: PromiseWithResolvers<boolean>
}

type Placed = Waiting & Placement

interface Result {
  one: Placed
  changes?: Change[]
  error?: unknown
}

export class Placing {
  readonly #deps: PlacingDeps
  readonly #steps: Steps
  #waiting: Waiting[] = []
  #isRunning = false

  constructor(deps: PlacingDeps) {
    this.#deps = deps
    this.#steps = new Steps(deps)
  }

  /**
   * Resolves when the path has what shall be there, for certain, or something else shall be there by now; true if the temporary
   * file has taken its place. Throws FILE_CHANGED if somebody has changed what is there and it has not been looked at since,
   * FOLDER_PAUSED, and what the disk throws.
   */
  place(wanted: Wanted, temporary?: Temporary): Promise<boolean> {
    const settled = Promise.withResolvers<boolean>()
    this.#waiting.push({ wanted, temporary, settled })
    if (!this.#isRunning) void this.#run()
    return settled.promise
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    // What the rest of this turn brings goes with it.
    await Promise.resolve()
    while (this.#waiting.length > 0) {
      // So does what is nearly there: the folder above is looked at, and the list written, once for all.
      if (this.#deps.underWay() > this.#waiting.length) await sleep(this.#deps.clock, times.folderGatherMs)
      const batch = this.#waiting.splice(0, limits.folderEditsAtOnce)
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

  /** Those that can take their places now; the others are settled. */
  async #admit(batch: Waiting[]): Promise<Placed[]> {
    const { memory, root, looking, databases, mode } = this.#deps
    await root.require()
    const looked = await looking.at(batch.map(({ wanted }) => wanted.path))
    const placed: Placed[] = []
    for (const [at, one] of batch.entries()) {
      const seen = looked[at]!
      const latest = memory.wanted(one.wanted.path)
      if (!latest || latest.tag !== one.wanted.tag) one.settled.resolve(false)
      else if (isHidden(seen)) one.settled.reject(new FoldersError('FOLDER_PAUSED', seen.why))
      else if (this.#deps.held.has(seen.path)) one.settled.reject(heldHere(seen.path))
      else if (!seen.parent && one.wanted.item) one.settled.reject(changedHere(seen.path))
      else if (seen.isTaken && one.wanted.item) one.settled.reject(nameTaken(seen.path))
      else if (one.wanted.item?.type === 'link' && seen.volume.probed && !seen.volume.symlinks)
        one.settled.reject(
          new FilesError('SPECIAL_FILE', `'${seen.path}' is a symbolic link, which this disk cannot store`),
        )
      else placed.push({ ...one, ...seen, aside: this.#asideOf(one.wanted, seen), isMoved: false })
    }
    const vacant = placed.filter(({ now, wanted: { item } }) => !now && item?.type === 'file' && hasDatabaseSize(item))
    const orphans = await databases.journalsOf(vacant.map(({ path }) => path))
    for (const one of placed) {
      one.journals = orphans.get(one.path) ?? one.journals
      if (one.temporary && databaseOf(one.path) !== undefined)
        one.isJournal ||= await databases.isJournal(one.path, one.temporary.path)
      if (one.isJournal) one.aside = undefined
    }
    const isDisplaced = ({ aside, isJournal, wanted, known, now }: Placed): boolean =>
      aside !== undefined || (mode === 'receive' && !isJournal && stepTo(wanted, known, now) === 'look')
    const used = await looking.inUse(placed.filter(isDisplaced))
    for (const { path, settled } of placed) if (used.has(path)) settled.reject(inUse(path))
    return placed.filter(({ path }) => !used.has(path))
  }

  async #placeAll(batch: Waiting[]): Promise<void> {
    const { memory, root, files, readOnly, places, damage, storage } = this.#deps
    const placed = await this.#admit(batch)
    for (const [folder, parent] of new Map(placed.map(({ path, parent }) => [folderOf(path), parent])))
      await readOnly.unlock(folder, parent).catch(() => {})
    const asides = placed.flatMap(({ aside }) => (aside ? [{ aside }] : []))
    if (asides.length > 0) await memory.write(asides)
    const results: Result[] = []
    const areNew = Map.groupBy(placed, isNewFile)
    // One after the other: what goes from a folder goes before the folder.
    for (const one of areNew.get(false) ?? [])
      try {
        results.push({ one, changes: await this.#steps.carryOut(one) })
      } catch (error) {
        results.push({ one, error })
      }
    results.push(...(await this.#putAll(areNew.get(true) ?? [])))
    const changed = results.filter(({ changes }) => changes !== undefined)
    await using lanes = new Lanes(limits.filesInFlightMax, {})
    const directories = new Set(changed.map(({ one }) => folderOf(one.wanted.path)))
    for (const folder of directories) await lanes.start(() => files.sync(root.at(folder)).catch(() => {}))
    await lanes.idle()
    // FUSE may ignore the sync of a directory. That of a file commits its new name too.
    const unsure = changed.filter(({ one }) => one.isMoved && one.volume.remote)
    await files.syncAll(unsure.map(({ one }) => root.at(one.path))).catch(() => {})
    try {
      await storage.record(changed.flatMap((result) => this.#storedOf(result)))
      if (changed.length > 0)
        await memory.write([...changed.flatMap(({ changes }) => changes!), damage.written(directories)])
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

  /** New files, which need not wait for each other. */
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
      return { one, changes: this.#steps.placed(one, now ?? seenOfGone(one)) }
    })
  }

  /** What is to be moved out of the way, if anything is. */
  #asideOf(wanted: Wanted, { known, now }: Looked): Aside | undefined {
    const { random, clock, state } = this.#deps
    const step = stepTo(wanted, known, now)
    if (!known || !now || now.kind === 'folder' || (step !== 'replace' && step !== 'remove')) return undefined
    const file = Buffer.from(random.bytes(12)).toString('hex')
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    const cid = known.item.type === 'folder' ? undefined : known.item.cid
    const mtimeMs = known.item.type === 'file' ? known.item.mtimeMs : undefined
    return { file, path: wanted.path, tag: known.tag, seen: known.seen, root: state.root, atMs, cid, mtimeMs }
  }
}

function isNewFile({ wanted, known, now, temporary, isJournal, journals }: Placed): boolean {
  if (isJournal || journals.paths.length > 0) return false
  return wanted.item?.type === 'file' && temporary !== undefined && stepTo(wanted, known, now) === 'put'
}

export function nameTaken(path: string): FilesError {
  const why = `'${path}' has to wait: this disk has another file or folder there, and treats the two names as the same`
  return new FilesError('TARGET_EXISTS', why, { retryable: true })
}
