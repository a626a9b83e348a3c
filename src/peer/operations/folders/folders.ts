// Assembles the folder operations of a running peer. Each method checks its arguments, runs as one operation, and
// returns the API's types.
//
// `folders.get` and `folders.need` find a folder that is open here; `need` throws if there is none. `folders.read`
// gives a temporary handle to any folder of the cluster, and `folders.attach` opens one without a directory.

import { basename, sep } from 'node:path'
import type { FolderInfo, ListedFolder } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { WriteOptions } from '../../../content/files/write/write.ts'
import { ExistenceUnknown } from '../../../content/records/errors.ts'
import { isName } from '../../../content/records/names.ts'
import { acceptPartial, requireConclusive } from '../../../core/inconclusive.ts'
import { folderName } from '../../../core/input/names.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { describeDuration, timeOf } from '../../../core/units.ts'
import { attributesBelow } from '../../../folders/map/attributes.ts'
import { originalOf } from '../../../folders/map/conflict-names.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import { readPolicies, readPolicyOf, setReadPolicy } from '../../../folders/objects/read-policy.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { type FolderStatus, statusOfFolder } from '../../../folders/open/status.ts'
import { snapshotBytes } from '../../../folders/open/storage-cost.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { ShareOptions } from '../../../folders/registry/folders-deps.ts'
import { typedIdOf } from '../../../folders/registry/namesakes.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'
import { NodeError } from '../../home/errors.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import { requireNoMount } from '../../mounts/places.ts'
import { folderWithMounts } from '../../mounts/reports.ts'
import { catchUp } from '../../node/catch-up.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { commitPendingDeletions } from '../barrier.ts'
import { requireNoDisk } from '../disks.ts'
import { almostCid } from '../refs.ts'
import { folderAccess, sharePrivate, shownReaders } from './access.ts'
import { requireChoice, requireFlag, withFolderArguments } from './arguments.ts'
import { folderBatches } from './batches.ts'
import { folderBrowse } from './browse.ts'
import { comparisonOf, folderChecks, shownChecks } from './checks.ts'
import { requireReplicated } from './copies.ts'
import { checkDownloads } from './downloads.ts'
import { folderFiles } from './files.ts'
import { checkNewName, folderHidden } from './hidden.ts'
import { changeOf, folderHistory } from './history.ts'
import { ListingCache } from './listings.ts'
import { localOptions, readSelection, withDirectory as requireDirectory, selectionIn } from './local-options.ts'
import { folderLocks } from './lock-list.ts'
import { lockedOf } from './locked.ts'
import { type MakePrivateDeps, makePrivate, requireConversionOptions } from './make-private.ts'
import { folderMerge } from './merge.ts'
import { type FolderReadsDeps, folderReads } from './reads.ts'
import { relocateIfAsked } from './relocate.ts'
import { snapshotsStatusOf } from './snapshot-info.ts'
import { requireSchedule, scheduleIfAsked } from './snapshot-schedule.ts'
import { folderSnapshots } from './snapshots.ts'
import { requireBudget, spaceOf } from './space.ts'
import { type FolderUploadsDeps, folderUploads } from './uploads.ts'

type Deps = FolderUploadsDeps &
  FolderReadsDeps &
  MakePrivateDeps &
  Pick<OnlineDeps, 'environment' | 'store'> & { mounts: () => Mounts }

export function peerFolders(deps: Deps): PeerFolders {
  return withFolderArguments(folderMethods(deps), deps.needFolders)
}

function folderMethods(deps: Deps): PeerFolders {
  const { operations, needFolders } = deps
  const listings = new ListingCache()
  const statusOf = (folder: OpenFolder, signal: AbortSignal, measures = false): Promise<FolderInfo> =>
    fullStatusOf(deps, folder, { signal, measures })

  return {
    create: folderCreate(deps),
    share: folderShare(deps),
    open: folderOpen(deps),
    set: folderSet(deps),
    list: (options = {}) => operations.stream(options, (signal) => listFolders(needFolders(), { ...options, signal })),
    hidden: folderHidden(deps),
    status: folderStatus(deps),
    locks: folderLocks(deps),
    merge: folderMerge(deps),
    ...folderHistory(deps),
    ...folderSnapshots(deps),
    ...folderAccess(deps),
    ...folderChecks(deps, statusOf),
    ...folderFiles(deps, listings),
    ...folderReads(deps),
    ...folderBatches(deps, listings),
    ...folderUploads(deps, listings),
    browse: folderBrowse(deps, listings),
    ...localOptions(deps),
    remove: folderRemove(deps),
    close: folderClose(deps),
  }
}

