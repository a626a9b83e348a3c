// File operations on a folder, for clients without a shell on this machine: list, put, delete, move, resolve a
// conflict, and browse local directories that could be shared. Every change is made in the folder's state, never
// directly on disk, so replaced and deleted files remain as versions, and unscanned local changes are not lost.

import { homedir } from 'node:os'
import { dirname, extname, isAbsolute, join } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { folderOperations } from '../../../api/folders.ts'
import type { OptionsOf } from '../../../api/operation.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { platform } from '../../../base/platform.ts'
import { advise } from '../../../base/suggestions.ts'
import { addStream } from '../../../content/files/add/add.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { makeFolder, readFolder, realPath } from '../../../content/files/system/disk.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { foldedName, requireEntryName } from '../../../content/files/write/names.ts'
import { FoldersError } from '../../../folders/errors.ts'
import type { ChangeOptions } from '../../../folders/ignore/protection.ts'
import { modeAfter } from '../../../folders/map/attributes.ts'
import { originalOf } from '../../../folders/map/conflict-names.ts'
import { fileTimeOf } from '../../../folders/map/dates.ts'
import { listShown } from '../../../folders/map/put.ts'
import { isMarkerIn } from '../../../folders/objects/markers.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { planMove, requireDepth, requireParents } from '../../../folders/state/move.ts'
import type { Item } from '../../../folders/types.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { expandPath } from '../../home/local-path.ts'
import type { Online } from '../../node/online.ts'
import type { Operations } from '../in-flight.ts'
import { requireChoice, requireTime } from './arguments.ts'
import { requireReachable, waitForCopies } from './copies.ts'
import { fileLimits } from './limits.ts'
import { entryOf, type ListingCache } from './listings.ts'
import { existsAlready, Targets } from './targets.ts'

type Methods = Pick<PeerFolders, 'files' | 'put' | 'delete' | 'move' | 'settle' | 'places'>

/** A change to a folder that is open for writing. It must pass `changeOptions` on to the folder's state. */
type FolderChange<T> = (folder: OpenFolder, changeOptions: ChangeOptions & { signal: AbortSignal }) => Promise<T>

type ResultOf<Method extends 'delete' | 'move' | 'settle'> = Awaited<ReturnType<Methods[Method]>>

export interface FolderFilesDeps {
  log: Log
  home: Home
  clock: Clock
  operations: Operations
  profile?: () => string
  online: () => Online | undefined
  /** Throws NO_PEER while the peer is offline, and NO_MEMBER if it is not a member. */
  needFolders: () => AllFolders
  /** Schedules a garbage collection soon, instead of waiting until the disk is nearly full. */
  collectSoon: () => void
}

export function folderFiles(deps: FolderFilesDeps, listings: ListingCache): Methods {
  const { operations, needFolders } = deps
  const change = changerOf(deps)

  return {
    files: (name, file, options = {}) =>
      operations.stream(options, async function* (signal) {
        using handle = await needFolders().read(name, signal)

        // `doubt` returns an error if this machine may not know all files yet. It is thrown after the known entries.
        const incompleteError = options.partial
          ? undefined
          : await handle.folder.completeness.doubt(signal, pathOf(file))

        const found = await contentsOf(handle.folder, file)
        if (!found) throw incompleteError ?? unknownPath(file)

        // Convert the entries one at a time: converting 100,000 at once would block the event loop.
        const names = pathOf(file)
        for (const shown of found) {
          if (!isMarkerIn(names, shown)) yield entryOf(shown)
        }
        if (incompleteError) throw incompleteError
      }),
    put: (name, file, content, options = {}) =>
      operations.run(options, (signal) => putFile(deps, { name, file, content }, { ...options, signal })),
    delete: (name, file, options = {}) => change(name, options, deletePath(name, file)),
    move: (name, from, to, options = {}) => change(name, options, movePath(name, { from, to }, listings)),
    settle: (name, file, keep, options = {}) => change(name, options, settleConflict(name, file, keep)),
    places: (path = homedir(), { create } = {}) => placesIn(expandPath(path), deps.online()?.folders, { create }),
  }
}

/** The entries of a directory. Undefined if nothing is at this path; throws if a file is. */
async function contentsOf(folder: OpenFolder, file: string | undefined): ReturnType<typeof listShown> {
  const { nodes, state } = folder.state
  const names = pathOf(file)
  const entry = names.length > 0 ? await nodes.shownAt(state.top, names) : undefined

  // Neither a file nor an empty directory has anything `below` it.
  if (entry && !entry.below) {
    if (entry.item.type !== 'folder') throw notADirectory(file)
    return []
  }

  return await listShown(nodes, state.top, names)
}

/** The visible entry at a path in the folder's current state; undefined if there is none. */
function entryAt(folder: OpenFolder, names: readonly string[]) {
  const { nodes, state } = folder.state
  return nodes.shownAt(state.top, names)
}

