// The S3 versions of one key in one state of a folder, and the writes (*puts*) that change them.
//
// A state has two trees. The *map* has the folder's files, and the key's file there is its latest version. The *bucket
// tree* (tree.ts) stores a description of each version that was written through S3. Other changes of the file are
// listed as *implied* versions (implied-versions.ts), which the next change through S3 stores.
//
// The *null version* is the one that was written while versioning was off or suspended; S3 shows its ID as `null`.
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry, State } from '../map/types.ts'
import { placeOfKey } from '../objects/key-place.ts'
import { type DeleteMarker, type ObjectInfo, objectIn, type Place, placeAt, putsFor } from '../objects/rows.ts'
import type { DraftPut } from '../state/draft.ts'
import { type BucketSettings, decoded, tagRecords, type VersionRecord, versionRecords } from './formats.ts'
import { type Implied, impliedVersions, isSameFile, newVersion, replaced, versionOfFile } from './implied-versions.ts'
import { idFor, isId, isSameId, nameOfKey, numberOf, pathOfId, versionRows } from './sequence.ts'
import { type BucketPut, type FileItem, noteIn, settingsOf, versionedSinceMs } from './tree.ts'
import {
  contentHashOf,
  putsToDelete,
  putsToStore,
  putToDeleteTags,
  putToStoreTags,
  tagsPathOf,
} from './version-puts.ts'
import type { KeyVersion } from './version-type.ts'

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
  readonly #nodes: Nodes
  /** The key's directory in the bucket tree, which has its stored versions. */
  #directory: Directory | undefined
  #newestStored: KeyVersion | undefined
  #implied: Implied = { versions: [] }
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
    const file = await versions.#readFile(state)

    if (versions.settings.versioning) await versions.#readVersions(state, file)
    else if (file) versions.#implied = { versions: [file] }
    return versions
  }

  /** The folder's file as a version, with the tags that are stored for the key. Undefined if there is no file. */
  async #readFile({ bucket }: State): Promise<KeyVersion | undefined> {
    const { row } = this.place
    const tagsNote = bucket && decoded(tagRecords, await noteIn(this.#nodes, bucket, tagsPathOf(this.key)))
    this.#hasTags = tagsNote !== undefined

    const object = objectIn(this.key, row)
    if (!object) return undefined

    const version = versionOfFile(this.key, row, object)
    const areTagsValid = tagsNote && tagsNote.of === contentHashOf(version)
    return areTagsValid ? { ...version, tags: tagsNote.tags } : version
  }

  /** Reads the newest stored version, and implies further ones if the folder's file no longer matches it. */
  async #readVersions(state: State, file: KeyVersion | undefined): Promise<void> {
    const keyRow = await this.#nodes.row(state.bucket?.names, nameOfKey(this.key))
    this.#directory = keyRow?.below
    this.#newestStored = await firstOf(this.#stored())

    // Deleted versions count for the numbering too.
    const highestRow = await firstOf(versionRows(this.#nodes, this.#directory, { withDeleted: true }))
    const [highestId] = highestRow ?? []
    this.#nextNumber = highestId === undefined ? 0 : numberOf(highestId) + 1

    if (file && isSameFile(file, this.#newestStored)) return

    const isUnknownKey = !file && !this.place.row && !this.#newestStored
    if (isUnknownKey) return

    // The file was changed or deleted outside S3.
    const versioningBeganMs = await versionedSinceMs(this.#nodes, state)
    this.#implied = impliedVersions({
      key: this.key,
      state,
      row: this.place.row,
      file,
      newestStored: this.#newestStored,
      lastStoredMs: this.#directory?.latestMs ?? versioningBeganMs,
      versioningBeganMs,
      nextNumber: this.#nextNumber,
    })
    this.#nextNumber += this.#implied.versions.length
  }

  /** The newest version. Without versioning it is the only one, and never a delete marker. */
  get latest(): KeyVersion | undefined {
    return this.#implied.versions[0] ?? this.#newestStored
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
    yield* this.#implied.versions.filter((version) => boundId === undefined || version.id < boundId)
    yield* this.#stored(boundPath)
  }

  /** Finds the version with this ID, or the latest version if no ID is given. */
  async find(versionId: string | undefined): Promise<KeyVersion | undefined> {
    const wantsNull = versionId === 'null'
    if (versionId === undefined || (wantsNull && !this.settings.versioning)) return this.latest

    const implied = this.#implied.versions.find(({ id, isNull }) => (wantsNull ? isNull : isSameId(id, versionId)))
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
    if (!versioning && annotated.tags.length === 0) return [...filePuts, ...this.#clearTagsPuts()]

    const id = idFor(this.#nextNumber, `${nowMs} ${file?.cid} ${this.key}`)
    const version = { ...newVersion({ key: this.key, id, file, writtenMs: nowMs }), ...annotated, isNull }
    if (!versioning) return [...filePuts, ...this.#setTagsPuts(version)]

    // While versioning is suspended, the new version replaces the earlier null version.
    const earlierNull = isNull ? await this.find('null') : undefined
    const previous = this.latest && replaced(this.latest, nowMs)
    return [
      ...filePuts,
      ...this.#impliedPuts(),
      ...putsToStore(this.key, previous),
      ...putsToDelete(this.key, earlierNull),
      ...putsToStore(this.key, version),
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
    const currentAgain = next && { ...next, noncurrentMs: undefined }
    return [...filePuts, ...puts, ...putsToStore(this.key, currentAgain)]
  }

  /** Returns the puts that store a version's changed tags, retention or legal hold. */
  update(version: KeyVersion): DraftPut[] {
    if (!this.settings.versioning) return this.#setTagsPuts(version)
    return [...this.#impliedPuts(), ...putsToStore(this.key, version)]
  }

  async *#stored(before?: readonly string[]): AsyncGenerator<KeyVersion> {
    for await (const [id, { live }] of versionRows(this.#nodes, this.#directory, { before })) {
      const version = this.#read(id, live[0])
      if (version) yield version
    }
  }

  #read(id: string, entry: Entry | undefined): KeyVersion | undefined {
    const { displaced } = this.#implied
    const version = id === displaced?.id ? displaced : versionOf(id, entry)
    return version?.key === this.key ? version : undefined
  }

  #removalPuts(versions: readonly KeyVersion[]): BucketPut[] {
    if (!this.settings.versioning) return this.#clearTagsPuts()
    return [...this.#impliedPuts(), ...versions.flatMap((version) => putsToDelete(this.key, version))]
  }

  /** The puts that store the implied versions. Versions carry their own tags, so the key's tags are removed. */
  #impliedPuts(): BucketPut[] {
    const { displaced, versions } = this.#implied
    const versionPuts = [displaced, ...versions].flatMap((version) => putsToStore(this.key, version))
    return [...versionPuts, ...this.#clearTagsPuts()]
  }

  #setTagsPuts(version: KeyVersion): BucketPut[] {
    return version.tags.length > 0 ? [putToStoreTags(this.key, version)] : this.#clearTagsPuts()
  }

  #clearTagsPuts(): BucketPut[] {
    return this.#hasTags ? [putToDeleteTags(this.key)] : []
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
      // The row's name is only a hash of the key, so read the key itself from one of the versions below the row.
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
