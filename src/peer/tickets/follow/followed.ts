// One *followed* directory, which this machine keeps equal to another person's link, and its stored state: a row and a
// small block store (a *guest store*) in `follows/` of the home directory. They are separate from the peer's database,
// so that a command can follow without locking the home. Each change holds the store's lock.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Got } from '../../../api/content.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { Abortable } from '../../../base/abort.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { makeFolders, readSmall, describe as statIfExists, syncPath } from '../../../content/files/system/disk.ts'
import { followDirectory, writeWhole } from '../../../content/files/write/temporary.ts'
import { cid, count, list, map, maybe, message, type TypeOf, text } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { GuestDownload } from '../guest/download.ts'
import { type GuestStore, openGuestStore, removeGuestStore } from '../guest/guest-store.ts'
import { type GuestDeps, Visit } from '../guest/visit.ts'
import { guestLimits } from '../limits.ts'
import { applyChanges, emptyTrash } from './apply.ts'
import { Originals } from './originals.ts'
import { changesBelow } from './plan.ts'
import { stageChanges } from './stage.ts'

const rowBytesMax = 64 * 1024
/** The store keeps each version that the directory may have under this prefix and its CID. */
const versionPrefix = 'version/'
const anyText = text('text', rowBytesMax)

const followRow = map('followed link', {
  path: anyText,
  ticket: anyText,
  password: maybe(anyText),
  /** The owner and the title of the link. A new ticket with the same source continues where the old one ended. */
  source: anyText,
  /**
   * The version in the directory, followed by those of updates that were interrupted since. The directory may have
   * files of any of them. The first is undefined before the first update.
   */
  bases: list('list of versions', maybe(cid('CID')), guestLimits.basesMax),
  updatedMs: maybe(count('time')),
})
export type FollowRow = TypeOf<typeof followRow>

const rows = message(followRow, {
  refuse: (what) => new NodeError('HOME_INVALID', `the state of a followed directory has ${what}`),
})

/** The `bases` of a directory that has not been updated yet: one version without any files. */
const initialBases = [undefined]

interface UpdateOptions extends LongOptions {
  /** Also looks at the paths that have not changed, and brings back those that are missing. */
  repairs?: boolean
}

export class Followed {
  readonly #deps: GuestDeps
  readonly #directory: string

  constructor(deps: GuestDeps, directory: string) {
    this.#deps = deps
    this.#directory = directory
  }

