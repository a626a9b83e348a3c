// Edits a tree of UnixFS directories. Changes are collected in memory, in the directories on their paths, and `finish`
// writes each of those directories once. Other directories are read only to measure the depth of one that is put or
// moved further down. The original blocks stay as they are.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../../base/errors.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { FilesError } from '../errors.ts'
import { contentOf, linksIn } from '../read/list.ts'
import { linkNamed } from '../read/resolve.ts'
import { changeDirectoryLinks, putDirectory } from '../unixfs/change-directory.ts'
import type { ChangeHamtDeps } from '../unixfs/change-hamt.ts'
import { hasExactNames, type PackedLink, packed } from '../unixfs/dag-pb.ts'
import { decodedAs } from '../unixfs/links.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { attributeBytesOf, partOf, unixfsOf } from '../unixfs/unixfs.ts'

/** The names from the root to an entry; never empty. */
export type Path = readonly string[]

/** A file, symbolic link or directory whose blocks exist. */
export interface StoredEntry {
  cid: CID
  tsize: number
  /** Undefined if its block has to be read to know. */
  isDirectory?: boolean
}

interface TreeEditDeps extends ChangeHamtDeps {
  /** The profile with which an existing directory is written again. By default it is `profile`, as for a new one. */
  profileOf?: (directory: CID) => Profile
}

/** A directory on a changed path. */
interface OpenDirectory {
  /** Undefined for a new directory. */
  original: { block: Block; tsize: number } | undefined
  /** The entries that differ from the original's, or may; undefined marks a deleted one. */
  changes: Map<string, Entry | undefined>
}

type Entry = StoredEntry | OpenDirectory

/** A directory whose form changes is built again from all its links, which must fit into memory. */
const rebuiltEntriesMax = 500_000

/** Each level of directories adds at least this to a `tsize`, for the hash in its link. */
const levelBytesMin = 20

/** Every method throws DAG_INVALID, TOO_DEEP and what the reader throws. After an error, the edit must be discarded. */
export class TreeEdit {
  readonly #deps: TreeEditDeps
  /** Reads the blocks that are written again with their other links. */
  readonly #rewriting: ChangeHamtDeps
  readonly #root: OpenDirectory
  /** By CID, a number of levels that a stored entry is known not to exceed. */
  readonly #levelsAtMost = new Map<string, number>()

  /** Throws NOT_DIRECTORY. */
  constructor(deps: TreeEditDeps, root: Block) {
    if (!isDirectoryBlock(root)) throw new FilesError('NOT_DIRECTORY', `${root.cid} is not a directory`)

    this.#deps = deps
    this.#rewriting = { ...deps, reader: { get: async (cid) => requireExactNames(await deps.reader.get(cid)) } }
    this.#root = { original: { block: root, tsize: entryOf(root).tsize }, changes: new Map() }
  }

