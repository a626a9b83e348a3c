// Brings the directory of a followed name to a version that is complete in the store, by the same rules as a directory
// that follows a ticket: all is staged first, and a file of the user's is never deleted or replaced.

import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../../../api/operation.ts'
import { FilesError } from '../../../../content/files/errors.ts'
import { resolvePath } from '../../../../content/files/read/resolve.ts'
import { describe, makeFolders } from '../../../../content/files/system/disk.ts'
import { MissingEntries } from '../../../../content/files/write/missing.ts'
import { NameChecks } from '../../../../content/files/write/name-checks.ts'
import { followDirectory } from '../../../../content/files/write/temporary.ts'
import { writeTo } from '../../../../content/files/write/write.ts'
import { diskSpace } from '../../../../content/store/disk-space.ts'
import type { Table } from '../../../../core/ports.ts'
import { prefixed } from '../../../../core/prefixed.ts'
import { requireWithin, type SizeLimit } from '../../../ground/reading/size-limit.ts'
import type { OnlineDeps } from '../../../node/online.ts'
import { harmless } from '../guest/target.ts'
import { applyChanges, emptyTrash } from './apply.ts'
import { LocalEdits } from './local-edits.ts'
import { Originals } from './originals.ts'
import { type Change, changesBelow, type Versions } from './plan.ts'
import { noRoomAt, putStagingTree, stageWith, stagingOf } from './stage.ts'
import { hasVersionMarker, markVersion } from './version-marker.ts'
import { WatchedDirectories } from './watched.ts'

type Deps = Pick<OnlineDeps, 'store' | 'clock' | 'random'>

/** What an entry takes on most disks, however small it is. */
const entryBytes = 4_096

/** Of the follow's stored state (src/peer/public/follow/row.ts). */
interface Follow extends SizeLimit {
  id: string
  preserveMode: boolean
  preserveMtime: boolean
  current: { sinceMs: number } | undefined
  bases: readonly (CID | undefined)[]
}

interface Sizes {
  /** Counts a block each time that it is linked. */
  extentOf(cid: CID): { bytes: number; blocks: number }
}

interface Update extends LongOptions {
  cid: CID
  version: Sizes
  /** Called once nothing can refuse the version any more, before the first file changes. */
  commit: () => Promise<void>
  signal: AbortSignal
}

export interface Updated {
  sizeBytes: number
  setAside: string[]
  foreign: string[]
}

export function originalsTable(store: Deps['store'], { id }: Follow): Table {
  return prefixed(store.table('follow-originals'), `${id}/`)
}

export function figuresTable(store: Deps['store'], { id }: Follow): Table {
  return prefixed(store.table('follow-figures'), `${id}/`)
}

/** The marker is potluck's own directory inside the followed one. Without it, the disk may not be mounted. */
export async function hasMarker(top: string): Promise<boolean> {
  return (await describe(join(top, followDirectory)))?.isDirectory() === true
}

/** True if the directory that the follow has written is no longer at `from`, and is at `to` now. */
export async function hasMoved({ id, bases }: Follow, { from, to }: { from: string; to: string }): Promise<boolean> {
  if (await hasMarker(from)) return false

  const marks = await Promise.all(bases.map((version) => hasVersionMarker(to, { firstPath: id, version })))
  return marks.includes(true)
}

export class FollowedDirectory {
  /** What the last update could not write. */
  missing = new MissingEntries()
  readonly edits = new LocalEdits()
  readonly #deps: Deps
  readonly #top: string
  readonly #watched: WatchedDirectories

  constructor(deps: Deps, top: string) {
    this.#deps = deps
    this.#top = top
    this.#watched = new WatchedDirectories(deps.clock)
  }

  /** False if entries may have disappeared or changed since the last update. */
  async isIntact(): Promise<boolean> {
    await this.#watched.check()
    await this.edits.check(this.#watched)
    return this.#watched.has(this.#top)
  }

  /** Throws NOT_FOUND_PATH. */
  async requireMarker(): Promise<void> {
    if (await hasMarker(this.#top)) return

    const marker = join(this.#top, followDirectory)
    throw new FilesError('NOT_FOUND_PATH', `'${marker}' is missing: mount its disk, or follow the name again`)
  }

  /** Throws NOT_DIRECTORY, DAG_TOO_LARGE, NO_ROOM, NOT_FOUND_PATH and what writing throws. */
  async update(follow: Follow, update: Update): Promise<Updated> {
    const { cid, version, signal } = update
    const { type } = await resolvePath(this.#deps.store, { root: cid, path: [] }, { signal })
    if (type !== 'directory')
      throw new FilesError('NOT_DIRECTORY', `only a directory can be followed, and ${cid} is none`)
    requireWithin(follow, version.extentOf(cid).bytes)

    if (!follow.current) {
      await makeFolders(join(this.#top, followDirectory))
      await markVersion(this.#top, { firstPath: follow.id, version: undefined })
    }
    await this.requireMarker()

    try {
      return await this.#write(follow, update)
    } catch (error) {
      this.#watched.clear()
      await rm(stagingOf(this.#top), { recursive: true, force: true })
      throw error
    }
  }

  async #write(follow: Follow, update: Update): Promise<Updated> {
    const { store, clock, random } = this.#deps
    const { cid, version, signal } = update
    const top = this.#top

    // The follow's ID stands for the directory in its records, so that they stay valid when it moves.
    const originals = new Originals(originalsTable(store, follow), { path: top, firstPath: follow.id })
    const nameChecks = new NameChecks(random)
    const versions: Versions = {
      top,
      stored: store,
      content: store,
      originals,
      watched: this.#watched,
      edits: this.edits,
      figures: figuresTable(store, follow),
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
    await markVersion(top, { firstPath: follow.id, version: cid })
    this.missing = versions.missing

    // The store keeps the previous version, and can give up its space. Older trash may be that of a ticket.
    await emptyTrash(top, Number.POSITIVE_INFINITY, { fromMs: follow.current?.sinceMs ?? nowMs })
    return { sizeBytes: staged.sizeBytes, setAside, foreign: versions.foreign }
  }

  async #requireRoom(changes: readonly Change[], version: Sizes): Promise<void> {
    const extents = changes.flatMap(({ after }) => (after ? [version.extentOf(after.cid)] : []))
    const neededBytes = extents.reduce((sum, { bytes, blocks }) => sum + bytes + blocks * entryBytes, 0)
    if (neededBytes === 0) return

    // The store may be on the same disk.
    const fits = await this.#deps.store.room.fitsStranger(neededBytes, () => diskSpace(this.#top))
    if (!fits) throw noRoomAt(this.#top)
  }

  /** Returns the size of what it has staged. */
  async #stage(follow: Follow, changes: ReadonlyMap<string, Change>, update: Update): Promise<number> {
    const { store, random } = this.#deps
    const { signal, onProgress } = update
    using lease = store.lease('staging')
    const tree = await putStagingTree(store, changes, { lease, signal })

    const { preserveMode, preserveMtime } = follow
    const options = { preserveMode, preserveMtime, limitAttributes: harmless, signal, onProgress }
    return (await writeTo({ reader: store, random }, tree, stagingOf(this.#top), options)).sizeBytes
  }
}
