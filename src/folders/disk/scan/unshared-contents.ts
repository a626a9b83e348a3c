// Looks into paths that have no shared version, to decide whether a walk (walk.ts) reports them.
// `exclusions.ignores` tests the ignore rules. `exclusions.has` is also true for paths outside this machine's selection.

import * as syncAdvice from '../../../advice/sync.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { isUnversioned, type Leftovers } from '../moves/remote/leftovers.ts'
import type { Reports } from '../reports.ts'
import { databaseOf } from '../sqlite/journals.ts'
import type { Exclusions } from './exclusions.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
  exclusions: Exclusions
  reports: Reports
  leftovers: Leftovers
}

const unselectedReason = `it is outside the part of the folder that this machine keeps; ${syncAdvice.moveOrSelect}`

/** Warns about a path outside the selection, if it has files that the user may expect to be shared. */
export async function reportUnselected(
  deps: Deps,
  path: string,
  diskStat: FileStat | Error | undefined,
): Promise<void> {
  const { index, reports } = deps
  const database = databaseOf(path)
  const isJournal = database !== undefined && index.get(database) !== undefined
  if (!isJournal && (await hasUnignoredFile(deps, path, diskStat))) reports.problems.set(path, unselectedReason)
}

async function hasUnignoredFile(deps: Deps, path: string, diskStat: FileStat | Error | undefined): Promise<boolean> {
  const { files, root, exclusions } = deps
  const isFolder = !(diskStat instanceof Error) && diskStat?.kind === 'folder'
  if (!diskStat || isTemporary(path) || exclusions.ignores(path, isFolder)) return false

  if (!isFolder) return true

  // A directory that cannot be listed is assumed to have files.
  const listed = await files.list(root.at(path)).catch(() => undefined)
  if (!listed || listed.misnamed.length > 0) return true

  for (const name of listed.names) {
    const child = pathIn(path, name)
    const [stat] = await files.statAll([root.at(child)])
    if (await hasUnignoredFile(deps, child, stat)) return true
  }
  return false
}

/**
 * Whether a directory without a shared version should get one. It should not if it may be left over from a remote
 * deletion: it contains only excluded paths, or it is indexed as a leftover and has been emptied since.
 */
export async function shouldShare(deps: Deps, folder: string, diskStat: FileStat, level = 0): Promise<boolean> {
  const { files, root, exclusions, index } = deps

  // A directory that is queued for creation is not left over from a deletion.
  if (level === 0 && index.wanted(folder)?.item?.type === 'folder') return true

  // A directory that cannot be listed is shared, and the scan reports it.
  const listed = await files.list(root.at(folder)).catch(() => undefined)
  if (!listed || level >= diskLimits.leftoverLevelsMax) return true

  const isLeftover = isUnversioned(index.get(folder), diskStat)
  const isEmpty = listed.names.length + listed.misnamed.length === 0
  if (isEmpty && isLeftover) deps.leftovers.note(folder, { isEmpty: true })

  const isEmptyButForSystemFiles = listed.names.every((name) => exclusions.isSystemFile(pathIn(folder, name), false))
  if (isEmptyButForSystemFiles) return !isLeftover

  for (const name of listed.names) {
    const path = pathIn(folder, name)
    const isExcludedAsFile = exclusions.has(path, false)
    if (isExcludedAsFile) continue

    const [stat] = await files.statAll([root.at(path)])
    if (stat instanceof Error || stat?.kind !== 'folder') return true

    const isExcludedAsDirectory = exclusions.has(path, true)
    if (!isExcludedAsDirectory && (await shouldShare(deps, path, stat, level + 1))) return true
  }

  return false
}
