// Checks, a batch at a time, whether the users' files that contain blocks (references.ts) have changed or gone missing.
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Catalog } from './catalog.ts'
import { storeLimits, storeTimes } from './limits.ts'
import { type FileLocations, type FileRow, fileIdOf } from './locations.ts'
import type { UserFiles } from './user-files.ts'

/** The `missingSinceMs` of a file that was there at the last check. */
export const notMissing = 0

interface TidierDeps {
  catalog: Catalog
  userFiles: UserFiles
  clock: Clock
  references: {
    hasFile(path: string): boolean
    removeOutdated(paths: Iterable<string>, options: Abortable): Promise<void>
    forget(paths: Iterable<string>): Promise<void>
  }
}

export class ReferenceTidier {
  readonly #deps: TidierDeps
  readonly #locations: FileLocations
  /** The ID of the file that was checked last. */
  #tidiedUpTo: Uint8Array | undefined

  constructor(deps: TidierDeps) {
    this.#deps = deps
    this.#locations = deps.catalog.locations

    // Start at an arbitrary file, so that all files are checked eventually even if the peer never runs for long.
    const arbitraryName = String(deps.clock.nowMs())
    this.#tidiedUpTo = fileIdOf(arbitraryName)
  }

  /** Checks the next batch of files, and removes outdated locations and those in files that have long been missing. */
  async tidy({ signal }: Abortable): Promise<void> {
    const files = this.#nextToTidy()

    const updated: FileRow[] = []
    const expired: string[] = []
    for (const file of files.values()) {
      signal?.throwIfAborted()
      const mtimeMs = await this.#deps.userFiles.mtimeMs(file.path)
      const nextRow = nextFileRow(file, mtimeMs, this.#deps.clock.nowMs())
      if (nextRow === 'expired') expired.push(file.path)
      else if (nextRow !== file) updated.push(nextRow)
      this.#tidiedUpTo = fileIdOf(file.path)
    }

    if (updated.length > 0) await this.#deps.catalog.change(() => this.#updateFiles(updated))

    const changed = updated.filter(({ path, mtimeMs }) => mtimeMs !== files.get(path)!.mtimeMs)
    const changedPaths = changed.map(({ path }) => path)
    await this.#deps.references.removeOutdated(changedPaths, { signal })
    await this.#deps.references.forget(expired)
  }

  /** Within a transaction: stores the rows of files, except those whose last location has been removed meanwhile. */
  #updateFiles(files: readonly FileRow[]): void {
    for (const file of files) {
      if (this.#deps.references.hasFile(file.path)) this.#locations.putFile(fileIdOf(file.path), file)
    }
  }

  /** The files that follow the one checked last, by path. Continues with the first file after the last. */
  #nextToTidy(): Map<string, FileRow> {
    const limit = storeLimits.filesTidiedMax
    const following = this.#locations.files(this.#tidiedUpTo, limit)
    const wrapped = following.length < limit ? this.#locations.files(undefined, limit - following.length) : []
    return new Map([...following, ...wrapped].map((file) => [file.path, file]))
  }
}

/**
 * The row of a file after a check; the same object if nothing has changed. `mtimeMs` is undefined for a missing file.
 * Pure.
 */
function nextFileRow(file: FileRow, mtimeMs: number | undefined, nowMs: number): FileRow | 'expired' {
  if (mtimeMs === undefined) {
    if (file.missingSinceMs === notMissing) return { ...file, missingSinceMs: nowMs }
    return nowMs - file.missingSinceMs >= storeTimes.missingFileExpiryMs ? 'expired' : file
  }

  // Without two timestamps to compare, a change is detected only when a block is read from the file.
  const isChanged = file.mtimeMs > 0 && mtimeMs > 0 && mtimeMs !== file.mtimeMs
  if (!isChanged && file.missingSinceMs === notMissing) return file
  return { path: file.path, mtimeMs: isChanged ? mtimeMs : file.mtimeMs, missingSinceMs: notMissing }
}
