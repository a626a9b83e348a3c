// What `get` knows about one directory that it writes, a *mirror*, for the length of one run. Its methods take paths on
// the disk. A file is recorded before it is put in place, so that a killed run leaves none that is unaccounted for.
import { basename, dirname, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { missingBlock } from '../../../base/failures.ts'
import { Lru } from '../../../base/lru.ts'
import type { Random } from '../../../base/random.ts'
import { Turns } from '../../../base/turns.ts'
import type { BlockReader, Table, TableOperation } from '../../../core/ports.ts'
import { type Resolved, resolvePath } from '../read/resolve.ts'
import { futurePath } from '../system/disk.ts'
import {
  type ClaimsByName,
  claimsIn,
  fileRows,
  hasNote,
  intentRow,
  type LastGet,
  noteRows,
  putRow,
  readRow,
} from './folder-notes.ts'
import { anchorOf, identityOf, obsoleteRows, rootAt, rootRows, stampOf } from './mirror-roots.ts'
import { joinNormalized } from './names.ts'
import { ownMarkAt } from './own-file.ts'
import type { Claim } from './ownership.ts'

export interface MirrorDeps {
  /** See folder-notes.ts. */
  table: Table
  /** Reads only local blocks, since nobody may have those of earlier versions any more. */
  stored: BlockReader
  random: Random
}

/** How many directories' claims stay decoded. Few directories are written at one time. */
const notesCachedMax = 16
const unrecordedMax = 4

export class Mirror {
  readonly top: string
  /** The run before this one. */
  readonly last: LastGet | undefined
  readonly #deps: MirrorDeps
  readonly #anchor: string
  readonly #unrecorded: readonly CID[]
  #claimsByDirectory = new Lru<string, ClaimsByName>(notesCachedMax)
  readonly #unsavedIntents = new Map<string, ClaimsByName>()
  readonly #saving = new Turns()
  /** The records of a new root lack its identity until it exists. */
  #isRootRecorded = false

  static async at(deps: MirrorDeps, top: string): Promise<Mirror> {
    return new Mirror(deps, top, await anchorOf(deps.table, top, deps.random))
  }

  private constructor(deps: MirrorDeps, top: string, anchor: string) {
    this.#deps = deps
    this.top = top
    this.#anchor = anchor

    const last = readRow(deps.table, anchor, 'last')?.lastGet
    const root = rootAt(deps.table, anchor)
    const earlier = root?.unrecorded ?? []
    const isLastUnrecorded = last && (!root || !last.isDone) && !earlier.some((cid) => cid.equals(last.root))
    this.#unrecorded = isLastUnrecorded ? [...earlier, last.root].slice(-unrecordedMax) : earlier
    this.last = last
  }

  /** Call before a run changes anything, and after it has finished. */
  async recordRun(lastGet: LastGet, { preserveMtime }: { preserveMtime?: boolean | undefined } = {}): Promise<void> {
    // A time from the content is also that of its original, which must not pass for this mirror.
    const stamp = lastGet.isDone && !preserveMtime ? await stampOf(this.top) : undefined
    await this.write([putRow(this.#anchor, 'last', { lastGet }), ...(await this.#rootRows(stamp))])
  }

  async #rootRows(stamp: string | undefined): Promise<TableOperation[]> {
    const location = await futurePath(this.top)
    const identity = await identityOf(this.top)
    this.#isRootRecorded = identity !== undefined
    return rootRows(this.#deps.table, this.#anchor, { location, identity, stamp, unrecorded: this.#unrecorded })
  }

  /** Notes a file or link that is about to be written. Await `saveIntents` before it gets its name. */
  intendFile(path: string, cid: CID): void {
    this.intendDirectory(dirname(path))
    this.#unsavedIntents.get(dirname(path))!.set(basename(path), [{ cid }])
  }

  intendDirectory(path: string): void {
    if (!this.#unsavedIntents.has(path)) this.#unsavedIntents.set(path, new Map())
  }

  saveIntents(): Promise<void> {
    return this.#saving.run(async () => {
      if (this.#unsavedIntents.size === 0) return

      const rows = this.#isRootRecorded ? [] : await this.#rootRows(undefined)
      const id = Buffer.from(this.#deps.random.bytes(12)).toString('hex')
      for (const [path, claims] of this.#unsavedIntents) rows.push(intentRow(this.#anchored(path), id, claims))
      this.#unsavedIntents.clear()

      await this.write(rows)
    })
  }

  async write(rows: TableOperation[]): Promise<void> {
    await this.#deps.table.write(rows)
    this.#claimsByDirectory = new Lru(notesCachedMax)
  }

  claimsIn(directory: string): ClaimsByName {
    const claims = this.#claimsByDirectory.get(directory) ?? claimsIn(this.#deps.table, this.#anchored(directory))
    this.#claimsByDirectory.set(directory, claims)
    return claims
  }

  /** Adds the content to claims of 0.7.0, which have none, if the version that it has written is still stored. */
  async completed(path: string, claims: Claim[], options: Abortable): Promise<Claim[]> {
    if (claims.every(({ cid }) => cid)) return claims

    const entries = await this.#unrecordedEntriesAt(path, options)
    const added = entries.filter(({ cid }) => !claims.some((claim) => cid.equals(claim.cid)))
    return [...claims, ...added.map(({ cid }) => ({ cid }))]
  }

  /** See `ownMarkAt`. `old` is what the version that the user has named has at this path. */
  async ownMarkAt(
    path: string,
    { old, signal }: Abortable & { old?: { cid: CID; reader: BlockReader } | undefined },
  ): Promise<string | undefined> {
    const recorded = this.claimsIn(dirname(path)).get(basename(path)) ?? []
    const claims = await this.completed(path, recorded, { signal })

    const mark = await ownMarkAt(this.#deps.stored, path, claims, { signal })
    if (mark !== undefined || !old) return mark
    return await ownMarkAt(old.reader, path, [{ cid: old.cid }], { signal })
  }

  /** True if a `get` has written to this directory, or may have created it. Its entries can be the user's. */
  async hasWrittenTo(directory: string, options: Abortable): Promise<boolean> {
    if (hasNote(this.#deps.table, this.#anchored(directory))) return true

    const entries = await this.#unrecordedEntriesAt(directory, options)
    return entries.some(({ type }) => type === 'directory')
  }

  async #unrecordedEntriesAt(path: string, { signal }: Abortable): Promise<Resolved[]> {
    const names = path.slice(this.top.length).split(sep).filter(Boolean)
    const lookups = this.#unrecorded.map((root) =>
      resolvePath(this.#deps.stored, { root, path: names }, { signal }).catch(missingBlock),
    )
    return (await Promise.all(lookups)).filter((entry) => entry !== undefined)
  }

  noteRows(directory: string, claims: ClaimsByName | undefined): TableOperation[] {
    return noteRows(this.#deps.table, this.#anchored(directory), claims)
  }

  fileRows(directory: string, settled: ClaimsByName): TableOperation[] {
    return fileRows(this.#deps.table, this.#anchored(directory), settled)
  }

  obsoleteRows(sampleSize: number): Promise<TableOperation[]> {
    return obsoleteRows(this.#deps.table, this.#deps.random, sampleSize)
  }

  /** The mark of a directory to which `get` has given a mode that restricts its owner (folder-modes.ts). */
  modeMarkOf(directory: string): string | undefined {
    return readRow(this.#deps.table, this.#anchored(directory), 'mode')?.files[0]?.mark
  }

  recordMode(directory: string, mark: string | undefined): Promise<void> {
    const fields = mark === undefined ? undefined : { files: [{ name: '.', mark }] }
    return this.write([putRow(this.#anchored(directory), 'mode', fields)])
  }

  #anchored(path: string): string {
    if (path === this.top) return this.#anchor
    return joinNormalized(this.#anchor, path.slice(joinNormalized(this.top, '').length))
  }
}