function deletePath(name: string, file: string): FolderChange<ResultOf<'delete'>> {
  return async (folder, changeOptions) => {
    const { state, completeness } = folder
    const names = pathOf(file)
    await completeness.require(changeOptions.signal, names)

    const shown = await entryAt(folder, names)
    if (!shown) throw unknownPath(file)

    if (shown.item.type === 'folder') {
      // Restoring a directory without a time deletes it with everything in it.
      const files = await state.restore(names, undefined, changeOptions)
      return { name, file: names.join('/'), files }
    }

    await state.put([{ names, item: undefined }], changeOptions)
    return { name, file: names.join('/'), files: 1 }
  }
}

function movePath(
  name: string,
  { from, to }: { from: string; to: string },
  listings: ListingCache,
): FolderChange<ResultOf<'move'>> {
  return async (folder, changeOptions) => {
    const { state, completeness } = folder
    await completeness.require(changeOptions.signal, pathOf(from))

    const targets = new Targets(folder, listings)
    const paths = await pathsOfMove(targets, pathOf(from), newPath(to, fileLimits.diskDepthMax))
    const { puts, files } = await planMove(state.nodes, state.state.top, paths)

    await state.put(puts, changeOptions)
    return { name, from: paths.from.join('/'), to: paths.to.join('/'), files }
  }
}

/**
 * Removes the conflict copy `file`. `keep` says what happens to its content:
 * - 'copy': it replaces the original.
 * - 'both': it moves to an unused name beside the original.
 * - 'file': it is dropped.
 */
function settleConflict(
  name: string,
  file: string,
  keep: Parameters<Methods['settle']>[2],
): FolderChange<ResultOf<'settle'>> {
  return async (folder, changeOptions) => {
    requireChoice('keep', keep, ['copy', 'file', 'both'])

    const original = originalOf(pathOf(file).join('/'))
    const copy = await entryAt(folder, pathOf(file))
    if (original === undefined || !copy || copy.item.type === 'folder')
      throw new FoldersError(
        'FOLDER_PATH_UNKNOWN',
        advise`'${file}' is not a conflict copy; '${commands.folderStatus()}' lists the conflicts`,
      )

    const names = keep === 'both' ? await freeName(folder, original) : original.split('/')
    const deletion = { names: pathOf(file), item: undefined }
    const puts = keep === 'file' ? [deletion] : [{ names, item: copy.item }, deletion]
    await folder.state.put(puts, changeOptions)

    return { name, file: names.join('/') }
  }
}

/** Returns a function that runs a `FolderChange` as an operation. It refuses a send-only or receive-only folder. */
export function changerOf({ operations, needFolders }: FolderFilesDeps) {
  return <T>(name: string, options: ChangeOptions, work: FolderChange<T>) =>
    operations.run(options, (signal) =>
      needFolders().write(name, signal, (folder) =>
        work(writable(folder), { signal, protectsRules: options.protectsRules }),
      ),
    )
}

/**
 * Returns the paths of a move. Throws TARGET_EXISTS if the new name exists in another spelling, such as another letter
 * case, unless the move only changes the spelling of the source's own name.
 */
async function pathsOfMove(
  targets: Targets,
  from: string[],
  given: string[],
): Promise<{ from: string[]; to: string[] }> {
  if (from.length === 0) throw new NodeError('REQUEST_INVALID', 'the top of a folder cannot be moved')

  const name = given.at(-1)!
  const { above, contents } = await targets.directory(given.slice(0, -1))
  const taken = contents.find(name)

  const isSameDirectory = above.join('/') === from.slice(0, -1).join('/')
  const isRespelled = isSameDirectory && foldedName(name) === foldedName(from.at(-1)!)
  if (taken && taken.name !== name && !isRespelled) throw existsAlready([...above, taken.name])

  return { from, to: [...above, name] }
}

type PutOptions = OptionsOf<typeof folderOperations.put> & { signal: AbortSignal }

