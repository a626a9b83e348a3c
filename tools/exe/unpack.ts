// Writes the files embedded in the single executable to a private directory. Native modules can only be loaded from files.
import { randomUUID } from 'node:crypto'
import { lstatSync, mkdirSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/**
 * Unpacks into `name` below the first usable parent directory and returns that path. Missing or damaged files are replaced
 * atomically, so several processes may do this at once.
 */
export function unpack(files: Map<string, Uint8Array>, parents: string[], name: string): string {
  const failures: string[] = []
  for (const parent of parents) {
    try {
      makePrivateDirectory(parent)
      const directory = join(realpathSync(parent), name)
      for (const [path, bytes] of files) ensureFile(join(directory, path), bytes)
      return directory
    } catch (error) {
      failures.push(`${parent}: ${(error as Error).message}`)
    }
  }
  throw new Error(`cannot unpack the program; set XDG_CACHE_HOME to a writable directory\n  ${failures.join('\n  ')}`)
}

function makePrivateDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 })
  const stats = lstatSync(path)
  // Windows has no such owners or modes; its cache and temporary directories are per user.
  if (process.getuid && (!stats.isDirectory() || stats.uid !== process.getuid() || stats.mode & 0o022))
    throw new Error('another user could change this directory')
}

function ensureFile(path: string, bytes: Uint8Array): void {
  if (hasContent(path, bytes)) return
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  const temporary = `${path}.${randomUUID()}`
  try {
    writeFileSync(temporary, bytes)
    renameSync(temporary, path)
  } catch (error) {
    rmSync(temporary, { force: true })
    // Windows refuses to replace a file that another process has just unpacked and loaded.
    if (!hasContent(path, bytes)) throw error
  }
}

function hasContent(path: string, bytes: Uint8Array): boolean {
  try {
    return readFileSync(path).equals(bytes)
  } catch {
    return false
  }
}
