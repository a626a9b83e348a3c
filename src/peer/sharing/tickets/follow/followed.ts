// One *followed* directory, which this machine keeps equal to another person's link, and its stored state: a row and a
// small block store (a *guest store*) in `follows/` of the home directory. They are separate from the peer's database,
// so that a command can follow without locking the home. Each change holds the store's lock.

import { rm } from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Got } from '../../../../api/content.ts'
import type { LongOptions } from '../../../../api/operation.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { codeOf } from '../../../../base/errors.ts'
import { FilesError } from '../../../../content/files/errors.ts'
import {
  makeFolders,
  readSmall,
  rename,
  describe as statIfExists,
  syncPath,
} from '../../../../content/files/system/disk.ts'
import { MissingEntries } from '../../../../content/files/write/missing.ts'
import { NameChecks } from '../../../../content/files/write/name-checks.ts'
import { followDirectory, writeWhole } from '../../../../content/files/write/temporary.ts'
import { cid, count, list, map, maybe, message, type TypeOf, text } from '../../../../core/shapes.ts'
import { decodeGuestTicket } from '../../../../network/p2p/door/ticket.ts'
import { NodeError } from '../../../home/errors.ts'
import { GuestDownload, type Opened } from '../guest/download.ts'
import { type GuestStore, openGuestStore, removeGuestStore } from '../guest/guest-store.ts'
import { Reporter } from '../guest/reporter.ts'
import { type GuestDeps, Visit } from '../guest/visit.ts'
import { guestLimits } from '../limits.ts'
import type { Shown } from '../messages.ts'
import { lookAgain } from './addresses.ts'
import { applyChanges, emptyTrash } from './apply.ts'
import { followAttributes, forgetAttributes } from './attributes.ts'
import { LocalEdits } from './local-edits.ts'
import { withMoves } from './moves.ts'
import { Originals } from './originals.ts'
import { changesBelow, type Versions } from './plan.ts'
import { stageChanges, stagingOf, strangerMeter } from './stage.ts'
import { hasVersionMarker, markVersion } from './version-marker.ts'
import { WatchedDirectories } from './watched.ts'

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
  /** The owner's stamp of the modes and times that the directory has. */
  stamp: maybe(anyText),
  /** Where the directory was first followed; undefined if that is `path`. */
  firstPath: maybe(anyText),
})
export type FollowRow = TypeOf<typeof followRow>

const rows = message(followRow, {
  refuse: (what) => new NodeError('HOME_INVALID', `the state of a followed directory has ${what}`),
})

/** True for the ticket of a fixed link, a local path or a `send`, whose content never changes. */
export const isSnapshotTicket = (ticket: string): boolean => decodeGuestTicket(ticket).root !== undefined

interface UpdateOptions extends LongOptions {
  /** Compares every directory, also those that seem unchanged. */
  repairs?: boolean
}

export class Followed {
  /** What the last update could not write. */
  missing = new MissingEntries()
  /** The first paths that the last update found on the disk, and in no version that it knows. */
  foreign: string[] = []
  readonly edits = new LocalEdits()
  /** Whether the last update was from a snapshot. */
  isSnapshot = false
  readonly #deps: GuestDeps
  readonly #directory: string
  readonly #watched: WatchedDirectories
  /** Set if the staging directory has downloads of no other version than this. */
  #stagedVersion: CID | undefined

  constructor(deps: GuestDeps, directory: string) {
    this.#deps = deps
    this.#directory = directory
    this.#watched = new WatchedDirectories(deps.clock)
  }