async function putFile(
  { clock, needFolders, collectSoon }: FolderFilesDeps,
  { name, file, content }: { name: string; file: string; content: AsyncIterable<Uint8Array> },
  { modifiedMs, wait, signal, onProgress }: PutOptions,
): ReturnType<Methods['put']> {
  const folders = needFolders()
  requireTime('modifiedMs', modifiedMs ?? 0, Number.MAX_SAFE_INTEGER)
  const names = newPath(file, fileLimits.diskDepthMax)

  const folderBeforeUpload = writable(await folders.attach(name, signal))
  folderBeforeUpload.requireRunning()
  if (wait !== undefined) await requireReachable(folderBeforeUpload, wait, { signal })
  const existing = await requireFileOrNothing(folderBeforeUpload, names)
  await folderBeforeUpload.uploadCheck.require({ names, replaces: existing !== undefined }, { signal })

  const { store } = folderBeforeUpload
  using lease = store.lease('put into a folder', { isHeldNext: true })
  await using writer = store.writer(lease)
  // Use the same profile as directory scans. With another one, equal files would get different CIDs and conflict.
  const adding = addStream({ writer }, content, { profile: defaultProfile, signal })
  const { cid, dagBytes, sizeBytes } = await adding.catch((error: unknown) => {
    // Collect garbage soon, since a failed upload may leave many unreferenced blocks.
    collectSoon()
    throw error
  })
  await writer.flush({ signal })

  const mtimeMs = fileTimeOf(modifiedMs ?? clock.nowMs())
  await folders.write(name, signal, async (folder) => {
    // Check again: a directory or an ignore rule may have been created for this path during the upload.
    const replaced = await requireFileOrNothing(writable(folder), names)
    await folder.uploadCheck.require({ names, replaces: replaced !== undefined }, { signal })

    const mode = modeAfter(replaced)
    await folder.state.put([{ names, item: { type: 'file', cid, sizeBytes, dagBytes, mode, mtimeMs } }], { signal })
  })

  const result = { name, file: names.join('/'), cid: cid.toString(), size: sizeBytes }
  if (wait === undefined) return result

  const copies = await waitForCopies({ clock, folders }, { name, count: wait }, { signal, onProgress })
  return { ...result, copies }
}

/** Lists the subdirectories of a local directory, with the folder name of each one that is shared. */
async function placesIn(
  path: string,
  allFolders: AllFolders | undefined,
  { create }: { create: boolean | undefined },
): ReturnType<Methods['places']> {
  if (create && !isAbsolute(path)) throw new FilesError('NAME_INVALID', `give the full path of '${path}'`)
  if (create) await makeFolder(path)

  const real = await realPath(path)
  const { entries } = await readFolder(real)

  const folderNamesByPath = new Map(allFolders?.all().map(({ options }) => [options.path, options.name]))
  const subdirectories = entries.filter((entry) => entry.isDirectory() && !entry.name.startsWith('.'))
  const places = subdirectories.map(({ name }) => ({
    name,
    path: join(real, name),
    folder: folderNamesByPath.get(join(real, name)),
  }))
  places.sort((a, b) => a.name.localeCompare(b.name))

  const above = dirname(real)
  return { path: real, above: above === real ? null : above, folders: places.slice(0, fileLimits.placesListed) }
}

export function writable(folder: OpenFolder): OpenFolder {
  const { name, mode } = folder.options
  if (mode === 'both') return folder

  const why = mode === 'send' ? 'send-only' : 'receive-only'
  throw new NodeError(
    'REQUEST_INVALID',
    `the folder '${name}' is ${why} on this machine; make the change on another machine`,
  )
}

/** Splits a path into names, and drops empty ones and `.`: `./a//b/` gives `['a', 'b']`. */
export function pathOf(file = ''): string[] {
  return file.split('/').filter((name) => name !== '' && name !== '.')
}

/** Splits the path of a new entry. Throws NAME_INVALID if it is too deep, or a disk could not store a name in it. */
export function newPath(file: string, levelsMax?: number): string[] {
  const names = pathOf(file)
  requireDepth(names.length, levelsMax)
  if (names.length === 0) throw new NodeError('REQUEST_INVALID', 'specify a name for the file')
  if (names.includes('..'))
    throw new FilesError(
      'NAME_INVALID',
      `a path in a folder starts at its top and cannot contain '..': ${JSON.stringify(file)}`,
    )

  for (const name of names) requireEntryName(name, platform.name)
  return names
}

/** Returns the item at the path, if any. Throws TARGET_EXISTS if it is a directory, or one of its parents is a file. */
export async function requireFileOrNothing(folder: OpenFolder, names: readonly string[]): Promise<Item | undefined> {
  const { nodes, state } = folder.state
  await requireParents(nodes, state.top, names)

  const shown = await entryAt(folder, names)
  if (shown?.item.type === 'folder')
    throw new FilesError('TARGET_EXISTS', `'${names.join('/')}' is a directory already`)
  return shown?.item
}

/** The first unused numbered name, such as `notes 2.txt` for `notes.txt`. */
async function freeName(folder: OpenFolder, path: string): Promise<string[]> {
  const stem = path.slice(0, path.length - extname(path).length)
  for (let number = 2; ; number++) {
    const names = `${stem} ${number}${extname(path)}`.split('/')
    if (!(await entryAt(folder, names))) return names
  }
}

export function notADirectory(file: string | undefined): FoldersError {
  return new FoldersError('FOLDER_PATH_UNKNOWN', `'${file}' is a file, not a directory`)
}

export function unknownPath(file: string | undefined): FoldersError {
  return new FoldersError('FOLDER_PATH_UNKNOWN', `there is no '${file}' in the folder now`)
}