type PlaceDeps = Pick<Deps, 'home' | 'store' | 'environment'>

/** Resolves the symbolic links of a path that may not exist yet. Throws if a folder's files may not be put there. */
export async function checkedPlace(deps: PlaceDeps, path: string): Promise<string> {
  const real = await deps.environment.futurePath(path)
  await requireOutside(deps, real)

  return real
}

const modes = ['both', 'send', 'receive']

/** Returns the name of the new folder. */
async function shareAs(deps: Deps, request: ShareOptions, isPrivate: boolean | undefined): Promise<string> {
  requireFlag('private', isPrivate)

  const sharing = isPrivate ? sharePrivate(deps, request) : deps.needFolders().share(request)
  return (await sharing).options.name
}

function folderCreate(deps: Deps): PeerFolders['create'] {
  return (name, { keepMs = times.folderKeepMs, ...options } = {}) =>
    deps.operations.run(options, async (signal) => {
      const request = { name, path: undefined, keepMs: validKeepMs(keepMs) }
      const warning = await checkNewName(deps, name, { isEmptyDirectory: false, yes: options.yes, signal })

      const createdName = await shareAs(deps, { ...request, mode: 'both', signal }, options.private)
      return { name: createdName, ...warning }
    })
}

function folderShare(deps: Deps): PeerFolders['share'] {
  const { environment, operations } = deps

  return (path, { name = basename(path), keepMs = times.folderKeepMs, mode = 'both', lean, ...options } = {}) =>
    operations.run(options, async (signal) => {
      requireChoice('mode', mode, modes)
      requireFlag('lean', lean)

      const real = await environment.realPath(path)
      if (!(await environment.isDirectory(real)))
        throw new FilesError(
          'NOT_DIRECTORY',
          `'${path}' is not a directory; move it into a directory, and share that directory`,
        )
      await requireOutside(deps, real)

      const request = { name: folderName(name), path: real, keepMs: validKeepMs(keepMs), mode, lean }
      const hasEntries = await environment.hasEntries?.(real)
      const check = { isEmptyDirectory: hasEntries === false, yes: options.yes, signal }
      const { note } = await checkNewName(deps, request.name, check)
      const warning = await withDownloads(deps, real, { note, download: options.download, signal })

      const sharedName = await shareAs(deps, { ...request, hasEntries: hasEntries ?? false, signal }, options.private)
      return { name: sharedName, path: real, ...warning }
    })
}

function folderOpen(deps: Deps): PeerFolders['open'] {
  const { operations, needFolders } = deps

  return (name, path, { mode = 'both', only, lean, ...options } = {}) =>
    operations.run(options, async (signal) => {
      requireChoice('mode', mode, modes)
      requireFlag('lean', lean)

      const typedSelection = only === undefined ? undefined : readSelection(only)
      const real = await deps.placeOf(path)
      const warning = await withDownloads(deps, real, { download: options.download, signal })

      // Look up the selected paths, if there are any, in the folder's file list. If that cannot be read, use them as
      // typed. Opening the folder then reports the real error.
      const ignoreUnlessAborted = (): undefined => {
        signal.throwIfAborted()
        return undefined
      }
      using handle = typedSelection && (await needFolders().read(name, signal).catch(ignoreUnlessAborted))
      const selection = handle && (await selectionIn(handle.folder, typedSelection))

      const request = { name, path: real, mode, only: selection?.only ?? typedSelection, lean, signal }
      const folder = await joinFolder(deps, request)

      const existing = await comparisonOf(deps, () => needFolders().get(name), { signal })
      return {
        name: folder.options.name,
        path: real,
        ...(selection && { missing: selection.missing }),
        ...existing,
        ...warning,
      }
    })
}

/** If the folder is unknown, catches up with the members and retries: access may have been granted a moment ago. */
async function joinFolder(deps: Deps, request: Parameters<AllFolders['join']>[0]): Promise<OpenFolder> {
  try {
    return await deps.needFolders().join(request)
  } catch (error) {
    if (codeOf(error) !== 'FOLDER_UNKNOWN') throw error
  }

  await catchUp(deps.needOnline(), deps.clock, request.signal)
  return await deps.needFolders().join(request)
}

/** Adds the warnings about files stored only in a cloud to a note. Throws DOWNLOAD_NEEDED. */
async function withDownloads(
  { environment }: Deps,
  path: string,
  { note, ...options }: Abortable & { note?: string | undefined; download: boolean | undefined },
): Promise<{ note?: string }> {
  requireFlag('download', options.download)

  const notes = await checkDownloads(environment, path, options)
  if (note) notes.push(note)

  return notes.length > 0 ? { note: notes.join('; ') } : {}
}

