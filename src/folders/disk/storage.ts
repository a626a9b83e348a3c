// Stores the content of a folder's files. A lean folder records only the location of each block in the user's files.
// Any other folder also has a copy in the store, and uses the locations for repair.
//
// A file's leaves are the blocks with its bytes, and its inner nodes list them. Locations are derived from the inner
// nodes, so recording them reads no content. The store calls a recorded location a *reference*.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { missingBlock } from '../../base/failures.ts'
import { AddRun } from '../../content/files/add/add-run.ts'
import { Lanes } from '../../content/files/lanes.ts'
import { leavesOf } from '../../content/files/read/read.ts'
import { defaultProfile } from '../../content/files/unixfs/profiles.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, BlockStore, BlockWriter, Losses, ReferencedFile, References } from '../../core/ports.ts'
import { folderLimits } from '../limits.ts'
import type { DiskOptions, Item } from '../types.ts'
import type { AsidePlaces } from './apply/aside-places.ts'
import type { Root } from './fs/root.ts'
import type { FileStat, UserFiles } from './fs/user-files.ts'
import type { Aside, FileIndex } from './index/file-index.ts'
import { diskLimits } from './limits.ts'
import { storageWriter } from './storage-writer.ts'

export type DiskStore = BlockStore & Losses & { readonly readable: BlockStore; readonly references: References }

type FileItem = Extract<Item, { type: 'file' }>

interface StorageDeps {
  files: UserFiles
  store: DiskStore
  index: FileIndex
  root: Root
  /** Finds the *asides*: files that were moved out of the way while a change was applied. */
  places: AsidePlaces
  clock: Clock
}

/** A user's file as a source of blocks. `cid` is undefined if no blocks can be read from it. */
export interface Stored {
  /** The absolute path. */
  place: string
  cid: CID | undefined
  sizeBytes: number
}

export function isLean({ lean, only }: Pick<DiskOptions, 'lean' | 'only'>): boolean {
  return lean === true || only !== undefined
}

export class Storage {
  readonly isLean: boolean
  readonly #deps: StorageDeps
  readonly #room: DiskOptions['room']
  /** True if some file may lack its locations, its inner nodes or its copy. */
  #needsRepair: boolean

  constructor(deps: StorageDeps, options: Pick<DiskOptions, 'lean' | 'only' | 'room'>) {
    this.#deps = deps
    this.#room = options.room
    this.isLean = isLean(options)
    this.#needsRepair = this.mayLackCopies && !this.isLean
  }

  /**
   * True while a user's file may be the only local copy: in lean mode, and after it until all files have been copied.
   */
  get mayLackCopies(): boolean {
    // The index has this total only during that time.
    return this.#deps.index.leanBytes !== undefined
  }

  get needsRepair(): boolean {
    return this.#needsRepair
  }

  /**
   * The writer for reading files whose locations will be recorded. In a lean folder it drops their leaves. Throws
   * DISK_FULL.
   */
  writerFor(writer: BlockWriter): BlockWriter {
    return storageWriter(writer, { store: this.#deps.store, room: this.#room, isLean: this.isLean })
  }

  /** Reserves space in the store for a file that is about to be fetched. Throws DISK_FULL and the reader's errors. */
  async roomFor(
    { cid, sizeBytes }: FileItem,
    reader: BlockReader,
    options: Abortable,
  ): Promise<Disposable | undefined> {
    const { store } = this.#deps
    return await this.#room?.claim(sizeBytes, async () => {
      if (cid.code === codecs.raw) return store.has(cid) ? 0 : sizeBytes

      let missingBytes = 0
      for await (const leaf of leavesOf(reader, cid, { ...options, skipRaw: true })) {
        if (!store.has(leaf.cid)) missingBytes += leaf.length
      }
      return missingBytes
    })
  }

