// Deletes, moves and restores many paths in one change of a folder's state, which is published once. A path that fails
// is reported and does not hold up the others.

import type { FileFailure } from '../../../api/folder-files.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { type ChangeOptions, requirePermitted } from '../../../folders/ignore/protection.ts'
import { deletedFiles } from '../../../folders/map/deleted.ts'
import type { Put } from '../../../folders/map/put.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { planMove } from '../../../folders/state/move.ts'
import { versionIdOf } from '../../../folders/versions/identity.ts'
import { commitPendingDeletions } from '../../findings/barrier.ts'
import { requireTime } from '../../ground/folders/arguments.ts'
import { changerOf, type FolderFilesDeps, newPath, pathOf } from '../../ground/folders/files.ts'
import { fileLimits } from '../../ground/folders/limits.ts'
import type { ListingCache } from '../../ground/folders/listings.ts'
import { numberedName } from '../../ground/folders/naming.ts'
import { existsAlready, Targets } from '../../ground/folders/targets.ts'
import { NodeError } from '../../home/errors.ts'
import { freePlace, searchOf } from './chosen-version.ts'
import { planDelete, planUndelete } from './deletion.ts'

type Methods = Pick<PeerFolders, 'deleteMany' | 'moveMany' | 'undelete' | 'makeDirectory'>

export function folderBatches(deps: FolderFilesDeps, listings: ListingCache): Methods {
  return {
    deleteMany: folderDeleteMany(deps),
    undelete: folderUndelete(deps, listings),
    moveMany: folderMoveMany(deps, listings),
    makeDirectory: folderMakeDirectory(deps, listings),
  }
}

function folderDeleteMany(deps: FolderFilesDeps): Methods['deleteMany'] {
  const { clock } = deps
  const change = changerOf(deps)

  return (name, files, options = {}) =>
    change(name, options, async (folder, changeOptions) => {
      await requireListed(folder, files, changeOptions.signal)

      const { nodes, state } = folder.state
      const atMs = Math.max(0, Math.floor(clock.nowMs()))
      const result = await applyAll(folder, files, changeOptions, (names) => planDelete(nodes, state.top, names))

      return { atMs, ...result }
    })
}

function folderUndelete(deps: FolderFilesDeps, listings: ListingCache): Methods['undelete'] {
  const { clock } = deps
  const change = changerOf(deps)

  return (name, files, { sinceMs, byVersion, ...options } = {}) =>
    change(name, options, async (folder, changeOptions) => {
      await commitPendingDeletions(clock, folder, changeOptions.signal)
      if (byVersion) return await undeleteVersions({ clock, listings }, folder, files, changeOptions)

      const { nodes, state } = folder.state
      requireTime('sinceMs', sinceMs ?? 0)

      // For each path, how many files below it stay deleted.
      const remaining: { file: string; files: number }[] = []
      const result = await applyAll(folder, files, changeOptions, async (names) => {
        const plan = await planUndelete(nodes, state.top, names, sinceMs)
        if (plan.remaining > 0) remaining.push({ file: names.join('/'), files: plan.remaining })
        return plan.puts
      })

      return { ...result, remaining }
    })
}

/** Restores deleted files by the IDs under which they are listed. */
async function undeleteVersions(
  { clock, listings }: Pick<FolderFilesDeps, 'clock'> & { listings: ListingCache },
  folder: OpenFolder,
  versions: readonly string[],
  changeOptions: ChangeOptions & { signal: AbortSignal },
): ReturnType<Methods['undelete']> {
  const deleted = await deletedFiles(searchOf(folder, clock, changeOptions.signal), [])
  const byVersion = new Map(deleted.map((deletion) => [versionIdOf(deletion.entry), deletion]))
  const targets = new Targets(folder, listings)
  const renamed: { file: string; storedAs: string }[] = []

  const result = await applyAll(folder, versions, changeOptions, async (given) => {
    const version = given.join('/')
    const deletion = byVersion.get(version)
    if (!deletion) throw new FoldersError('FOLDER_PATH_UNKNOWN', 'that version is not among the deleted files')

    const { path, presentPath = path, entry } = deletion
    const { names, isThere } = await freePlace(targets, presentPath.split('/'), entry)
    const storedAs = names.join('/')
    if (storedAs !== presentPath) renamed.push({ file: version, storedAs })

    const copyOfMs = entry.isCopy && storedAs === presentPath ? entry.atMs : undefined
    return isThere ? [] : [{ names, item: entry.item, before: null, copyOfMs }]
  })

  return { ...result, remaining: [], renamed }
}

