// The cluster's records of folders: their definitions, and a head for each machine that has one open, with its state
// and what it lacks. The keys have reserved prefixes, so users' names cannot collide with them. Concurrent writes leave
// several values (*siblings*) in a record; a write's `context` names the values that it replaces. A `Concluded` read is
// `Inconclusive` if too few members answered.
//
// A *group* is a list of a folder's blocks that the cluster replicates as one pin. An *ended* folder has been removed.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Keeps } from '../../content/pins/folder-set.ts'
import { pinOf, prefixOfSet } from '../../content/pins/pin.ts'
import { requireName } from '../../content/records/names.ts'
import type { Records } from '../../content/records/records.ts'
import type { Found } from '../../content/records/types.ts'
import {
  acceptPartial,
  type Concluded,
  Inconclusive,
  joinReads,
  mapRead,
  pagesBelow,
  requireConclusive,
} from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { message, type TypeOf } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import {
  type Defined,
  type Definition,
  decoded,
  definitionOf,
  definitions,
  folderPrefix,
  type MayConvert,
  type Renamed,
  renames,
} from './definitions.ts'
import {
  decodedValue,
  endedCodec,
  type endedShape,
  headCodec,
  type headShape,
  headsIn,
  isCid,
  isClosed,
  peerOf,
  pinnedCodec,
  retentionShape,
} from './record-formats.ts'

export type RetentionSetting = TypeOf<typeof retentionShape>
export type AuthoredRetention = RetentionSetting & { author: PeerId }
export const retentionSettings = message(retentionShape, { bytesMax: limits.recordValueBytesMax, refuse: invalid })

export type Ended = TypeOf<typeof endedShape>

/** The record that a machine publishes for a folder that it has open. */
export interface Head {
  peer: PeerId
  /** The machine's state of the folder. */
  root: CID
  machine: string
  atMs: number
  /** The number of files that are not on the machine's disk yet. */
  files: number
  bytes: number
  /** Also set for a directory that only sends, and so does not count what it lacks. */
  why: string | undefined
  /** Unused, and written as false. 0.7.0 requires the field. */
  isWhole: boolean
  /** Why the machine's disk may differ from its state. */
  trouble?: string | undefined
  /** Always written as true. Without it, 0.7.0 warns that the machine ignores the retention period. */
  readsRetention?: boolean | undefined
  /**
   * How much of the folder the machine stores. Absent if its potluck predates groups, in which case it keeps
   * everything.
   */
  keeps?: Keeps | undefined
  /** The machine is still scanning its directory for the first time since it started, so more changes may follow. */
  isScanning?: boolean | undefined
  /** The machine has shared the folder, and its state does not have all files of the directory yet. */
  isFirstScan?: boolean | undefined
  /**
   * Whether small edits may be sent directly to the machine. Absent before potluck 0.4.0; while a machine that old has
   * the folder open, the others must not delay their heads.
   */
  acceptsPushes?: boolean | undefined
  /** How many changes the state has seen (see `editsIn`). Absent before potluck 0.6.0. */
  edits?: number | undefined
  /**
   * Private folders only: the machine's last state that is completely in groups. Other machines merge this state
   * instead of `root`, and merge nothing if it is null.
   */
  grouped?: CID | null | undefined
  /** Private folders only: a number that increases with each head that the machine publishes. */
  sequence?: number | undefined
  /** Private folders only: the machine no longer has the folder open. */
  isClosed?: boolean | undefined
}

/** The peer is not encoded, because the record's key names it. */
export function encodeHead({ peer: _, grouped, ...fields }: Head): Uint8Array {
  const stored = { readsRetention: true, ...fields, grouped: grouped ?? undefined }
  return headCodec.encode(stored as TypeOf<typeof headShape>)
}

/** Throws FOLDER_INVALID. */
export function decodeHead(peer: PeerId, bytes: Uint8Array): Head {
  return { peer, ...headCodec.decode(bytes) }
}

/**
 * The longest retention period among the values of a folder's retention record (`changed`). If there are none, the
 * longest among the values of its definition (`defined`).
 */
export function keepMsIn(defined: readonly Uint8Array[], changed: readonly Uint8Array[]): number | undefined {
  const settings = changed.flatMap((value) => decoded(retentionSettings, value))
  const periods = settings.length > 0 ? settings : defined.flatMap((value) => decoded(definitions, value))
  return periods.length > 0 ? Math.max(...periods.map(({ keepMs }) => keepMs)) : undefined
}

export interface HeadsOptions extends Abortable {
  /** Collects the members that did not answer. */
  unreached?: Set<PeerId> | undefined
  /** Called for every head, including superseded ones. */
  onAny?: (head: Head) => void
}

