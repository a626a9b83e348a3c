// Folders of a running peer as commands and programs use them: each method checks its arguments, runs as one
// operation, and returns the shapes of the API.

import { stat } from 'node:fs/promises'
import { basename, join, sep } from 'node:path'
import type { FolderChange, FolderInfo } from '../../api/folders.ts'
import type { PeerFolders } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Random } from '../../base/random.ts'
import { folderName } from '../../core/input/names.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { describeDuration } from '../../core/units.ts'
import { discardingWriter } from '../../files/add/add.ts'
import { FilesError } from '../../files/errors.ts'
import { resolvePath } from '../../files/read/resolve.ts'
import { futurePath, realPath } from '../../files/system/disk.ts'
import { type WriteOptions, writeTo } from '../../files/write/write.ts'
import type { Cost } from '../../folders/cost.ts'
import type { Folders } from '../../folders/folders.ts'
import { attributesBelow } from '../../folders/map/attributes.ts'
import type { Change } from '../../folders/map/changes.ts'
import { originalOf } from '../../folders/map/conflict-names.ts'
import { changedSince, changesIn } from '../../folders/map/history.ts'
import { Nodes } from '../../folders/map/nodes.ts'
import type { RestoreOptions } from '../../folders/map/restore.ts'
import type { Directory } from '../../folders/map/types.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import { type FolderStatus, statusOfFolder } from '../../folders/status.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { isName } from '../../records/names.ts'
import { almostCid } from '../refs.ts'
import { requireChoice, requireTime, withFolderArguments } from './arguments.ts'
import { folderChecks, shownChecks } from './checks.ts'
import { type FolderFilesDeps, folderFiles, writable } from './files.ts'

export interface PeerFoldersDeps extends FolderFilesDeps {
  random: Random
}

export function peerFolders(deps: PeerFoldersDeps): PeerFolders {
  return withFolderArguments(folderMethods(deps), deps.needFolders)
}

const modes = ['both', 'send', 'receive']

function folderMethods(deps: PeerFoldersDeps): PeerFolders {
  const { home, operations, needFolders } = deps
  return {
    share: (path, { name = basename(path), keepMs = times.folderKeepMs, mode = 'both', ...options } = {}) =>
      operations.run(options, async (signal) => {
        requireChoice('mode', mode, modes)
        const real = await realPath(path)
        if (!(await stat(real)).isDirectory())
          throw new FilesError('NOT_DIRECTORY', `'${path}' is not a folder; put it into one, and share that`)
        await requireOutside(home, real)
        return opened(
          await needFolders().share({ name: folderName(name), path: real, keepMs: validKeepMs(keepMs), mode, signal }),
        )
      }),
    open: (name, path, { mode = 'both', ...options } = {}) =>
      operations.run(options, async (signal) => {
        requireChoice('mode', mode, modes)
        const real = await futurePath(path)
        await requireOutside(home, real)
        return opened(await needFolders().join({ name, path: real, mode, signal }))
      }),
    set: (name, { keepMs: given, ...options } = {}) =>
      operations.run(options, async (signal) => {
        const keepMs = validKeepMs(given)
        await needFolders().setRetention(name, keepMs, { signal })
        const folder = needFolders().get(name)
        return { name, ...(folder ? retentionOf(folder) : period(keepMs)) }
      }),
    list: (options = {}) =>
      operations.stream(options, async function* (signal) {
        const folders = needFolders()
        const open = new Set(folders.all())
        for await (const { name } of folders.known({ signal })) {
          const folder = folders.get(name)
          if (folder) open.delete(folder)
          yield listed(name, folder)
        }
        for (const folder of open) yield listed(folder.options.name, folder)
      }),
    status: (name, { disk = false, ...options } = {}) =>
      operations.stream(options, async function* (signal) {
        const folders = needFolders()
        for (const folder of name === undefined ? folders.all() : [folders.need(name)]) {
          const status = await statusOf(folder, signal)
          yield disk ? { ...status, disk: onDisk(await folder.state.cost({ signal }), status.extra) } : status
        }
      }),
    ...histories(deps),
    ...folderChecks(deps, statusOf),
    ...folderFiles(deps),
    remove: (name, options = {}) =>
      operations.run(options, async (signal) => {
        await needFolders().end(name, { signal })
        return { name }
      }),
    close: (name, options = {}) =>
      operations.run(options, async () => {
        const folders = needFolders()
        const closed = opened(folders.need(name))
        await folders.close(name)
        return closed
      }),
  }
}

/** What a folder was before, and the way back. */
function histories({
  random,
  operations,
  needFolders,
}: PeerFoldersDeps): Pick<PeerFolders, 'versions' | 'diff' | 'restore' | 'purge'> {
  return {
    versions: (name, file, { most = limits.folderVersionsShown, ...options } = {}) =>
      operations.stream(options, async function* () {
        const { nodes, state } = needFolders().need(name).state
        const found = await changesIn(nodes, state.top, { most, names: namesOf(file) })
        yield* found.map(changeOf)
      }),
    diff: (name, sinceMs, options = {}) =>
      operations.stream(options, async function* () {
        const { nodes, state } = needFolders().need(name).state
        requireTime('sinceMs', sinceMs)
        for await (const change of changedSince(nodes, state.top, sinceMs)) yield changeOf(change)
      }),
    restore: (name, atMs, { file, output, deletedOnly, ...options } = {}) =>
      operations.run(options, async (signal) => {
        const folder = needFolders().need(name)
        requireTime('atMs', atMs)
        const names = namesOf(file)
        if (output === undefined)
          return await restoreInPlace(needFolders(), folder, { names, atMs, deletedOnly, signal })
        const write = async (top: Directory) => {
          const { reader, nodes } = folder.state
          const { cid } = await resolvePath(reader, { root: top.picture, path: names }, { signal })
          await folder.state.bring(cid, { signal })
          const asItWas = { preserveMode: true, preserveMtime: true, attributesAt: attributesBelow(nodes, top, names) }
          return await writeTo({ reader, random }, cid, output, { ...asItWas, signal })
        }
        const { path, files } = await folder.state.picture(atMs, write, { signal })
        return { name, path, files }
      }),
    purge: (name, file, options = {}) =>
      operations.run(options, async (signal) => {
        const { state } = needFolders().need(name)
        await changesIn(state.nodes, state.state.top, { most: 1, names: namesOf(file) })
        return { name, file, versions: await state.purge(namesOf(file), { signal }) }
      }),
  }
}

