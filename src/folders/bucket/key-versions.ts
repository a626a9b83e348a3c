// The S3 versions of one key in one state, and the puts that change them. The folder's file, if it exists, is the
// latest version; the bucket tree (tree.ts) describes each version. If the file was changed outside S3, versions and a
// delete marker are *implied* by its history in the map, and the next change through S3 stores them.
//
// A *put* is one write to the map or to the bucket tree. A *row* holds the `live` and `past` entries of one name. The
// *null version* is the one that was written while versioning was off or suspended; S3 shows its ID as `null`.
import { sha256Text } from '../../core/block.ts'
import { emptyRow, isSuspect } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry, State } from '../map/types.ts'
import { placeOfKey } from '../objects/key-place.ts'
import { type DeleteMarker, type ObjectInfo, objectIn, type Place, placeAt, putsFor } from '../objects/rows.ts'
import type { DraftPut } from '../state/draft.ts'
import { isCommit } from '../state/writers.ts'
import { type BucketSettings, decoded, tagRecords, type VersionRecord, versionRecords } from './formats.ts'
import { idFor, isId, isSameId, nameOfKey, numberOf, pathOfId, versionRows } from './sequence.ts'
import { type BucketPut, type FileItem, noContent, noteIn, notePut, settingsOf, versionedSinceMs } from './tree.ts'

export interface KeyVersion extends VersionRecord {
  readonly id: string
  readonly content: FileItem
}

export type Annotated = Pick<VersionRecord, 'tags' | 'retention' | 'hold'>

export function versionOf(id: string, entry: Entry | undefined): KeyVersion | undefined {
  const record = decoded(versionRecords, entry?.item.extension)
  return record && entry?.item.type === 'file' ? { ...record, id, content: entry.item } : undefined
}

/** The version as a file item of the folder's map; undefined for a delete marker. */
export function fileOf({ isMarker, extension, content: { extension: _, ...file } }: KeyVersion): FileItem | undefined {
  return isMarker ? undefined : { ...file, ...(extension && { extension }) }
}

export function infoOf(version: KeyVersion): (ObjectInfo & Annotated) | DeleteMarker {
  const { key, writtenMs, extension, tags, retention, hold } = version
  const { cid, sizeBytes, mtimeMs } = version.content
  const versionId = version.isNull ? 'null' : version.id

  if (version.isMarker) return { key, versionId, writtenMs, isDeleteMarker: true }
  return { key, versionId, writtenMs, cid, sizeBytes, mtimeMs, extension, tags, retention, hold }
}

export async function firstOf<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item
  return undefined
}

export class KeyVersions {
  readonly key: string
  readonly settings: BucketSettings
  readonly place: Place
  /** The newest version. Without versioning it is the only one, and never a delete marker. */
  latest: KeyVersion | undefined
  readonly #nodes: Nodes
  #directory: Directory | undefined
  /** The newest stored version, if `latest` is implied. */
  #displaced: KeyVersion | undefined
  /** Versions that the file's row implies but the bucket tree does not store yet, newest first. */
  #implied: KeyVersion[] = []
  #nextNumber = 0
  /** True if the bucket tree stores tags for the key itself, as it does without versioning. */
  #hasTags = false

  private constructor(nodes: Nodes, key: string, settings: BucketSettings, place: Place) {
    this.#nodes = nodes
    this.key = key
    this.settings = settings
    this.place = place
  }

  static async of(nodes: Nodes, state: State, key: string): Promise<KeyVersions> {
    const place = await placeOfKey(nodes, state.top, key)
    const versions = new KeyVersions(nodes, key, await settingsOf(nodes, state), place)
    await versions.#readFile(state)
    if (versions.settings.versioning) await versions.#readVersions(state)
    return versions
  }