export type RecordAccess = Pick<Records, 'get' | 'put' | 'remove' | 'list' | 'watch' | 'isOwner' | 'beforeListing'>

/** The version of a record that nobody has written. */
const nothingSeen = 'none'

const renamedPrefix = 'folder-renamed/'
const headPrefix = 'folder-head/'
const endedPrefix = 'folder-ended/'
const retentionPrefix = 'folder-retention/'
const pinnedPrefix = 'folder-pinned/'

const headKey = (id: string, peer: PeerId): string => `${headPrefix}${id}/${peer}`

export class FolderRecords {
  readonly #records: RecordAccess
  readonly #mayConvert: MayConvert
  /** By record key, the version of the head that this peer wrote last. Its next head replaces that version. */
  readonly #headVersions = new Map<string, string>()
  /**
   * The heads of this peer's earlier runs that `publishHead` has overwritten, by record key. They are kept until
   * `heads` has passed them to `onAny`.
   */
  readonly #replacedHeads = new Map<string, Head[]>()

  constructor(records: RecordAccess, mayConvert: MayConvert = () => false) {
    this.#records = records
    this.#mayConvert = mayConvert
  }

  get access(): RecordAccess {
    return this.#records
  }

  // Definitions

  /** Reads a folder's definition; undefined if there is none. Throws KEY_INVALID and QUORUM_UNAVAILABLE. */
  async get(name: string, options: Abortable = {}): Promise<Definition | undefined> {
    return requireConclusive(await this.read(name, options))
  }