function folderMoveMany(deps: FolderFilesDeps, listings: ListingCache): Methods['moveMany'] {
  const change = changerOf(deps)

  return (name, files, to, { keepBoth, ...options } = {}) =>
    change(name, options, async (folder, changeOptions) => {
      await requireListed(folder, files, changeOptions.signal)

      const { nodes, state } = folder.state
      const target = pathOf(to).length === 0 ? [] : newPath(to)
      const targets = new Targets(folder, listings)
      const renamed: { file: string; storedAs: string }[] = []

      const result = await applyAll(folder, files, changeOptions, async (from) => {
        const directory = await targets.directory(target)
        const newName = nameAfterMove(from, directory, { keepBoth })
        const destination = [...directory.above, newName]
        const { puts } = await planMove(nodes, state.top, { from, to: destination })

        // Reserve the name, so that a later file of this batch does not take it too.
        directory.contents.add(newName, { type: 'file', cid: null })
        if (newName !== from.at(-1)) renamed.push({ file: from.join('/'), storedAs: destination.join('/') })
        return puts
      })

      return { ...result, renamed }
    })
}

/** The name that `from` gets in the target directory: its own, or with `keepBoth` a numbered one if that is taken. */
function nameAfterMove(
  from: readonly string[],
  { above, contents }: Awaited<ReturnType<Targets['directory']>>,
  { keepBoth }: { keepBoth: boolean | undefined },
): string {
  const ownName = from.at(-1)!
  const wantedPath = [...above, ownName].join('/')
  if (wantedPath === from.join('/'))
    throw new FilesError('OPTION_CONFLICT', `'${wantedPath}' is already in that directory`)

  const occupant = contents.find(ownName)
  if (!occupant) return ownName
  if (!keepBoth) throw existsAlready([...above, occupant.name])

  return numberedName(ownName, contents)
}

function folderMakeDirectory(deps: FolderFilesDeps, listings: ListingCache): Methods['makeDirectory'] {
  const change = changerOf(deps)

  return (name, file, options = {}) =>
    change(name, options, async (folder, changeOptions) => {
      const given = newPath(file)
      const { above, contents } = await new Targets(folder, listings).directory(given.slice(0, -1))
      const occupant = contents.find(given.at(-1)!)
      if (occupant) throw existsAlready([...above, occupant.name])

      const names = [...above, given.at(-1)!]
      await folder.uploadCheck.require({ names, isFolder: true }, changeOptions)
      await folder.state.put([{ names, item: { type: 'folder', mode: 0o755 } }], changeOptions)
      return { name, file: names.join('/') }
    })
}

function requirePaths(files: readonly string[]): void {
  requireBatch(files)
  if (files.some((file) => typeof file !== 'string'))
    throw new NodeError('REQUEST_INVALID', 'files must be a list of paths')
}

/** Throws FOLDER_INCOMPLETE if a change of these paths could miss files that the first scan has not reached. */
async function requireListed(
  { completeness }: OpenFolder,
  files: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  requirePaths(files)

  for (const file of files) await completeness.require(signal, pathOf(file))
}

/** Plans every path against the same state, and applies all plans that succeeded as one change. */
async function applyAll(
  { state }: OpenFolder,
  files: readonly string[],
  changeOptions: ChangeOptions,
  plan: (names: string[]) => Promise<Put[]>,
): Promise<{ done: string[]; failed: FileFailure[] }> {
  requirePaths(files)

  const plans: Put[][] = []
  const done: string[] = []
  const failed: FileFailure[] = []

  for (const file of outermost(files)) {
    changeOptions.signal?.throwIfAborted()
    try {
      if (file === '') throw new FilesError('NAME_INVALID', 'give a path inside the folder, not the folder itself')
      const puts = await plan(file.split('/'))
      requirePermitted(puts, changeOptions)
      plans.push(puts)
      done.push(file)
    } catch (error) {
      failed.push(failureOf(file, error))
    }
  }

  const puts = plans.flat()
  if (puts.length > 0) await state.put(puts, changeOptions)
  return { done, failed }
}

/** Normalizes the paths, and drops duplicates and paths that are inside another one in the list. */
export function outermost(files: readonly string[]): string[] {
  const paths = new Set(files.map((file) => pathOf(file).join('/')))
  const hasListedParent = (path: string): boolean => {
    const slashes = [...path.matchAll(/\//g)]
    return slashes.some(({ index }) => paths.has(path.slice(0, index)))
  }

  return [...paths].filter((path) => !hasListedParent(path))
}

/** Throws REQUEST_INVALID. */
export function requireBatch(files: readonly unknown[]): void {
  if (!Array.isArray(files) || files.length > fileLimits.batchMax)
    throw new NodeError('REQUEST_INVALID', `files must be a list of at most ${fileLimits.batchMax} entries`)
}

const codesOfSingleFileErrors = [
  'FOLDER_PATH_UNKNOWN',
  'TARGET_EXISTS',
  'OPTION_CONFLICT',
  'NAME_INVALID',
  'REQUEST_INVALID',
  'UPLOAD_UNKNOWN',
  'MISMATCH',
  'RULES_PROTECTED',
]

/** Converts an error into the failure of one file. Rethrows one that concerns the whole batch, such as a full disk. */
export function failureOf(file: string, error: unknown): FileFailure {
  const code = codeOf(error) ?? ''
  if (!codesOfSingleFileErrors.includes(code)) throw error

  return { file, code, message: (error as Error).message }
}
