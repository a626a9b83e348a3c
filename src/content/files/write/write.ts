// Writes the content of an untrusted DAG to the disk. The DAG cannot cause a write outside the target: names are
// validated, only real directories are entered, symbolic links are created last and never followed, and files are
// renamed into place, which replaces a link instead of its target. A link may therefore safely point anywhere. Running
// it again resumes the work, because files with the right content are left alone.
//
// Files take one of three routes. Those of one raw block are fetched in batches (`LeafGroups`). All files of one block
// are written in batches (`SmallFiles`). Larger files are written block by block (`writeLarge`). Files that cannot be
// fetched now, and files that replace existing ones, may be postponed until all others are written.

import { dirname, resolve } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { keepFirstError } from '../../../base/failures.ts'
import type { Random } from '../../../base/random.ts'
import { Slots } from '../../../base/slots.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BeforeWrite, BlockReader } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { FilesError } from '../errors.ts'
import { Lanes } from '../lanes.ts'
import { fileIoLimits } from '../limits.ts'
import { type ContentType, linksIn } from '../read/list.ts'
import { fileOf, type Leaf } from '../read/read.ts'
import {
  type Attributes,
  describe,
  makeFolder,
  makeFolders,
  markAt,
  moveNew,
  remove,
  rename,
  requireWriteAccess,
  type Stats,
} from '../system/disk.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { type UnixfsNode, unixfsOf } from '../unixfs/unixfs.ts'
import { directoryBlocked, hasContent, isOnDisk, placeLink, requireOverwritable, typeOf } from './already-there.ts'
import { type AttributeOptions, AttributeWriter, keptFile } from './attribute-writer.ts'
import { writeLarge } from './large-file.ts'
import { isGrouped, type LeafFile, LeafGroups } from './leaf-groups.ts'
import type { Mirror } from './mirror.ts'
import { BlockedError, MissingEntries } from './missing.ts'
import { NameChecks } from './name-checks.ts'
import { foldedName, joinNormalized, requireSingleName } from './names.ts'
import type { HalfWritten, WholeFiles } from './piece-recorders.ts'
import type { Place as FileMark } from './placed.ts'
import { SmallFiles } from './small-files.ts'
import { removeLeftovers, type WholeOptions } from './temporary.ts'
import { WriteProgress } from './write-progress.ts'
import { partialFileKey, type WrittenPieces } from './written-pieces.ts'

export interface WriteOptions extends Abortable, Reporting, AttributeOptions {
  /** Replace existing files and links that have other content. Directories are never replaced, and extra files stay. */
  overwrite?: boolean | undefined
  /** Records what this run writes, before it is in place. */
  mirror?: Mirror
  /** Is asked to remove what is at a path whose entry has another type. It may leave it. */
  removeObstacle?: ((path: string) => Promise<void>) | undefined
  /** Write only a part of the directory. */
  only?: Selection
  /** Decides whether each new piece fits on the disk. */
  beforeWrite?: BeforeWrite | undefined
}

export interface Selection {
  /** The entries to write in each directory, by its absolute path. */
  links: ReadonlyMap<string, readonly Link[]>
  /** Their total size, for reporting progress. */
  sizeBytes: number
  /** True if the file or link at a path may be replaced now, even without `overwrite`. */
  mayReplace(path: string): boolean
  /** Whether to look for the temporary files of a killed run, which means listing whole directories. */
  removesLeftovers: boolean
}

export interface Written {
  /** Absolute path of the target. */
  path: string
  /** Bytes of content, including files that were already there. */
  sizeBytes: number
  /** Files and symbolic links. */
  files: number
  /** How many of `files` were already there. */
  kept: number
}

export interface WriteDeps {
  reader: BlockReader
  random: Random
  /**
   * Records where blocks are in the written files. If given, blocks bypass the store and partial files can be resumed.
   */
  pieces?: WrittenPieces | undefined
}

