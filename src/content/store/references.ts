// Blocks whose bytes are in users' files: those of `add --reference`, of files that `get` wrote, and of folders. A
// block can have many locations (a file and an offset), which are tried in turn. Every read is verified by hash, so
// nothing else in a user's file is ever disclosed.
//
// A location alone never makes a block count as stored. Only `add --reference` also lists its blocks in the catalog, as
// entries of kind `reference`, which pins can keep and garbage collection removes.
//
// A location is removed when its bytes are found to differ. A missing file may be on an unmounted disk, so its
// locations expire only after weeks. Locations from `add --reference` stay in both cases while the block is listed, so
// that the pin recovers if the file is restored.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { newBytes, textOf } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { Block, hashAheadFor, impliedBytes, type LentMemory } from '../../core/block.ts'
import type { BlockReference, ReferencedFile, References } from '../../core/ports.ts'
import type { Catalog } from './catalog.ts'
import { rawCidOf } from './entry.ts'
import { storeLimits, storeTimes } from './limits.ts'
import { type FileLocations, fileIdOf, type Location, type LocationRow, uses } from './locations.ts'
import { notMissing, ReferenceTidier } from './reference-tidier.ts'
import type { UserFiles } from './user-files.ts'

type FileRange = Omit<BlockReference, 'mtimeMs'>

/**
 * A location's `uses` are bits that say why it is kept: `lasting` while its file matches, and `listed` while the
 * catalog lists its block. Setting them to `noUses` deletes the location.
 */
const noUses = 0

export class StoreReferences implements References {
  readonly #catalog: Catalog
  readonly #locations: FileLocations
  readonly #userFiles: UserFiles
  readonly #clock: Clock
  /** For each file that could not be read, by file ID: the time until which it counts as missing. */
  readonly #missingUntilMs = new Lru<string, number>(storeLimits.missingFilesMax)
  /** Locations whose removal has not been committed yet. */
  readonly #removing = new Set<string>()
  readonly #tidier: ReferenceTidier

  constructor({ catalog, userFiles, clock }: { catalog: Catalog; userFiles: UserFiles; clock: Clock }) {
    this.#catalog = catalog
    this.#locations = catalog.locations
    this.#userFiles = userFiles
    this.#clock = clock
    this.#tidier = new ReferenceTidier({ catalog, userFiles, clock, references: this })
  }

  /** The size of a block that has a location in a file that is not known to be missing. */
  sizeOf(cid: CID): number | undefined {
    const key = cid.multihash.bytes
    let location = this.#locations.next(key)
    for (let tried = 0; location && tried < storeLimits.locationsTriedMax; tried++) {
      // Skip all locations in a missing file, and a single location that is being removed.
      if (this.#isMissing(location.fileId)) location = this.#locations.nextFile(location)
      else if (this.#removing.has(nameOf(location))) location = this.#locations.next(key, location)
      else return location.length
    }
    return undefined
  }

  pathsOf(cid: CID): string[] {
    const paths: string[] = []
    let location = this.#locations.next(cid.multihash.bytes)
    while (location && paths.length < storeLimits.locationsTriedMax) {
      paths.push(this.#locations.file(location.fileId)!.path)
      location = this.#locations.nextFile(location)
    }

    const legacy = this.#legacyOf(cid)
    if (legacy) paths.push(legacy.path)
    return paths
  }

  hasFile(path: string): boolean {
    return this.#locations.file(fileIdOf(path)) !== undefined
  }

  /** The verified block, in `memory` if that is given; undefined if no location has it. */
  async read(cid: CID, memory?: LentMemory): Promise<Block | undefined> {
    const key = cid.multihash.bytes
    let location = this.#locations.next(key)
    for (let tried = 0; location && tried < storeLimits.locationsTriedMax; tried++) {
      const { fileId } = location
      const { path } = this.#locations.file(fileId)!
      const outcome = await this.#readAt(cid, { ...location, path }, memory)

      if (outcome === 'missing') {
        this.#missingUntilMs.set(textOf(fileId), this.#clock.monotonicMs() + storeTimes.missingFileMs)
        location = this.#locations.nextFile(location)
        continue
      }

      this.#missingUntilMs.delete(textOf(fileId))
      if (outcome !== 'changed') return outcome

      this.#removeLater(location)
      location = this.#locations.next(key, location)
    }

    const legacy = this.#legacyOf(cid)
    const outcome = legacy && (await this.#readAt(cid, legacy, memory))
    return outcome instanceof Block ? outcome : undefined
  }

  /**
   * Within a transaction: records a location. Returns true if the file has changed since its other locations were
   * recorded. `use` is one of the bits in `uses`, or both.
   */
  record(key: Uint8Array, { path, offset, length, mtimeMs }: BlockReference, use: number): boolean {
    const fileId = fileIdOf(path)
    const old = this.#locations.file(fileId)
    const isFileRowCurrent = old?.mtimeMs === mtimeMs && old.missingSinceMs === notMissing
    if (!isFileRowCurrent) this.#locations.putFile(fileId, { path, mtimeMs, missingSinceMs: notMissing })

    if (!this.#locations.next(key)) this.#catalog.counts.additions++
    this.#locations.put({ key, fileId, offset, length, mtimeMs, uses: use })
    this.#missingUntilMs.delete(textOf(fileId))

    this.#clearBrokenFlag(key)

    return old !== undefined && old.mtimeMs !== mtimeMs
  }

  /** A block of `add --reference` is flagged as broken when none of its locations can be read. It now has a new one. */
  #clearBrokenFlag(key: Uint8Array): void {
    // Save the lookup in a store that has no such blocks.
    if (this.#catalog.counts.referencedBytes <= 0) return

    const entry = this.#catalog.entry(key)
    if (entry?.kind === 'reference' && entry.broken) this.#catalog.set(key, { ...entry, broken: false })
  }

  async add(files: readonly ReferencedFile[]): Promise<void> {
    const references = files.flatMap(({ path, mtimeMs = 0, blocks }) => {
      const stored = blocks.filter(({ cid }) => !impliedBytes(cid))
      return stored.map(({ cid, offset, length }) => ({ cid, path, mtimeMs, offset, length }))
    })

    const changedPaths = new Set<string>()
    for (let start = 0; start < references.length; start += storeLimits.locationsBatch) {
      const batch = references.slice(start, start + storeLimits.locationsBatch)
      await this.#catalog.change(() => {
        for (const reference of batch) {
          const hasFileChanged = this.record(reference.cid.multihash.bytes, reference, uses.lasting)
          if (hasFileChanged) changedPaths.add(reference.path)
        }
      })
    }

    await this.removeOutdated(changedPaths)
  }

  async move(from: string, to: string): Promise<void> {
    if (from === to) return

    await this.forget([to])
    await this.#changeLocationsIn(from, (row) => {
      this.record(row.key, { ...row, path: to }, row.uses)
      this.#locations.setUses(row, noUses)
    })
  }

  async forget(paths: Iterable<string>): Promise<void> {
    const knownPaths = [...paths].filter((path) => this.hasFile(path))
    await Promise.all(knownPaths.map((path) => this.#changeLocationsIn(path, (row) => this.#remove(row))))
  }

  /** Reads the locations recorded for earlier versions of these files, and removes those that no longer match. */
  async removeOutdated(paths: Iterable<string>, options: Abortable = {}): Promise<void> {
    const outdated: LocationRow[] = []
    for (const path of paths) {
      for await (const row of this.#outdatedIn(path, options)) {
        outdated.push(row)
        if (outdated.length >= storeLimits.locationsBatch) await this.#removeRows(outdated.splice(0))
      }
    }
    await this.#removeRows(outdated)
  }

  async #removeRows(rows: readonly LocationRow[]): Promise<void> {
    if (rows.length === 0) return

    await this.#catalog.change(() => {
      for (const row of rows) {
        // Skip a row whose modification time differs: it has been recorded again meanwhile.
        if (this.#locations.row(row)?.mtimeMs === row.mtimeMs) this.#remove(row)
      }
    })
  }

  /** Checks the next batch of files, and removes outdated locations and those in files that have long been missing. */
  tidy(options: Abortable = {}): Promise<void> {
    return this.#tidier.tidy(options)
  }

  async *#outdatedIn(path: string, { signal }: Abortable): AsyncGenerator<LocationRow> {
    const fileId = fileIdOf(path)
    const mtimeMs = this.#locations.file(fileId)?.mtimeMs
    let after: Location | undefined

    for (;;) {
      const rows = this.#locations.inFile(fileId, after, storeLimits.locationsBatch)
      const ofOtherVersions = rows.filter((row) => row.mtimeMs !== mtimeMs)
      for (const row of ofOtherVersions) {
        signal?.throwIfAborted()
        const cid = rawCidOf(row.key)
        const outcome = await this.#readAt(cid, { ...row, path })
        if (outcome === 'changed') yield row
      }

      if (rows.length < storeLimits.locationsBatch) return
      after = rows.at(-1)
    }
  }

