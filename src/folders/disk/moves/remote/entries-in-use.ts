// Finds out which files and directories a program may be using, so that they are not moved away under it.
import { useFallback } from '../../../../base/failures.ts'
import { pathIn } from '../../fs/inspector.ts'
import type { Root } from '../../fs/root.ts'
import type { FileStat, UserFiles } from '../../fs/user-files.ts'

interface InUseDeps {
  files: UserFiles
  root: Root
}

/** The paths of the entries that may be in use. The system does not report every use, so a doubt counts as one. */
export async function inUseAmong(
  deps: InUseDeps,
  entries: readonly { path: string; kind: FileStat['kind'] }[],
): Promise<Set<string>> {
  const { files, root } = deps
  const pathsInUse = new Set<string>()
  // For the absolute path of each file to check, the path of the entry that is or contains the file.
  const entryPathByFile = new Map<string, string>()

  for (const { path, kind } of entries) {
    if (kind === 'file') entryPathByFile.set(root.at(path), path)
    if (kind !== 'folder') continue

    const filesInside = await filesBelow(deps, path).catch(useFallback)
    if (!filesInside || hasDatabaseWithJournal(filesInside)) pathsInUse.add(path)
    else for (const file of filesInside) entryPathByFile.set(file, path)
  }
  if (entryPathByFile.size === 0) return pathsInUse

  // If the check fails, all files count as in use.
  const allFiles = [...entryPathByFile.keys()]
  const filesInUse = await files.inUse(allFiles).catch(() => allFiles)
  for (const file of filesInUse) pathsInUse.add(entryPathByFile.get(file)!)
  return pathsInUse
}

/** Returns absolute paths. Throws if a part of the directory cannot be read. */
async function filesBelow({ files, root }: InUseDeps, top: string): Promise<Set<string>> {
  const directories = [top]
  const found = new Set<string>()

  for (const directory of directories) {
    const { names } = await files.list(root.at(directory))
    const paths = names.map((name) => pathIn(directory, name))
    const stats = await files.statAll(paths.map((path) => root.at(path)))

    for (const [at, stat] of stats.entries()) {
      if (stat instanceof Error) throw stat
      if (stat?.kind === 'folder') directories.push(paths[at]!)
      else if (stat?.kind === 'file') found.add(root.at(paths[at]!))
    }
  }
  return found
}

function hasDatabaseWithJournal(files: ReadonlySet<string>): boolean {
  return files.values().some((path) => files.has(`${path}-wal`) || files.has(`${path}-journal`))
}