type SetRequest = NonNullable<Parameters<PeerFolders['set']>[1]>
type Settings = Pick<SetRequest, 'keepMs' | 'historyMax' | 'lean' | 'path' | 'keepMonthly' | 'keepYearly' | 'reads'>

/** `set` first converts the folder to a private one if that is asked for, and then changes its settings. */
function folderSet(deps: Deps): PeerFolders['set'] {
  const { operations, needFolders } = deps

  return (name, { keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads, ...options } = {}) =>
    operations.run(options, async (signal) => {
      const folders = needFolders()
      const settings = { keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads }
      requireValidSet(settings, options)

      const conversion = options.private && (await makePrivate(deps, name, { ...options, signal }))
      if (conversion && !changesAny(settings)) {
        // `isKnown` says that this machine's state is enough, so the other machines are not asked.
        using handle = await folders.read(name, signal, { isKnown: async () => true })
        return { name, ...retentionOf(handle.folder), private: handle.folder.isPrivate, conversion }
      }

      const applied = await applySettings(deps, { folders, name, settings }, { ...options, signal })
      return conversion ? { ...applied, private: true, conversion } : applied
    })
}

function changesAny({ keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads }: Settings): boolean {
  const otherSetting = historyMax ?? lean ?? path ?? keepMonthly ?? keepYearly ?? reads
  return keepMs !== undefined || otherSetting !== undefined
}

function requireValidSet(settings: Settings, options: SetRequest): void {
  const { keepMs, historyMax, lean, keepMonthly, keepYearly, reads } = settings
  requireFlag('lean', lean)
  requireSchedule({ keepMonthly, keepYearly })
  requireBudget(historyMax)
  if (reads !== undefined) requireChoice('reads', reads, readPolicies)

  // A request that changes nothing is refused as one that lacks `keepMs`.
  const isEmpty = !changesAny(settings) && options.private === undefined
  if (isEmpty) throw invalidKeepMs()
  if (keepMs !== undefined) validKeepMs(keepMs)

  requireConversionOptions(options, { isAlone: !changesAny(settings) })
}

async function applySettings(
  deps: Deps,
  { folders, name, settings }: { folders: AllFolders; name: string; settings: Settings },
  options: SetRequest & { signal: AbortSignal },
): ReturnType<PeerFolders['set']> {
  const { keepMs, historyMax, lean, path, keepMonthly, keepYearly, reads } = settings
  const { signal } = options

  const schedule = await scheduleIfAsked(folders, name, { keepMonthly, keepYearly, signal })
  const directory = await relocateIfAsked(deps, name, path, options)
  if (lean !== undefined) {
    // A lean folder is kept only as the files in its directory. `isShort` would mean that a full disk made it lean.
    requireDirectory(folders.need(name))
    await folders.configure(name, { lean, isShort: false }, { signal })
  }

  const changesRetention = (keepMs ?? historyMax) !== undefined
  const change = { keepMs, historyMaxBytes: historyMax }
  const newRetention = changesRetention ? await folders.setRetention(name, change, { signal }) : undefined
  if (reads) await setReadPolicy(await folders.attach(name, signal), reads, { signal })

  const folder = folders.get(name)
  const retention = folder ? retentionOf(folder) : retentionPeriod(validKeepMs(newRetention?.keepMs))

  return {
    name,
    ...retention,
    ...(newRetention?.historyMaxBytes && { historyMax: newRetention.historyMaxBytes }),
    ...schedule,
    ...(lean !== undefined && { lean }),
    ...(reads && { reads }),
    ...(directory && { directory }),
  }
}

function folderStatus(deps: Deps): PeerFolders['status'] {
  const { operations, needFolders } = deps

  return (name, { disk = false, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      const folders = needFolders()
      // Fail for a closed folder, because scripts use its status to check that it is still synchronized here.
      if (name !== undefined) await folders.requireNotClosed(name, { signal })

      using handle = name === undefined ? undefined : await folders.read(name, signal)
      const chosen = handle ? [handle.folder] : folders.all()

      for (const folder of chosen) {
        const reads = handle && (await readPolicyOf(folder, { signal }))
        const info = await fullStatusOf(deps, folder, { signal, measures: disk })
        const status = { ...info, ...(reads === 'available' && { reads }) }

        if (disk) yield { ...status, disk: await diskUsageOf(folder, status.extra, signal) }
        else yield status
      }
    })
}

