// The files of a mount that stay on this machine: ignored files, incomplete ones, and files saved in the mount point
// while it was unmounted. They are ordinary files in the peer's home directory, and only sharing or a change through
// the mount removes one. A file is never changed in place, because open files and staged changes read it through a hard
// link.
import { existsSync, lstatSync, mkdirSync, readdirSync, readlinkSync, renameSync, rmdirSync } from 'node:fs'
import { chmod, link, lutimes, mkdir, open, realpath, rename, rm, rmdir, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import type { ContentReader } from './content-reader.ts'
import { isStaged } from './extents.ts'
import type { Content } from './inode.ts'
import { mountLimits } from './limits.ts'
import { childOf, localName, parentOf } from './paths.ts'
import type { Attributes, Entry } from './protocol.ts'
import { readLimits } from './read-limits.ts'
import { type StagedFiles, syncPath } from './staging.ts'

export class LocalFiles {
  readonly #deps: { staging: StagedFiles; contents: ContentReader }
  readonly #directory: string
  /** Directories whose entries have changed since the last `sync`. */
  readonly #unsynced = new Set<string>()
  #draftCount = 0
  /** False if there are no local files, as in most mounts. That saves a system call for each lookup. */
  mayExist: boolean

  constructor(deps: { staging: StagedFiles; contents: ContentReader }) {
    this.#deps = deps
    this.#directory = join(deps.staging.directory, localName)
    this.mayExist = existsSync(this.#directory)
  }

  diskPathOf(path: string): string {
    return join(this.#directory, path)
  }

  entryAt(path: string): Entry | undefined {
    if (!this.mayExist || path === '') return undefined

    const stats = unlessAbsent(() => lstatSync(this.diskPathOf(path), { throwIfNoEntry: false }))
    if (!stats) return undefined

    const mtimeMs = Math.round(stats.mtimeMs)
    const common = { mode: stats.mode & 0o777, mtimeMs, changedMs: mtimeMs, tag: '' }

    if (stats.isDirectory()) return { ...common, type: 'folder', isImplied: true }
    if (stats.isFile()) return { ...common, type: 'file', local: { sizeBytes: stats.size } }
    if (!stats.isSymbolicLink()) return undefined
    return { ...common, type: 'link', local: { sizeBytes: stats.size, target: readlinkSync(this.diskPathOf(path)) } }
  }

  namesIn(path: string): string[] {
    if (!this.mayExist) return []
    return unlessAbsent(() => readdirSync(this.diskPathOf(path))) ?? []
  }

  /** The paths of the subdirectories. */
  directoriesIn(path: string): string[] {
    if (!this.mayExist) return []

    const entries = unlessAbsent(() => readdirSync(this.diskPathOf(path), { withFileTypes: true })) ?? []
    return entries.filter((entry) => entry.isDirectory()).map(({ name }) => childOf(path, name))
  }

  /**
   * Renames a local entry and removes the directories that become empty. Returns false if `to` exists or cannot be
   * created. Durable after `sync`.
   */
  move(from: string, to: string): boolean {
    const parents = [...withAncestors([parentOf(to)])]
    // No parent may be a file or a symbolic link. A link could lead outside the directory of local files.
    const isFileOrLink = (path: string): boolean => this.entryAt(path)?.local !== undefined
    if (this.entryAt(to) || parents.some(isFileOrLink)) return false

    const isMoved = unlessAbsent(() => {
      mkdirSync(dirname(this.diskPathOf(to)), { recursive: true, mode: 0o755 })
      renameSync(this.diskPathOf(from), this.diskPathOf(to))
      return true
    })

    const survivingParent = this.#removeEmptyParents(from)

    // The path '' is the directory of local files itself.
    const changedDirectories = ['', survivingParent, ...parents]
    for (const path of changedDirectories) this.#unsynced.add(this.diskPathOf(path))
    return isMoved === true
  }

  /** Returns the nearest parent that remains. */
  #removeEmptyParents(path: string): string {
    let parent = parentOf(path)
    while (parent !== '' && this.namesIn(parent).length === 0) {
      rmdirSync(this.diskPathOf(parent))
      parent = parentOf(parent)
    }
    return parent
  }

  /** Writes a local entry, always with read permission for its owner. Durable after `sync`. */
  async write(path: string, { type, mode, mtimeMs }: Attributes, content: Content): Promise<void> {
    const place = this.diskPathOf(path)
    this.mayExist = true
    await this.#makeDirectory(type === 'folder' ? path : parentOf(path))
    if (type === 'folder') return await chmod(place, mode | 0o700)

    // Write a temporary file, and rename it into place.
    const draft = join(this.#deps.staging.directory, `draft-${++this.#draftCount}`)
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

  /** Removes a file or an empty directory, and then its empty parents until `shouldStay` returns true for one. */
  async remove(path: string, shouldStay: (directory: string) => boolean): Promise<void> {
    const isFolder = this.entryAt(path)?.type === 'folder'
    if (!isFolder) await rm(this.diskPathOf(path), { force: true })

    // The path '' is the directory of local files itself. `rmdir` fails for a directory that is not empty.
    const mayRemove = (directory: string): boolean => {
      if (directory === path || directory === '') return true
      return !shouldStay(directory)
    }
    let current = isFolder ? path : parentOf(path)
    while (mayRemove(current)) {
      const isRemoved = await succeeds(rmdir(this.diskPathOf(current)))
      if (!isRemoved || current === '') break
      current = parentOf(current)
    }

    this.mayExist = existsSync(this.#directory)
    this.#unsynced.add(this.mayExist ? this.diskPathOf(current) : dirname(this.#directory))
  }

  async sync(): Promise<void> {
    const directories = [...this.#unsynced].filter((directory) => existsSync(directory))
    await eachOf(directories, mountLimits.localWritesAtOnce, syncPath)
    this.#unsynced.clear()
  }

  async #makeDirectory(path: string): Promise<void> {
    const place = this.diskPathOf(path)
    const typeBefore = this.entryAt(path)?.type
    if (typeBefore === 'folder') return

    if (path !== '') await this.#makeDirectory(parentOf(path))

    // The mount shows a directory here, so a local file at this path is obsolete. Look again, because a concurrent
    // write may have replaced it meanwhile.
    const hasObsoleteFile = typeBefore !== undefined && this.entryAt(path)?.type !== 'folder'
    // If it cannot be removed because it has just become a directory, that is fine. Otherwise the write fails later.
    if (hasObsoleteFile) await rm(place).catch(() => {})

    await mkdir(place, { mode: path === '' ? 0o700 : 0o755 }).then(
      () => this.#unsynced.add(dirname(place)),
      ignoreExisting,
    )
  }

  async #fill(draft: string, content: Content): Promise<void> {
    const { staging, contents } = this.#deps
    const { extents, sizeBytes } = content

    // `extents` lists the byte ranges of the content, each with its source. If the first range is the whole content and
    // its source is a staged file, link that file instead of copying it.
    const [start, end, source = ''] = extents[0] ?? []
    const coversWholeFile = start === 0 && end === sizeBytes
    if (coversWholeFile && isStaged(source)) {
      const stagedPath = await realpath(join(staging.directory, source))
      const isLinked = lstatSync(stagedPath).size === sizeBytes && (await succeeds(link(stagedPath, draft)))
      if (isLinked) return
    }

    // `freeBytes` is half of the space left, since a shared file is also copied into the store. A local file is not.
    const availableBytes = 2 * staging.space(staging.directory).freeBytes
    if (availableBytes < sizeBytes)
      throw new Error("the disk with potluck's home directory has too little space for the file")

    await using file = await open(draft, 'wx', 0o600)
    for (const [from, to] of extents) {
      for (let at = from; at < to; at += readLimits.chunkBytes) {
        const bytes = await contents.bytes(content, at, Math.min(readLimits.chunkBytes, to - at))
        let writtenBytes = 0
        while (writtenBytes < bytes.length) {
          const { bytesWritten } = await file.write(bytes, writtenBytes, bytes.length - writtenBytes, at + writtenBytes)
          writtenBytes += bytesWritten
        }
      }
    }
    await file.truncate(sizeBytes)
  }
}

function ignoreExisting(error: unknown): Promise<never> | undefined {
  return codeOf(error) === 'EEXIST' ? undefined : Promise.reject(error)
}

function succeeds(operation: Promise<void>): Promise<boolean> {
  return operation.then(
    () => true,
    () => false,
  )
}

function unlessAbsent<T>(look: () => T): T | undefined {
  try {
    return look()
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes(codeOf(error) ?? '')) throw error
    return undefined
  }
}