  /** After a file has not fit into the directory. True if the store has freed space, which may be on the same disk. */
  async makeRoomBeside({ sizeBytes }: FileItem): Promise<boolean> {
    return (await this.#room?.make(this.isLean ? sizeBytes : 2 * sizeBytes)) === true
  }

  /** True if a file of this content need not be read to be stored. */
  hasContent(cid: CID): boolean {
    return (this.isLean && cid.code === codecs.raw) || this.#deps.store.has(cid)
  }

  /** The content at a path. A database with a write-ahead log gets no CID, since its file lacks the shared bytes. */
  at(path: string, item: Item | undefined, stat?: FileStat): Stored {
    const file = item?.type === 'file' && stat?.journal === undefined ? item : undefined
    return { place: this.#deps.root.at(path), cid: file?.cid, sizeBytes: file?.sizeBytes ?? 0 }
  }

  /**
   * Replaces the recorded block locations of these files; durable when it resolves. Their inner nodes must have been
   * flushed.
   */
  async record(all: readonly Stored[]): Promise<void> {
    const { references } = this.#deps.store
    await references.forget(all.map(({ place }) => place))

    const locatedFiles: ReferencedFile[] = []
    for (const stored of all.filter((each) => this.#isWorthLocating(each))) {
      const blocks = await this.#leavesOf(stored)
      if (blocks) locatedFiles.push({ path: stored.place, blocks })
      else this.#needsRepair = true
    }

    await references.add(locatedFiles)
  }

  /** Requests a repair if an unchanged file is not recorded. Lean mode may have changed, or its locations expired. */
  check(stored: Stored): void {
    this.#needsRepair ||= !this.#isRecorded(stored)
  }

  /**
   * Requests a repair after a block was lost, unless the folder is lean. The store itself restores blocks that have a
   * recorded location, but the blocks of small files have none.
   */
  noteLoss(): void {
    this.#needsRepair ||= !this.isLean
  }

  /** Goes through all files and stores what is missing. One that cannot be read is left to the scan. */
  async repair({ signal }: Abortable): Promise<void> {
    const { index, root, clock } = this.#deps
    this.#needsRepair = false

    try {
      const isLeavingLean = this.mayLackCopies && !this.isLean
      const breaks = new Breaks(clock)

      let batch: Stored[] = []
      for await (const stored of this.#allStored()) {
        await breaks.due({ signal })
        if (!stored.cid) continue
        if (!isLeavingLean && this.#isRecorded(stored)) continue

        batch.push(stored)
        if (batch.length >= folderLimits.editsAtOnce) {
          await this.#repairSome(batch, { signal })
          batch = []
        }
      }
      await this.#repairSome(batch, { signal })

      await root.require()
      if (isLeavingLean) await index.setLean(false)
    } catch (error) {
      this.#needsRepair = true
      throw error
    }
  }

  async *#allStored(): AsyncGenerator<Stored> {
    const { index, places } = this.#deps
    for (const { path, item, stat } of index.all()) yield this.at(path, item, stat)
    for (const aside of index.asides()) {
      const found = await places.find(aside)
      if (found) yield storedAside(aside, found.place)
    }
  }

  async #repairSome(all: readonly Stored[], { signal }: Abortable): Promise<void> {
    const { store, files, root } = this.#deps
    await root.require()
    using lease = store.lease('files of a folder')
    await using writer = store.writer(lease)
    await using lanes = new Lanes(diskLimits.repairsAtOnce, { signal })
    const run = new AddRun(this.writerFor(writer), { profile: defaultProfile, signal: lanes.signal })

    // Read each file that lacks inner nodes or, outside lean mode, a copy of some leaf. A reference is not a copy.
    const hasCopy = ({ cid }: { cid: CID }): boolean => store.has(cid) && !store.isReference?.(cid)
    for (const stored of all) {
      const leaves = await this.#leavesOf(stored)
      const isComplete = leaves && (this.isLean || leaves.every(hasCopy))
      if (isComplete) continue

      await lanes.start(async () => {
        await files.add(run, stored.place).catch(ignoreIfUnreadable)
      })
    }
    await lanes.idle()
    await writer.flush({ signal })

    const locatedFiles: ReferencedFile[] = []
    for (const stored of all.filter((each) => this.#isWorthLocating(each)))
      locatedFiles.push({ path: stored.place, blocks: (await this.#leavesOf(stored)) ?? [] })

    // Unlike `record`, forget nothing: a file may have been replaced meanwhile, and its new locations must stay.
    await store.references.add(locatedFiles)
  }

  /**
   * True if a file's locations should be recorded. Small files get them only in lean mode, since a location costs as
   * much as a copy of such a file.
   */
  #isWorthLocating({ cid, sizeBytes }: Stored): boolean {
    const thresholdBytes = this.isLean ? 0 : limits.inlineBytesMax
    return cid !== undefined && sizeBytes > thresholdBytes
  }

  /** True if the store has what it should have of a file. Of a DAG, only the root block is checked. */
  #isRecorded(stored: Stored): boolean {
    const { store } = this.#deps
    const { cid, place } = stored
    if (!cid) return true

    // A file without locations needs a copy. In a lean folder only an empty file has none, and it needs nothing.
    if (!this.#isWorthLocating(stored)) return this.isLean || store.has(cid)

    if (!store.references.hasFile(place)) return false
    const hasInnerNodes = cid.code !== codecs.raw
    return !hasInnerNodes || store.has(cid)
  }

  /** The file's raw leaves, which can be read directly from the file; undefined if an inner node is missing. */
  async #leavesOf({ cid, sizeBytes }: Stored): Promise<ReferencedFile['blocks'] | undefined> {
    if (cid!.code === codecs.raw) return [{ cid: cid!, offset: 0, length: sizeBytes }]
    const leaves = await Array.fromAsync(leavesOf(this.#deps.store, cid!, { skipRaw: true })).catch(missingBlock)
    return leaves?.filter((leaf) => leaf.cid.code === codecs.raw)
  }
}

export function storedAside({ cid, stat }: Aside, place: string): Stored {
  const isContent = stat.kind === 'file' && stat.journal === undefined
  return { place, cid: isContent ? cid : undefined, sizeBytes: stat.sizeBytes }
}

export function storedNothing(place: string): Stored {
  return { place, cid: undefined, sizeBytes: 0 }
}

function ignoreIfUnreadable(error: unknown): void {
  const codes = ['FILE_CHANGED', 'NOT_FOUND_PATH', 'SPECIAL_FILE', 'PERMISSION', 'DISK_FAILED', 'FILE_IN_USE']
  if (!codes.includes(codeOf(error) ?? '')) throw error
}