  /** Applies a change to all locations in a file, in transactions of bounded size. */
  async #changeLocationsIn(path: string, change: (row: LocationRow) => void): Promise<void> {
    const fileId = fileIdOf(path)
    let after: Location | undefined

    for (;;) {
      const rows = await this.#catalog.change(() => {
        const rows = this.#locations.inFile(fileId, after, storeLimits.locationsBatch)
        for (const row of rows) change(row)
        return rows
      })
      if (rows.length < storeLimits.locationsBatch) return
      after = rows.at(-1)
    }
  }

  /** Within a transaction: removes a location, unless a block that `add --reference` has listed still needs it. */
  #remove(location: Location): void {
    const row = this.#locations.row(location)
    if (!row) return

    const isStillNeeded = this.#catalog.has(row.key) && (row.uses & uses.listed) !== 0
    this.#locations.setUses(row, isStillNeeded ? uses.listed : noUses)
  }

  // Removes a location without waiting for the commit, since refetching a changed directory calls this once per file.
  #removeLater(location: Location): void {
    const name = nameOf(location)
    if (this.#removing.has(name)) return

    this.#removing.add(name)
    const done = () => void this.#removing.delete(name)
    this.#catalog.change(() => this.#remove(location)).then(done, done)
  }

  async #readAt(cid: CID, range: FileRange, memory?: LentMemory): Promise<Block | 'missing' | 'changed'> {
    const bytes = memory?.bytes ?? newBytes(range.length)
    const length = await this.#userFiles.read(range.path, range.offset, bytes)
    if (length === undefined) return 'missing'

    if (length !== bytes.byteLength) return 'changed'
    await hashAheadFor(cid.multihash.code, memory)
    return Block.matching(cid, bytes, memory) ?? 'changed'
  }

  #isMissing(fileId: Uint8Array): boolean {
    if (this.#missingUntilMs.size === 0) return false

    const untilMs = this.#missingUntilMs.get(textOf(fileId)) ?? 0
    return untilMs > this.#clock.monotonicMs()
  }

  /** The location that an older potluck stored in the block's catalog entry itself. */
  #legacyOf(cid: CID): BlockReference | undefined {
    const entry = this.#catalog.entry(cid.multihash.bytes)
    return entry?.kind === 'reference' ? entry.legacy : undefined
  }
}

function nameOf({ key, fileId, offset }: Location): string {
  return `${textOf(key)}${textOf(fileId)}${offset}`
}
