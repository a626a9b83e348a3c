// The operations of a mount that take paths. One that changes paths first acquires its paths with `Overlay.hold` and
// then changes them synchronously, so that no commit contains half an operation. The kernel checks permissions.
//
// A `Place` is a path with its current inode, if any. `committer.add` queues changed places for sharing, and
// `files.unnamed` has the files that were deleted while open.

import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import { isDiscarded } from '../../folders/map/discarded-paths.ts'
import { errno } from './errno.ts'
import { contentOf, type Inode, isBeingWritten, newInode, type Place, setInode, touch } from './inode.ts'
import { mountLimits } from './limits.ts'
import type { OpenFiles, OpenFilesDeps } from './open-files.ts'
import { nameOf, parentOf, requireDepth, requireNewPath, requireShortName, requireUnicode } from './paths.ts'
import type { Attributes } from './protocol.ts'
import type { Rules } from './rules.ts'

export interface OpenFlags {
  isWriter: boolean
  truncates?: boolean
  isExclusive?: boolean
}

/** libfuse renames an open file to such a name instead of deleting it. */
const hiddenName = /^\.fuse_hidden[0-9a-f]{16}$/
/**
 * Hard links to git objects are refused, so that `git clone` falls back to copying. A link made in a mount has a
 * different inode number from its source, which would make git abort.
 */
const gitObject = /(^|\/)objects\/([0-9a-f]{2}|pack|info)\//

export class PathOperations {
  readonly #deps: OpenFilesDeps
  readonly #files: OpenFiles
  readonly #rules: Rules
  /** The sizes of files that the kernel may have cached. */
  readonly #reportedSizes = new Lru<string, number>(mountLimits.pathsRemembered)

  constructor(deps: OpenFilesDeps, files: OpenFiles, rules: Rules) {
    this.#deps = deps
    this.#files = files
    this.#rules = rules
  }

  async stat(path: string): Promise<Inode | undefined> {
    const inode = this.#files.unnamed.get(nameOf(path)) ?? (await this.#deps.overlay.find(path))
    if (!inode && nameOf(path).length > limits.nameUnitsMax) throw errno('ENAMETOOLONG')
    if (inode?.type === 'file') this.#reportedSizes.set(path, inode.content.sizeBytes)
    return inode
  }

  async readLink(path: string): Promise<string> {
    const { type, content } = existing(await this.stat(path))
    if (type !== 'link') throw errno('EINVAL')
    return await this.#deps.contents.target(content)
  }

  /** Holds the inode at a path while `work` runs, which may modify it. */
  async use<T>(path: string, work: (inode: Inode) => T): Promise<T> {
    using holds = new DisposableStack()
    const inode = this.#files.unnamed.get(nameOf(path)) ?? (await this.#deps.overlay.hold(path, holds)).inode
    return work(existing(inode))
  }

