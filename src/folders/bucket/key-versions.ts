// The versions of one key in one state, as S3 sees them, and the puts that change them. The folder's file always is the latest one.
// If a disk or another protocol has changed that file, it *implies* a version or a delete marker, which the next change stores.
import { sha256Text } from '../../core/block.ts'
import type { DraftPut } from '../draft.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Entry, State } from '../map/types.ts'
import { pathOfKey } from '../objects/keys.ts'
import { type DeleteMarker, type ObjectInfo, objectIn, type Place, placeAt, putsFor } from '../objects/rows.ts'
import { type BucketSettings, decoded, tagRecords, type VersionRecord, versionRecords } from './formats.ts'
import { idFor, isId, nameOfKey, numberOf, pathOfId, versionRows } from './sequence.ts'
import { type BucketPut, type FileItem, noContent, noteIn, notePut, settingsOf } from './tree.ts'

export interface KeyVersion extends VersionRecord {
  readonly id: string
  readonly content: FileItem
}

export type Annotated = Pick<VersionRecord, 'tags' | 'retention' | 'hold'>

export function versionOf(id: string, entry: Entry | undefined): KeyVersion | undefined {
  const record = decoded(versionRecords, entry?.item.extension)
  return record && entry?.item.type === 'file' ? { ...record, id, content: entry.item } : undefined
}

