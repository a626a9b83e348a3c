// Whether a home is still where it was opened. The system lets a process go on writing to files that were deleted, or moved
// away, or that another disk was mounted over: all would seem well, and be gone at the next start. So whoever is about to call
// something durable asks here first, and so does whoever takes a file for lost or deletes one. A home that was once found
// gone stays so: what is in memory belongs to the other one.
import { lstatSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { StoreError } from './errors.ts'

export interface HomeWatch {
  /** Throws HOME_GONE if the catalog that was opened is not the one of the home any more. Cheap. */
  requireCatalog(): void
  /** The same, and if another disk than before holds the files of blocks: they are not lost then, only out of sight. */
  requireBlocks(): void
  /** The same, and if the catalog was written over in its place, as `cp` restores a backup. */
  requireAll(): void
  /** Resolves when the home was found gone. */
  readonly gone: Promise<StoreError>
}

/** For a store that has no home, in memory. */
export const noHome: HomeWatch = {
  requireCatalog() {},
  requireBlocks() {},
  requireAll() {},
  gone: new Promise(() => {}),
}

export class DiskHomeWatch implements HomeWatch {
  readonly #home: string
  readonly #catalog: string
  readonly #blocks: string
  readonly #catalogFile: string | undefined
  readonly #blocksDisk: bigint | undefined
  readonly #lastTransaction: () => number
  #transaction = 0
  readonly #gone = Promise.withResolvers<StoreError>()
  #failure: StoreError | undefined
  /** Many writes become durable in one turn, and one look is enough for all of them. */
  #hasLooked = false

  /** The catalog is open, and there is a folder for blocks. `lastTransaction` is the number that stands in the catalog's file. */
  constructor(home: string, lastTransaction: () => number) {
    this.#lastTransaction = lastTransaction
    this.#home = home
    this.#catalog = join(home, 'catalog', 'data.mdb')
    this.#blocks = join(home, 'blocks')
    this.#catalogFile = fileAt(this.#catalog)
    this.#blocksDisk = look(this.#blocks)?.dev
  }

  get gone(): Promise<StoreError> {
    return this.#gone.promise
  }

  requireCatalog(): void {
    if (this.#failure) throw this.#failure
    if (this.#hasLooked) return
    if (fileAt(this.#catalog) !== this.#catalogFile)
      this.#fail(`the home ${this.#home} was deleted, moved or replaced while it was in use`)
    this.#hasLooked = true
    queueMicrotask(() => {
      this.#hasLooked = false
    })
  }

  requireBlocks(): void {
    this.requireCatalog()
    // A folder that is gone was deleted, and is made anew; a link that leads nowhere leads to a disk that is not there.
    const isThere = lstatSync(this.#blocks, { throwIfNoEntry: false }) !== undefined
    if (isThere && look(this.#blocks)?.dev !== this.#blocksDisk)
      this.#fail(`${this.#blocks} lies on another disk than when this began to use it`)
  }

  requireAll(): void {
    this.requireBlocks()
    const transaction = this.#lastTransaction()
    if (transaction < this.#transaction) this.#fail(`the catalog of ${this.#home} was replaced by an older one`)
    this.#transaction = transaction
  }

  #fail(what: string): never {
    const why = `${what}, and nothing is written there any more: start the peer again once the right home is in its place`
    this.#failure = new StoreError('HOME_GONE', why)
    this.#gone.resolve(this.#failure)
    throw this.#failure
  }
}

/** Which file lies at a path. The database keeps it open, so that even a file system that makes up numbers keeps to this one. */
function fileAt(path: string): string | undefined {
  const stats = look(path)
  return stats && `${stats.dev} ${stats.ino}`
}

function look(path: string): { dev: bigint; ino: bigint } | undefined {
  try {
    return statSync(path, { bigint: true })
  } catch {
    return undefined
  }
}
