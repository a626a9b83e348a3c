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
  const own = mode ?? (await directory.stat()).mode & 0o7777
  // The directory may belong to another user, or be on a disk without modes.
  const setMode = (to: number): Promise<void> => directory.chmod(to).catch(() => {})

  if (mode !== undefined) await setMode(own)
  try {
    await mount()
    if (mode === undefined) await remember(own)
    mode = own
  } finally {
    if (mode !== undefined) await setMode(own & ~0o222)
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

interface Arrival {
  machine: string
  atMs: number
  /** True if the folder has a file or symbolic link at this path, which a directory of that name would hide. */
  hasFile(path: string): Promise<boolean>
}

/** Moves all entries of `from` into `to`. Throws MOUNT_REFUSED while a program is writing there, and any I/O error. */
export async function takeIn(from: string, to: string, copy: Arrival): Promise<void> {
  const device = (await fs.lstat(from)).dev
  const paths = await Array.fromAsync(filesBelow(from))
  const [open] = await filesInUse(paths.map((path) => join(from, path)))
  if (open) throw refused(`a program is writing '${open}', which was saved while the folder was not mounted`)

  await moveEntries(from, to, { from, to, device, arrival: copy })
}

/** One call of `takeIn`. */
interface Intake {
  from: string
  to: string
  /** The device of `from`. */
  device: number
  arrival: Arrival
}

async function moveEntries(source: string, target: string, intake: Intake): Promise<void> {
  if (!(await describe(target))) await fs.mkdir(target, { mode: source === intake.from ? 0o700 : 0o755 })
  await syncPath(dirname(target))

  for (const bytes of await fs.readdir(source, 'buffer')) {
    const isUtf8 = bytes.equals(Buffer.from(`${bytes}`))
    const name = isUtf8 ? `${bytes}` : await renameToUtf8(source, bytes)
    const entry = join(source, name)
    const stats = await fs.lstat(entry)
    const isDirectory = stats.isDirectory()
    if (isDirectory && stats.dev !== intake.device) throw refused(`another disk is mounted at '${entry}'`)

    const place = await freePlace(target, { name, isDirectory }, intake)
    if (isDirectory) {
      await moveEntries(entry, place, intake)
      await fs.rmdir(entry)
    } else {
      await fs.rename(entry, place).catch((error: unknown) => {
        if (codeOf(error) !== 'EXDEV') throw error
        return moveAcross(entry, place, `${intake.to}.new`)
      })
    }
  }

  await syncPath(target)
}

/** The entry's path in `target`, under the name of a conflict copy if its own is taken. Two directories are merged. */
async function freePlace(
  target: string,
  { name, isDirectory }: { name: string; isDirectory: boolean },
  { to, arrival }: Intake,
): Promise<string> {
  const fits = async (place: string): Promise<boolean> => {
    if (isDirectory && (await arrival.hasFile(relative(to, place)))) return false

    const other = await describe(place)
    return !other || (other.isDirectory() && isDirectory)
  }

  let place = join(target, name)
  for (let count = 0; !(await fits(place)); count++) {
    const number = count > 0 ? `${count}` : undefined
    place = join(target, conflictName(name, arrival.machine, arrival.atMs, number))
  }

  return place
}

/** Renames an entry whose name is not UTF-8, which folders require. Assumes Latin-1, the most common alternative. */
async function renameToUtf8(directory: string, bytes: Buffer): Promise<string> {
  let name = bytes.toString('latin1')
  while (await describe(join(directory, name))) name = `_${name}`

  await fs.rename(Buffer.concat([Buffer.from(`${directory}/`), bytes]), join(directory, name))
  return name
}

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
