// The files of a mount that stay on this machine, as ordinary files in a directory of the home: ignored ones, fragments, and those
// that were saved in the bare mount point. Nothing but a change through the mount removes one. A file is never changed in place,
// because open files and staged changes read it through a second name.
import { existsSync, lstatSync, readdirSync, readlinkSync } from 'node:fs'
import { chmod, link, lutimes, mkdir, open, realpath, rename, rm, rmdir, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import type { ContentReader } from './content-reader.ts'
import { isStaged } from './extents.ts'
import type { Content } from './inode.ts'
import { mountLimits } from './limits.ts'
import { localName, parentOf } from './paths.ts'
import type { Attributes, Entry } from './protocol.ts'
import { readLimits } from './read-limits.ts'
import { type Staging, syncPath } from './staging.ts'

export class LocalFiles {
  readonly #deps: { staging: Staging; contents: ContentReader }
  readonly #directory: string
  /** Directories whose names have changed since they were synced. */
  readonly #unsynced = new Set<string>()
  #drafts = 0
  /** False saves a system call for each lookup in most mounts. */
  mayExist: boolean

  constructor(deps: { staging: Staging; contents: ContentReader }) {
    this.#deps = deps
    this.#directory = join(deps.staging.directory, localName)
    this.mayExist = existsSync(this.#directory)
  }

  placeOf(path: string): string {
    return join(this.#directory, path)
  }

  entryAt(path: string): Entry | undefined {
    const stats =
      this.mayExist && path !== ''
        ? unlessAbsent(() => lstatSync(this.placeOf(path), { throwIfNoEntry: false }))
        : undefined
    if (!stats) return undefined
    const mtimeMs = Math.round(stats.mtimeMs)
    const common = { mode: stats.mode & 0o777, mtimeMs, changedMs: mtimeMs, tag: '' }
    if (stats.isDirectory()) return { ...common, type: 'folder', isImplied: true }
    if (stats.isFile()) return { ...common, type: 'file', local: { sizeBytes: stats.size } }
    if (!stats.isSymbolicLink()) return undefined
    return { ...common, type: 'link', local: { sizeBytes: stats.size, target: readlinkSync(this.placeOf(path)) } }
  }

  namesIn(path: string): string[] {
    return (this.mayExist && unlessAbsent(() => readdirSync(this.placeOf(path)))) || []
  }

  /** Durable after `sync`. Its owner can always read it. */
  async write(path: string, { type, mode, mtimeMs }: Attributes, content: Content): Promise<void> {
    const place = this.placeOf(path)
    this.mayExist = true
    await this.#makeDirectory(type === 'folder' ? path : parentOf(path))
    if (type === 'folder') return await chmod(place, mode | 0o700)
    const draft = join(this.#deps.staging.directory, `draft-${++this.#drafts}`)
    try {
      await rm(draft, { force: true })
      if (type === 'link') await symlink(await this.#deps.contents.target(content), draft)
      else await this.#fill(draft, content).then(() => chmod(draft, mode | 0o400))
      await lutimes(draft, new Date(mtimeMs), new Date(mtimeMs))
      if (type === 'file') await syncPath(draft)
      if (this.entryAt(path)?.type === 'folder') await rm(place, { recursive: true })
      await rename(draft, place)
      this.#unsynced.add(dirname(place))
    } finally {
      await rm(draft, { force: true })
    }
  }

  /** A directory goes only if it is empty. So do those above it, unless `stays` says that they are local themselves. */
  async remove(path: string, stays: (directory: string) => boolean): Promise<void> {
    const isFolder = this.entryAt(path)?.type === 'folder'
    if (!isFolder) await rm(this.placeOf(path), { force: true })
    let at = isFolder ? path : parentOf(path)
    while (
      (at === path || at === '' || !stays(at)) &&
      (await rmdir(this.placeOf(at)).then(
        () => true,
        () => false,
      ))
    ) {
      if (at === '') break
      at = parentOf(at)
    }
    this.mayExist = existsSync(this.#directory)
    this.#unsynced.add(this.mayExist ? this.placeOf(at) : dirname(this.#directory))
  }

  async sync(): Promise<void> {
    const directories = [...this.#unsynced].filter((directory) => existsSync(directory))
    await eachOf(directories, mountLimits.localWritesAtOnce, syncPath)
    this.#unsynced.clear()
  }

  async #makeDirectory(path: string): Promise<void> {
    const [place, type] = [this.placeOf(path), this.entryAt(path)?.type]
    if (type === 'folder') return
    if (path !== '') await this.#makeDirectory(parentOf(path))
    // The mount shows a directory here, so the file has been replaced.
    if (type && this.entryAt(path)?.type !== 'folder') await rm(place).catch(() => {})
    await mkdir(place, { mode: path === '' ? 0o700 : 0o755 }).then(
      () => this.#unsynced.add(dirname(place)),
      (error: unknown) => (codeOf(error) === 'EEXIST' ? undefined : Promise.reject(error)),
    )
  }

  async #fill(draft: string, content: Content): Promise<void> {
    const { staging, contents } = this.#deps
    const { extents, sizeBytes } = content
    const [start, end, source = ''] = extents[0] ?? []
    const whole =
      isStaged(source) && start === 0 && end === sizeBytes && (await realpath(join(staging.directory, source)))
    if (
      whole &&
      lstatSync(whole).size === sizeBytes &&
      (await link(whole, draft).then(
        () => true,
        () => false,
      ))
    )
      return
    if (staging.space(staging.directory).freeBytes < sizeBytes / 2)
      throw new Error("the disk of the peer's home has no room for it")
    await using file = await open(draft, 'wx', 0o600)
    for (const [from, to] of extents)
      for (let at = from; at < to; at += readLimits.chunkBytes) {
        const bytes = await contents.bytes(content, at, Math.min(readLimits.chunkBytes, to - at))
        for (let done = 0; done < bytes.length; )
          done += (await file.write(bytes, done, bytes.length - done, at + done)).bytesWritten
      }
    await file.truncate(sizeBytes)
  }
}

function unlessAbsent<T>(look: () => T): T | undefined {
  try {
    return look()
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes(codeOf(error) ?? '')) throw error
    return undefined
  }
}