  async open(path: string, flags: OpenFlags): Promise<number> {
    if (flags.truncates) await this.#files.requireRoom()

    // The kernel may have cached a deleted name. On ESTALE it repeats the lookup, and creates the file if requested.
    if (!this.#files.unnamed.has(nameOf(path)) && !(await this.#deps.overlay.find(path))) throw errno('ESTALE')

    return await this.use(path, (inode) => {
      // With a stale size, the kernel would cut reads short and append in the middle. ESTALE makes it refresh the size.
      const isStale = (this.#reportedSizes.get(path) ?? inode.content.sizeBytes) !== inode.content.sizeBytes
      const canRefresh = !inode.isTouched && inode.handles === 0
      if (isStale && canRefresh) {
        this.#reportedSizes.delete(path)
        throw errno('ESTALE')
      }

      return this.#open(inode, flags)
    })
  }

  release(handle: number): void {
    const { place, content } = this.#files.inodeOf(handle)
    if (place) this.#reportedSizes.set(place.path, content.sizeBytes)
    this.#files.release(handle)
  }

  async create(path: string, mode: number, flags: OpenFlags): Promise<number> {
    await this.#files.requireRoom()

    using holds = new DisposableStack()
    const { place, parent } = await this.#holdNew(path, holds)
    if (place.inode && flags.isExclusive) throw errno('EEXIST')
    if (place.inode) return this.#open(place.inode, flags)

    const inode = this.#make({ place, parent }, { type: 'file', mode })
    // A file that is being written has no complete content yet, and is shared when it is closed.
    if (flags.isWriter) Object.assign(inode, { saved: undefined, closed: undefined })
    else this.#deps.committer.add([place])
    return this.#files.open(inode, flags.isWriter)
  }

  /** Makes a directory, a symbolic link or an empty file. */
  async make(path: string, attributes: Omit<Attributes, 'mtimeMs'> & { target?: string }): Promise<void> {
    const { target } = attributes
    requireUnicode(target ?? '')

    using holds = new DisposableStack()
    const held = await this.#holdNew(path, holds)
    if (held.place.inode) throw errno('EEXIST')

    const { content } = this.#make(held, attributes)
    if (target) Object.assign(content, { target, sizeBytes: Buffer.byteLength(target) })
    this.#deps.committer.add([held.place])
  }

  /** A folder has no hard links, so the second name gets a copy, as on the other machines of a shared directory. */
  async link(from: string, to: string): Promise<void> {
    using holds = new DisposableStack()
    const source = this.#files.unnamed.get(nameOf(from)) ?? (await this.#deps.overlay.hold(from, holds)).inode
    const { place, parent } = await this.#holdNew(to, holds)

    const inode = existing(source)
    if (place.inode) throw errno('EEXIST')
    if (inode.type === 'folder' || inode.failed || gitObject.test(to)) throw errno('EPERM')

    setInode(place, newInode(inode, this.#files.copyOf(inode)))
    touch(parent.inode!, this.#deps.clock.nowMs(), { isModified: true })
    this.#deps.committer.add([place])
  }

  async remove(path: string, { isDirectory = false } = {}): Promise<void> {
    using holds = new DisposableStack()
    const { place, parent } = await this.#hold(path, holds)
    await this.#requireRemovable(place, isDirectory)

    setInode(place, undefined)
    place.wasVacated = true
    this.#deps.committer.add([place, ...this.#noteRemovalFrom(parent)])
  }

  async rename(from: string, to: string, { replaces = true } = {}): Promise<void> {
    using holds = new DisposableStack()
    const source = await this.#hold(from, holds)
    const target = await this.#holdNew(to, holds)

    const inode = existing(source.place.inode)
    this.#files.requireWritable(inode)
    if (from === to) return

    // This is libfuse deleting an open file.
    if (inode.handles > 0 && hiddenName.test(nameOf(to))) {
      this.#files.unnamed.set(nameOf(to), inode)
      return await this.remove(from)
    }

    if (to.startsWith(`${from}/`)) throw errno('EINVAL')
    if (target.place.inode && !replaces) throw errno('EEXIST')
    if (target.place.inode) await this.#requireRemovable(target.place, inode.type === 'folder')

    const moves: [Place, Place][] =
      inode.type === 'folder' ? await this.#holdTrees(from, to, holds) : [[source.place, target.place]]
    for (const [oldPlace, newPlace] of moves) moveInode(oldPlace, newPlace)

    // A conflict copy that gets another name is an ordinary file.
    if (nameOf(from) !== nameOf(to)) inode.copyOfMs = undefined
    this.#reportedSizes.set(to, inode.content.sizeBytes)
    touch(inode, this.#deps.clock.nowMs())
    touch(target.parent.inode!, inode.ctimeMs, { isModified: true })
    this.#deps.committer.add([...moves.flat(), ...this.#noteRemovalFrom(source.parent)])
  }

  setAttributes(inode: Inode, changes: Partial<Pick<Inode, 'mode' | 'atimeMs' | 'mtimeMs'>>): void {
    this.#files.requireWritable(inode)
    const { mode, mtimeMs, place } = inode
    Object.assign(inode, changes)
    touch(inode, this.#deps.clock.nowMs())

    const affectsFolder = inode.mode !== mode || (inode.type === 'file' && inode.mtimeMs !== mtimeMs)
    if (!affectsFolder || !place || place.path === '') return
    if (isBeingWritten(inode)) this.#deps.journal.append([place])
    else this.#deps.committer.add([place])
  }

  #open(inode: Inode, { isWriter, truncates }: OpenFlags): number {
    if (inode.type !== 'file') throw errno('ESTALE')

    if (truncates) this.#files.requireWritable(inode)
    const handle = this.#files.open(inode, isWriter)
    if (truncates) this.#files.truncate(inode, 0)
    return handle
  }

  #make({ place, parent }: Held, attributes: Omit<Attributes, 'mtimeMs'>): Inode {
    const mtimeMs = Math.floor(this.#deps.clock.nowMs())
    const inode = newInode({ ...attributes, mtimeMs }, contentOf(undefined))

    touch(inode, mtimeMs, { isModified: true })
    touch(parent.inode!, mtimeMs, { isModified: true })
    setInode(place, inode)
    return inode
  }

  /**
   * Updates the times of a directory that lost an entry. If it existed only through its contents (`isImplied`), returns
   * it to be committed, so that it does not vanish when empty.
   */
  #noteRemovalFrom(parent: Place): Place[] {
    const inode = parent.inode!
    touch(inode, this.#deps.clock.nowMs(), { isModified: true })
    return inode.isImplied ? [parent] : []
  }

  async #requireRemovable({ path, inode }: Place, isDirectory: boolean): Promise<void> {
    this.#files.requireWritable(existing(inode))
    if (isDirectory !== (inode!.type === 'folder')) throw errno(isDirectory ? 'ENOTDIR' : 'EISDIR')
    if (isDirectory && (await this.#deps.overlay.list(path)).size > 0) throw errno('ENOTEMPTY')
  }

  async #holdNew(path: string, holds: DisposableStack): Promise<Held> {
    requireNewPath(path)
    const held = await this.#hold(path, holds)
    // An existing overlong name from another machine may be overwritten. A new one is refused, because it could not be
    // stored as a local file, and cannot always be shared.
    if (!held.place.inode && held.place.before === null) requireShortName(path)
    return held
  }

  async #hold(path: string, holds: DisposableStack): Promise<Held> {
    const { overlay, committer } = this.#deps
    await committer.admit()

    const parent = await overlay.hold(parentOf(path), holds)
    const place = await overlay.hold(path, holds)

    if (existing(parent.inode).type !== 'folder') throw errno('ENOTDIR')
    this.#files.requireWritable(parent.inode!)
    return { place, parent }
  }

  /** Holds the old and the new place of a directory and of everything in it, and returns them in pairs. */
  async #holdTrees(from: string, to: string, holds: DisposableStack): Promise<[Place, Place][]> {
    const { overlay } = this.#deps
    const moves: [Place, Place][] = []

    for await (const path of overlay.walk(from)) {
      const newPath = to + path.slice(from.length)
      requireDepth(newPath)
      if (moves.length >= mountLimits.movedPathsMax) throw errno('EXDEV')
      moves.push([await overlay.hold(path, holds), await overlay.hold(newPath, holds)])
    }

    await this.#rules.keepIgnored(moves.filter(([{ path, inode }]) => inode && path !== from))
    return moves.filter(([{ inode }]) => inode)
  }
}

interface Held {
  place: Place
  parent: Place
}

function moveInode(from: Place, to: Place): void {
  const inode = from.inode!
  // The journal records only saved content, and must have the file under its new name.
  inode.saved ??= inode.content

  to.isPinned ||= from.isPinned
  from.wasVacated ||= !isDiscarded(from.path, to.path)
  setInode(from, undefined)
  setInode(to, inode)
}

function existing(inode: Inode | undefined): Inode {
  if (!inode) throw errno('ENOENT')
  return inode
}
