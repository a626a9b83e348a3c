// Finds where on this machine an uploaded directory may come from. A browser tells only its name, so each directory of
// that name counts if it is in or above a shared folder.
import { basename, dirname, join } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { useFallback } from '../../../base/failures.ts'
import { describe, readFolder } from '../../../content/files/system/disk.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import type { Table } from '../../../core/ports.ts'
import { folderDirectories, ignoredPaths } from '../../../folders/ignore/ignored-paths.ts'
import { LocalRules } from './local-rules.ts'

export interface UploadOrigin {
  isInPrivateFolder: boolean
  /** True if this directory has the path, and `add` would leave it out as ignored. */
  ignores(names: readonly string[], isDirectory: boolean): Promise<boolean>
}

/** `folders` is the table of this peer's folders. Throws as `LocalRules.above` does. */
export async function uploadOrigins(folders: Table, name: string, options: Abortable): Promise<UploadOrigin[]> {
  const shared = folderDirectories(folders)
  const hasName = (path: string): boolean => basename(path).normalize('NFC') === name.normalize('NFC')

  const paths = new Set<string>()
  for (const { path: root } of shared) {
    for (let path = root; path !== dirname(path); path = dirname(path)) if (hasName(path)) paths.add(path)
    for await (const path of directoriesBelow(folders, root, options)) if (hasName(path)) paths.add(path)
  }

  return await Array.fromAsync(paths, async (top): Promise<UploadOrigin> => {
    const rules = await LocalRules.above(top, folders)
    rules.release(top)

    return {
      isInPrivateFolder: shared.some(({ path, isPrivate }) => isPrivate && isWithin(top, path)),
      async ignores(names, isDirectory) {
        const path = join(top, ...names)
        // A path that cannot be examined may exist.
        return rules.ignores(path, isDirectory) && (await describe(path).catch(() => true)) !== undefined
      },
    }
  })
}

/** It does not look into ignored directories, which are often large, and of which `add` applies no folder's rules. */
async function* directoriesBelow(folders: Table, root: string, { signal }: Abortable): AsyncGenerator<string> {
  // Unreadable rules or directories of one folder must not keep the user from adding anything else.
  const matchers = (await ignoredPaths(folders, root).catch(useFallback)) ?? []
  const directories = [root]

  // The loop also visits the directories that it adds.
  for (const directory of directories) {
    signal?.throwIfAborted()
    const listing = await readFolder(directory).catch(useFallback)

    for (const entry of listing?.entries ?? []) {
      if (!entry.isDirectory()) continue

      const path = join(directory, entry.name)
      if (!matchers.some((ignores) => ignores(path, true))) directories.push(path)
      yield path
    }
  }
}