/**
 * Writes a file, directory or symbolic link to `targetPath`, creating its parent directories. Throws TARGET_EXISTS,
 * NAME_INVALID, PERMISSION, DISK_FULL, NOT_FILE, DAG_INVALID, and what the reader throws. Files written before an error
 * stay, and a retry keeps them. Throws an `IncompleteError` at the end if only some entries could not be written.
 */
export async function writeTo(deps: WriteDeps, cid: CID, targetPath: string, options: WriteOptions): Promise<Written> {
  const beforeBatch = () => options.mirror?.saveIntents()
  const smallFiles = new SmallFiles({
    ...deps,
    replaces: options.overwrite ?? false,
    beforeBatch,
    beforeWrite: options.beforeWrite,
  })
  const target = resolve(targetPath)
  await using singleBlockRecorder = deps.pieces?.below(target)

  try {
    await using lanes = new Lanes(limits.filesInFlightMax, options)
    const root = await deps.reader.get(cid, { signal: lanes.signal })
    await using treeWriter = new TreeWriter({ ...deps, smallFiles, singleBlockRecorder }, lanes, target, options)
    return await treeWriter.run(root)
  } catch (error) {
    // Still write the small files that are waiting in memory, so that a retry need not fetch them again.
    await smallFiles.place().catch(keepFirstError)
    throw error
  }
}

interface Entry {
  cid: CID
  path: string
}

interface SizedEntry extends Entry {
  sizeBytes: number
}

/** What is known about a path that is about to be written. */
interface Freshness {
  /** True if the path did not exist when this run listed its directory. */
  fresh: boolean
}

interface TreeWriterDeps extends WriteDeps {
  smallFiles: SmallFiles
  /** Records in batches which written files consist of which single block. Undefined without `pieces`. */
  singleBlockRecorder: WholeFiles | undefined
}

/** One run of `writeTo`. `run` lists its phases. */
class TreeWriter implements AsyncDisposable {
  readonly #reader: BlockReader
  readonly #random: Random
  readonly #smallFiles: SmallFiles
  readonly #pieces: WrittenPieces | undefined
  readonly #singleBlockRecorder: WholeFiles | undefined
  readonly #groups: LeafGroups
  readonly #lanes: Lanes
  readonly #options: WriteOptions
  readonly #bytesInFlight = new Slots(fileIoLimits.fileBytesInFlightMax)
  readonly #names: NameChecks
  readonly #missing = new MissingEntries()
  readonly #progress: WriteProgress
  readonly #attributes: AttributeWriter
  readonly #target: string
  /** The partial files that can be resumed, by `partialFileKey`. */
  #partialFiles: ReadonlyMap<string, HalfWritten>

  // The work that is left for later phases.
  readonly #foldersToFill: Entry[] = []
  /** Large files of which no peer had a block. Undefined if they may not be postponed, or not any more. */
  #postponedLacking: Entry[] | undefined
  /** Files that replace existing ones. Undefined if they may not be postponed, or not any more. */
  #postponedReplacements: Entry[] | undefined
  readonly #symlinks: (Entry & { target: Uint8Array })[] = []

  constructor(
    { reader, random, smallFiles, pieces, singleBlockRecorder }: TreeWriterDeps,
    lanes: Lanes,
    target: string,
    options: WriteOptions,
  ) {
    this.#target = target
    this.#attributes = new AttributeWriter(target, options)
    this.#reader = reader
    this.#smallFiles = smallFiles
    this.#pieces = pieces
    this.#partialFiles = pieces?.halfWritten() ?? new Map()
    this.#random = random
    this.#lanes = lanes
    this.#options = options
    this.#names = new NameChecks(random)
    this.#progress = new WriteProgress(options)
    this.#singleBlockRecorder = singleBlockRecorder
    // Files are postponed only if their blocks bypass the store.
    this.#postponedLacking = pieces ? [] : undefined
    this.#postponedReplacements = pieces && (options.overwrite || options.only) ? [] : undefined

    const keepsBlocksInStore = !pieces
    const isThere = (file: LeafFile) => this.#keepOrPostponeUnfetched(file)
    const write = (file: LeafFile, block: Block) =>
      this.#missing.unlessMissing(file.path, () => this.#writeFile(block, file.path, file))
    this.#groups = new LeafGroups({ reader, isKept: keepsBlocksInStore, isThere, write, missing: this.#missing }, lanes)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#groups[Symbol.asyncDispose]()
  }

