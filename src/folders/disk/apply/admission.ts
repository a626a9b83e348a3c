// Decides which remote changes of a batch can be applied to the disk now, and which existing files must first be moved
// to a hidden place ("set aside"). The other requests are settled here. placer.ts applies the admitted ones.
import { FilesError } from '../../../content/files/errors.ts'
import { FoldersError } from '../../errors.ts'
import type { Wanted } from '../../types.ts'
import { stepTo } from '../decide.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { inUse } from '../fs/inspector.ts'
import { heldHere } from '../holds/held-files.ts'
import type { Aside } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import { databaseOf, hasDatabaseSize } from '../sqlite/journals.ts'
import { changedHere, type Placement, type Temporary } from './steps.ts'

export interface Request {
  wanted: Wanted
  /**
   * The file to move into place, if the item is a file. It is normally a download. If `temporary.aside` is set, it is a
   * set-aside file that is reused, because the remote change was a rename.
   */
  temporary: Temporary | undefined
  /** The promise that `place` returned. */
  settled: PromiseWithResolvers<boolean>
}

/** A request that can be applied now, with the inspection of its path. Applying it sets `isMoved` and `asidePlace`. */
export type Admitted = Request & Placement

export class BatchAdmission {
  readonly #deps: DiskParts

  constructor(deps: DiskParts) {
    this.#deps = deps
  }

  /** Returns the requests that can be applied now, and settles the others. */
  async admit(batch: Request[]): Promise<Admitted[]> {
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

      const hasJournalName = databaseOf(path) !== undefined
      if (temporary && hasJournalName && !request.isJournal)
        request.isJournal = await databases.isJournal(path, temporary.path)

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

      if (mode !== 'receive' || isJournal) return false

      const hasLocalChange = stepTo(wanted, entry, diskStat) === 'scan'
      return hasLocalChange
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

export function nameTaken(path: string): FilesError {
  const why = `'${path}' cannot be written: this disk has a file or directory whose name differs only in case or Unicode form, and treats the two names as the same; rename one of them`
  return new FilesError('TARGET_EXISTS', why, { retryable: true })
}
