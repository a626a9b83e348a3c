// The S3 versions of one key in one state of a folder, and the writes (*puts*) that change them.
//
// A state has two trees. The *map* has the folder's files, and the key's file there is its latest version. The *bucket
// tree* (tree.ts) stores a description of each version. In both, a *row* holds the current (`live`) and earlier
// (`past`) entries of one name. A *note* is an entry of the bucket tree that has only metadata.
//
// A change outside S3 updates only the map. For example, S3 writes A, and then a user saves B and C on a disk. The
// bucket tree stores only A, so the versions B and C are *implied* from the file's history in the map. They are listed
// like stored versions, and the next change through S3 stores them.
//
// The *null version* is the one that was written while versioning was off or suspended; S3 shows its ID as `null`.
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
export function fileOf(version: KeyVersion): FileItem | undefined {
  if (version.isMarker) return undefined

  // In the bucket tree, an item's `extension` holds the encoded version. In the map, it holds the file's S3 metadata.
  const { extension: _encodedVersion, ...file } = version.content
  return version.extension ? { ...file, extension: version.extension } : file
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
  /** The key's directory in the bucket tree, which has its stored versions. */
  #directory: Directory | undefined
  /** The newest stored version, with the time of its replacement, if an implied version has replaced it. */
  #displaced: KeyVersion | undefined
  /** The implied versions, newest first. If there are any, the first is `latest`. */
  #implied: KeyVersion[] = []
  /** The number with which the ID of the next version begins. */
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
    const tagsNote = bucket && decoded(tagRecords, await noteIn(this.#nodes, bucket, this.#tagsPath))
    this.#hasTags = tagsNote !== undefined

    const object = objectIn(this.key, row)
    if (!object) return

    // The tags apply only to the content for which they were set.
    const version = this.#versionOfFile(object)
    const areTagsValid = tagsNote && tagsNote.of === identityOf(version)
    this.latest = areTagsValid ? { ...version, tags: tagsNote.tags } : version
    this.#implied = [this.latest]
  }

  /** The version for the key's current object. The map's item adds what an object lacks, such as the file's mode. */
  #versionOfFile({ cid, mtimeMs, versionId, writtenMs, extension }: ObjectInfo): KeyVersion {
    const entry = this.place.row?.live.find(({ item }) => item.type === 'file' && item.cid.equals(cid))
    const item = entry?.item.type === 'file' ? entry.item : noContent

    return { ...this.#version(versionId, item, writtenMs), extension, content: { ...item, cid, mtimeMs } }
  }

  /** Reads the newest stored version, and implies further ones if the folder's file no longer matches it. */
  async #readVersions(state: State): Promise<void> {
    const file = this.latest
    const keyRow = await this.#nodes.row(state.bucket?.names, nameOfKey(this.key))
    this.#directory = keyRow?.below
    const newest = await firstOf(this.#stored())

    // Deleted versions count for the numbering too.
    const highestRow = await firstOf(versionRows(this.#nodes, this.#directory, { withDeleted: true }))
    const [highestId] = highestRow ?? []
    this.#nextNumber = highestId === undefined ? 0 : numberOf(highestId) + 1

    // Start again from the stored versions, and imply only what they lack.
    this.#implied = []
    this.latest = newest
    if (file && isSameFile(file, newest)) return

    const isUnknownKey = !file && !this.place.row && !newest
    if (isUnknownKey) return

    // The file was changed or deleted outside S3.
    this.#implyContents(file, await versionedSinceMs(this.#nodes, state))
    if (!file) this.#implyDeleteMarker(state)
  }

  /** Implies a version for each content that the file has had since its last stored one, ending with `file`. */
  #implyContents(file: KeyVersion | undefined, versioningBeganMs: number): void {
    const lastStoredMs = this.#directory?.latestMs ?? versioningBeganMs
    const unstored = this.#endedSince(lastStoredMs)
    if (file) unstored.push(file)

    for (const version of unstored) {
      if (isSameFile(version, this.latest)) continue

      // The first version is the null version if it was written before versioning began.
      const isNull = !this.latest && version.writtenMs <= versioningBeganMs
      this.#imply({ ...version, isNull })
    }
  }

  /** Implies a delete marker, unless the latest version is one already or there is none. */
  #implyDeleteMarker({ top, forgottenMs }: State): void {
    const { current } = this
    if (!current) return

    // If the time of the deletion is no longer known, use the latest possible time. That is the time of the map's last
    // change or, if the whole row has expired, the time up to which versions have expired.
    const { row } = this.place
    const boundMs = row ? top!.latestMs : forgottenMs
    const latestPossibleMs = Math.max(current.writtenMs, boundMs)
    const deletedMs = row?.past[0]?.untilMs ?? latestPossibleMs
    this.#imply(this.#version(current.id, undefined, deletedMs))
  }

  /** The earlier versions of the file since its last change through S3, oldest first. */
  #endedSince(sinceMs: number): KeyVersion[] {
    // `past` is newest first. An entry ended at `untilMs`, through the write `by`. A commit is a write through S3.
    const past = this.place.row?.past ?? []
    const firstCovered = past.findIndex(({ untilMs, by }) => untilMs <= sinceMs || (by && isCommit(by)))
    const ended = firstCovered < 0 ? past : past.slice(0, firstCovered)

    const versions: KeyVersion[] = []
    for (const entry of ended.toReversed()) {
      // A suspect entry is content that changed on a disk without an edit. It was never current.
      if (!entry.by || isSuspect(entry) || entry.item.type !== 'file') continue

      const object = objectIn(this.key, { ...emptyRow, live: [entry] })
      if (object) versions.push(this.#version(object.versionId, entry.item, entry.atMs))
    }
    return versions
  }

  /** Makes `version` the latest, and marks the previous latest version, implied or stored, as replaced. */
  #imply(version: KeyVersion): void {
    if (this.latest) {
      const previous = replaced(this.latest, version.writtenMs)
      const isPreviousImplied = this.#implied.length > 0
      if (isPreviousImplied) this.#implied[0] = previous
      else this.#displaced = previous
    }

    this.latest = { ...version, id: idFor(this.#nextNumber++, version.id) }
    this.#implied.unshift(this.latest)
  }

  /** The latest version, unless it is a marker. */
  get current(): KeyVersion | undefined {
    return this.latest?.isMarker ? undefined : this.latest
  }

  /** Lists the versions that are older than the ID `after`, newest first. That version need not exist any more. */
  async *all(after?: string): AsyncGenerator<KeyVersion> {
    let afterId = after
    if (after === 'null') {
      const nullVersion = await this.find('null')
      afterId = nullVersion?.id
    }

    // Without a valid ID, all versions are listed. IDs, and their paths in the bucket tree, sort from old to new.
    const boundId = afterId !== undefined && isId(afterId) ? afterId : undefined
    const boundPath = boundId === undefined ? undefined : pathOfId(boundId)
    yield* this.#implied.filter((version) => boundId === undefined || version.id < boundId)
    yield* this.#stored(boundPath)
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
