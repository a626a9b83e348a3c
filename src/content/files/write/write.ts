// Writing content to the disk, from a DAG that nobody vouches for. Nothing is ever written outside the target: names are
// checked, folders are entered only if they are folders and not links, links are made last and never followed, and a
// file takes its place by a rename, which replaces a link and not what it points to. A link may point anywhere: it is
// data, and writes nothing. Doing it again continues: what is there with the right content is left alone.

import { dirname, join, resolve, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import type { Random } from '../../../base/random.ts'
import { Slots } from '../../../base/slots.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { FilesError } from '../errors.ts'
import { Lanes } from '../lanes.ts'
import { linksIn } from '../read/list.ts'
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
  setAttributes,
} from '../system/disk.ts'
import { attributesOf, type UnixfsNode, unixfsOf } from '../unixfs/unixfs.ts'
import { foldsNames, hasContent, placeLink, requireOverwritable } from './already-there.ts'
import { writeLarge } from './large-file.ts'
import { isGrouped, type LeafFile, LeafGroups } from './leaf-groups.ts'
import { foldedName, pathIn, requireEntryName } from './names.ts'
import type { PlacedFiles, Place as PlaceOnDisk } from './placed.ts'
import { SmallFiles } from './small-files.ts'
import { removeLeftovers, type WholeOptions } from './temporary.ts'
import { type HalfWritten, halfKey, type WholeFiles, type WrittenPieces } from './written-pieces.ts'

export interface WriteOptions extends Abortable, Reporting {
  /** Replace files and links that are there with other content. Folders are never replaced, and extra files stay. */
  overwrite?: boolean
  /** Give files and folders the permissions that they had where they were added, if those were kept. */
  preserveMode?: boolean | undefined
  /** The same for the times when they changed last. */
  preserveMtime?: boolean | undefined
  /** Where those are kept, if not in the blocks; by the names that lead from the target. */
  attributesAt?: ((names: readonly string[]) => Promise<Attributes>) | undefined
  /** Is told of each file and link that was not there before. */
  placed?: PlacedFiles
}

export interface Written {
  /** Absolute path of the target. */
  path: string
  /** Bytes of content, what was there already included. */
  sizeBytes: number
  /** Files and symbolic links. */
  files: number
  /** Those of them that were there already. */
  kept: number
}

interface WriteDeps {
  reader: BlockReader
  random: Random
  /** Where pieces of files are noted. With it they are not stored as well, and what is interrupted is gone on with. */
  pieces?: WrittenPieces | undefined
}

/**
 * Writes a file, a folder or a symbolic link so that it is at `targetPath`; folders above it are made. Throws
 * TARGET_EXISTS, NAME_INVALID, PERMISSION, DISK_FULL, NOT_FILE, DAG_INVALID, and what the reader throws. What was written
 * before that stays, and is kept when it is done again.
 */
export async function writeTo(deps: WriteDeps, cid: CID, targetPath: string, options: WriteOptions): Promise<Written> {
  const small = new SmallFiles({ ...deps, replaces: options.overwrite ?? false })
  await using whole = deps.pieces?.below(resolve(targetPath))
  try {
    await using lanes = new Lanes(limits.filesInFlightMax, options)
    const root = await deps.reader.get(cid, { signal: lanes.signal })
    await using writing = new Writing({ ...deps, small, whole }, lanes, options)
    return await writing.run(root, resolve(targetPath))
  } catch (error) {
    await small.place().catch(() => {})
    throw error
  }
}

interface Entry {
  cid: CID
  path: string
}

/** Where something is written. */
interface Place {
  /** Nothing was there when this run began with the folder. */
  fresh: boolean
}

class Writing implements AsyncDisposable {
  readonly #reader: BlockReader
  readonly #random: Random
  readonly #small: SmallFiles
  readonly #pieces: WrittenPieces | undefined
  readonly #whole: WholeFiles | undefined
  readonly #groups: LeafGroups
  /** Files that an earlier run has begun. */
  #begun: ReadonlyMap<string, HalfWritten>
  readonly #lanes: Lanes
  readonly #options: WriteOptions
  readonly #bytesInFlight = new Slots(limits.fileBytesInFlightMax)
  readonly #folders: Entry[] = []
  readonly #symlinks: { path: string; target: Uint8Array }[] = []
  #totalBytes: number | undefined
  /** Of folders: what is written into one changes its time. */
  readonly #late: { path: string; attributes: Attributes }[] = []
  /** Files that take the place of others; undefined where they need not wait, or no longer. */
  #replacing: Entry[] | undefined
  /** The same for large files of which nobody had a piece: they hold up no others. */
  #lacking: Entry[] | undefined
  /** Entries whose names are too long for this disk. They fail the run only after all else is written. */
  #tooLong: { first: string; count: number } | undefined
  #target = ''
  #sizeBytes = 0
  #files = 0
  #kept = 0
  #folds: boolean | undefined