async function restoreInPlace(
  folders: Folders,
  folder: OpenFolder,
  { names, atMs, ...how }: RestoreOptions & { names: string[]; atMs: number },
): ReturnType<PeerFolders['restore']> {
  const { state, disk, options } = writable(folder)
  const { name, path, mode } = options
  const restored = { name, path: join(path ?? name, ...names), files: await state.restore(names, atMs, how) }
  if (names.length === 0 && (await disk.wasRemoved?.())) {
    // Opened anew, it knows nothing of what lay there, and takes nothing for deleted. Nobody may interrupt it half-way.
    await folders.close(name)
    await folders.join({ name, path, mode })
    return { ...restored, files: state.state.top?.files ?? 0 }
  }
  const { why } = disk.status()
  return why === undefined ? restored : { ...restored, note: `nothing is written here for now: ${why}` }
}

/** For `get` of a REF that leads into a shared folder: where its permissions and times are. Undefined for any other. */
export async function attributesOfRef(
  folders: Folders | undefined,
  reader: BlockReader,
  { ref, path, signal }: Abortable & { ref: string; path: readonly string[] },
): Promise<WriteOptions['attributesAt']> {
  const names = ref.replace(/\/+$/, '').split('/')
  const name = names.slice(0, Math.max(0, names.length - path.length)).join('/')
  const top = isName(name) && !almostCid.test(name) ? await folders?.top(name, { signal }) : undefined
  return top && attributesBelow(new Nodes({ reader, writer: discardingWriter }, { signal }), top, path)
}

/** `a/b/`, as shells complete it, and `./a/b` too. */
function namesOf(file: string | undefined): string[] {
  return (file ?? '').split('/').filter((name) => name !== '' && name !== '.')
}

/** Takes a path without links: with them, one folder has many. */
async function requireOutside(home: Home, path: string): Promise<void> {
  if (!`${path}${sep}`.startsWith(`${await realPath(home.path)}${sep}`)) return
  throw new FilesError(
    'SPECIAL_FILE',
    `'${path}' is in the home of this peer, which holds its secrets; it is not shared`,
  )
}

function validKeepMs(keepMs: number | undefined): number {
  if (keepMs !== undefined && Number.isSafeInteger(keepMs) && keepMs >= 0) return keepMs
  throw new NodeError('REQUEST_INVALID', 'keepMs must be a whole number of milliseconds, 0 or more')
}

function period(keepMs: number): Pick<FolderInfo, 'keepMs' | 'keep'> {
  return { keepMs, keep: describeDuration(keepMs) }
}

function retentionOf({ retention, others }: OpenFolder): Pick<FolderInfo, 'keepMs' | 'keep' | 'keepLimit'> {
  const limit = retention.limit(others)
  return { ...period(retention.keepMs), ...(limit && { keepLimit: { ...limit, ...period(limit.keepMs) } }) }
}

function opened({ options: { name, path } }: OpenFolder): { name: string; path: string | null } {
  return { name, path: path ?? null }
}

function listed(name: string, folder: OpenFolder | undefined) {
  const top = folder?.state.state.top
  return {
    name,
    path: folder?.options.path ?? null,
    files: folder ? (top?.files ?? 0) : null,
    size: folder ? (top?.bytes ?? 0) : null,
  }
}

async function statusOf(folder: OpenFolder, signal: AbortSignal): Promise<FolderInfo> {
  return { ...shown(await statusOfFolder(folder, { signal })), ...retentionOf(folder) }
}

function shown({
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
  return {
    ...status,
    path: path ?? null,
    cid: cid?.toString() ?? null,
    ...(why !== undefined && { why }),
    size: bytes,
    extra: extraBytes,
    behind: behind.map(({ peer, files = null, bytes = null, ...one }) => ({
      ...one,
      ...(peer !== undefined && { peerId: peer }),
      files,
      bytes,
    })),
    problems: [...problems],
    ...shownChecks(checks),
    conflicts: conflicts.map(({ atMs, path, machine }) => ({
      path,
      file: originalOf(path) ?? path,
      machine,
      at: timeOf(atMs),
    })),
    changes: changes.map(changeOf),
  }
}

function onDisk({ sharedBytes, copiedBytes, versionsBytes }: Cost, extraBytes: number): FolderInfo['disk'] {
  return { shared: sharedBytes, besides: copiedBytes + versionsBytes + extraBytes, versions: versionsBytes }
}

function changeOf({ what, atMs, sizeBytes, cid, ...change }: Change): FolderChange {
  return { ...change, change: what, at: timeOf(atMs), size: sizeBytes, cid: cid?.toString() ?? null }
}

const lastDateMs = 8.64e15

function timeOf(atMs: number): string {
  return new Date(Math.min(atMs, lastDateMs)).toISOString()
}
