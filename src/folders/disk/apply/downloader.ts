// Fetches one file of a folder and writes it to a temporary name beside its path. The placer then renames it.
//
// Leaves are the blocks with a file's bytes. A lean folder is kept only as files, so its leaves go straight into the
// temporary file and never into the store. Leaves that other local files contain are read from those files.
//
// Both kinds of folder take the same steps: `#write` fills the temporary file, `finish` completes the storing of its
// blocks, and `place` renames it.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { Lru } from '../../../base/lru.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Item, Wanted } from '../../types.ts'
import { ownersMode } from '../decide.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { placeAndClone } from './clones.ts'
import { LeanReader } from './lean-reader.ts'
import type { Placer } from './placer.ts'

export interface DownloaderDeps extends DiskParts {
  placer: Placer
}

type FileItem = Extract<Item, { type: 'file' }>

/**
 * The last step of a download, which runs once the temporary file is complete. It finishes storing the file's blocks,
 * and calls `place` to rename the file. It returns the result of `place`: whether the file was renamed.
 */
type Finish = (temporaryPath: string, place: () => Promise<boolean>) => Promise<boolean>

interface ReceiveOptions extends Abortable {
  /** An earlier attempt has failed. */
  isRetry: boolean
  /** Called when the temporary file is complete, and only waits to be renamed into place. */
  onWritten: () => void
}

interface WriteOptions extends ReceiveOptions {
  reader: BlockReader
  finish: Finish
}

export class Downloader {
  readonly #deps: DownloaderDeps
  /** By file CID, the leaf at which the last attempt failed. */
  readonly #failedLeaves = new Lru<string, CID>(diskLimits.filesUnderWay)

  constructor(deps: DownloaderDeps) {
    this.#deps = deps
  }

  /** Resolves when the file is in place, or no longer wanted. Throws the errors of fetching, writing and placing. */
  async receive(wanted: Wanted, item: FileItem, options: ReceiveOptions): Promise<void> {
    const { storage } = this.#deps
    const attempt = (): Promise<void> =>
      storage.isLean ? this.#receiveLean(wanted, item, options) : this.#receiveIntoStore(wanted, item, options)

    try {
      await attempt()
    } catch (error) {
      if (codeOf(error) !== 'DISK_FULL' || !(await storage.makeRoomBeside(item))) throw error
      await attempt()
    }
  }

  async #receiveLean(wanted: Wanted, item: FileItem, options: ReceiveOptions): Promise<void> {
    const { store } = this.#deps
    const { signal } = options
    using lease = store.lease('a file of a folder')
    await using writer = store.writer(lease)
    const reader = new LeanReader(this.#deps, writer)

    // A failed attempt keeps none of the leaves that it fetched. So before downloading the file again, check that the
    // leaf at which the last attempt failed is available.
    const fileKey = `${item.cid}`
    const failedLeaf = this.#failedLeaves.get(fileKey)
    const discardBlock = async (): Promise<void> => {}
    // This throws if the leaf is still unavailable.
    if (failedLeaf) await reader.use(failedLeaf, discardBlock, { signal })
    this.#failedLeaves.delete(fileKey)

    const finish: Finish = (_temporaryPath, place) => writer.flush({ signal }).then(place)
    try {
      await this.#write(wanted, item, { ...options, reader, finish })
    } finally {
      const unavailableLeaf = reader.lacking
      if (unavailableLeaf && !isSmall(item)) this.#failedLeaves.set(fileKey, unavailableLeaf)
    }
  }

  /** Writes the file, and also keeps all its blocks in the store. */
  async #receiveIntoStore(wanted: Wanted, item: FileItem, options: ReceiveOptions): Promise<void> {
    const { state, store, storage } = this.#deps
    const { signal, isRetry } = options
    using _reservedSpace = await storage.roomFor(item, state.reader, { signal })

    // A large file is written as it downloads. A retry fetches all blocks first, because one of them may be unavailable
    // for a long time.
    const fetchesFirst = isSmall(item) || isRetry
    if (fetchesFirst) await state.fetchDag(item.cid, { signal })

    const reader = fetchesFirst ? store : state.reader
    const finish: Finish = async (temporaryPath, place) => {
      // The store must have all blocks of the file before it is placed, so fetch any that are still missing.
      if (!fetchesFirst) await state.fetchDag(item.cid, { signal })
      return await placeAndClone(this.#deps, { ...item, path: temporaryPath }, place)
    }
    await this.#write(wanted, item, { ...options, reader, finish })
  }

  /** Writes the temporary file from `reader`, and hands it to `finish`. */
  async #write(wanted: Wanted, item: FileItem, { reader, finish, signal, onWritten }: WriteOptions): Promise<void> {
    const { files, root, placer } = this.#deps
    // A large file is flushed to the disk when it is written. Small ones are flushed together, by the placer.
    const isSynced = !isSmall(item)
    const attributes = { mode: ownersMode(item), mtimeMs: item.mtimeMs, isSynced }

    const onComplete = async (temporaryPath: string): Promise<void> => {
      const place = (): Promise<boolean> => {
        onWritten()
        return placer.place(wanted, { path: temporaryPath, isSynced })
      }
      const isPlaced = await finish(temporaryPath, place)

      // The temporary file is unused if the path is up to date or another version is wanted.
      if (!isPlaced) await files.remove(temporaryPath).catch(logged(this.#deps.log, 'delete a temporary file'))
    }

    await files.write(root.at(wanted.path), { reader, cid: item.cid, signal }, attributes, onComplete)
  }
}

function isSmall({ sizeBytes }: FileItem): boolean {
  return sizeBytes <= defaultProfile.chunkBytes
}