  constructor(
    { reader, random, small, pieces, whole }: WriteDeps & { small: SmallFiles; whole: WholeFiles | undefined },
    lanes: Lanes,
    options: WriteOptions,
  ) {
    this.#reader = reader
    this.#small = small
    this.#pieces = pieces
    this.#begun = pieces?.halfWritten() ?? new Map()
    this.#random = random
    this.#lanes = lanes
    this.#options = options
    this.#whole = whole
    this.#lacking = pieces && []
    this.#replacing = pieces && options.overwrite ? [] : undefined
    const isThere = (file: LeafFile) => this.#keeps(file)
    const write = (file: LeafFile, block: Block) => this.#file(block, file.path, file)
    this.#groups = new LeafGroups({ reader, isKept: !pieces, isThere, write }, lanes)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#groups[Symbol.asyncDispose]()
  }

  async run(root: Block, path: string): Promise<Written> {
    this.#target = path
    const node = unixfsOf(root)
    if (node.type === 'node')
      throw new FilesError('NOT_FILE', `${root.cid} is neither a file nor a folder; export it as a CAR instead`)
    if (node.type === 'directory' || node.type === 'shard') {
      // The target itself may be a link to a folder: the user named it, the DAG did not.
      const fresh = await makeFolders(path)
      // What the links say may be wrong, and is good enough to tell how long it takes.
      this.#totalBytes = node.links.reduce((sum, { tsize }) => sum + tsize, 0)
      await this.#fill(root, path, { fresh })
    } else {
      if (node.type === 'file') this.#totalBytes = node.sizeBytes
      await makeFolders(dirname(path))
      await this.#removeLeftovers(dirname(path))
      await this.#entry(root, node, path, { fresh: false })
    }
    await this.#fillFolders()
    await this.#groups.end()
    await this.#waitForLacking()
    await this.#replace()
    await this.#small.place()
    for (const { path, target } of this.#symlinks) await this.#symlink(path, target)
    // Those above come first, and one that nobody may enter would hide what is in it.
    for (const { path, attributes } of this.#late.reverse()) await setAttributes(path, attributes)
    if (this.#tooLong) {
      const { first, count } = this.#tooLong
      const which = `'${first}'${count > 1 ? ` and ${count - 1} more` : ''}`
      throw new FilesError(
        'NAME_INVALID',
        `cannot write ${which}: the name is too long for this disk; everything else was written`,
      )
    }
    return { path, sizeBytes: this.#sizeBytes, files: this.#files, kept: this.#kept }
  }

  async #fillFolders(): Promise<void> {
    for (;;) {
      const folder = this.#folders.pop()
      if (folder) {
        const fresh = await this.#enter(folder.path)
        await this.#fill(await this.#reader.get(folder.cid, { signal: this.#lanes.signal }), folder.path, { fresh })
      } else {
        await this.#groups.send()
        // Files under way may still turn out to be folders.
        await this.#lanes.idle()
        if (this.#folders.length === 0) return
      }
    }
  }

  async #waitForLacking(): Promise<void> {
    const files = this.#lacking ?? []
    this.#lacking = undefined
    if (files.length > 0) this.#begun = this.#pieces!.halfWritten()
    await this.#writeAll(files)
  }

  /** Last, and from the store: a file that is replaced may be the only place of bytes that another one needs, as when photos get new numbers. */
  async #replace(): Promise<void> {
    const { signal } = this.#lanes
    const files = this.#replacing ?? []
    const cids = files.map(({ cid }) => cid)
    this.#replacing = undefined
    await this.#reader.bringAll?.(cids, { signal, copiesReferences: true })
    await this.#writeAll(files)
  }

  async #writeAll(files: Entry[]): Promise<void> {
    const { signal } = this.#lanes
    for (const { cid, path } of files)
      await this.#lanes.start(async () => this.#file(await this.#reader.get(cid, { signal }), path, { fresh: false }))
    await this.#lanes.idle()
  }