function folderRemove(deps: Deps): PeerFolders['remove'] {
  const { operations, needFolders } = deps

  return (name, options = {}) =>
    operations.run(options, async (signal) => {
      await needFolders().requireUnambiguous(name, { signal })
      const openFolder = needFolders().get(name)
      if (openFolder) deps.mounts().requireNone(openFolder)

      await needFolders().end(name, { signal })
      return { name }
    })
}

function folderClose(deps: Deps): PeerFolders['close'] {
  const { operations, needFolders } = deps

  return (name, options = {}) =>
    operations.run(options, async (signal) => {
      const folders = needFolders()
      deps.mounts().requireNone(folders.need(name))

      const hasDirectory = folders.need(name).options.path !== undefined
      if (!hasDirectory) await requireReplicated({ clock: deps.clock, folders }, name, { signal })

      await commitPendingDeletions(deps.clock, folders.get(name), signal)
      const closed = folders.need(name).options
      await folders.close(name)
      return { name: closed.name, path: closed.path ?? '' }
    })
}

/** For `get`: looks up the permissions and times of files under a REF. Undefined if the REF is not in a folder. */
export async function attributesOfRef(
  folders: AllFolders | undefined,
  reader: BlockReader,
  { ref, path, signal }: Abortable & { ref: string; path: readonly string[] },
): Promise<WriteOptions['attributesAt']> {
  // The REF is a folder's name, which may contain slashes, followed by `path`. Remove `path` to get the name.
  const names = ref.replace(/\/+$/, '').split('/')
  const name = names.slice(0, Math.max(0, names.length - path.length)).join('/')
  if (!isName(name) || almostCid.test(name)) return undefined

  const top = await folders?.top(name, { path, signal }).catch((error: unknown) => {
    // The REF was resolved all the same, so it means a name or a pin.
    if (error instanceof ExistenceUnknown) return undefined
    throw error
  })
  return top && attributesBelow(new Nodes({ reader, writer: discardingWriter }, { signal }), top, path)
}

/** Refuses a path in the home directory, a store disk or a mount. Its symbolic links must be resolved already. */
async function requireOutside({ home, store, environment }: PlaceDeps, path: string): Promise<void> {
  requireNoDisk(store, path)
  await requireNoMount({ store, environment }, path)

  const realHome = await environment.realPath(home.path)
  const isInHome = `${path}${sep}`.startsWith(`${realHome}${sep}`)
  if (!isInHome) return

  throw new FilesError(
    'SPECIAL_FILE',
    `'${path}' cannot be shared: it is in potluck's home directory, which holds secret keys`,
  )
}

function validKeepMs(keepMs: number | undefined): number {
  if (keepMs !== undefined && Number.isSafeInteger(keepMs) && keepMs >= 0) return keepMs
  throw invalidKeepMs()
}

function invalidKeepMs(): NodeError {
  return new NodeError('REQUEST_INVALID', 'keepMs must be a whole number of milliseconds, 0 or more')
}

function retentionPeriod(keepMs: number): Pick<FolderInfo, 'keepMs' | 'keep'> {
  return { keepMs, keep: describeDuration(keepMs) }
}

function retentionOf({ retention, others }: OpenFolder): Pick<FolderInfo, 'keepMs' | 'keep' | 'keepLimit'> {
  const limit = retention.limit(others)
  return {
    ...retentionPeriod(retention.keepMs),
    ...(limit && { keepLimit: { ...limit, ...retentionPeriod(limit.keepMs) } }),
  }
}

const privateIdIn = (ids: readonly string[]): string | undefined => ids.find(isPrivateId)

interface ListEntry {
  name: string
  ids: readonly string[]
  /** Set if the folder is open here. */
  folder: OpenFolder | undefined
}

async function* listFolders(
  folders: AllFolders,
  { partial, signal }: { partial?: boolean | undefined; signal: AbortSignal },
): AsyncGenerator<ListedFolder> {
  // Begin with the folders that the cluster lists. Then add those that are open here and missing from that list.
  const unlistedFolders = new Set(folders.all())
  const entries: ListEntry[] = []
  const listing = await folders.known({ signal })

  for (const { name, ids } of acceptPartial(listing)) {
    const id = privateIdIn(ids)
    const folder = id === undefined ? folders.plain.get(name) : folders.get(id)
    if (folder) unlistedFolders.delete(folder)
    entries.push({ name, ids, folder })
  }
  for (const folder of unlistedFolders) entries.push({ name: folder.options.name, ids: folder.ids, folder })

  const byName = Map.groupBy(entries, ({ name }) => name)
  for (const entry of entries) {
    const hasNamesake = byName.get(entry.name)!.length > 1
    yield await listedFolder(folders, entry, { hasNamesake, signal })
  }

  if (!partial) requireConclusive(listing)
}

