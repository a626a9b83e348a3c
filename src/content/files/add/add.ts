// Adding: files, folders and streams become UnixFS DAGs whose blocks go to a writer. What a CID means depends on the
// bytes, the names and the profile alone, so the same folder has the same CID here, on another machine and in Kubo.
// Links inside a folder are kept as links and never followed. Nothing is flushed here: the caller commits.
import { basename, join, resolve, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { FilesError } from '../errors.ts'
import { Lanes } from '../lanes.ts'
import { describe, readFolder, readLink, realPath } from '../system/disk.ts'
import { addAll } from '../system/many-files.ts'
import { putDirectory } from '../unixfs/change-directory.ts'
import { type Link, type PackedLink, packed } from '../unixfs/dag-pb.ts'
import { FileLayout } from '../unixfs/layout.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { type Part, partOf, symlinkBlock } from '../unixfs/unixfs.ts'
import { AddRun, addFile, type Preserving } from './add-file.ts'
import { ignoring } from './ignore.ts'
import { chunksOfStream } from './stream-chunks.ts'
import { type LeftOut, Total } from './total.ts'

export interface StreamOptions extends Abortable, Reporting {
  profile: Profile
}

export interface AddOptions extends StreamOptions, Preserving {
  /** Leave the bytes of leaves in the user's files. Needs a profile with raw leaves. */
  reference?: boolean
  /** Take entries of folders whose names begin with a dot. A path that is named itself is always taken. */
  hidden?: boolean
  /** Globs of entries to leave out, as in a .gitignore. */
  ignore?: string[]
  /** A folder that is never taken, nor what is in it: the peer's own home, which holds its secrets. */
  except?: string
  /** Real paths that are left out too: the blocks on the peer's other disks. */
  exceptBlocks?: readonly string[]
  /** Put the result in a directory of its own, under its name. */
  wrap?: boolean
}

export interface Added {
  cid: CID
  /** As it was given; `-` for a stream. */
  path: string
  /** Bytes of content. */
  sizeBytes: number
  /** Bytes of all blocks, each counted once, as `measureDag` says. */
  dagBytes: number
  /** Blocks given to the writer. */
  blocks: number
  /** Files and symbolic links. */
  files: number
  /** Entries passed over: sockets, pipes and devices have no content, and the excepted folder is not for others. */
  skipped: number
  /** Entries left out because their names begin with a dot. Folders count as one. */
  hidden: number
  /** Entries left out because their names are not UTF-8, which could not be kept. Folders count as one. */
  misnamed: number
}

/** Takes blocks and keeps none: for learning a CID without storing anything. */
export const discardingWriter: BlockWriter = {
  put: async () => {},
  putReference: async () => {},
  touch: () => false,
  flush: async () => {},
  [Symbol.asyncDispose]: async () => {},
}

/**
 * Adds a file or a whole folder; a link that is named itself is followed. Throws NOT_FOUND_PATH, PERMISSION, FILE_CHANGED,
 * SPECIAL_FILE, NAME_INVALID, OPTION_CONFLICT, TOO_DEEP, and what the writer throws. Blocks put before that stay put.
 */
export async function addPath(deps: { writer: BlockWriter }, path: string, options: AddOptions): Promise<Added> {
  if (options.reference && !options.profile.rawLeaves)
    throw new FilesError(
      'OPTION_CONFLICT',
      `references need raw leaves, which profile ${options.profile.name} does not have; use another profile`,
    )
  if (options.reference && (options.preserveMode || options.preserveMtime))
    throw new FilesError(
      'OPTION_CONFLICT',
      'permissions and times are kept in leaves that no file has: add it without references',
    )
  const place = await realPath(resolve(path))
  const except = options.except && (await realPath(options.except))
  if (except && `${place}${sep}`.startsWith(`${except}${sep}`))
    throw new FilesError(
      'SPECIAL_FILE',
      `'${path}' is in the home of this peer, which holds its secrets; it is not added`,
    )
  const stats = await describe(place)
  if (!stats) throw new FilesError('FILE_CHANGED', `'${path}' vanished while it was being added`)
  if (!stats.isFile() && !stats.isDirectory())
    throw new FilesError(
      'SPECIAL_FILE',
      `'${path}' is a device, a pipe or a socket; to add what comes out of it, add '-'`,
    )
  await using lanes = new Lanes(limits.filesInFlightMax, options)
  const isLeftOut = leavingOut(options)
  await using total = stats.isDirectory() ? new Total(place, isLeftOut, lanes) : undefined
  const onProgress = total ? total.telling(options.onProgress) : options.onProgress
  const totalBytes = stats.isFile() ? stats.size : undefined
  const run = new AddRun(deps.writer, { ...options, onProgress, signal: lanes.signal, totalBytes })
  const root = stats.isDirectory()
    ? await new Tree(run, lanes, options, except).add(place)
    : await addFile(run, place, { reference: options.reference ?? false })
  return added(run, path, options.wrap ? await wrapped(run, root, path) : root)
}

/** Adds what comes out of a stream as one file. */
export async function addStream(
  deps: { writer: BlockWriter },
  pieces: AsyncIterable<Uint8Array>,
  options: StreamOptions,
): Promise<Added> {
  const run = new AddRun(deps.writer, options)
  const layout = new FileLayout(options.profile)
  for await (const { bytes, memory } of chunksOfStream(run, pieces))
    await run.putAll(layout.add(await run.putLeaf(bytes, run.sizeBytes, '-', { memory })))
  const { root, done } = layout.finish()
  await run.putAll(done)
  run.files++
  return added(run, '-', root)
}

/** Which entries of a folder are none of those that were asked for. */
function leavingOut({ ignore = [], hidden = false }: AddOptions): LeftOut {
  const isIgnored = ignoring(ignore)
  return (entry, relative) => (!hidden && entry.name.startsWith('.')) || isIgnored(relative, entry.isDirectory())
}

function added(run: AddRun, path: string, root: Part): Added {
  const { blocks, files, sizeBytes, dagBytes, skipped, hidden, misnamed } = run
  return { cid: root.cid, path, sizeBytes, dagBytes, blocks, files, skipped, hidden, misnamed }
}

async function wrapped(run: AddRun, { cid, tsize }: Part, path: string): Promise<Part> {
  const name = basename(resolve(path))
  if (name === '') throw new FilesError('NAME_INVALID', `'${path}' has no name to wrap it under`)
  return await putDirectory({ profile: run.profile, writer: run }, [packed({ name, cid, tsize })])
}

/** A folder whose entries are not all known yet. */
interface OpenFolder {
  path: string
  /** Relative to the added folder; empty for that itself. */
  relative: string
  name: string
  parent: OpenFolder | undefined
  entries: PackedLink[]
  /** Entries still on their way, and one more while the folder is being walked. */
  waiting: number
}

/** A file or link in a folder, to be added. */
interface Found {
  folder: OpenFolder
  name: string
  path: string
}

/** For fewer it is not worth it to ask another thread. */
const manyFiles = 32

// One walker goes through the tree in depth and starts a task for each file. Whoever brings the last entry of a folder
// makes the folder's blocks, within its own lane, and so on upwards: folders never pile up, whatever their shape.
class Tree {
  readonly #run: AddRun
  readonly #lanes: Lanes
  readonly #options: AddOptions
  readonly #except: ReadonlySet<string | undefined>
  readonly #ignored: (path: string, isFolder: boolean) => boolean
  /** What is small is read together, unless more than its bytes is to be kept of it. */
  readonly #isTogether: boolean
  /** Files that wait for more. */
  #found: Found[] = []
  /** Files to be added each by itself. */
  #apart: Found[] = []
  #root: Part | undefined

  /** `except` is a real path. */
  constructor(run: AddRun, lanes: Lanes, options: AddOptions, except: string | undefined) {
    this.#run = run
    this.#lanes = lanes
    this.#options = options
    this.#except = new Set([except, ...(options.exceptBlocks ?? [])])
    this.#ignored = ignoring(options.ignore ?? [])
    this.#isTogether = !options.reference && !options.preserveMode && !options.preserveMtime
  }

  async add(path: string): Promise<Part> {
    await this.#walk({ path, relative: '', name: '', parent: undefined, entries: [], waiting: 1 }, 0)
    do {
      await this.#start()
      await this.#lanes.idle()
    } while (this.#apart.length > 0)
    return this.#root!
  }

  async #walk(folder: OpenFolder, depth: number): Promise<void> {
    if (depth > limits.pathDepthMax)
      throw new FilesError('TOO_DEEP', `'${folder.path}' is more than ${limits.pathDepthMax} folders deep`)
    const { entries, misnamed } = await readFolder(folder.path)
    for (const name of misnamed) this.#run.skipMisnamed(join(folder.path, name))
    for (const entry of entries) {
      this.#lanes.signal.throwIfAborted()
      const { name } = entry
      const path = join(folder.path, name)
      const relative = folder.relative === '' ? name : `${folder.relative}/${name}`
      if (this.#ignored(relative, entry.isDirectory())) continue
      if (name.startsWith('.') && !this.#options.hidden) {
        this.#run.hidden++
        continue
      }
      if (this.#except.has(path)) this.#run.skip(path, 'the home of this peer')
      else if (entry.isDirectory()) {
        folder.waiting++
        await this.#walk({ path, relative, name, parent: folder, entries: [], waiting: 1 }, depth + 1)
      } else if (entry.isFile() || entry.isSymbolicLink()) {
        folder.waiting++
        const found = { folder, name, path }
        if (entry.isFile()) await this.#take(found)
        else await this.#lanes.start(() => this.#link(found))
      } else this.#run.skip(path, entry.isSocket() ? 'a socket' : entry.isFIFO() ? 'a pipe' : 'a device')
    }
    await this.#settle(folder)
  }

  async #take(file: Found): Promise<void> {
    this.#found.push(file)
    if (this.#found.length >= limits.filesReadTogether) await this.#start()
  }

  /** Starts with what has been found: with many files at once, and by itself with each that was not for that. */
  async #start(): Promise<void> {
    const found = this.#found
    this.#found = []
    if (this.#isTogether && found.length >= manyFiles) await this.#lanes.start(() => this.#together(found))
    else this.#apart.push(...found)
    const apart = this.#apart
    this.#apart = []
    for (const file of apart) await this.#lanes.start(() => this.#file(file))
  }

  async #together(files: Found[]): Promise<void> {
    const parts = await addAll(
      this.#run,
      files.map(({ path }) => path),
    )
    for (const [at, file] of files.entries()) {
      const part = parts[at]
      if (part) await this.#settle(file.folder, { name: file.name, cid: part.cid, tsize: part.tsize })
      else this.#apart.push(file)
    }
  }

  async #file({ folder, name, path }: Found): Promise<void> {
    const { cid, tsize } = await addFile(this.#run, path, { reference: this.#options.reference ?? false })
    await this.#settle(folder, { name, cid, tsize })
  }

  async #link({ folder, name, path }: Found): Promise<void> {
    const block = symlinkBlock(
      this.#run.profile,
      await readLink(path),
      await this.#run.attributesOf(path, { isLink: true }),
    )
    await this.#run.put(block)
    this.#run.files++
    const { cid, tsize } = partOf(block, 0)
    await this.#settle(folder, { name, cid, tsize })
  }

  async #settle(folder: OpenFolder, entry?: Link): Promise<void> {
    if (entry) folder.entries.push(packed(entry))
    folder.waiting--
    if (folder.waiting > 0) return
    const attributes = await this.#run.attributesOf(folder.path)
    const part = await putDirectory({ profile: this.#run.profile, writer: this.#run }, folder.entries, attributes)
    if (folder.parent) await this.#settle(folder.parent, { name: folder.name, cid: part.cid, tsize: part.tsize })
    else this.#root = part
  }
}
