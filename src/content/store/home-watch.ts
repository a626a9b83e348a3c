// Detects that the home directory is no longer the one that was opened. A process can keep writing to files that were
// deleted, moved away or hidden by a mount; the writes succeed, but are gone at the next start. The store therefore
// checks here before it reports a write as durable, treats a file as lost, or deletes one. A failure is permanent,
// because the state in memory belongs to the original directory.
import { lstatSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { StoreError } from './errors.ts'

export interface HomeWatch {
  /** Throws HOME_GONE if the open catalog file is no longer the one in the home directory. Cheap. */
  requireCatalog(): void
  /**
   * Like `requireCatalog`, and also throws if `blocks` is now on another device: its files are then hidden, not lost.
   */
  requireBlocks(): void
  /** Like `requireBlocks`, and also throws if the catalog was overwritten in place, as when `cp` restores a backup. */
  requireAll(): void
  /** Resolves with the error when one of these checks first fails. */
  readonly gone: Promise<StoreError>
}

/** A watch that never fails, for a store in memory. */
export const noHome: HomeWatch = {
  requireCatalog() {},
  requireBlocks() {},
  requireAll() {},
  gone: new Promise(() => {}),
}

export class DiskHomeWatch implements HomeWatch {
  readonly #home: string
  readonly #catalogPath: string
  readonly #blocksPath: string
  readonly #catalogIdentity: string | undefined
  readonly #blocksDevice: bigint | undefined
  readonly #lastTransaction: () => number
  #lastSeenTransaction = 0
  readonly #gone = Promise.withResolvers<StoreError>()
  #failure: StoreError | undefined
  /** Set until the next microtask, so that writes which finish together share one check. */
  #wasChecked = false

  /**
   * The catalog must be open and `blocks` must exist. `lastTransaction` reads the last transaction ID in the catalog's
   * file.
   */
  constructor(home: string, lastTransaction: () => number) {
    this.#lastTransaction = lastTransaction
    this.#home = home
    this.#catalogPath = join(home, 'catalog', 'data.mdb')
    this.#blocksPath = join(home, 'blocks')
    this.#catalogIdentity = identityOf(this.#catalogPath)
    this.#blocksDevice = tryStat(this.#blocksPath)?.dev
  }

  get gone(): Promise<StoreError> {
    return this.#gone.promise
  }

  requireCatalog(): void {
    if (this.#failure) throw this.#failure
    if (this.#wasChecked) return

    if (identityOf(this.#catalogPath) !== this.#catalogIdentity)
      this.#fail(`potluck's home directory ${this.#home} was deleted, moved or replaced while it was in use`)

    this.#wasChecked = true
    queueMicrotask(() => {
      this.#wasChecked = false
    })
  }

  requireBlocks(): void {
    this.requireCatalog()

    // A missing `blocks` is no error: it was deleted and will be recreated. A dangling symbolic link is one, because
    // the disk that it points to is absent.
    const isThere = lstatSync(this.#blocksPath, { throwIfNoEntry: false }) !== undefined
    if (isThere && tryStat(this.#blocksPath)?.dev !== this.#blocksDevice)
      this.#fail(`${this.#blocksPath} is no longer on the disk where potluck opened it`)
  }

  requireAll(): void {
    this.requireBlocks()

    const transaction = this.#lastTransaction()
    if (transaction < this.#lastSeenTransaction) this.#fail(`the catalog of ${this.#home} was replaced by an older one`)
    this.#lastSeenTransaction = transaction
  }

  #fail(what: string): never {
    const why = `${what}, so potluck has stopped writing there; put the correct home directory in place, then start potluck again`
    this.#failure = new StoreError('HOME_GONE', why)
    this.#gone.resolve(this.#failure)
    throw this.#failure
  }
}

/**
 * The device and inode of a file. The database keeps the file open, so they are stable even on file systems that
 * synthesize inode numbers.
 */
function identityOf(path: string): string | undefined {
  const stats = tryStat(path)
  return stats && `${stats.dev} ${stats.ino}`
}

function tryStat(path: string): { dev: bigint; ino: bigint } | undefined {
  try {
    return statSync(path, { bigint: true })
  } catch {
    return undefined
  }
}