  /** Like `get`, but returns `Inconclusive` instead of throwing if too few members answered. */
  async read(name: string, options: Abortable = {}): Promise<Concluded<Definition | undefined>> {
    return mapRead(await this.#records.get(keyOf(name), options), (found) => definitionOf(found, this.#mayConvert))
  }

  /**
   * Like `get`, but returns `unreached` if it cannot tell whether the folder exists: too few members answered, or a
   * read that may be outdated has found nothing.
   */
  async find(name: string, options: Abortable = {}): Promise<Definition | 'unreached' | undefined> {
    const found = await this.#records.get(keyOf(name), options)
    if (found instanceof Inconclusive) return 'unreached'
    return found.stale && found.siblings.length === 0 ? 'unreached' : definitionOf(found, this.#mayConvert)
  }

  /** Throws QUORUM_UNAVAILABLE unless a majority of the machines that keep this name answers. */
  async requireMajority(name: string, options: Abortable = {}): Promise<void> {
    await this.#records.get(keyOf(name), { ...options, r: 'quorum', amongVoters: true })
  }

  /**
   * Writes a folder's definition, replacing the record's version `before`. Concurrent definitions of this name stay as
   * siblings, because a folder whose ID disappeared would be closed wherever it is open.
   */
  async set(
    name: string,
    { id, keepMs, origin, converted, createdMs }: Defined,
    before: string | undefined,
    options: Abortable = {},
  ): Promise<void> {
    const context = before ?? nothingSeen
    const value = definitions.encode({ id, keepMs, origin, converted, createdMs })
    await this.#records.put(keyOf(name), value, { ...options, context })
  }

  /** Removes a folder's definition. */
  async end(name: string, options: Abortable = {}): Promise<void> {
    await this.#records.remove(keyOf(name), options)
  }

  async list(options: Abortable = {}): Promise<Concluded<Definition[]>> {
    return mapRead(await this.#definitions(options), (all) => all.filter(({ isEnded }) => !isEnded))
  }

  /** The IDs of the plain folders that are known to have been made private. */
  async converted(options: Abortable = {}): Promise<string[]> {
    const all = acceptPartial(await this.#definitions(options))
    return all.flatMap((folder) => folder.converted.flatMap(({ ids }) => ids))
  }

  /** By ID, the known names of the private folders that were plain before. */
  async convertedNames(options: Abortable = {}): Promise<Map<string, string>> {
    const all = acceptPartial(await this.#definitions(options))
    return new Map(all.flatMap((folder) => folder.converted.map(({ to }) => [to, folder.name] as const)))
  }

  #definitions(options: Abortable): Promise<Concluded<Definition[]>> {
    return this.#listDecoded(folderPrefix, options, (found) => definitionOf(found, this.#mayConvert))
  }

  onFolder(listener: (folder: Definition) => void): () => void {
    return this.#records.watch(folderPrefix, (found) => {
      const folder = definitionOf(found, this.#mayConvert)
      if (folder) listener(folder)
    })
  }

  // Renamed folders

  /** The new name of a folder that was renamed or merged. Returns `unreached` if too few members answered to tell. */
  async renamed(id: string, options: Abortable = {}): Promise<Renamed | 'unreached' | undefined> {
    const { stale, siblings } = acceptPartial(await this.#records.get(renamedPrefix + id, options))
    const all = siblings.flatMap((sibling) => decodedValue(renames, sibling))
    const [first] = all.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    if (first) return first
    return stale ? 'unreached' : undefined
  }

  async setRenamed(id: string, renamed: Renamed, options: Abortable = {}): Promise<void> {
    const { context } = acceptPartial(await this.#records.get(renamedPrefix + id, options))
    await this.#records.put(renamedPrefix + id, renames.encode(renamed), { ...options, context })
  }

  /** True if the folder does not have this ID. Undefined if too few members answered to tell. */
  async lacksId(name: string, id: string, options: Abortable = {}): Promise<boolean | undefined> {
    const found = await this.find(name, options)
    if (found === 'unreached') return undefined
    // Rivals are unrelated folders that were shared under the same name, and have not been renamed yet.
    if (found?.ids.includes(id) || found?.rivals.some((rival) => rival.id === id)) return false

    // The folder may still have the ID under a new name.
    const renamed = await this.renamed(id, options)
    if (renamed === 'unreached') return undefined
    if (renamed && renamed.name !== name) return await this.lacksId(renamed.name, id, options)
    return true
  }

  // Retention

  /** The folder's retention settings: none if they were never changed, several after concurrent changes. */
  async retention(ids: Iterable<string>, options: Abortable = {}): Promise<Concluded<AuthoredRetention[]>> {
    const settingsIn = ({ siblings }: Found): AuthoredRetention[] =>
      siblings.flatMap((sibling) =>
        decodedValue(retentionSettings, sibling).map((setting) => ({ ...setting, author: sibling.author })),
      )

    const reads = await Promise.all(Array.from(ids, (id) => this.#records.get(retentionPrefix + id, options)))
    return joinReads(reads.map((read) => mapRead(read, settingsIn)))
  }

  async setRetention(ids: Iterable<string>, setting: RetentionSetting, options: Abortable = {}): Promise<void> {
    for (const id of ids) await this.#records.put(retentionPrefix + id, retentionSettings.encode(setting), options)
  }

  onRetention(id: string, listener: () => void): () => void {
    return this.#records.watch(retentionPrefix + id, listener)
  }

  // Removed folders

  /** The removed folders, with the states from which they can be restored. */
  ended(options: Abortable = {}): Promise<Concluded<Ended[]>> {
    return this.#listDecoded(endedPrefix, options, ({ siblings }) => {
      const [first] = siblings.flatMap((sibling) => decodedValue(endedCodec, sibling))
      const isValid = first && first.ids.length > 0 && first.states.length > 0 && first.states.every(isCid)
      return isValid ? first : undefined
    })
  }

  async setEnded(folder: Ended, options: Abortable = {}): Promise<void> {
    await this.#records.put(endedPrefix + folder.ids[0], endedCodec.encode(folder), options)
  }

  async forgetEnded({ ids }: Ended, options: Abortable = {}): Promise<void> {
    await this.#records.remove(endedPrefix + ids[0], options)
  }

  // Heads

  /** The latest head of each machine that has the folder open. */
  heads(id: string, { onAny, ...options }: HeadsOptions = {}): Promise<Concluded<Head[]>> {
    return this.#listDecoded(`${headPrefix}${id}/`, options, (record) => {
      const found = headsIn(record)
      if (onAny) {
        for (const head of [...found, ...(this.#replacedHeads.get(record.key) ?? [])]) onAny(head)
        this.#replacedHeads.delete(record.key)
      }
      return found[0]
    })
  }

  /** One machine's latest head, as far as the members that answer know it. */
  async head(id: string, peer: PeerId, options: Abortable): Promise<Head | undefined> {
    const found = acceptPartial(await this.#records.get(headKey(id, peer), options))
    return headsIn(found)[0]
  }

  /** True if the machine is known to have removed its head. */
  async hasClosed(id: string, peer: PeerId, options: Abortable = {}): Promise<boolean> {
    const found = await this.#records.get(headKey(id, peer), options)
    return !(found instanceof Inconclusive) && isClosed(found)
  }

  /** Publishes a head. Returns the heads of earlier runs that it has replaced. */
  async publishHead(id: string, head: Head, options: Abortable & { isQuiet?: boolean } = {}): Promise<Head[]> {
    const key = headKey(id, head.peer)

    /** Returns true if the record has no value besides the new head. */
    const put = async (context: string | undefined): Promise<boolean> => {
      const written = await this.#records.put(key, encodeHead(head), {
        ...options,
        ...(context && { context }),
      })
      this.#headVersions.set(key, written.version)
      return written.siblings.length <= 1
    }

    // Usually the record has only this peer's previous head, which can be replaced without a read.
    if (this.#headVersions.has(key)) {
      const isAlone = await put(this.#headVersions.get(key))
      if (isAlone) return []
    }

    // Read the record and overwrite all its values. Otherwise a head from before a crash or a rollback would remain as
    // a sibling forever.
    const found = acceptPartial(await this.#records.get(key, options))
    const replaced = headsIn(found)
    const earlier = this.#replacedHeads.get(key) ?? []
    this.#replacedHeads.set(key, [...replaced, ...earlier].slice(0, limits.recordSiblingsMax))

    const isAlone = await put(found.context)
    if (!isAlone) this.#headVersions.delete(key)
    return replaced
  }

  /**
   * True if this machine is an owner of its head's record. Every listing of the heads then queries this machine, so it
   * can delay publishing its head until a listing asks for it.
   */
  listsOwnHead(id: string, self: PeerId): boolean {
    return this.#records.isOwner(headKey(id, self))
  }

  beforeListingHeads(id: string, prepare: () => Promise<unknown> | undefined): () => void {
    return this.#records.beforeListing(`${headPrefix}${id}/`, prepare)
  }

  async removeHead(id: string, peer: PeerId, options: Abortable = {}): Promise<void> {
    await this.#records.remove(headKey(id, peer), options)
  }

  /** Calls back for each new head, and without a head when a machine closes the folder. The result unsubscribes. */
  onHead(id: string, listener: (peer: PeerId, head: Head | undefined) => void): () => void {
    return this.#records.watch(`${headPrefix}${id}/`, (found) => {
      const [head] = headsIn(found)
      if (head) listener(head.peer, head)
      if (isClosed(found)) listener(peerOf(found), undefined)
    })
  }

  // The states that members keep

  /**
   * Reads the record that lists the CIDs of the folder's pinned states. Legacy replication and restores from the trash
   * write that record.
   */
  async pinned(id: string, options: Abortable = {}): Promise<Concluded<readonly string[]>> {
    return mapRead(await this.#records.get(pinnedPrefix + id, options), ({ siblings }) => {
      const cids = siblings.flatMap((sibling) => decodedValue(pinnedCodec, sibling).flat())
      return [...new Set(cids)].filter(isCid)
    })
  }

  async setPinned(id: string, cids: readonly string[], options: Abortable = {}): Promise<void> {
    await this.#records.put(pinnedPrefix + id, pinnedCodec.encode(cids), options)
  }

  /**
   * The states that members keep under a folder's IDs: for each ID the pinned states, then those in groups, oldest
   * first.
   */
  async replicatedStates(ids: Iterable<string>, options: Abortable = {}): Promise<Concluded<CID[]>> {
    const statesOf = async (id: string): Promise<Concluded<string[]>> =>
      joinReads([await this.pinned(id, options), await this.#groupedStates(id, options)])
    const all = joinReads(await Promise.all(Array.from(ids, statesOf)))
    return mapRead(all, (texts) => Array.from(new Set(texts), (text) => CID.parse(text)))
  }

  /**
   * Whether the states named by the folder's groups can be trusted to come from machines with write access. Always true
   * for plain folders; private folders override this.
   */
  get trustsGroups(): boolean {
    return true
  }

  async #groupedStates(id: string, options: Abortable): Promise<Concluded<string[]>> {
    return mapRead(await this.#listDecoded(prefixOfSet(id), options, pinOf), (pins) => {
      // A group is still wanted if a request to keep it remains.
      const wanted = pins.filter((pin) => pin.pinRequests.length > 0)
      const oldestFirst = wanted.sort((a, b) => (a.label?.atMs ?? 0) - (b.label?.atMs ?? 0))
      // A group's `subject` is the state for which it was made.
      return oldestFirst.flatMap((pin) => pin.group?.subject ?? []).filter(isCid)
    })
  }

  /** Lists the records below a prefix, without those for which `decode` returns undefined. */
  async #listDecoded<T>(
    prefix: string,
    { signal, unreached }: Omit<HeadsOptions, 'onAny'>,
    decode: (found: Found) => T | undefined,
  ): Promise<Concluded<T[]>> {
    const pages: Concluded<T[]>[] = []
    for await (const page of pagesBelow(this.#records, prefix, { signal })) {
      for (const peer of acceptPartial(page).unreached) unreached?.add(peer)
      pages.push(mapRead(page, ({ entries }) => entries.flatMap((found) => decode(found) ?? [])))
    }
    return joinReads(pages)
  }
}

function keyOf(name: string): string {
  requireName(name)
  return folderPrefix + name.normalize('NFC')
}
