// Converts an upload, a sequence of files, directories and symbolic links with paths, to DAGs with the CIDs that Kubo
// gives. Each top-level entry becomes one DAG; with `wrap`, all go into one directory. Nothing is read from this
// machine's disk. The caller flushes the writer.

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
import { AddRun } from './add-file.ts'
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
  entries: Map<string, Directory | PackedLink>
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
  #open: { name: string; directory: Directory; run: AddRun } | undefined
  #entries = 0

  constructor(writer: BlockWriter, options: UploadOptions) {
    // An identity CID contains its block, so there is nothing to store.
    const put: BlockWriter['put'] = async (block, putOptions) =>
      inlineBytes(block.cid) ? undefined : writer.put(block, putOptions)
    this.#writer = { ...discardingWriter, put }
    this.#options = options
  }

  async add(entry: UploadEntry): Promise<void> {
    const { wrap, signal } = this.#options
    signal?.throwIfAborted()
    const { path, type } = entry
    if (type === 'directory' && path.length === 0) throw new FilesError('NAME_INVALID', 'a directory needs a name')

    const rootName = wrap ? '' : (path[0] ?? '')
    const startsRoot = !wrap && path.length <= 1
    if (startsRoot || this.#open?.name !== rootName) await this.finishRoot()

    if (startsRoot && type !== 'directory') {
      const run = this.#newRun()
      const part = await this.#addLeaf(run, entry)
      this.#addRoot(rootName, part, run)
      return
    }

    const attributes = type === 'directory' ? entry.attributes : undefined
    const inside = wrap ? path : path.slice(1)
    const rootAttributes = inside.length === 0 ? attributes : undefined
    this.#open ??= { name: rootName, directory: this.#newDirectory(rootAttributes), run: this.#newRun() }

    if (type === 'directory') {
      this.#directoryAt(inside, attributes)
      return
    }

    const { entries } = this.#directoryAt(inside.slice(0, -1), undefined)
    const { cid, tsize } = await this.#addLeaf(this.#open.run, entry)
    const name = inside.at(-1) ?? cid.toString()
    if (entries.has(name)) throw duplicate(name)
    entries.set(name, packed({ name, cid, tsize }))
  }

  async finishRoot(): Promise<void> {
    if (!this.#open) return
    const { name, directory, run } = this.#open

    this.#open = undefined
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
    this.#count()
    return { attributes, entries: new Map() }
  }

  #count(): void {
    this.#entries++
    if (this.#entries > this.#options.entriesMax)
      throw new FilesError('DAG_TOO_LARGE', `one request can add at most ${this.#options.entriesMax} entries`)
  }

  /**
   * Finds or creates a directory below the open root. `attributes` apply to it if it is new, but not to its parents.
   */
  #directoryAt(path: readonly string[], attributes: KeptAttributes | undefined): Directory {
    let { directory } = this.#open!
    for (const [depth, name] of path.entries()) {
      const isLast = depth === path.length - 1
      const next = directory.entries.get(name) ?? this.#newDirectory(isLast ? attributes : undefined)
      if (!('entries' in next)) throw duplicate(name)
      directory.entries.set(name, next)
      directory = next
    }
    return directory
  }

  async #addLeaf(run: AddRun, entry: Exclude<UploadEntry, { type: 'directory' }>): Promise<Part> {
    this.#count()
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
    const directories: { name: string; directory: Directory }[] = []
    for (const [name, entry] of entries) {
      if (!('entries' in entry)) links.push(entry)
      else if (entry.entries.size > 0 || this.#options.keepsEmptyDirectories)
        directories.push({ name, directory: entry })
    }

    for (const { name, directory } of directories.sort(byNameBytes)) {
      const childPath = path ? `${path}/${name}` : name
      const child = await this.#putDirectory(run, directory, childPath)
      links.push(packed({ name, ...child }))
    }

    const part = await putDirectory({ profile: run.profile, writer: run }, links, attributeBytes(attributes))
    this.#options.onAdded({ path, ...part })
    return part
  }
}

function duplicate(name: string): FilesError {
  return new FilesError('NAME_INVALID', `a directory has two entries called '${name.slice(0, 80)}'`)
}
