// Brings the directory of a followed name to a version that is complete in the store, by the same rules as a directory
// that follows a ticket: all is staged first, and a file of the user's is never deleted or replaced.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../../api/operation.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { describe, makeFolders } from '../../../content/files/system/disk.ts'
import { MissingEntries } from '../../../content/files/write/missing.ts'
import { NameChecks } from '../../../content/files/write/name-checks.ts'
import { followDirectory } from '../../../content/files/write/temporary.ts'
import { writeTo } from '../../../content/files/write/write.ts'
import { diskSpace, spareOf } from '../../../content/store/disk-space.ts'
import type { Table } from '../../../core/ports.ts'
import { prefixed } from '../../../core/prefixed.ts'
import { requireWithin } from '../../ground/reading/size-limit.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { applyChanges, emptyTrash } from '../../sharing/tickets/follow/apply.ts'
import { Originals } from '../../sharing/tickets/follow/originals.ts'
import { type Change, changesBelow, type Versions } from '../../sharing/tickets/follow/plan.ts'
import { putStagingTree, stageWith, stagingOf } from '../../sharing/tickets/follow/stage.ts'
import { WatchedDirectories } from '../../sharing/tickets/follow/watched.ts'
import { harmless } from '../../sharing/tickets/guest/target.ts'
import { noRoom } from './reserve.ts'
import type { NameFollow } from './row.ts'
import type { StoredVersion } from './stored-version.ts'

type Deps = Pick<OnlineDeps, 'store' | 'clock' | 'random'>

/** What an entry takes on most disks, however small it is. */
const entryBytes = 4_096

interface Update extends LongOptions {
  cid: CID
  version: StoredVersion
  /** Called once nothing can refuse the version any more, before the first file changes. */
  commit: () => Promise<void>
  signal: AbortSignal
}

export interface Updated {
  sizeBytes: number
  setAside: string[]
  foreign: string[]
}

export function originalsTable(store: Deps['store'], { id }: NameFollow): Table {
  return prefixed(store.table('follow-originals'), `${id}/`)
}

export class FollowedDirectory {
  /** What the last update could not write. */
  missing = new MissingEntries()
  readonly #deps: Deps
  readonly #top: string
  readonly #watched: WatchedDirectories

  constructor(deps: Deps, top: string) {
    this.#deps = deps
    this.#top = top
    this.#watched = new WatchedDirectories(deps.clock)
  }

  /** False if entries may have disappeared since the last update. */
  async isIntact(): Promise<boolean> {
    await this.#watched.check()
    return this.#watched.has(this.#top)
  }

  /** Throws NOT_DIRECTORY, DAG_TOO_LARGE, NO_ROOM, NOT_FOUND_PATH and what writing throws. */
  async update(follow: NameFollow, update: Update): Promise<Updated> {
    const { cid, version, signal } = update
    const { type } = await resolvePath(this.#deps.store, { root: cid, path: [] }, { signal })
    if (type !== 'directory')
      throw new FilesError('NOT_DIRECTORY', `only a directory can be followed, and ${cid} is none`)
    requireWithin(follow, version.extentOf(cid).bytes)

    // The marker is potluck's own directory inside the followed one. Without it, the disk may not be mounted.
    const marker = join(this.#top, followDirectory)
    if (!follow.current) await makeFolders(marker)
    if (!(await describe(marker))?.isDirectory())
      throw new FilesError('NOT_FOUND_PATH', `'${marker}' is missing: mount its disk, or follow the name again`)

    try {
      return await this.#write(follow, update)
    } catch (error) {
      this.#watched.clear()
      await rm(stagingOf(this.#top), { recursive: true, force: true })
      throw error
    }
  }

  async #write(follow: NameFollow, update: Update): Promise<Updated> {
    const { store, clock, random } = this.#deps
    const { cid, version, signal } = update
    const top = this.#top

    const originals = new Originals(originalsTable(store, follow), { path: top, firstPath: top })
    const nameChecks = new NameChecks(random)
    const versions: Versions = {
      top,
      stored: store,
      content: store,
      originals,
      watched: this.#watched,
      nameChecks,
      nameKeyOf: await nameChecks.keyIn(join(top, followDirectory)),
      missing: new MissingEntries(),
      foreign: [],
      signal,
    }

    // What was missing is found again only by a full comparison.
    if (this.missing.listed.length > 0) this.#watched.clear()
    await this.#watched.check()
    const changes = await Array.fromAsync(changesBelow(versions, [], follow.bases, cid))
    await rm(stagingOf(top), { recursive: true, force: true })
    await this.#requireRoom(changes, version)
    const staged = await stageWith((byName) => this.#stage(follow, byName, update), versions, changes)

    await originals.save()
    await update.commit()
    const nowMs = Math.floor(clock.nowMs())
    const setAside = await applyChanges(versions, staged.ready, nowMs)
    await originals.forget(staged.ready.map(({ names }) => join(top, ...names)))
    this.missing = versions.missing

    // The store keeps the previous version, and can give up its space. Older trash may be that of a ticket.
    await emptyTrash(top, Number.POSITIVE_INFINITY, { fromMs: follow.current?.sinceMs ?? nowMs })
    return { sizeBytes: staged.sizeBytes, setAside, foreign: versions.foreign }
  }

  async #requireRoom(changes: readonly Change[], version: StoredVersion): Promise<void> {
    const extents = changes.flatMap(({ after }) => (after ? [version.extentOf(after.cid)] : []))
    const neededBytes = extents.reduce((sum, { bytes, blocks }) => sum + bytes + blocks * entryBytes, 0)
    const fits = async (): Promise<boolean> => neededBytes <= spareOf(await diskSpace(this.#top))
    if (await fits()) return

    // The store may be on the same disk.
    await this.#deps.store.room.make(neededBytes)
    if (!(await fits())) throw noRoom(`the disk of '${this.#top}'`)
  }

  /** Returns the size of what it has staged. */
  async #stage(follow: NameFollow, changes: ReadonlyMap<string, Change>, update: Update): Promise<number> {
    const { store, random } = this.#deps
    const { signal, onProgress } = update
    using lease = store.lease('staging')
    const tree = await putStagingTree(store, changes, { lease, signal })

    const { preserveMode, preserveMtime } = follow
    const options = { preserveMode, preserveMtime, limitAttributes: harmless, signal, onProgress }
    return (await writeTo({ reader: store, random }, tree, stagingOf(this.#top), options)).sizeBytes
  }
}