  /** Undefined if the directory is not followed. */
  async row(): Promise<FollowRow | undefined> {
    if (!(await statIfExists(this.#rowPath))) return undefined
    return rows.decode(await readSmall(this.#rowPath, rowBytesMax))
  }

  async begin(given: Omit<FollowRow, 'bases' | 'updatedMs'>, options: Abortable): Promise<void> {
    await using _locked = await openGuestStore(this.#deps, this.#directory, options)
    // The marker is potluck's own directory inside the followed one. If it is gone, so is what was written before.
    const marker = join(given.path, followDirectory)
    const earlier = await this.row()
    const continues = earlier?.source === given.source && (await statIfExists(marker)) !== undefined

    await makeFolders(given.path)
    const row = continues ? { ...earlier, ...given } : { ...given, bases: initialBases, updatedMs: undefined }
    await this.#save(row)
    await makeFolders(marker)
  }

  /** Brings the directory up to date. It writes nothing, and returns undefined, if there is nothing to do. */
  async update(options: UpdateOptions): Promise<Got | undefined> {
    const { path, ticket, password, bases } = await this.#needRow()
    const marker = join(path, followDirectory)
    if (!(await statIfExists(marker))?.isDirectory())
      throw new FilesError('NOT_FOUND_PATH', `'${marker}' is missing: mount its disk, or follow the ticket again`)

    // Connect to the link's owner. `shown.root` is the version that the link has now.
    using visit = new Visit(this.#deps, ticket, password)
    const { dialog, shown } = await visit.look(options)
    const isUpToDate = bases.every((base) => shown.root.equals(base))
    if (isUpToDate && !options.repairs) return undefined

    await using guestStore = await openGuestStore(this.#deps, this.#directory, options)
    // Another process may have changed it before the lock was taken.
    const row = await this.#needRow()
    if (row.ticket !== ticket) return undefined

    await using download = new GuestDownload(
      this.#deps,
      guestStore.store.readable,
      { visit, dialog, shown: { ...shown, isFolder: true } },
      options,
    )
    return await this.#write(row, guestStore, download, options).catch(download.explain)
  }

  /** Empties the old trash, and frees the nodes of earlier versions. */
  async tidy(trashedBeforeMs: number, options: Abortable): Promise<void> {
    const { path } = await this.#needRow()
    await using guestStore = await openGuestStore(this.#deps, this.#directory, options)

    await emptyTrash(path, trashedBeforeMs)
    await guestStore.pieces.step(options.signal)
    await guestStore.store.gc(options)
  }

  /** The directory and its trash stay. */
  remove(): Promise<void> {
    return removeGuestStore(this.#deps, this.#directory)
  }

  async #write(
    row: FollowRow,
    { store, pieces }: GuestStore,
    download: GuestDownload,
    { onProgress, repairs = false }: UpdateOptions,
  ): Promise<Got> {
    const { clock, random } = this.#deps
    const { content, signal } = download
    const { root } = download.shown
    const { path } = row
    const startMs = clock.monotonicMs()

    await download.requireOfferedType()

    // `originals` lists the files that this machine had before the owner did. They never go to the trash.
    const originals = new Originals(store.table('originals'))
    const context = { top: path, stored: store.readable, content, originals, repairs, signal }

    // Find out what differs from the earlier versions, and download it into a staging directory.
    const topLevel: string[] = []
    const changes = await Array.fromAsync(changesBelow(context, topLevel, row.bases, root))
    const size = await stageChanges({ store, pieces, download, random, onProgress }, context, changes)

    // From here on the directory may have files of the new version, which a later update must recognize. So store the
    // version's root block, and add it to the bases, before any file changes.
    const rootOnly = { signal, linksOf: () => [] }
    await content.fetchDag(root, rootOnly)
    await originals.save()
    await store.pins.keep(versionPrefix + root, root)
    await this.#save({ ...row, bases: withBase(row.bases, root) })

    const setAside = await applyChanges(context, changes, clock.nowMs())
    await this.#save({ ...row, bases: [root], updatedMs: Math.floor(clock.nowMs()) })

    // The directory now has only the new version, so drop what was kept for the earlier ones.
    await originals.forget(changes.map(({ names }) => join(path, ...names)))
    const outdatedRootNames = [...store.pins.names(versionPrefix)].filter((name) => name !== versionPrefix + root)
    await store.pins.release(outdatedRootNames, { kind: 'superseded', by: root })

    const seconds = (clock.monotonicMs() - startMs) / 1000
    return { cid: root.toString(), path, size, seconds, sources: content.report().sources, setAside }
  }

  get #rowPath(): string {
    return join(this.#directory, 'link')
  }

  async #needRow(): Promise<FollowRow> {
    const row = await this.row()
    if (!row) throw new NodeError('REF_NOT_FOUND', 'this directory is no longer followed')
    return row
  }

  async #save(row: FollowRow): Promise<void> {
    await writeWhole(this.#deps, this.#rowPath, [rows.encode(row)], { mode: 0o600 })
    await syncPath(this.#directory)
  }
}

/** Makes `root` the last of the bases. If there would be too many, it replaces the one that was last. */
function withBase(bases: FollowRow['bases'], root: CID): FollowRow['bases'] {
  const otherBases = bases.filter((base) => !root.equals(base))
  return [...otherBases.slice(0, guestLimits.basesMax - 1), root]
}
