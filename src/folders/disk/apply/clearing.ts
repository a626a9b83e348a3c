// Clears a path for a remote change (steps.ts) without losing anything of the user's. A local file is renamed, and a
// directory is removed only if it has nothing but the files that a file manager leaves behind.

import { logged } from '../../../base/failures.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { attributeFileBytes, isAttributeFile, isViewFile } from '../../ignore/system-files.ts'
import { nameBeside, timeInName } from '../../map/conflict-names.ts'
import type { Wanted } from '../../types.ts'
import { pathIn } from '../fs/inspector.ts'
import { nameOf, parentOf } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'

/** Renames a local file and its journals to a name that is unused on this disk. */
export async function putBeside(deps: DiskParts, path: string, [first, ...rest]: readonly string[]): Promise<void> {
  const { files, root, clock, random } = deps

  let suffix = `changed here, ${timeInName(clock.nowMs())}`
  while (true) {
    const beside = pathIn(parentOf(path), nameBeside(nameOf(path), suffix))
    const move = (from: string): Promise<boolean> => {
      const journalSuffix = from.slice(path.length)
      return files.move(root.at(from), root.at(beside + journalSuffix))
    }

    if (await move(first!)) {
      for (const journal of rest) await move(journal)
      return
    }

    suffix += ` ${Buffer.from(random.bytes(2)).toString('hex')}`
  }
}

/**
 * Removes a directory; false if it is not empty. A file manager's view settings are deleted with it, or every
 * directory that was ever opened would stay.
 */
export async function removeDirectory(deps: DiskParts, path: string): Promise<boolean> {
  const { files, root } = deps
  if (await files.removeFolder(root.at(path))) return true

  const { names } = await files.list(root.at(path)).catch(() => ({ names: [] }))
  if (names.length === 0 || !(await areDisposable(deps, path, names))) return false

  for (const name of names) {
    const place = root.at(pathIn(path, name))
    await files.remove(place).catch(logged(deps.log, 'delete the view settings of a directory'))
  }
  return await files.removeFolder(root.at(path))
}

/** True if a directory's remaining entries are only view settings and the `._` attribute files of deleted files. */
async function areDisposable(deps: DiskParts, directory: string, names: readonly string[]): Promise<boolean> {
  const { exclusions, files, root, state } = deps
  const isUnsharedSystemFile = (path: string): boolean =>
    exclusions.isSystemFile(path, false) && !exclusions.matchesRule(path, false)
  if (!names.every((name) => isUnsharedSystemFile(pathIn(directory, name)))) return false

  const others = names.filter((name) => !isViewFile(name))
  for (const name of others) {
    if (!name.startsWith('._')) return false

    const place = root.at(pathIn(directory, name))
    const hasOnlyAttributes = await files.read(place, attributeFileBytes).then(isAttributeFile, () => false)
    if (!hasOnlyAttributes) return false
  }

  if (others.length === 0) return true

  // Keep the attribute files if the directory was moved, since they will follow it.
  const located = await state.locateDirectories?.([directory])
  return !located?.has(directory)
}

/** True if a directory contains only temporary files and paths that are queued for removal. */
export async function isEmptySoon(deps: DiskParts, path: string): Promise<boolean> {
  const { inspector, index } = deps
  const { names } = await inspector.list(path).catch(() => ({ names: [] }))

  const isRemoval = (wanted: Wanted | undefined) => wanted !== undefined && wanted.item === undefined
  const staying = names.filter((name) => !isTemporary(name) && !isRemoval(index.wanted(pathIn(path, name))))
  return staying.length === 0 || (await areDisposable(deps, path, staying))
}
