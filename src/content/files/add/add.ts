// Converts files, directories and streams to UnixFS DAGs, and passes their blocks to a writer. Unless modes or times
// are preserved, a CID depends only on the bytes, the names and the profile, so a directory gets the same CID on every
// machine and in Kubo. Symbolic links inside a directory are stored as links and never followed. The caller flushes the
// writer.

import { basename, join, resolve, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import * as contentAdvice from '../../../advice/content.ts'
import type { Abortable } from '../../../base/abort.ts'
import { announcedSizeOf } from '../../../base/announced-size.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { FilesError } from '../errors.ts'
import { Lanes } from '../lanes.ts'
import { fileIoLimits } from '../limits.ts'
import { describe, type FolderEntry, readFolder, readLink, realPath, type Stats } from '../system/disk.ts'
import { addAll } from '../system/many-files.ts'
import { putDirectory } from '../unixfs/change-directory.ts'
import { type Link, type PackedLink, packed } from '../unixfs/dag-pb.ts'
import { FileLayout } from '../unixfs/layout.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { type Part, partOf, symlinkBlock } from '../unixfs/unixfs.ts'
import { type AddFileOptions, addFile } from './add-file.ts'
import { AddRun, type Preserving } from './add-run.ts'
import { ignoring } from './ignore.ts'
import { chunksOfStream } from './stream-chunks.ts'
import { type LeftOut, Total } from './total.ts'

export interface StreamOptions extends Abortable, Reporting {
  profile: Profile
}

export interface AddOptions extends StreamOptions, Preserving {
  /** Store references to the user's files instead of copying their bytes. Needs a profile with raw leaves. */
  reference?: boolean
  copies?: AddFileOptions['copies']
  /**
   * Leaves out an entry of a directory that cannot be read, unless this throws. A file that changes is first read
   * again. The totals may then count some bytes twice. It also gets the entries whose names are not valid UTF-8.
   */
  onUnreadable?: (path: string, error: unknown) => void
  /** Include directory entries whose names begin with a dot. The path given by the caller is always included. */
  hidden?: boolean
  /** Globs of entries to leave out, as in a .gitignore. */
  ignore?: string[]
  /** Decides instead of `ignore`, by the path below the added directory. It may be asked twice about an entry. */
  isIgnored?: (path: string, isFolder: boolean) => boolean
  /** Awaited for each directory before its entries are added. */
  onListed?: (directory: string, entries: readonly FolderEntry[]) => Promise<void>
  /** A directory that is excluded with all its contents: the peer's home directory, which holds its secrets. */
  except?: string
  /** Further real paths to exclude: the block directories on the peer's added disks. */
  exceptBlocks?: readonly string[]
  /** Wrap the result in a new directory, whose only entry is named after the last segment of the path. */
  wrap?: boolean
}

export interface Added {
  cid: CID
  /** The path that the caller gave; `-` for a stream. */
  path: string
  /** Bytes of content. */
  sizeBytes: number
  /** The total size of the distinct blocks, counted as in `measureDag`. */
  dagBytes: number
  /** The size that a link to the root states. */
  tsize: number
  /** Blocks given to the writer. */
  blocks: number
  /** Files and symbolic links. */
  files: number
  /** Skipped entries: sockets, pipes and devices, which have no content, and the excluded directories. */
  skipped: number
  /** Entries left out because their names begin with a dot. A directory counts as one entry. */
  hidden: number
  /** Entries left out because their names are not valid UTF-8 and cannot be stored. A directory counts as one entry. */
  misnamed: number
}

/** A writer that discards all blocks, for computing a CID without storing anything. */
export const discardingWriter: BlockWriter = {
  put: async () => {},
  putReference: async () => {},
  touch: () => false,
  flush: async () => {},
  [Symbol.asyncDispose]: async () => {},
}

/**
 * Adds a file or a whole directory. If `path` itself is a symbolic link, it is followed. Throws NOT_FOUND_PATH,
 * PERMISSION, FILE_CHANGED, SPECIAL_FILE, NAME_INVALID, OPTION_CONFLICT, TOO_DEEP, and what the writer throws. Blocks
 * written before an error are not removed.
 */
export async function addPath(deps: { writer: BlockWriter }, path: string, options: AddOptions): Promise<Added> {
  requireCompatible(options)

  const realTarget = await realPath(resolve(path))
  const except = options.except && (await realPath(options.except))
  requireOutsideHome(path, realTarget, except)
  const stats = requireAddable(path, await describe(realTarget))

  // `lanes` runs a limited number of tasks at a time. `total` measures a directory in the background, for the progress.
  await using lanes = new Lanes(limits.filesInFlightMax, options)
  const isLeftOut = leavingOut(options)
  await using total = stats.isDirectory() ? new Total(realTarget, isLeftOut, lanes) : undefined
  const onProgress = total ? total.withTotal(options.onProgress) : options.onProgress
  const totalBytes = stats.isFile() ? stats.size : undefined
  const run = new AddRun(deps.writer, { ...options, onProgress, signal: lanes.signal, totalBytes })
  if (!options.reference) run.expect(() => totalBytes ?? total?.bytes())

  const root = stats.isDirectory()
    ? await new Tree(run, lanes, options, except).add(realTarget)
    : await addFile(run, realTarget, { reference: options.reference ?? false, copies: options.copies })
  const top = options.wrap ? await wrapInDirectory(run, root, path) : root
  return resultOf(run, path, top)
}

/** Throws OPTION_CONFLICT. */
function requireCompatible({ reference, profile, preserveMode, preserveMtime }: AddOptions): void {
  if (!reference) return

  if (!profile.rawLeaves)
    throw new FilesError(
      'OPTION_CONFLICT',
      `references need raw leaves, which profile ${profile.name} does not have; use another profile`,
    )
  if (preserveMode || preserveMtime)
    throw new FilesError(
      'OPTION_CONFLICT',
      'permissions and times cannot be preserved when adding by reference; choose one or the other',
    )
}

/** Throws SPECIAL_FILE. `realTarget` and `home` have their symbolic links resolved. */
function requireOutsideHome(path: string, realTarget: string, home: string | undefined): void {
  const isInHome = home && `${realTarget}${sep}`.startsWith(`${home}${sep}`)
  if (isInHome)
    throw new FilesError(
      'SPECIAL_FILE',
      `'${path}' was not added: it is in potluck's home directory, which holds this machine's secrets`,
    )
}

/** Returns `stats` if they are those of a file or a directory. Throws FILE_CHANGED, SPECIAL_FILE. */
function requireAddable(path: string, stats: Stats | undefined): Stats {
  if (!stats) throw new FilesError('FILE_CHANGED', `'${path}' vanished while it was being added`)
  if (!stats.isFile() && !stats.isDirectory())
    throw new FilesError(
      'SPECIAL_FILE',
      advise`'${path}' is a device, a pipe or a socket; ${contentAdvice.pipeIntoAdd}`,
    )
  return stats
}

interface Continuing {
  /** The size that the sender has announced. */
  expectedBytes?: number | undefined
  /** Whole chunks that are stored and leased, and precede the stream. The stream must then not be empty. */
  firstLeaves?: readonly Part[]
  /** Awaited for each leaf of the stream, once the writer has it. */
  onLeaf?: (leaf: Part) => Promise<void>
}

/** Adds the content of a stream as one file. */
export async function addStream(
  deps: { writer: BlockWriter },
  pieces: AsyncIterable<Uint8Array>,
  options: StreamOptions & Continuing,
): Promise<Added> {
  const run = new AddRun(deps.writer, options)
  const expectedBytes = options.expectedBytes ?? announcedSizeOf(pieces)
  if (expectedBytes) run.expect(() => expectedBytes)
  const layout = new FileLayout(options.profile)

  for (const leaf of options.firstLeaves ?? []) {
    run.countStoredLeaf(leaf)
    await run.putAll(layout.add(leaf))
  }

  for await (const { bytes, memory } of chunksOfStream(run, pieces)) {
    const leaf = await run.putLeaf(bytes, run.sizeBytes, '-', { memory })
    await run.putAll(layout.add(leaf))
    await options.onLeaf?.(leaf)
  }

  const { root, done } = layout.finish()
  await run.putAll(done)
  run.files++
  return resultOf(run, '-', root)
}

/** Returns a predicate for the directory entries that the options `ignore` and `hidden` exclude. */
function leavingOut({ ignore = [], isIgnored = ignoring(ignore), hidden = false }: AddOptions): LeftOut {
  return (entry, relative) => (!hidden && entry.name.startsWith('.')) || isIgnored(relative, entry.isDirectory())
}

function resultOf(run: AddRun, path: string, root: Part): Added {
  const { blocks, files, sizeBytes, dagBytes, skipped, hidden, misnamed } = run
  return { cid: root.cid, tsize: root.tsize, path, sizeBytes, dagBytes, blocks, files, skipped, hidden, misnamed }
}

async function wrapInDirectory(run: AddRun, { cid, tsize }: Part, path: string): Promise<Part> {
  const name = basename(resolve(path))
  if (name === '')
    throw new FilesError('NAME_INVALID', `'${path}' cannot be wrapped in a directory, because it has no name`)

  return await putDirectory({ profile: run.profile, writer: run }, [packed({ name, cid, tsize })])
}

/** A directory whose entries have not all been added yet. */
interface OpenDirectory {
  path: string
  /** The path relative to the directory being added; empty for that directory itself. */
  relative: string
  name: string
  parent: OpenDirectory | undefined
  entries: PackedLink[]
  /** The number of entries still being added, plus one while the directory is being walked. */
  waiting: number
}

/** A file or symbolic link that is waiting to be added. */
interface FoundFile {
  folder: OpenDirectory
  name: string
  path: string
}

function specialKindOf(entry: FolderEntry): string {
  if (entry.isSocket()) return 'a socket'
  return entry.isFIFO() ? 'a pipe' : 'a device'
}

/** The smallest batch of files that is worth sending to the worker thread (system/file-thread.ts). */
const batchFilesMin = 32
const changingFileAttemptsMax = 3

// Adds a directory tree. One walker traverses it depth-first and starts a task for each file. The task that completes a
// directory's last entry also writes that directory's blocks, and continues with its parent. Completed directories
// therefore never accumulate in memory, whatever the shape of the tree.
class Tree {
  readonly #run: AddRun
  readonly #lanes: Lanes
  readonly #options: AddOptions
  readonly #home: string | undefined
  readonly #isIgnored: (path: string, isFolder: boolean) => boolean
  /** Whether small files can be read in batches, which support neither references nor attributes. */
  readonly #canBatch: boolean
  /** Files collected for the next batch. */
  #nextBatch: FoundFile[] = []
  /** Files to be added individually. */
  #unbatched: FoundFile[] = []
  #root: Part | undefined

  /** `except` is `options.except` with its symbolic links resolved. */
  constructor(run: AddRun, lanes: Lanes, options: AddOptions, except: string | undefined) {
    this.#run = run
    this.#lanes = lanes
    this.#options = options
    this.#home = except
    this.#isIgnored = options.isIgnored ?? ignoring(options.ignore ?? [])
    this.#canBatch = !options.reference && !options.preserveMode && !options.preserveMtime
  }

  async add(path: string): Promise<Part> {
    await this.#walk({ path, relative: '', name: '', parent: undefined, entries: [], waiting: 1 }, 0)

    // A batch hands back the files that it could not add, so repeat until none are left.
    do {
      await this.#startCollected()
      await this.#lanes.idle()
    } while (this.#unbatched.length > 0)

    return this.#root!
  }

  async #walk(folder: OpenDirectory, depth: number): Promise<void> {
    if (depth > limits.pathDepthMax)
      throw new FilesError('TOO_DEEP', `'${folder.path}' is more than ${limits.pathDepthMax} directories deep`)

    const listing = await (folder.parent ? this.#unlessUnreadable(folder.path, readFolder) : readFolder(folder.path))
    if (!listing) return await this.#completeEntry(folder.parent!)

    const { entries, misnamed } = listing
    await this.#options.onListed?.(folder.path, entries)

    for (const name of misnamed) {
      const path = join(folder.path, name)
      this.#run.skipMisnamed(path)
      this.#options.onUnreadable?.(path, new FilesError('NAME_INVALID', `the name of '${path}' is not valid UTF-8`))
    }

    for (const entry of entries) {
      this.#lanes.signal.throwIfAborted()
      const { name } = entry
      const path = join(folder.path, name)
      const relative = folder.relative === '' ? name : `${folder.relative}/${name}`

      if (this.#skipIfExcluded(entry, { path, relative })) continue

      if (entry.isDirectory()) {
        folder.waiting++
        await this.#walk({ path, relative, name, parent: folder, entries: [], waiting: 1 }, depth + 1)
      } else if (entry.isFile()) {
        folder.waiting++
        await this.#collect({ folder, name, path })
      } else if (entry.isSymbolicLink()) {
        folder.waiting++
        await this.#lanes.start(() => this.#addSymlink({ folder, name, path }))
      } else {
        this.#run.skip(path, specialKindOf(entry))
      }
    }

    await this.#completeEntry(folder)
  }

  /** Returns true if the options exclude an entry. Counts it, unless it is ignored. */
  #skipIfExcluded(entry: FolderEntry, { path, relative }: { path: string; relative: string }): boolean {
    if (this.#isIgnored(relative, entry.isDirectory())) return true

    if (entry.name.startsWith('.') && !this.#options.hidden) {
      this.#run.hidden++
      return true
    }
    if (path === this.#home) {
      this.#run.skip(path, "potluck's home directory")
      return true
    }
    if (this.#options.exceptBlocks?.includes(path)) {
      this.#run.skip(path, "potluck's block directory")
      return true
    }
    return false
  }

  async #collect(file: FoundFile): Promise<void> {
    this.#nextBatch.push(file)
    if (this.#nextBatch.length >= fileIoLimits.filesReadTogether) await this.#startCollected()
  }

  /** Starts adding the collected files, as a batch if possible, and starts a task for each file that needs its own. */
  async #startCollected(): Promise<void> {
    const batch = this.#nextBatch
    this.#nextBatch = []
    if (this.#canBatch && batch.length >= batchFilesMin) await this.#lanes.start(() => this.#addBatch(batch))
    else this.#unbatched.push(...batch)

    const unbatched = this.#unbatched
    this.#unbatched = []
    for (const file of unbatched) await this.#lanes.start(() => this.#addSingleFile(file))
  }

  async #addBatch(files: FoundFile[]): Promise<void> {
    const paths = files.map(({ path }) => path)
    const parts = await addAll(this.#run, paths)

    for (const [index, file] of files.entries()) {
      const part = parts[index]
      if (part) await this.#completeEntry(file.folder, { name: file.name, cid: part.cid, tsize: part.tsize })
      else this.#unbatched.push(file)
    }
  }

  async #addSingleFile({ folder, name, path }: FoundFile): Promise<void> {
    const { reference = false, copies } = this.#options
    const part = await this.#unlessUnreadable(path, () => addFile(this.#run, path, { reference, copies }))
    await this.#completeEntry(folder, part && { name, cid: part.cid, tsize: part.tsize })
  }

  /** Undefined if `onUnreadable` has accepted a failure. */
  async #unlessUnreadable<T>(path: string, read: (path: string) => Promise<T>): Promise<T | undefined> {
    const { onUnreadable } = this.#options

    for (let attempt = 1; ; attempt++) {
      try {
        return await read(path)
      } catch (error) {
        if (!onUnreadable) throw error
        if (codeOf(error) === 'FILE_CHANGED' && attempt < changingFileAttemptsMax) continue

        onUnreadable(path, error)
        return undefined
      }
    }
  }

  async #addSymlink({ folder, name, path }: FoundFile): Promise<void> {
    const target = await this.#unlessUnreadable(path, readLink)
    if (!target) return await this.#completeEntry(folder)

    const attributes = await this.#run.attributesOf(path, { isLink: true })
    const block = symlinkBlock(this.#run.profile, target, attributes)
    await this.#run.put(block)
    this.#run.files++

    const { cid, tsize } = partOf(block, 0)
    await this.#completeEntry(folder, { name, cid, tsize })
  }

  /** Marks one entry, or the walk of the directory itself, as done. The last one writes the directory's blocks. */
  async #completeEntry(folder: OpenDirectory, entry?: Link): Promise<void> {
    if (entry) folder.entries.push(packed(entry))
    folder.waiting--
    if (folder.waiting > 0) return

    const attributes = await this.#run.attributesOf(folder.path)
    const part = await putDirectory({ profile: this.#run.profile, writer: this.#run }, folder.entries, attributes)
    if (folder.parent) await this.#completeEntry(folder.parent, { name: folder.name, cid: part.cid, tsize: part.tsize })
    else this.#root = part
  }
}
