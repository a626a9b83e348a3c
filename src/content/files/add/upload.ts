// Converts an upload, a sequence of files, directories and symbolic links with paths, to DAGs with the CIDs that Kubo
// gives. Each top-level entry becomes one DAG; with `wrap`, all go into one directory. Nothing is read from this
// machine's disk. The caller flushes the writer.
//
// Files are converted as they arrive. Directories are collected in memory, and written when their top-level directory
// ends: at the next top-level entry, or at the end of the upload.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { inlineBytes } from '../../../core/block.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { FilesError } from '../errors.ts'
import { attributeBytes, type KeptAttributes } from '../unixfs/attributes.ts'
import { putDirectory } from '../unixfs/change-directory.ts'
import { type PackedLink, packed } from '../unixfs/dag-pb.ts'
import { byNameBytes } from '../unixfs/directory.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { type Part, partOf, symlinkBlock } from '../unixfs/unixfs.ts'
import { discardingWriter } from './add.ts'
import { AddRun } from './add-run.ts'
import { addUploadedFile } from './upload-file.ts'

export type UploadEntry = {
  /** The segments of the entry's path. If there are none, a file or symbolic link gets its CID as its name. */
  path: readonly string[]
  attributes: KeptAttributes
} & (
  | { type: 'file'; content: AsyncIterable<Uint8Array> }
  | { type: 'symlink'; target: Uint8Array }
  | { type: 'directory' }
)

type FileOrLink = Exclude<UploadEntry, { type: 'directory' }>

export interface UploadOptions extends Abortable, Reporting {
  profile: Profile
  wrap: boolean
  keepsEmptyDirectories: boolean
  /** The attributes of directories that paths imply, and that have no entry of their own. */
  attributes: KeptAttributes
  /** The limit on files, links and directories, including those that paths imply. */
  entriesMax: number
  onAdded(added: { path: string; cid: CID; tsize: number }): void
}

export interface UploadRoot {
  name: string
  cid: CID
  sizeBytes: number
  dagBytes: number
  blocks: number
}

interface Directory {
  attributes: KeptAttributes
  /** A subdirectory that is still being collected, or the link to a finished file or symbolic link. */
  entries: Map<string, Directory | PackedLink>
}

function isDirectory(entry: Directory | PackedLink): entry is Directory {
  return 'entries' in entry
}

/** Throws NAME_INVALID, DAG_TOO_LARGE, and what the entries and the writer throw. */
export async function addUpload(
  writer: BlockWriter,
  entries: AsyncIterable<UploadEntry>,
  options: UploadOptions,
): Promise<UploadRoot[]> {
  const upload = new Upload(writer, options)
  for await (const entry of entries) await upload.add(entry)
  await upload.finishRoot()
  return upload.roots
}

class Upload {
  readonly roots: UploadRoot[] = []
  readonly #writer: BlockWriter
  readonly #options: UploadOptions
  /** The top-level directory that is being collected. Its `run` writes its blocks and counts its sizes. */
  #openRoot: { name: string; directory: Directory; run: AddRun } | undefined
  #entryCount = 0

  constructor(writer: BlockWriter, options: UploadOptions) {
    const put: BlockWriter['put'] = async (block, putOptions) => {
      // An identity CID contains its block, so there is nothing to store.
      if (inlineBytes(block.cid)) return undefined
      return writer.put(block, putOptions)
    }
    // An upload only puts blocks, so the other methods of the writer can do nothing.
    this.#writer = { ...discardingWriter, put, lend: (sizeBytes) => writer.lend?.(sizeBytes) }
    this.#options = options
  }

  async add(entry: UploadEntry): Promise<void> {
    const { wrap, signal } = this.#options
    signal?.throwIfAborted()
    const { path, type } = entry
    if (type === 'directory' && path.length === 0) throw new FilesError('NAME_INVALID', 'a directory needs a name')

    // With `wrap` there is only one root, which has no name. Otherwise the first segment of a path names its root.
    const rootName = wrap ? '' : (path[0] ?? '')
    const isTopLevel = !wrap && path.length <= 1
    if (isTopLevel || this.#openRoot?.name !== rootName) await this.finishRoot()

    const pathInRoot = wrap ? path : path.slice(1)
    if (type === 'directory') this.#addDirectory(rootName, pathInRoot, entry.attributes)
    else if (isTopLevel) await this.#addAsRoot(rootName, entry)
    else await this.#addBelowRoot(rootName, pathInRoot, entry)
  }

  #addDirectory(rootName: string, pathInRoot: readonly string[], attributes: KeptAttributes): void {
    const isRootItself = pathInRoot.length === 0
    this.#ensureRoot(rootName, isRootItself ? attributes : undefined)
    this.#directoryAt(pathInRoot, attributes)
  }