  async run(root: Block): Promise<Written> {
    const path = this.#target
    await this.#beginAtRoot(root, path)

    await this.#fillFolders()
    await this.#groups.end()
    await this.#writeLacking()
    await this.#writeReplacements()

    await this.#smallFiles.place()
    await this.#writeSymlinks()
    await this.#attributes.setQueued()

    this.#missing.requireNone()
    const { doneBytes, fileCount, keptCount } = this.#progress
    return { path, sizeBytes: doneBytes, files: fileCount, kept: keptCount }
  }

  /** Starts writing the root's entries if it is a directory, and otherwise the root itself. */
  async #beginAtRoot(root: Block, path: string): Promise<void> {
    const node = unixfsOf(root)
    if (node.type === 'node')
      throw new FilesError('NOT_FILE', `${root.cid} is neither a file nor a directory; export it as a CAR instead`)

    if (node.type === 'directory' || node.type === 'shard') {
      // The target itself may be a symbolic link to a directory, because the user chose it and not the DAG.
      const fresh = await makeFolders(path)
      // The sizes in links are unverified, but good enough for reporting progress.
      this.#progress.totalBytes = this.#options.only?.sizeBytes ?? node.links.reduce((sum, { tsize }) => sum + tsize, 0)
      await this.#fillDirectory(root, path, { fresh })
    } else {
      if (node.type === 'file') this.#progress.totalBytes = node.sizeBytes
      await makeFolders(dirname(path))
      await this.#removeLeftovers(dirname(path))
      await this.#writeEntry(root, node, path, { fresh: false })
    }
  }

  /** Creates and fills the queued directories, until no more are found. */
  async #fillFolders(): Promise<void> {
    for (;;) {
      const folder = this.#foldersToFill.pop()
      if (folder) {
        await this.#fillFolder(folder)
        continue
      }

      await this.#groups.send()
      // Wait for the entries in flight before finishing, because they may turn out to be more directories to fill.
      await this.#lanes.idle()
      if (this.#foldersToFill.length === 0) return
    }
  }

  async #fillFolder(folder: Entry): Promise<void> {
    const { cid, path } = folder
    let fresh: boolean
    try {
      fresh = await this.#enter(folder)
    } catch (error) {
      if (!(error instanceof BlockedError)) throw error
      return this.#missing.add({ path, reason: 'blocked' })
    }

    const directory = await this.#reader.get(cid, { signal: this.#lanes.signal })
    await this.#fillDirectory(directory, path, { fresh })
  }

  /** Tries again the files of which no peer had a block. This time a missing block is an error. */
  async #writeLacking(): Promise<void> {
    const files = this.#postponedLacking ?? []
    this.#postponedLacking = undefined
    if (files.length > 0) this.#partialFiles = this.#pieces!.halfWritten()
    await this.#writeAll(files)
  }

  /**
   * Replaces existing files last, after copying their new content into the store. A replaced file may be the only
   * source of bytes that another file needs, as when photos are renumbered.
   */
  async #writeReplacements(): Promise<void> {
    const { signal } = this.#lanes
    const files = this.#postponedReplacements ?? []
    const cids = files.map(({ cid }) => cid)
    this.#postponedReplacements = undefined
    if (files.length === 0) return

    // What the disk refuses must show before the first file is replaced.
    await this.#smallFiles.place()
    for (const folder of new Set(files.map(({ path }) => dirname(path)))) await requireWriteAccess(folder)

    await this.#reader.fetchAll?.(cids, { signal, copiesReferences: true })
    await this.#writeAll(files)
  }

  async #writeAll(files: Entry[]): Promise<void> {
    const { signal } = this.#lanes
    for (const { cid, path } of files) {
      const write = async () => this.#writeFile(await this.#reader.get(cid, { signal }), path, { fresh: false })
      await this.#lanes.start(() => this.#missing.unlessMissing(path, write))
    }
    await this.#lanes.idle()
  }

  /**
   * Creates a directory inside the target, or checks that a real one is there; true if it is new. Its parents have
   * passed the same check.
   */
  async #enter(folder: Entry): Promise<boolean> {
    const { path } = folder
    if (await makeFolder(path)) return true

    const stats = await this.#describeAfterClearing(folder, 'directory')
    if (stats?.isDirectory()) return false
    if (!stats && (await makeFolder(path))) return true
    if (this.#options.removeObstacle) throw new BlockedError(path)

    throw directoryBlocked(path, stats)
  }

  /** What is at the path of an entry, once `removeObstacle` has dealt with anything of another type. */
  async #describeAfterClearing({ cid, path }: Entry, type: ContentType): Promise<Stats | undefined> {
    const { removeObstacle } = this.#options
    const stats = await describe(path)
    if (!stats || !removeObstacle || path === this.#target || typeOf(stats) === type) return stats

    // The obstacle may be the only source of the entry's bytes, as when `about` becomes `about/index.html`.
    await this.#reader.fetchAll?.([cid], { signal: this.#lanes.signal, copiesReferences: true })
    await removeObstacle(path)

    const remaining = await describe(path)
    if (remaining?.isDirectory() && type !== 'directory') throw new BlockedError(path)
    return remaining
  }

  #mayReplace(path: string): boolean {
    return this.#options.overwrite === true || this.#options.only?.mayReplace(path) === true
  }

  #removeLeftovers(folder: string): Promise<string[]> {
    const resumable = new Set(Array.from(this.#partialFiles.values(), ({ path }) => path))
    return removeLeftovers(folder, resumable)
  }

  async #fillDirectory(directory: Block, path: string, { fresh }: Freshness): Promise<void> {
    if (fresh) this.#options.mirror?.intendDirectory(path)
    else await this.#options.modes?.lift(path)
    await this.#attributes.queueFolder(directory, path, { wasThere: !fresh })

    // Removing the leftover temporary files also lists the other names in the directory.
    const { only } = this.#options
    const isListed = !fresh && (only?.removesLeftovers ?? true)
    const namesOnDisk = isListed ? await this.#removeLeftovers(path) : []
    const foldedOnDisk = new Set(namesOnDisk.map(foldedName))
    const names = new Set<string>()
    const firstSpellings = new Map<string, string>()
    // The disk's own keys, only of the names that resemble another.
    const takenKeys = new Set<string>()

    const links = only?.links.get(path) ?? linksIn(this.#reader, directory, { signal: this.#lanes.signal })
    for await (const link of links) {
      const { name, cid, tsize } = link
      requireSingleName(name)
      const entryPath = joinNormalized(path, name)

      // Reject duplicate names, and skip those that this file system treats as equal, because one entry would be lost.
      if (names.has(name))
        throw new FilesError('DAG_INVALID', `directory ${directory.cid} has two entries ${JSON.stringify(name)}`)
      const folded = foldedName(name)
      names.add(name)

      let reason = this.#names.mayRefuse(name) ? await this.#names.refusalOf(path, name) : undefined
      const firstSpelling = firstSpellings.get(folded)
      if (firstSpelling !== undefined) {
        const keyOf = await this.#names.keyIn(path)
        if (takenKeys.add(keyOf(firstSpelling)).has(keyOf(name))) reason ??= 'twin'
        takenKeys.add(keyOf(name))
      }
      if (reason) {
        this.#missing.add({ path: entryPath, reason })
        continue
      }
      firstSpellings.set(folded, firstSpelling ?? name)

      const isAbsent = fresh || (isListed && !foldedOnDisk.has(folded))
      const entry = { cid, path: entryPath, sizeBytes: tsize, fresh: isAbsent }
      if (isGrouped(link)) {
        const isGroupFull = this.#groups.add(entry)
        if (isGroupFull) await this.#groups.send()
      } else {
        await this.#lanes.start(() => this.#missing.unlessMissing(entryPath, () => this.#fetchAndWriteEntry(entry)))
      }
    }
  }

  async #fetchAndWriteEntry(entry: Entry & Freshness): Promise<void> {
    const block = await this.#reader.get(entry.cid, { signal: this.#lanes.signal })
    await this.#writeEntry(block, unixfsOf(block), entry.path, entry)
  }

  async #writeEntry(block: Block, node: UnixfsNode, path: string, freshness: Freshness): Promise<void> {
    switch (node.type) {
      case 'file':
        return await this.#writeFile(block, path, freshness)

      case 'directory':
      case 'shard':
        if (this.#foldersToFill.length >= limits.walkItemsMax)
          throw new FilesError(
            'DAG_TOO_LARGE',
            `the DAG has more than ${limits.walkItemsMax} directories waiting to be written at one time`,
          )
        this.#foldersToFill.push({ cid: block.cid, path })
        return

      case 'symlink':
        if (node.target.byteLength === 0 || node.target.includes(0))
          throw new FilesError('DAG_INVALID', `the symbolic link '${path}' has an invalid target`)
        if (this.#symlinks.length >= fileIoLimits.exportSymlinksMax)
          throw new FilesError(
            'DAG_TOO_LARGE',
            `the DAG has more than ${fileIoLimits.exportSymlinksMax} symbolic links`,
          )
        this.#symlinks.push({ cid: block.cid, path, target: node.target })
        return

      case 'node':
        throw new FilesError('NOT_FILE', `${block.cid}, which would be '${path}', is neither a file nor a directory`)
    }
  }

  async #writeFile(root: Block, path: string, freshness: Freshness): Promise<void> {
    const { sizeBytes, links, data } = fileOf(root)
    const file = { cid: root.cid, path, sizeBytes }
    const attributes = await this.#attributes.wantedFor(root, path, { isFolder: false, wasThere: false })

    // A single-block file is in memory already. A larger one needs a share of the memory budget for its read-ahead.
    const giveBack = links.length > 0 ? await this.#bytesInFlight.take(sizeBytes) : undefined
    try {
      if (!freshness.fresh && (await this.#keepOrPostpone(file, attributes))) return

      this.#options.mirror?.intendFile(path, root.cid)
      const options = { ...attributes, place: (temporary: string) => this.#moveIntoPlace(temporary, path, file) }
      if (links.length > 0) {
        await this.#options.mirror?.saveIntents()
        const isWritten = await this.#writeLargeFile(file, options)
        if (!isWritten) return
      } else {
        const onPlaced = (mark: FileMark | undefined) => this.#noteSmallFilePlaced(file, mark)
        await this.#smallFiles.write({ path, bytes: data, ...options, onPlaced })
        this.#progress.add(sizeBytes, path)
      }
      this.#progress.fileCount++
    } finally {
      giveBack?.()
    }
  }

  /**
   * Handles a file whose path may exist. Returns true if it need not be written now, because it is already there or
   * its replacement is postponed.
   */
  async #keepOrPostpone({ cid, path, sizeBytes }: SizedEntry, attributes: Attributes): Promise<boolean> {
    if (await this.#hasFileAlready(cid, path, sizeBytes)) {
      await this.#attributes.setOnKept(path, this.#options.limitAttributes?.(attributes, keptFile) ?? attributes)
      this.#progress.keptCount++
      this.#progress.add(sizeBytes, path)
      this.#progress.fileCount++
      return true
    }

    if (this.#postponedReplacements && (await describe(path))) {
      this.#postponedReplacements.push({ cid, path })
      return true
    }

    return false
  }

  #noteSmallFilePlaced(file: SizedEntry, mark: FileMark | undefined): void {
    if (mark) this.#options.placed?.add(mark)
    this.#singleBlockRecorder?.add(file)
  }

  /** Returns false if the file was postponed because no peer has one of its blocks. */
  async #writeLargeFile(file: SizedEntry, options: WholeOptions): Promise<boolean> {
    const { cid, path } = file
    // If the file is the whole target, there is nothing else to write first.
    const postponed = path === this.#target ? undefined : this.#postponedLacking
    let writtenBytes = 0
    const onWritten = ({ length }: Leaf) => {
      writtenBytes += length
      this.#progress.add(length, path)
    }

    const deps = { reader: this.#reader, random: this.#random, pieces: this.#pieces }
    const { beforeWrite } = this.#options
    const filling = { signal: this.#lanes.signal, skipsLacking: postponed !== undefined, onWritten, beforeWrite }
    try {
      const earlier = this.#partialFiles.get(partialFileKey(cid, path))
      await writeLarge(deps, { ...file, earlier }, options, filling)
      return true
    } catch (error) {
      const hasRoom = postponed !== undefined && postponed.length < limits.fetchFrontierMax
      if (!hasRoom || codeOf(error) !== 'NO_PROVIDERS') throw error

      postponed.push(file)
      // The file is counted again from its start when it is resumed.
      this.#progress.doneBytes -= writtenBytes
      return false
    }
  }

  /**
   * Moves a file into place. Without `overwrite`, a file that appeared at the path during the download is kept, and
   * TARGET_EXISTS is thrown if it has other content.
   */
  async #moveIntoPlace(temporary: string, path: string, file: { cid: CID; sizeBytes: number }): Promise<void> {
    if (this.#mayReplace(path)) {
      await rename(temporary, path)
    } else {
      // If the file that was in the way has disappeared again, retry the move.
      while (!(await moveNew(temporary, path))) {
        if (await this.#hasFileAlready(file.cid, path, file.sizeBytes)) return await remove(temporary)
      }
    }

    this.#notePlaced(path)
  }

  #notePlaced(path: string): void {
    const mark = this.#options.placed && markAt(path)
    if (mark) this.#options.placed?.add(mark)
  }

  /**
   * True if the file is there with this content; throws TARGET_EXISTS if something else is, and may not be replaced.
   */
  async #hasFileAlready(root: CID, path: string, sizeBytes: number): Promise<boolean> {
    const stats = await this.#describeAfterClearing({ cid: root, path }, 'file')
    if (!stats) return false
    if (await hasContent(this.#reader, { cid: root, path, sizeBytes }, stats, this.#lanes)) return true
    await requireOverwritable(path, stats, { overwrite: this.#mayReplace(path) })
    return false
  }

  /** Like `#keepOrPostpone`, for a file of one raw block before it is fetched. True if it need not be fetched now. */
  async #keepOrPostponeUnfetched(file: LeafFile): Promise<boolean> {
    const stats = await describe(file.path)
    const hasSameContent = await hasContent(this.#reader, file, stats, this.#lanes)
    if (!hasSameContent) {
      if (!stats || !this.#postponedReplacements) return false
      this.#postponedReplacements.push(file)
      return true
    }

    await this.#attributes.setOnKept(file.path, await this.#attributes.wantedFor(undefined, file.path, keptFile))
    if (!this.#pieces?.isRecorded(file)) this.#singleBlockRecorder?.add(file)

    this.#progress.keptCount++
    this.#progress.fileCount++
    this.#progress.add(file.sizeBytes, file.path)
    return true
  }

  async #writeSymlinks(): Promise<void> {
    const { mirror } = this.#options
    for (const { cid, path } of this.#symlinks) {
      if (mirror && !(await isOnDisk(this.#reader, cid, path, this.#lanes))) mirror.intendFile(path, cid)
    }
    await mirror?.saveIntents()

    for (const symlink of this.#symlinks)
      await this.#missing.unlessMissing(symlink.path, () => this.#writeSymlink(symlink))
  }

  async #writeSymlink({ cid, path, target }: Entry & { target: Uint8Array }): Promise<void> {
    this.#lanes.signal.throwIfAborted()
    await this.#describeAfterClearing({ cid, path }, 'symlink')

    if (await placeLink(path, target, { overwrite: this.#mayReplace(path) })) this.#notePlaced(path)
    else this.#progress.keptCount++
    this.#progress.fileCount++
  }
}