/** A private folder always shows its ID. A plain one shows it only if another folder has the same name. */
async function listedFolder(
  folders: AllFolders,
  { name, ids, folder }: ListEntry,
  { hasNamesake, signal }: { hasNamesake: boolean; signal: AbortSignal },
): Promise<ListedFolder> {
  const top = folder?.state.state.top
  const privateId = privateIdIn(ids)
  const incomplete = await folder?.completeness.why(signal)
  const isReadOnly = folders.private.all().some(({ id, access }) => id === privateId && access !== 'write')

  return {
    name,
    path: folder?.options.path ?? null,
    files: folder ? (top?.files ?? 0) : null,
    size: folder ? (top?.bytes ?? 0) : null,
    ...(incomplete && { incomplete }),
    ...(privateId === undefined && hasNamesake && { id: typedIdOf(ids[0]!) }),
    ...(privateId !== undefined && { private: true, id: privateId }),
    ...(isReadOnly && { readOnly: true }),
  }
}

async function fullStatusOf(
  deps: Deps,
  folder: OpenFolder,
  { signal, measures }: { signal: AbortSignal; measures: boolean },
): Promise<FolderInfo> {
  const { id } = folder.options
  const access = isPrivateId(id) && { private: true, readers: shownReaders(deps.needOnline(), id) }

  // Read the mounts before the folder. In the other order, a change that a mount commits between the two reads would
  // appear in neither.
  const mounts = await deps.mounts().infos(folder)
  const { replication, ...status } = await commonStatusOf(folder, signal)

  const converting = deps.needFolders().conversions.obstacleOf(id)
  const info: FolderInfo = {
    ...status,
    ...(await spaceOf(folder, { measures, signal })),
    // Omit `replication` once access is revoked: the copies on other machines no longer match this directory.
    ...(folder.access !== 'none' && { replication }),
    ...access,
    ...lockedOf(deps.needOnline().components, folder.ids),
  }

  if (converting) {
    info.converting = converting
    const clusterLacksFolder = folder.isKnown === false
    if (clusterLacksFolder) info.why = 'changes are shared again once this machine has made the folder private'
  }

  return folderWithMounts(info, mounts)
}

async function commonStatusOf(folder: OpenFolder, signal: AbortSignal): Promise<FolderInfo> {
  const { only, lean = false, isPaused: paused = false } = folder.options
  const local = { ...(only && { only: [...only] }), lean, paused }
  const snapshots = await snapshotsStatusOf(folder, { signal })
  const status = shownStatus(await statusOfFolder(folder, { signal }))

  return { ...status, ...retentionOf(folder), ...snapshots, ...local }
}

function shownStatus({
  checks,
  why,
  bytes,
  extraBytes,
  behind,
  problems,
  conflicts,
  changes,
  cid,
  path,
  ...status
}: FolderStatus): Omit<FolderInfo, 'keepMs' | 'keep'> {
  const { files, cause, why: reason } = checks.missing

  return {
    ...status,
    ...(cause && files > 0 && { unwritten: { files, cause, ...(reason && { why: reason }) } }),
    path: path ?? '',
    cid: cid?.toString() ?? null,
    ...(why !== undefined && { why }),
    size: bytes,
    extra: extraBytes,
    behind: behind.map(({ peer, files = null, bytes = null, ...machine }) => ({
      ...machine,
      ...(peer !== undefined && { peerId: peer }),
      files,
      bytes,
    })),
    problems: [...problems],
    ...shownChecks(checks),
    ...(checks.referencedBytes !== undefined && { referenced: checks.referencedBytes }),
    ...(checks.deselecting && { deselecting: checks.deselecting }),
    conflicts: conflicts.map(({ atMs, path, machine }) => ({
      path,
      file: originalOf(path) ?? path,
      machine,
      at: timeOf(atMs),
    })),
    changes: changes.map(changeOf),
  }
}

async function diskUsageOf(
  { state, store, kept }: OpenFolder,
  extraBytes: number,
  signal: AbortSignal,
): Promise<FolderInfo['disk']> {
  const { sharedBytes, copiedBytes, versionsBytes } = await state.cost({ signal })
  const tops = (await kept.snapshots.list()).map(({ snapshot }) => snapshot.top)
  const snapshots = await snapshotBytes({ nodes: state.nodes, store }, tops, state.state.top, { signal })

  const besides = copiedBytes + versionsBytes + extraBytes + snapshots
  return { shared: sharedBytes, besides, versions: versionsBytes, ...(tops.length > 0 && { snapshots }) }
}