  /** A top-level file or symbolic link is a root by itself. */
  async #addAsRoot(name: string, entry: FileOrLink): Promise<void> {
    const run = this.#newRun()
    const part = await this.#addFileOrLink(run, entry)
    this.#addRoot(name, part, run)
  }

  async #addBelowRoot(rootName: string, pathInRoot: readonly string[], entry: FileOrLink): Promise<void> {
    const { run } = this.#ensureRoot(rootName, undefined)
    const parent = this.#directoryAt(pathInRoot.slice(0, -1), undefined)
    const { cid, tsize } = await this.#addFileOrLink(run, entry)

    const name = pathInRoot.at(-1) ?? cid.toString()
    if (parent.entries.has(name)) throw duplicateNameError(name)
    parent.entries.set(name, packed({ name, cid, tsize }))
  }

  /** Opens a top-level directory, unless one is open already. */
  #ensureRoot(name: string, attributes: KeptAttributes | undefined): { run: AddRun } {
    this.#openRoot ??= { name, directory: this.#newDirectory(attributes), run: this.#newRun() }
    return this.#openRoot
  }

  /** Writes the open top-level directory, if there is one. */
  async finishRoot(): Promise<void> {
    if (!this.#openRoot) return
    const { name, directory, run } = this.#openRoot

    this.#openRoot = undefined
    const part = await this.#putDirectory(run, directory, name)
    this.#addRoot(name, part, run)
  }

  #addRoot(name: string, { cid }: Part, { sizeBytes, dagBytes, blocks }: AddRun): void {
    this.roots.push({ name, cid, sizeBytes, dagBytes, blocks })
  }

  #newRun(): AddRun {
    const { profile, signal, onProgress } = this.#options
    return new AddRun(this.#writer, { profile, signal, onProgress })
  }

  #newDirectory(attributes = this.#options.attributes): Directory {
    this.#countEntry()
    return { attributes, entries: new Map() }
  }

  #countEntry(): void {
    this.#entryCount++
    if (this.#entryCount > this.#options.entriesMax)
      throw new FilesError('DAG_TOO_LARGE', `one request can add at most ${this.#options.entriesMax} entries`)
  }

  /**
   * Finds or creates a directory below the open root. `attributes` apply to it if it is new, but not to its parents.
   */
  #directoryAt(path: readonly string[], attributes: KeptAttributes | undefined): Directory {
    let { directory } = this.#openRoot!
    for (const [depth, name] of path.entries()) {
      const isLast = depth === path.length - 1
      const next = directory.entries.get(name) ?? this.#newDirectory(isLast ? attributes : undefined)
      if (!isDirectory(next)) throw duplicateNameError(name)
      directory.entries.set(name, next)
      directory = next
    }
    return directory
  }

  async #addFileOrLink(run: AddRun, entry: FileOrLink): Promise<Part> {
    this.#countEntry()
    const path = entry.path.join('/')

    let part: Part
    if (entry.type === 'file') {
      part = await addUploadedFile(run, { path, content: entry.content, more: attributeBytes(entry.attributes) })
    } else {
      const block = symlinkBlock(run.profile, entry.target, attributeBytes({ mtimeNs: entry.attributes.mtimeNs }))
      await run.put(block)
      part = partOf(block, 0)
    }

    this.#options.onAdded({ path: path || part.cid.toString(), ...part })
    return part
  }

  async #putDirectory(run: AddRun, { entries, attributes }: Directory, path: string): Promise<Part> {
    const links: PackedLink[] = []
    const subdirectories: { name: string; directory: Directory }[] = []
    for (const [name, entry] of entries) {
      if (!isDirectory(entry)) {
        links.push(entry)
      } else if (entry.entries.size > 0 || this.#options.keepsEmptyDirectories) {
        subdirectories.push({ name, directory: entry })
      }
    }

    for (const { name, directory } of subdirectories.sort(byNameBytes)) {
      const childPath = path ? `${path}/${name}` : name
      const child = await this.#putDirectory(run, directory, childPath)
      links.push(packed({ name, ...child }))
    }

    const part = await putDirectory({ profile: run.profile, writer: run }, links, attributeBytes(attributes))
    this.#options.onAdded({ path, ...part })
    return part
  }
}

function duplicateNameError(name: string): FilesError {
  return new FilesError('NAME_INVALID', `a directory has two entries called '${name.slice(0, 80)}'`)
}