  /** Makes the folder's file, if there is one, the latest version. */
  async #readFile({ bucket }: State): Promise<void> {
    const { row } = this.place
    const note = bucket && decoded(tagRecords, await noteIn(this.#nodes, bucket, this.#tagsPath))
    this.#hasTags = note !== undefined

    const object = objectIn(this.key, row)
    if (!object) return

    const { cid, mtimeMs, versionId, writtenMs } = object
    const found = row?.live.find(({ item }) => item.type === 'file' && item.cid.equals(cid))?.item
    const item = found?.type === 'file' ? found : { ...noContent, mtimeMs }
    const file = this.#version(versionId, item, writtenMs)
    const version = { ...file, extension: object.extension, content: { ...file.content, cid, mtimeMs } }

    this.latest = note && note.of === identityOf(version) ? { ...version, tags: note.tags } : version
    this.#implied = [this.latest]
  }

  /** Reads the newest stored version, and implies further ones if the folder's file no longer matches it. */
  async #readVersions(state: State): Promise<void> {
    const file = this.latest
    const keyRow = await this.#nodes.row(state.bucket?.names, nameOfKey(this.key))
    this.#directory = keyRow?.below
    const newest = await firstOf(this.#stored())
    const highestRow = await firstOf(versionRows(this.#nodes, this.#directory, { withDeleted: true }))
    this.#nextNumber = highestRow ? numberOf(highestRow[0]) + 1 : 0

    this.#implied = []
    this.latest = newest
    const isUpToDate = file ? isSameFile(file, newest) : !this.place.row && !newest
    if (isUpToDate) return

    // The file was changed or deleted outside S3.
    this.#implyContents(file, await versionedSinceMs(this.#nodes, state))
    if (!file) this.#implyDeleteMarker(state)
  }

  /** Implies a version for each content that the file has had since its last stored one, ending with `file`. */
  #implyContents(file: KeyVersion | undefined, versionedMs: number): void {
    const unstored = this.#endedSince(this.#directory?.latestMs ?? versionedMs)
    if (file) unstored.push(file)

    for (const version of unstored) {
      if (isSameFile(version, this.latest)) continue
      const isNull = !this.latest && version.writtenMs <= versionedMs
      this.#imply({ ...version, isNull })
    }
  }

  /** Implies a delete marker, unless the latest version is one already or there is none. */
  #implyDeleteMarker({ top, forgottenMs }: State): void {
    const { current } = this
    if (!current) return

    // If the time of the deletion was purged or has expired, use the latest possible time.
    const { row } = this.place
    const latestPossibleMs = Math.max(current.writtenMs, row ? top!.latestMs : forgottenMs)
    const deletedMs = row?.past[0]?.untilMs ?? latestPossibleMs
    this.#imply(this.#version(current.id, undefined, deletedMs))
  }

  /** The earlier versions of the file since its last change through S3, oldest first. */
  #endedSince(sinceMs: number): KeyVersion[] {
    const { past = [] } = this.place.row ?? {}
    const end = past.findIndex(({ untilMs, by }) => untilMs <= sinceMs || (by && isCommit(by)))
    const ended = end < 0 ? past : past.slice(0, end)

    const versions: KeyVersion[] = []
    for (const entry of ended.toReversed()) {
      if (!entry.by || isSuspect(entry) || entry.item.type !== 'file') continue
      const object = objectIn(this.key, { ...emptyRow, live: [entry] })
      if (object) versions.push(this.#version(object.versionId, entry.item, entry.atMs))
    }
    return versions
  }

  /** Makes `version` the latest, and marks the previous latest version, implied or stored, as replaced. */
  #imply(version: KeyVersion): void {
    const before = this.latest && replaced(this.latest, version.writtenMs)
    if (this.#implied.length > 0) this.#implied[0] = before!
    else this.#displaced = before

    this.latest = { ...version, id: idFor(this.#nextNumber++, version.id) }
    this.#implied.unshift(this.latest)
  }

  /** The latest version, unless it is a marker. */
  get current(): KeyVersion | undefined {
    return this.latest?.isMarker ? undefined : this.latest
  }

  /** Lists the versions that are older than the ID `after`, newest first. That version need not exist any more. */
  async *all(after?: string): AsyncGenerator<KeyVersion> {
    let id = after
    if (after === 'null') {
      const nullVersion = await this.find(after)
      id = nullVersion?.id
    }

    const boundId = id !== undefined && isId(id) ? id : undefined
    const before = boundId === undefined ? undefined : pathOfId(boundId)
    yield* this.#implied.filter((version) => boundId === undefined || version.id < boundId)
    yield* this.#stored(before)
  }

  /** Finds the version with this ID, or the latest version if no ID is given. */
  async find(versionId: string | undefined): Promise<KeyVersion | undefined> {
    const wantsNull = versionId === 'null'
    if (versionId === undefined || (wantsNull && !this.settings.versioning)) return this.latest

    const implied = this.#implied.find(({ id, isNull }) => (wantsNull ? isNull : isSameId(id, versionId)))
    if (implied) return implied

    let id = versionId
    if (wantsNull) {
      const note = await noteIn(this.#nodes, this.#directory, 'null')
      id = Buffer.from(note ?? []).toString()
    }
    if (!isId(id)) return undefined

    const { row } = await placeAt(this.#nodes, this.#directory, pathOfId(id))
    return this.#read(id, row?.live[0])
  }

  /** Returns the puts that add a version, or that delete the key if `file` is undefined. */
  async add(file: FileItem | undefined, annotated: Annotated, nowMs: number): Promise<DraftPut[]> {
    const { versioning } = this.settings
    const isNull = versioning === 'Suspended'
    const filePuts = await putsFor(this.#nodes, this.place, file)
    if (!versioning && annotated.tags.length === 0) return [...filePuts, ...this.#tagPuts(undefined)]

    const id = idFor(this.#nextNumber, `${nowMs} ${file?.cid} ${this.key}`)
    const version = { ...this.#version(id, file, nowMs), ...annotated, isNull }
    if (!versioning) return [...filePuts, ...this.#tagPuts(version)]

    // While versioning is suspended, the new version replaces the earlier null version.
    const earlierNull = isNull ? await this.find('null') : undefined
    return [
      ...filePuts,
      ...this.#impliedPuts(),
      ...this.#puts(this.latest && replaced(this.latest, nowMs)),
      ...this.#puts(earlierNull).map(removal),
      ...this.#puts(version),
    ]
  }

  /** Returns the puts that remove versions. Pass either the latest version alone, or any number of older ones. */
  async remove(...removedVersions: KeyVersion[]): Promise<DraftPut[]> {
    const [version] = removedVersions
    if (!version) return []

    const puts = this.#removalPuts(removedVersions)
    if (version.id !== this.latest?.id) return puts

    // The latest version is removed, so the next one becomes the folder's file.
    const next = await firstOf(this.all(version.id))
    const filePuts = await putsFor(this.#nodes, this.place, next && fileOf(next))
    return [...filePuts, ...puts, ...this.#puts(next && { ...next, noncurrentMs: undefined })]
  }

  /** Returns the puts that store a version's changed tags, retention or legal hold. */
  update(version: KeyVersion): DraftPut[] {
    return this.settings.versioning ? [...this.#impliedPuts(), ...this.#puts(version)] : this.#tagPuts(version)
  }

  async *#stored(before?: readonly string[]): AsyncGenerator<KeyVersion> {
    for await (const [id, { live }] of versionRows(this.#nodes, this.#directory, { before })) {
      const version = this.#read(id, live[0])
      if (version) yield version
    }
  }

  #read(id: string, entry: Entry | undefined): KeyVersion | undefined {
    const version = id === this.#displaced?.id ? this.#displaced : versionOf(id, entry)
    return version?.key === this.key ? version : undefined
  }

  /** A version without tags or locks. It is a delete marker if `file` is undefined. */
  #version(id: string, file: FileItem | undefined, writtenMs: number): KeyVersion {
    return {
      id,
      key: this.key,
      content: file ?? noContent,
      extension: file?.extension,
      isMarker: !file,
      isNull: false,
      writtenMs,
      replacedMs: undefined,
      noncurrentMs: undefined,
      tags: [],
      retention: undefined,
      hold: undefined,
    }
  }

  #removalPuts(versions: readonly KeyVersion[]): BucketPut[] {
    if (!this.settings.versioning) return this.#tagPuts(undefined)

    const impliedPuts = this.#impliedPuts()
    const versionPuts = versions.flatMap((version) => this.#puts(version))
    return [...impliedPuts, ...versionPuts.map(removal)]
  }

  /** The puts that store the implied versions. Versions carry their own tags, so the key's tags are removed. */
  #impliedPuts(): BucketPut[] {
    const versionPuts = [this.#displaced, ...this.#implied].flatMap((version) => this.#puts(version))
    return [...versionPuts, ...this.#tagPuts(undefined)]
  }

  /** The puts that store a version. A null version also gets a note with its ID, by which `find` looks it up. */
  #puts(version: KeyVersion | undefined): BucketPut[] {
    if (!version) return []

    const name = nameOfKey(this.key)
    const item = { ...version.content, extension: versionRecords.encode(version) }
    const versionPut = { bucketPath: [name, ...pathOfId(version.id)].join('/'), item }
    return version.isNull ? [versionPut, notePut(`${name}/null`, Buffer.from(version.id))] : [versionPut]
  }

  get #tagsPath(): string {
    return `${nameOfKey(this.key)}.tags`
  }

  /** The puts that store a version's tags for the key itself, or that remove the key's tags if it has none. */
  #tagPuts(version: KeyVersion | undefined): BucketPut[] {
    const note = version?.tags.length ? tagRecords.encode({ of: identityOf(version), tags: version.tags }) : undefined
    return note || this.#hasTags ? [notePut(this.#tagsPath, note)] : []
  }
}

/** Yields each key whose stored versions differ between two states, and whether it has versions in the later one. */
export async function* changedKeys(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
): AsyncGenerator<[key: string, hasVersions: boolean]> {
  for await (const rows of nodes.differences(before?.names, now?.names)) {
    for (const [name, old, row] of rows) {
      const hasVersions = Boolean(row?.below?.items)
      const directory = hasVersions ? row?.below : old?.below
      const newest = await firstOf(versionRows(nodes, directory))
      if (!newest) continue

      const [id, { live }] = newest
      const key = versionOf(id, live[0])?.key
      if (key && nameOfKey(key) === name) yield [key, hasVersions]
    }
  }
}

function isSameFile(version: KeyVersion, other: KeyVersion | undefined): boolean {
  return other?.isMarker === false && other.content.cid.equals(version.content.cid)
}

const removal = (put: BucketPut): BucketPut => ({ ...put, isDeleted: true })
const identityOf = ({ content }: KeyVersion): string => sha256Text(content.cid.bytes, 'hex')

function replaced(version: KeyVersion, atMs: number): KeyVersion {
  return { ...version, replacedMs: version.replacedMs ?? atMs, noncurrentMs: atMs }
}