  /**
   * Creates missing parents. A file replaces a file, and a directory replaces a directory. Anything else is more likely
   * a wrong path, and throws TARGET_EXISTS.
   */
  async set(path: Path, entry: StoredEntry & { isDirectory: boolean }): Promise<void> {
    const { parent, name, existing } = await this.#locate(path, { createsParents: true })

    if (existing && (await this.#isDirectory(existing)) !== entry.isDirectory) {
      const [is, other] = entry.isDirectory ? ['file', 'directory'] : ['directory', 'file']
      throw new FilesError('TARGET_EXISTS', `${quoted(path)} is a ${is}; delete it first to put a ${other} there`)
    }

    await this.#requireDepth(entry, limits.pathDepthMax - path.length)
    parent.changes.set(name, entry)
  }

  /** For an entry that has the same entries below it as the present one, and so needs no checks. */
  async replace(path: Path, entry: StoredEntry): Promise<void> {
    const { parent, name } = await this.#locate(path, { createsParents: false })
    parent.changes.set(name, entry)
  }

  /** Creates missing parents, and leaves an existing directory as it is. Throws TARGET_EXISTS for a file. */
  async makeDirectory(path: Path): Promise<void> {
    const { parent, name, existing } = await this.#locate(path, { createsParents: true })

    if (!existing) parent.changes.set(name, newDirectory())
    else if (!(await this.#isDirectory(existing)))
      throw new FilesError('TARGET_EXISTS', `${quoted(path)} is a file; delete it first to make a directory there`)
  }

  /** Creates missing parents. Throws PATH_NOT_FOUND, TARGET_EXISTS, and NAME_INVALID for a move into itself. */
  async move(from: Path, to: Path): Promise<void> {
    const entry = await this.#take(from)

    const isIntoItself = from.every((name, depth) => name === to[depth])
    if (isIntoItself) throw new FilesError('NAME_INVALID', `${quoted(from)} cannot be moved onto or into itself`)

    const { parent, name, existing } = await this.#locate(to, { createsParents: true })
    if (existing)
      throw new FilesError('TARGET_EXISTS', `${quoted(to)} exists; delete it first, or give the entry's whole new path`)

    if (to.length > from.length) await this.#requireDepth(entry, limits.pathDepthMax - to.length)
    parent.changes.set(name, entry)
  }

  /** Deletes a file, or a directory with its content. Throws PATH_NOT_FOUND. */
  async delete(path: Path): Promise<void> {
    await this.#take(path)
  }

  /** It does not read the entry itself. Throws NOT_DIRECTORY. */
  async has(path: Path): Promise<boolean> {
    try {
      return (await this.#locate(path, { createsParents: false })).existing !== undefined
    } catch (error) {
      if (codeOf(error) === 'PATH_NOT_FOUND') return false
      throw error
    }
  }

  /** Writes the changed directories, and returns the new root. The caller flushes the writer. */
  async finish(): Promise<CID> {
    return (await this.#write(this.#root)).cid
  }

  /** Throws TOO_DEEP unless the directories below an entry end within `levels`, as they must for `add` and `get`. */
  async #requireDepth(entry: Entry, levels: number): Promise<void> {
    const isStored = !('changes' in entry)
    if (isStored) {
      const isTooSmall = entry.tsize > 0 && entry.tsize < levels * levelBytesMin
      if (isTooSmall || (this.#levelsAtMost.get(`${entry.cid}`) ?? Number.POSITIVE_INFINITY) <= levels) return
    }

    const directory = await this.#open(entry)
    if (!directory) return
    if (levels < 0)
      throw new FilesError('TOO_DEEP', `the result would be more than ${limits.pathDepthMax} directories deep`)

    const { original, changes } = directory
    for await (const link of original ? linksIn(this.#deps.reader, original.block) : []) {
      if (!changes.has(link.name)) await this.#requireDepth(link, levels - 1)
    }
    for (const child of changes.values()) if (child) await this.#requireDepth(child, levels - 1)

    if (isStored) this.#levelsAtMost.set(`${entry.cid}`, levels)
  }

  async #take(path: Path): Promise<Entry> {
    const { parent, name, existing } = await this.#locate(path, { createsParents: false })
    if (!existing) throw notFound(path)

    parent.changes.set(name, undefined)
    return existing
  }

  /** Opens the directories that lead to a path. Throws PATH_NOT_FOUND and NOT_DIRECTORY. */
  async #locate(path: Path, { createsParents }: { createsParents: boolean }) {
    let parent = this.#root

    for (const [depth, name] of path.slice(0, -1).entries()) {
      const entry = await this.#entryIn(parent, name)
      if (!entry && !createsParents) throw notFound(path)

      const directory = entry ? await this.#open(entry) : newDirectory()
      if (!directory)
        throw new FilesError(
          'NOT_DIRECTORY',
          `${quoted(path)} leads through ${quoted(path.slice(0, depth + 1))}, which is not a directory`,
        )

      parent.changes.set(name, directory)
      parent = directory
    }

    const name = path.at(-1)!
    return { parent, name, existing: await this.#entryIn(parent, name) }
  }

  async #entryIn({ original, changes }: OpenDirectory, name: string): Promise<Entry | undefined> {
    if (changes.has(name) || !original) return changes.get(name)
    return await linkNamed(this.#deps.reader, original.block, name)
  }

  /** Undefined if the entry is not a directory. */
  async #open(entry: Entry): Promise<OpenDirectory | undefined> {
    if ('changes' in entry) return entry
    if (entry.isDirectory === false || entry.cid.code !== codecs.dagPb) return undefined

    const block = await this.#deps.reader.get(entry.cid)
    return isDirectoryBlock(block) ? { original: { block, tsize: entry.tsize }, changes: new Map() } : undefined
  }

  async #isDirectory(entry: Entry): Promise<boolean> {
    return (await this.#open(entry)) !== undefined
  }

  async #write(entry: Entry): Promise<StoredEntry> {
    if (!('changes' in entry)) return entry

    const { original, changes } = entry
    if (original && changes.size === 0) return { cid: original.block.cid, tsize: original.tsize }

    const links = new Map<string, PackedLink | undefined>()
    for (const [name, child] of changes) {
      const stored = child && (await this.#write(child))
      links.set(name, stored && packed({ name, cid: stored.cid, tsize: stored.tsize }))
    }

    const profile = (original && this.#deps.profileOf?.(original.block.cid)) ?? this.#deps.profile
    const deps = { ...this.#rewriting, profile }
    const changed = original && (await changeDirectoryLinks(deps, original.block.cid, links))
    return changed ?? (await this.#rebuild(deps, original?.block, links))
  }

  /** Builds a new directory, or one that may no longer be sharded, from all its links. */
  async #rebuild(
    deps: ChangeHamtDeps,
    original: Block | undefined,
    changes: Map<string, PackedLink | undefined>,
  ): Promise<StoredEntry> {
    const links = [...changes.values()].filter((link) => link !== undefined)
    if (!original) return await putDirectory(deps, links)

    const names = new Set(changes.keys())
    let count = 0
    for await (const link of linksIn(deps.reader, original)) {
      count++
      if (count > rebuiltEntriesMax)
        throw new FilesError('DAG_TOO_LARGE', `${original.cid} has an unusual fan-out, and too many entries to convert`)

      if (!names.has(link.name)) links.push(packed(link))
      names.add(link.name)
    }

    return await putDirectory(deps, links, attributeBytesOf(original))
  }
}

/** The entry that links to a block. Throws NOT_FILE unless it is a file, a symbolic link or a directory. */
export function entryOf(block: Block): Required<StoredEntry> {
  const node = unixfsOf(block)
  if (node.type === 'node') throw new FilesError('NOT_FILE', `${block.cid} is neither a file nor a directory`)

  const { cid, tsize } = partOf(block, 0, 'links' in node ? node.links : [])
  return { cid, tsize, isDirectory: contentOf(node).type === 'directory' }
}

/** Throws NAME_INVALID for a directory that would change if it were decoded and encoded again. */
export function requireExactNames(block: Block): Block {
  if (block.cid.code !== codecs.dagPb || decodedAs(block, hasExactNames)) return block

  throw new FilesError('NAME_INVALID', `${block.cid} has a name that is not UTF-8, which an edit would change`)
}

function isDirectoryBlock(block: Block): boolean {
  return contentOf(unixfsOf(block)).type === 'directory'
}

function newDirectory(): OpenDirectory {
  return { original: undefined, changes: new Map() }
}

function notFound(path: Path): FilesError {
  return new FilesError('PATH_NOT_FOUND', `there is no ${quoted(path)} in the directory`)
}

function quoted(path: Path): string {
  const text = path.join('/')
  return `'${text.length > 200 ? `…${text.slice(-200)}` : text}'`
}