  /** Makes a folder inside the target; true if it is new. Every folder above it has been through this. */
  async #enter(path: string): Promise<boolean> {
    if (await makeFolder(path)) return true
    const stats = await describe(path)
    if (!stats?.isDirectory())
      throw new FilesError(
        'TARGET_EXISTS',
        `cannot make the folder '${path}': ${stats?.isSymbolicLink() ? 'a symbolic link' : 'a file'} is in its place`,
      )
    return false
  }

  #removeLeftovers(folder: string): Promise<string[]> {
    return removeLeftovers(folder, new Set(Array.from(this.#begun.values(), ({ path }) => path)))
  }

  async #attributesOf(block: Block | undefined, path: string): Promise<Attributes> {
    const { preserveMode, preserveMtime, attributesAt } = this.#options
    if (!preserveMode && !preserveMtime) return {}
    const names = path.slice(this.#target.length).split(sep).filter(Boolean)
    const { mode, mtimeMs } = (await attributesAt?.(names)) ?? (block ? attributesOf(block) : {})
    return { mode: preserveMode ? mode : undefined, mtimeMs: preserveMtime ? mtimeMs : undefined }
  }

  async #fill(directory: Block, path: string, { fresh }: Place): Promise<void> {
    const attributes = await this.#attributesOf(directory, path)
    if (attributes.mode !== undefined || attributes.mtimeMs !== undefined) this.#late.push({ path, attributes })
    const there = new Set(fresh ? [] : (await this.#removeLeftovers(path)).map(foldedName))
    const names = new Set<string>()
    const folded = new Set<string>()
    for await (const link of linksIn(this.#reader, directory, { signal: this.#lanes.signal })) {
      const { name, cid, tsize } = link
      requireEntryName(name, platform.name)
      if (
        Buffer.byteLength(name) > limits.nameBytesMax &&
        (await describe(pathIn(path, name)).catch(codeOf)) === 'NAME_INVALID'
      ) {
        this.#tooLong ??= { first: pathIn(path, name), count: 0 }
        this.#tooLong.count++
        continue
      }
      // Two entries of one name, or of names that this disk does not tell apart: one would be lost.
      if (names.has(name))
        throw new FilesError('DAG_INVALID', `folder ${directory.cid} has two entries ${JSON.stringify(name)}`)
      const alike = foldedName(name)
      if (folded.has(alike)) this.#folds ??= await foldsNames(path, this.#random)
      if (folded.has(alike) && this.#folds)
        throw new FilesError('NAME_INVALID', `'${join(path, name)}' and another file would be one file on this disk`)
      names.add(name)
      folded.add(alike)
      const entry = { cid, path: pathIn(path, name), sizeBytes: tsize, fresh: !there.has(alike) }
      if (!isGrouped(link))
        await this.#lanes.start(async () => {
          const block = await this.#reader.get(cid, { signal: this.#lanes.signal })
          await this.#entry(block, unixfsOf(block), entry.path, entry)
        })
      else if (this.#groups.add(entry)) await this.#groups.send()
    }
  }

  async #entry(block: Block, node: UnixfsNode, path: string, place: Place): Promise<void> {
    switch (node.type) {
      case 'file':
        return await this.#file(block, path, place)
      case 'directory':
      case 'shard':
        if (this.#folders.length >= limits.walkItemsMax)
          throw new FilesError('DAG_TOO_LARGE', `the DAG has more than ${limits.walkItemsMax} folders side by side`)
        this.#folders.push({ cid: block.cid, path })
        return
      case 'symlink':
        if (this.#symlinks.length >= limits.exportSymlinksMax)
          throw new FilesError('DAG_TOO_LARGE', `the DAG has more than ${limits.exportSymlinksMax} symbolic links`)
        this.#symlinks.push({ path, target: node.target })
        return
      case 'node':
        throw new FilesError('NOT_FILE', `${block.cid}, which would be '${path}', is neither a file nor a folder`)
    }
  }

  async #file(root: Block, path: string, place: Place): Promise<void> {
    const { sizeBytes, links, data } = fileOf(root)
    const attributes = await this.#attributesOf(root, path)
    // A file of one block is in memory already; a larger one is read ahead by so many blocks.
    const giveBack = links.length > 0 ? await this.#bytesInFlight.take(sizeBytes) : undefined
    try {
      const put = { place: (temporary: string) => this.#place(temporary, path, { cid: root.cid, sizeBytes }) }
      if (!place.fresh && (await this.#isThere(root.cid, path, sizeBytes))) {
        await setAttributes(path, attributes)
        this.#kept++
        this.#done(sizeBytes, path)
      } else if (!place.fresh && this.#replacing && (await describe(path))) {
        this.#replacing.push({ cid: root.cid, path })
        return
      } else if (links.length === 0) {
        const onPlaced = (place: PlaceOnDisk | undefined) => {
          if (place) this.#options.placed?.add(place)
          this.#whole?.add({ cid: root.cid, path, sizeBytes })
        }
        await this.#small.write({ path, bytes: data, ...attributes, ...put, onPlaced })
        this.#done(sizeBytes, path)
      } else if (!(await this.#fillFile({ cid: root.cid, sizeBytes, path }, { ...attributes, ...put }))) return
      this.#files++
    } finally {
      giveBack?.()
    }
  }

  /** False if it is left for later. */
  async #fillFile(file: Entry & { sizeBytes: number }, options: WholeOptions): Promise<boolean> {
    const { cid, path } = file
    const lacking = path === this.#target ? undefined : this.#lacking
    let writtenBytes = 0
    const onWritten = ({ length }: Leaf) => {
      writtenBytes += length
      this.#done(length, path)
    }
    const deps = { reader: this.#reader, random: this.#random, pieces: this.#pieces }
    const filling = { signal: this.#lanes.signal, skipsLacking: lacking !== undefined, onWritten }
    try {
      await writeLarge(deps, { ...file, earlier: this.#begun.get(halfKey(cid, path)) }, options, filling)
      return true
    } catch (error) {
      if (!lacking || lacking.length >= limits.fetchFrontierMax || codeOf(error) !== 'NO_PROVIDERS') throw error
      lacking.push(file)
      this.#sizeBytes -= writtenBytes
      return false
    }
  }

  /** What somebody has put there while the file came is as safe as what was there before. */
  async #place(temporary: string, path: string, file: { cid: CID; sizeBytes: number }): Promise<void> {
    if (this.#options.overwrite) await rename(temporary, path)
    else
      while (!(await moveNew(temporary, path)))
        if (await this.#isThere(file.cid, path, file.sizeBytes)) return await remove(temporary)
    this.#notePlaced(path)
  }

  #notePlaced(path: string): void {
    const mark = this.#options.placed && markAt(path)
    if (mark) this.#options.placed?.add(mark)
  }

  /** True if the file is there with this content; throws TARGET_EXISTS if something else is, and may not be replaced. */
  async #isThere(root: CID, path: string, sizeBytes: number): Promise<boolean> {
    const stats = await describe(path)
    if (!stats) return false
    if (await hasContent(this.#reader, { cid: root, path, sizeBytes }, stats, this.#lanes)) return true
    await requireOverwritable(path, stats, this.#options)
    return false
  }

  /** True for one that need not be fetched now. */
  async #keeps(file: LeafFile): Promise<boolean> {
    const stats = await describe(file.path)
    if (!(await hasContent(this.#reader, file, stats, this.#lanes))) {
      if (stats) this.#replacing?.push(file)
      return stats !== undefined && this.#replacing !== undefined
    }
    await setAttributes(file.path, await this.#attributesOf(undefined, file.path))
    if (!this.#pieces?.isRecorded(file)) this.#whole?.add(file)
    this.#kept++
    this.#files++
    this.#done(file.sizeBytes, file.path)
    return true
  }

  async #symlink(path: string, target: Uint8Array): Promise<void> {
    this.#lanes.signal.throwIfAborted()
    if (await placeLink(path, target, this.#options)) this.#notePlaced(path)
    else this.#kept++
    this.#files++
  }

  #done(sizeBytes: number, path: string): void {
    this.#sizeBytes += sizeBytes
    this.#options.onProgress?.({
      phase: 'writing',
      done: this.#sizeBytes,
      total: this.#totalBytes && Math.max(this.#totalBytes, this.#sizeBytes),
      unit: 'bytes',
      note: path,
    })
  }
}
