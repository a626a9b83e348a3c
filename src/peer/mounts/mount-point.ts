// Manages the directory underneath a mount, which programs see while nothing is mounted. It is made read-only where
// possible. Files that are saved there anyway are never deleted or replaced: they are moved to the directory in which
// the mount keeps files that only this machine has.
import { constants, type Dirent } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { describe, syncPath } from '../../content/files/system/disk.ts'
import { filesInUse } from '../../content/files/system/many-files.ts'
import { conflictName } from '../../folders/map/conflict-names.ts'
import { refused } from './places.ts'

/**
 * Calls `mount` while the mount point is writable, as `fusermount3` requires, and then makes the underlying directory
 * read-only. The directory is opened first because the mount hides it. The first call saves the directory's original
 * permissions with `remember`; later calls pass them in as `mode`.
 */
export async function whileUnsealed(
  { path, mode }: { path: string; mode?: number | undefined },
  { mount, remember }: { mount(): Promise<void>; remember(mode: number): Promise<void> },
): Promise<void> {
  await using directory = await fs.open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW)
  const originalMode = mode ?? (await directory.stat()).mode & 0o7777
  // The directory may belong to another user, or be on a disk without modes.
  const setMode = (to: number): Promise<void> => directory.chmod(to).catch(() => {})

  // The directory is made read-only only once its original mode is remembered, so that it can be restored.
  let isModeRemembered = mode !== undefined
  if (isModeRemembered) await setMode(originalMode)
  try {
    await mount()
    if (!isModeRemembered) await remember(originalMode)
    isModeRemembered = true
  } finally {
    const writeBits = 0o222
    if (isModeRemembered) await setMode(originalMode & ~writeBits)
  }
}

/** `ifUnreadable` is the answer for a directory that may exist, but cannot be read. */
export async function hasEntries(path: string, { ifUnreadable = false } = {}): Promise<boolean> {
  try {
    await using directory = await fs.opendir(path)
    return Boolean(await directory.read())
  } catch (error) {
    return ifUnreadable && !isAbsent(error)
  }
}

function isAbsent(error: unknown): boolean {
  return codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR'
}

/** The files and links below a directory, relative to it. A directory that cannot be read stands for its files. */
export async function* filesBelow(directory: string, above = ''): AsyncGenerator<string> {
  let entries: Dirent[] = []
  try {
    entries = await fs.readdir(directory, { withFileTypes: true })
  } catch (error) {
    if (!isAbsent(error)) yield above || './'
  }

  for (const entry of entries) {
    if (entry.isDirectory()) yield* filesBelow(join(directory, entry.name), `${above}${entry.name}/`)
    else yield above + entry.name
  }
}

/** How to place the moved files. `machine` and `atMs` go into the name of a conflict copy. */
export interface Placement {
  machine: string
  atMs: number
  /** True if the folder has a file or symbolic link at this path, which a directory of that name would hide. */
  hasFile(path: string): Promise<boolean>
}

/** Moves all entries of `from` into `to`. Throws MOUNT_REFUSED while a program is writing there, and any I/O error. */
export async function moveSavedFiles(from: string, to: string, placement: Placement): Promise<void> {
  const device = (await fs.lstat(from)).dev
  const paths = await Array.fromAsync(filesBelow(from))
  const [openFile] = await filesInUse(paths.map((path) => join(from, path)))
  if (openFile) throw refused(`a program is writing '${openFile}', which was saved while the folder was not mounted`)

  await moveEntries(from, to, { from, to, device, placement })
}

/** One call of `moveSavedFiles`. */
interface Intake {
  from: string
  to: string
  /** The device of `from`. */
  device: number
  placement: Placement
}

async function moveEntries(source: string, target: string, intake: Intake): Promise<void> {
  if (!(await describe(target))) await fs.mkdir(target, { mode: source === intake.from ? 0o700 : 0o755 })
  await syncPath(dirname(target))

  for (const nameBytes of await fs.readdir(source, 'buffer')) {
    // Only valid UTF-8 survives decoding and encoding unchanged.
    const isUtf8 = nameBytes.equals(Buffer.from(`${nameBytes}`))
    const name = isUtf8 ? `${nameBytes}` : await renameToUtf8(source, nameBytes)
    const entry = join(source, name)
    const stats = await fs.lstat(entry)
    const isDirectory = stats.isDirectory()
    if (isDirectory && stats.dev !== intake.device) throw refused(`another disk is mounted at '${entry}'`)

    const destination = await freePlace(target, { name, isDirectory }, intake)
    if (isDirectory) {
      await moveEntries(entry, destination, intake)
      await fs.rmdir(entry)
    } else {
      await fs.rename(entry, destination).catch((error: unknown) => {
        if (codeOf(error) !== 'EXDEV') throw error
        return moveAcross(entry, destination, `${intake.to}.new`)
      })
    }
  }

  await syncPath(target)
}

/** The entry's path in `target`, under the name of a conflict copy if its own is taken. Two directories are merged. */
async function freePlace(
  target: string,
  { name, isDirectory }: { name: string; isDirectory: boolean },
  { to, placement }: Intake,
): Promise<string> {
  const fits = async (destination: string): Promise<boolean> => {
    if (isDirectory && (await placement.hasFile(relative(to, destination)))) return false

    const other = await describe(destination)
    return !other || (other.isDirectory() && isDirectory)
  }

  let destination = join(target, name)
  for (let count = 0; !(await fits(destination)); count++) {
    const number = count > 0 ? `${count}` : undefined
    destination = join(target, conflictName(name, placement.machine, placement.atMs, number))
  }

  return destination
}

/** Renames an entry whose name is not UTF-8, which folders require. Assumes Latin-1, the most common alternative. */
async function renameToUtf8(directory: string, nameBytes: Buffer): Promise<string> {
  let name = nameBytes.toString('latin1')
  while (await describe(join(directory, name))) name = `_${name}`

  await fs.rename(Buffer.concat([Buffer.from(`${directory}/`), nameBytes]), join(directory, name))
  return name
}

/** Moves a file to another file system, by way of a temporary copy at `draft`. */
async function moveAcross(from: string, to: string, draft: string): Promise<void> {
  const before = await fs.lstat(from)

  try {
    await fs.rm(draft, { force: true })
    await fs.cp(from, draft, { preserveTimestamps: true, verbatimSymlinks: true })
    if (before.isFile()) await syncPath(draft)
    if ((await fs.lstat(from)).ctimeMs !== before.ctimeMs) throw refused(`'${from}' is still being written`)
    await fs.rename(draft, to)
  } finally {
    await fs.rm(draft, { force: true })
  }

  await syncPath(dirname(to))
  await fs.rm(from)
}