/** As the folder has it. */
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
  /** Without versioning it is the only one, and never a marker. */
  latest: KeyVersion | undefined
  readonly #nodes: Nodes
  #directory: Directory | undefined
  /** The newest stored version, if `latest` is implied. */
  #displaced: KeyVersion | undefined
  #isImplied = true
  #nextNumber = 0
  #hasTags = false

  private constructor(nodes: Nodes, key: string, settings: BucketSettings, place: Place) {
    this.#nodes = nodes
    this.key = key
    this.settings = settings
    this.place = place
  }

  static async of(nodes: Nodes, state: State, key: string): Promise<KeyVersions> {
    const place = await placeAt(nodes, state.top, pathOfKey(key))
    const versions = new KeyVersions(nodes, key, await settingsOf(nodes, state), place)
    await versions.#readFile(state)
    if (versions.settings.versioning) await versions.#readVersions(state)
    return versions
  }

  async #readFile({ bucket }: State): Promise<void> {
    const { row } = this.place
    const note = bucket && decoded(tagRecords, await noteIn(this.#nodes, bucket, this.#tagsPath))
    this.#hasTags = note !== undefined
    const object = objectIn(this.key, row)
    if (!object) return
    const { cid, mtimeMs, versionId, writtenMs } = object
    const found = row?.live.find(({ item }) => item.type === 'file' && item.cid.equals(cid))?.item
    const file = this.#version(versionId, found?.type === 'file' ? found : { ...noContent, mtimeMs }, writtenMs)
    const version = { ...file, extension: object.extension, content: { ...file.content, cid, mtimeMs } }
    this.latest = note && note.of === identityOf(version) ? { ...version, tags: note.tags } : version
  }

  async #readVersions({ bucket, top, forgottenMs }: State): Promise<void> {
    const [file, { row }] = [this.latest, this.place]
    this.#directory = (await this.#nodes.row(bucket?.names, nameOfKey(this.key)))?.below
    const newest = await firstOf(this.#stored())
    const last = await firstOf(versionRows(this.#nodes, this.#directory, { withDeleted: true }))
    this.#nextNumber = last ? numberOf(last[0]) + 1 : 0
    const expected = newest && fileOf(newest)
    this.#isImplied = file ? !expected?.cid.equals(file.content.cid) : expected !== undefined
    if (!this.#isImplied) {
      this.latest = newest
      return
    }
    const id = idFor(this.#nextNumber++, (file ?? newest)!.id)
    // Where the time of a deletion was purged or has expired, this is the latest that it can have been.
    const deletedMs = row?.past[0]?.untilMs ?? Math.max(newest?.writtenMs ?? 0, row ? top!.latestMs : forgottenMs)
    this.latest = file ? { ...file, id, isNull: !newest } : this.#version(id, undefined, deletedMs)
    this.#displaced = newest && replaced(newest, this.latest.writtenMs)
  }

  /** The latest version, unless it is a marker. */
  get current(): KeyVersion | undefined {
    return this.latest?.isMarker ? undefined : this.latest
  }

  /** Newest first. `after` need not exist any more. */
  async *all(after?: string): AsyncGenerator<KeyVersion> {
    const id = after === 'null' ? (await this.find(after))?.id : after
    const before = id !== undefined && isId(id) ? pathOfId(id) : undefined
    if (this.latest && this.#isImplied && !before) yield this.latest
    yield* this.#stored(before)
  }

  /** Without an ID, the latest. */
  async find(versionId: string | undefined): Promise<KeyVersion | undefined> {
    const { latest } = this
    const isLatest = versionId === 'null' ? latest?.isNull || !this.settings.versioning : versionId === latest?.id
    if (versionId === undefined || isLatest) return latest
    const id =
      versionId === 'null'
        ? Buffer.from((await noteIn(this.#nodes, this.#directory, 'null')) ?? []).toString()
        : versionId
    if (!isId(id)) return undefined
    return this.#read(id, (await placeAt(this.#nodes, this.#directory, pathOfId(id))).row?.live[0])
  }

  /** Writes a file, or without one deletes the key. */
  async add(file: FileItem | undefined, annotated: Annotated, nowMs: number): Promise<DraftPut[]> {
    const { versioning } = this.settings
    const isNull = versioning === 'Suspended'
    const own = await putsFor(this.#nodes, this.place, file)
    if (!versioning && annotated.tags.length === 0) return [...own, ...this.#tagPuts(undefined)]
    const version = {
      ...this.#version(idFor(this.#nextNumber, `${nowMs} ${file?.cid} ${this.key}`), file, nowMs),
      ...annotated,
      isNull,
    }
    if (!versioning) return [...own, ...this.#tagPuts(version)]
    return [
      ...own,
      ...this.#implied(),
      ...this.#puts(this.latest && replaced(this.latest, nowMs)),
      ...this.#puts(isNull ? await this.find('null') : undefined).map(removal),
      ...this.#puts(version),
    ]
  }

  /** Removes the latest version alone, or any others. */
  async remove(...going: KeyVersion[]): Promise<DraftPut[]> {
    const [version] = going
    if (!version) return []
    const puts = this.settings.versioning
      ? [...this.#implied(), ...going.flatMap((one) => this.#puts(one)).map(removal)]
      : this.#tagPuts(undefined)
    if (version.id !== this.latest?.id) return puts
    const next = await firstOf(this.all(version.id))
    const own = await putsFor(this.#nodes, this.place, next && fileOf(next))
    return [...own, ...puts, ...this.#puts(next && { ...next, noncurrentMs: undefined })]
  }

  /** Stores other annotations. */
  update(version: KeyVersion): DraftPut[] {
    return this.settings.versioning ? [...this.#implied(), ...this.#puts(version)] : this.#tagPuts(version)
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

  #version(id: string, file: FileItem | undefined, writtenMs: number): KeyVersion {
    return {
      ...{ id, key: this.key, content: file ?? noContent, extension: file?.extension, isMarker: !file, isNull: false },
      ...{ writtenMs, replacedMs: undefined, noncurrentMs: undefined, tags: [], retention: undefined, hold: undefined },
    }
  }

  #implied(): BucketPut[] {
    return this.#isImplied
      ? [...this.#puts(this.#displaced), ...this.#puts(this.latest), ...this.#tagPuts(undefined)]
      : []
  }

  #puts(version: KeyVersion | undefined): BucketPut[] {
    if (!version) return []
    const name = nameOfKey(this.key)
    const item = { ...version.content, extension: versionRecords.encode(version) }
    const own = { bucketPath: [name, ...pathOfId(version.id)].join('/'), item }
    return version.isNull ? [own, notePut(`${name}/null`, Buffer.from(version.id))] : [own]
  }

  get #tagsPath(): string {
    return `${nameOfKey(this.key)}.tags`
  }

  #tagPuts(version: KeyVersion | undefined): BucketPut[] {
    const note = version?.tags.length ? tagRecords.encode({ of: identityOf(version), tags: version.tags }) : undefined
    return note || this.#hasTags ? [notePut(this.#tagsPath, note)] : []
  }
}

/** The keys whose stored versions differ between two states, and whether the later state has any. */
export async function* changedKeys(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
): AsyncGenerator<[key: string, hasVersions: boolean]> {
  for await (const some of nodes.differences(before?.names, now?.names))
    for (const [name, old, row] of some) {
      const hasVersions = Boolean(row?.below?.items)
      const newest = await firstOf(versionRows(nodes, (hasVersions ? row : old)?.below))
      const key = newest && versionOf(newest[0], newest[1].live[0])?.key
      if (key && nameOfKey(key) === name) yield [key, hasVersions]
    }
}

const removal = (put: BucketPut): BucketPut => ({ ...put, item: undefined })
const identityOf = ({ content }: KeyVersion): string => sha256Text(content.cid.bytes, 'hex')

function replaced(version: KeyVersion, atMs: number): KeyVersion {
  return { ...version, replacedMs: version.replacedMs ?? atMs, noncurrentMs: atMs }
}