  /** Undefined if the directory is not followed. */
  async row(): Promise<FollowRow | undefined> {
    if (!(await statIfExists(this.#rowPath))) return undefined
    return rows.decode(await readSmall(this.#rowPath, rowBytesMax))
  }

  /** `copiedVersion` is the result of `versionCopiedTo`, for a directory that is not followed yet. */
  async begin(
    given: Omit<FollowRow, 'bases' | 'updatedMs' | 'stamp' | 'firstPath'>,
    options: Abortable & { copiedVersion?: CID | undefined },
  ): Promise<void> {
    await using _locked = await openGuestStore(this.#deps, this.#directory, options)
    // The marker is potluck's own directory inside the followed one. If it is gone, so is what was written before.
    const marker = join(given.path, followDirectory)
    const earlier = await this.row()
    const continues = earlier?.source === given.source && (await statIfExists(marker)) !== undefined

    await makeFolders(given.path)
    const version = options.copiedVersion
    const row = continues
      ? { ...earlier, ...given, firstPath: firstPathOf(earlier) }
      : { ...given, bases: [version], updatedMs: undefined, stamp: undefined, firstPath: undefined }
    await this.#save(row)
    await makeFolders(marker)
    if (!continues) await markVersion(row.path, { firstPath: row.path, version })
  }

  /** Brings the directory up to date. Returns undefined if it was. Check `missing` afterwards. */
  async update(options: UpdateOptions): Promise<Got | undefined> {
    const { path, ticket, password, bases, stamp } = await this.#needRow()
    const marker = join(path, followDirectory)
    if (!(await statIfExists(marker))?.isDirectory())
      throw new FilesError('NOT_FOUND_PATH', `'${marker}' is missing: mount its disk, or follow the ticket again`)

    // Connect to the link's owner. `shown.root` is the version that the link has now.
    using visit = new Visit(this.#deps, ticket, password)
    const { dialog, shown } = await lookAgain(this.#deps, this.#directory, visit, options)
    this.isSnapshot = isSnapshotTicket(ticket)
    if (options.repairs) this.#watched.clear()
    await this.#watched.check()
    await this.edits.check(this.#watched)

    const hasVersion = bases.every((base) => shown.root.equals(base)) && (this.isSnapshot || shown.stamp === stamp)
    const awaitsFiles = this.missing.listed.some(({ reason }) => reason === 'withheld')
    if (hasVersion && this.#watched.has(path) && !awaitsFiles) return undefined

    const isClean = shown.root.equals(this.#stagedVersion) || !(await statIfExists(stagingOf(path)))
    this.#stagedVersion = isClean ? shown.root : undefined
    try {
      return await this.#download({ visit, dialog, shown }, ticket, options)
    } catch (error) {
      const isFull = ['DISK_FULL', 'STORE_FULL', 'NO_ROOM'].includes(codeOf(error) ?? '')
      if (isClean || !isFull) throw error
    }

    // What was staged for earlier versions may supply blocks, and so is deleted only when the disk is full.
    await rm(stagingOf(path), { recursive: true, force: true })
    return await this.update(options)
  }

  async #download({ visit, dialog, shown }: Opened, ticket: string, options: UpdateOptions): Promise<Got | undefined> {
    await using guestStore = await openGuestStore(this.#deps, this.#directory, options)
    // Another process may have changed it before the lock was taken.
    const row = await this.#needRow()
    if (row.ticket !== ticket) return undefined

    await using download = new GuestDownload(
      this.#deps,
      guestStore.store.readable,
      { visit, dialog, shown: { ...shown, isFolder: true } },
      { ...options, beforeWrite: strangerMeter(guestStore.store.room, this.#directory) },
    )
    // A running `send` hears of the first update.
    using reporter = new Reporter(this.#deps.clock, options)
    if (options.repairs) reporter.start(download)

    const writing = this.#write(row, guestStore, download, { ...options, onProgress: reporter.onProgress })
    const got = await writing.catch((error: unknown) => {
      // The directories were compared, but not corrected.
      this.#watched.clear()
      return download.explain(error)
    })

    await reporter.finish({ withheld: this.missing.withheld, refused: this.missing.refused })
    return got
  }

  /** Empties the old trash, and frees the nodes of earlier versions. */
  async tidy(trashedBeforeMs: number, options: Abortable): Promise<void> {
    const { path } = await this.#needRow()
    await using guestStore = await openGuestStore(this.#deps, this.#directory, options)

    await emptyTrash(path, trashedBeforeMs)
    await guestStore.pieces.step(options.signal)
    await guestStore.store.gc(options)
  }

  /** Gives the stored state to the `Followed` of `directory`, whose `begin` then continues with it. */
  async moveTo(directory: string, options: Abortable): Promise<void> {
    // This waits for an update by another process. The store cannot be renamed while it is open.
    await (await openGuestStore(this.#deps, this.#directory, options))[Symbol.asyncDispose]()
    await rename(this.#directory, directory)
  }

  /**
   * The version of this directory, if the one at `path` is a copy of it whose files are potluck's too. Undefined if it
   * has originals, because their rows do not tell which files of the copy they are.
   */
  async versionCopiedTo(path: string, options: Abortable): Promise<CID | undefined> {
    const row = await this.row()
    if (!row || !(await hasMarkerOf(row, path))) return undefined

    await using guestStore = await openGuestStore(this.#deps, this.#directory, options)
    const [original] = guestStore.store.table('originals').range({ limit: 1 })
    // An update may have ended before the lock was taken, and dropped the rows of this version's originals.
    const { bases } = await this.#needRow()
    const isOnlyVersion = bases.every((base) => base?.equals(row.bases[0]))
    return isOnlyVersion && !original ? row.bases[0] : undefined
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
  ): Promise<Got | undefined> {
    const { clock, random } = this.#deps
    const { content, signal } = download
    const { root, stamp, hasAttributes } = download.shown
    const { path } = row
    const firstPath = firstPathOf(row)
    const startMs = clock.monotonicMs()

    await download.requireOfferedType()

    // `originals` lists the files that this machine had before the owner did. They never go to the trash.
    const originals = new Originals(store.table('originals'), { path, firstPath })
    const nameChecks = new NameChecks(random)
    const versions: Versions = {
      top: path,
      stored: store.readable,
      content,
      originals,
      watched: this.#watched,
      edits: this.edits,
      figures: store.table('figures'),
      nameChecks,
      nameKeyOf: await nameChecks.keyIn(join(path, followDirectory)),
      missing: unreadableIn(download.shown, path),
      foreign: [],
      signal,
    }

    // Find out what differs from the earlier versions and from the disk, and download it into a staging directory.
    this.#forgetIncomplete()
    const differences = await Array.fromAsync(changesBelow(versions, [], row.bases, root))
    const changes = await withMoves(versions, differences)
    const staged = await stageChanges({ store, pieces, download, random, onProgress }, versions, changes)
    const changedPaths = staged.ready.map(({ names }) => join(path, ...names))

    // From here on the directory may have files of the new version, which a later update must recognize. So store the
    // version's root block, and add it to the bases, before any file changes.
    const rootOnly = { signal, linksOf: () => [] }
    const bases = withBase(row.bases, root)
    const table = store.table('attributes')
    await content.fetchDag(root, rootOnly)
    await originals.save()
    await forgetAttributes(table, changedPaths)
    await store.pins.keep(versionPrefix + root, root)
    await this.#save({ ...row, bases })

    const setAside = await applyChanges(versions, staged.ready, clock.nowMs())
    await originals.forget(changedPaths)
    this.missing = versions.missing
    this.foreign = versions.foreign

    const skipped = new Set(this.missing.listed.map((entry) => entry.path))
    const attributeDeps = { versions, download, table, placed: new Set(changedPaths), skipped, repairs }
    const top = { names: [], cid: root, isPlaced: false }
    const mayDiffer = repairs || stamp !== row.stamp || !row.bases.every((base) => root.equals(base))
    const adjustedCount =
      hasAttributes && (mayDiffer || changedPaths.length > 0) ? await followAttributes(attributeDeps, top) : 0

    const isNewVersion = !staged.keepsEarlier && !root.equals(row.bases[0])
    const hasChanged = isNewVersion || changedPaths.length + adjustedCount > 0
    const updatedMs = hasChanged ? Math.floor(clock.nowMs()) : row.updatedMs
    await this.#save({ ...row, bases: staged.keepsEarlier ? bases : [root], updatedMs, stamp })
    await markVersion(path, { firstPath, version: staged.keepsEarlier ? bases[0] : root })

    // If the directory now has only the new version, drop what was kept for the earlier ones.
    const outdatedRootNames = [...store.pins.names(versionPrefix)].filter((name) => name !== versionPrefix + root)
    if (!staged.keepsEarlier) await store.pins.release(outdatedRootNames, { kind: 'superseded', by: root })
    if (!hasChanged) return undefined

    const seconds = (clock.monotonicMs() - startMs) / 1000
    return { cid: root.toString(), path, size: staged.sizeBytes, seconds, sources: content.report().sources, setAside }
  }

  /** Makes the next comparison find again what is missing. */
  #forgetIncomplete(): void {
    const { listed, withheld, refused } = this.missing
    if (listed.length < withheld + refused) this.#watched.clear()
    for (const { path } of listed) this.#watched.forget(dirname(path))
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

function firstPathOf({ firstPath, path }: FollowRow): string {
  return firstPath ?? path
}

/** True if the directory that a row describes is no longer at its path, and is at `path` now. */
export async function hasMovedTo(row: FollowRow, path: string): Promise<boolean> {
  if (await statIfExists(join(row.path, followDirectory))) return false
  return await hasMarkerOf(row, path)
}

function hasMarkerOf(row: FollowRow, path: string): Promise<boolean> {
  return hasVersionMarker(path, { firstPath: firstPathOf(row), version: row.bases[0] })
}

/** What a `send` has left out of its snapshot. */
function unreadableIn({ unreadable }: Shown, top: string): MissingEntries {
  const missing = new MissingEntries()
  for (const path of unreadable?.paths ?? []) missing.add({ path: `${top}${sep}${path}`, reason: 'unreadable' })

  missing.withheld = unreadable?.count ?? 0
  return missing
}

/** Makes `root` the last of the bases. If there would be too many, it replaces the one that was last. */
export function withBase(bases: FollowRow['bases'], root: CID): FollowRow['bases'] {
  const otherBases = bases.filter((base) => !root.equals(base))
  return [...otherBases.slice(0, guestLimits.basesMax - 1), root]
}
