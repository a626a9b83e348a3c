// The record of one pin: its pin requests, its size and its holders. Pure. Coordinators and users may write it
// concurrently, and every member merges the siblings to the same value without losing a change. The requests form an
// observed-remove set: a removal wins over a coordinator's concurrent write, and a new request wins over an older
// removal.
//
// The same record describes a *group*: a bounded list of blocks, stored in a *manifest*, that is replicated as a unit.
// A *series* is a line of pins that extend one another and share their holders.
//
// A request's ID also carries data, because older members drop fields that they do not know. In `public~abc:1.2`:
// - `public` is the request's tag (`tagOf`).
// - `abc` is random. It is the only part that is always present.
// - `1` is the version of the CID that was pinned (`cidVersionOf`).
// - `2` is the number of *turns*, which is odd while the request is in the trash (`turnsOf`).
//
// This file has, in order: the format, the keys, decoding and merging, changes of requests, request IDs, and queries.

import { CID } from 'multiformats/cid'
import * as contentAdvice from '../../advice/content.ts'
import { advise } from '../../base/suggestions.ts'
import { otherVersionOf, parseCid } from '../../core/cid.ts'
import { partitionOf } from '../../core/keyspace.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import { count, flag, list, maybe, message, row, type Shape, type TypeOf, text } from '../../core/shapes.ts'
import { PinsError } from './errors.ts'
import { compareRevisions, type Group, group, groupSet, laterSet, mergeGroups } from './groups/record.ts'
import { pinLimits } from './limits.ts'
import { commonProofs, mergeLabels, mergeSeries, newestOf, uniqueById } from './merge-fields.ts'
import { cid, copies, parsedCid, peer } from './pin-fields.ts'
import type { PinRecord, Series } from './ports.ts'

export const cutLabel = (name: string): string => name.slice(0, limits.pinLabelCharactersMax).toWellFormed()

const folderName = text('name', limits.recordKeyBytesMax)
/** Truncates on both write and read: versions up to 0.4.0 wrote a folder's full name, yet reject a long one. */
const labelName: Shape<string> = { pack: cutLabel, read: (value, refuse) => cutLabel(folderName.read(value, refuse)) }

const pinRequest = row('pin request', {
  /** A random ID. */
  id: text('pin request', pinLimits.requestIdCharactersMax),
  /** The member that made the request. It may keep a copy of its own, in addition to the holders' copies. */
  by: peer,
  copies,
  /** When the request expires, in milliseconds since 1970. */
  expiresMs: maybe(count('time')),
  /** The member `by` wants no copy, and must not be chosen as a holder. */
  offload: flag,
})
export type PinRequest = TypeOf<typeof pinRequest>

const endedRequest = row('pin request', {
  id: text('pin request', pinLimits.requestIdCharactersMax),
  by: peer,
  atMs: count('time'),
})
export type EndedRequest = TypeOf<typeof endedRequest>

const series: Shape<Series> = row('series', {
  name: text('name', limits.folderWriterCharactersMax),
  others: list('list of members', peer, limits.membersMax),
})

const label = row('label', {
  /** The display name, taken from the file or directory from which the pin was made. */
  name: maybe(labelName),
  by: peer,
  /** Wall time when it was pinned. */
  atMs: count('time'),
})
export type Label = TypeOf<typeof label>

const pinRow = row('pin', {
  /** The pinned CID, or a group's manifest. It stays a string, since there may be very many pins. */
  cid,
  /** Bytes of all blocks, each once. */
  sizeBytes: count('size'),
  /**
   * The requests. Empty if the pin has ended and its holders may release it. Concurrent writes can merge to more
   * requests than one writer may add.
   */
  pinRequests: list('list of pin requests', pinRequest, limits.membersMax),
  /** Tombstones of ended requests, each with its requester and the wall time when it ended. */
  ended: list('list of ended pin requests', endedRequest, pinLimits.endedRequestsMax),
  /** The members that were chosen to hold it, sorted. */
  holders: list('list of holders', peer, limits.membersMax),
  series: maybe(series),
  label: maybe(label),
  /** Holders that have proven their copy of `cid`, sorted. The list lets their copies count while they are offline. */
  proven: maybe(list('list of holders', peer, limits.membersMax)),
  /** Present if the record is a group; `cid` is then its current manifest. */
  group: maybe(group),
  /** The pin's set, if its content is divided into groups. */
  set: maybe(groupSet),
  /** The holders are chosen in proportion to capacity, as for groups, instead of by the ring. */
  isBalanced: maybe(flag),
})
type PinRow = TypeOf<typeof pinRow>
type OptionalField = 'series' | 'label' | 'proven' | 'group' | 'set' | 'isBalanced'
export type Pin = Omit<PinRow, OptionalField> & Partial<Pick<PinRow, OptionalField>>
export type GroupPin = Pin & { readonly group: Group }

export function isGroup(pin: Pin | undefined): pin is GroupPin {
  return pin?.group !== undefined
}

const version = 1
const invalid = (what: string) => new PinsError('PIN_INVALID', `invalid pin from a peer or the disk: ${what}`)
const versionedPin: Shape<Pin> = {
  // Older versions of potluck ignore the trailing fields that they do not know.
  pack: (pin) => [version, ...(pinRow.pack(pin as PinRow) as unknown[])],
  read(values, refuse) {
    const [found, ...rest] = Array.isArray(values) ? values : []
    if (found !== version) throw refuse('a pin of another version of the format')
    return pinRow.read(rest, refuse)
  },
}
/** Decoding throws PIN_INVALID. */
export const { encode: encodePin, decode: decodePin } = message(versionedPin, {
  bytesMax: limits.recordValueBytesMax,
  refuse: invalid,
})

/** The record keys of groups: `group/SET/NAME`. A set is all the groups of one folder or one large pin. */
export const groupPrefix = 'group/'
/**
 * The prefix of the set IDs of large pins. A folder's set uses the folder's ID, which has no dot and cannot collide.
 */
export const pinSetPrefix = 'pin.'

export const prefixOfSet = (set: string): string => `${groupPrefix}${set}/`
export const isGroupKey = (key: string): boolean => key.startsWith(groupPrefix)
export const setOfKey = (key: string): string => key.slice(groupPrefix.length, key.lastIndexOf('/'))

/** True for the key of a group that belongs to a large pin, not to a folder. */
export const isOfPin = (key: string): boolean => key.startsWith(groupPrefix + pinSetPrefix)

export function keysOfSet({ id, groups }: { id: string; groups: number }): string[] {
  return Array.from({ length: groups }, (_, at) => prefixOfSet(id) + at)
}

export const pinPrefix = 'pin/'

/** CIDv0 and CIDv1 give the same key. The codec is part of the key, since it determines a block's links. */
export function pinKey(cid: CID): string {
  return pinPrefix + CID.createV1(cid.code, cid.multihash).toString()
}

// The rows of a holder's local table. An "offline" command is one that ran while no peer was running.

/** `held/KEY`: this machine holds a replica of the pin with that record key. */
export const replicaPrefix = 'held/'
/** `kept/KEY`: the pin was made on this machine, which keeps its own copy. */
export const ownPrefix = 'kept/'
/** `repinned/CID`: an offline command pinned a CID that already had one of the two rows above. */
export const repinnedPrefix = 'repinned/'
/** With a pin's key: the user gave the repinned root a label, which replaces the one in the record. */
export const relabeledPrefix = 'relabeled/'
/** `unpinned/KEY`: an offline command removed the root of a replica or of an own copy. */
export const unpinnedPrefix = 'unpinned/'
/** The wall time of the last check that every locally pinned root has a pin record. A local pin deletes this row. */
export const registeredRow = 'registered'

/**
 * The prefix of the records of published content. Only admins may write them, and every version of potluck with roles
 * enforces that below `release/`. A new prefix would not do: older members would accept any member's record there, and
 * newer members would then refuse the listings of those older ones.
 */
export const publicationPrefix = 'release/public/'
export const publicationKey = (cid: CID): string => publicationPrefix + cid.toV1().toString()
/** The tag of a request whose pin is or was published. Removing a pin without it needs no read of the publication. */
export const publicationTag = 'public'

/** Whether a pinned root is a replica, or was pinned here for the cluster. */
export function isClusterPin(table: Table, root: CID): boolean {
  return [replicaPrefix, ownPrefix].some((prefix) => table.get(prefix + pinKey(root)) !== undefined)
}

/** The CID that a user pinned. Undefined for the groups of a folder, and for those of an unfinished add. */
export function pinnedCidOf({ cid, group }: Pin): string | undefined {
  if (!group) return cid

  // Only the groups of a finished pin have a `set`. Their `subject` is the pin's root.
  return group.set ? group.subject : undefined
}

/** Throws PIN_INVALID. */
export function cidOfKey(key: string): CID {
  try {
    return CID.parse(key.slice(pinPrefix.length))
  } catch {
    throw invalid(`the key '${key}'`)
  }
}

/**
 * Decodes a pin and checks that it belongs under `key`. Throws PIN_INVALID if it is malformed or names other content,
 * which would then be held under one key and released under another.
 */
export function decodePinOf(key: string, bytes: Uint8Array): Pin {
  const pin = decodePin(bytes)
  if (isGroupKey(key) !== isGroup(pin)) throw invalid('the wrong kind of record')
  if (isGroup(pin)) return pin

  const matchesKey = pinPrefix + pin.cid === key || pinKey(parsedCid(pin.cid)) === key
  if (!matchesKey) throw invalid('a CID that does not match its key')

  return pin
}

/**
 * The pins of the values that are still in memory. One write of a record is read by its summary, its index and its
 * coordinator, which would each decode it. A record's value is never modified.
 */
const decodedValues = new WeakMap<Uint8Array, { key: string; pin: Pin }>()

function pinOfValue(key: string, value: Uint8Array): Pin {
  const decoded = decodedValues.get(value)
  if (decoded?.key === key) return decoded.pin

  const pin = decodePinOf(key, value)
  decodedValues.set(value, { key, pin })
  return pin
}

/** Merges a record's siblings into one pin, skipping invalid values. Undefined if there is no valid value. */
export function pinOf({ key, siblings }: Pick<PinRecord, 'key' | 'siblings'>): Pin | undefined {
  let merged: Pin | undefined
  for (const { value } of siblings) {
    if (!value) continue
    try {
      const pin = pinOfValue(key, value)
      merged = merged ? mergePins(merged, pin) : pin
    } catch {
      // The value has another format version, or is forged. This peer cannot act on it.
    }
  }
  return merged
}

/** True if a sibling cannot be decoded. It may be a newer potluck's pin request, so no copy may be released. */
export function hasUnreadable({ key, siblings }: Pick<PinRecord, 'key' | 'siblings'>): boolean {
  return siblings.some((sibling) => sibling.value && !pinOf({ key, siblings: [sibling] }))
}

/**
 * Commutative, associative and idempotent, except that the oldest ended requests are dropped beyond the limit. If a
 * request was ended twice, the later time wins.
 */
export function mergePins(a: Pin, b: Pin): Pin {
  const oldestFirst = [...a.ended, ...b.ended].sort((x, y) => x.atMs - y.atMs)
  const ended = newestOf(uniqueById(oldestFirst))
  const endedIds = new Set(ended.map(({ id }) => id))

  // Concurrent moves to the trash produce the same request ID with two expiry times. The later one wins.
  const byExpiry = [...a.pinRequests, ...b.pinRequests].sort((x, y) => (x.expiresMs ?? 0) - (y.expiresMs ?? 0))
  const pinRequests = uniqueById(byExpiry).filter(({ id }) => !endedIds.has(id))

  return {
    ...mergeContents(a, b),
    set: laterSet(a.set, b.set),
    isBalanced: a.isBalanced || b.isBalanced,
    pinRequests,
    ended,
    holders: [...new Set([...a.holders, ...b.holders])].sort(),
    series: mergeSeries(a.series, b.series),
    label: mergeLabels(a.label, b.label),
  }
}

function mergeContents(a: Pin, b: Pin): Pick<Pin, 'cid' | 'sizeBytes' | 'proven' | 'group'> {
  const proven = commonProofs(a.proven, b.proven)
  if (!isGroup(a) || !isGroup(b))
    return { cid: mergeCids(a, b), sizeBytes: Math.max(a.sizeBytes, b.sizeBytes), proven, group: undefined }

  const order = compareRevisions(a, b)
  const later = order >= 0 ? a : b

  return {
    cid: later.cid,
    sizeBytes: later.sizeBytes,
    proven: order === 0 ? proven : later.proven,
    group: mergeGroups(a, b),
  }
}

/**
 * Two values of one pin may name its content as CIDv0 and as CIDv1. A request whose ID states no version takes it from
 * the record's CID, so if only one value has such requests, its CID wins.
 */
function mergeCids(a: Pin, b: Pin): string {
  if (a.cid === b.cid) return a.cid

  const reliesOnCid = ({ pinRequests, ended }: Pin): boolean =>
    [...pinRequests, ...ended].some(({ id }) => !statedVersion.test(id))
  if (reliesOnCid(a) && !reliesOnCid(b)) return a.cid
  if (reliesOnCid(b) && !reliesOnCid(a)) return b.cid

  // Break the tie in the same way on every member.
  return [a.cid, b.cid].sort()[0]!
}

/** Merges a local copy into its record. The record keeps its label, since the copy got its own before that was read. */
export function mergeOwnCopy(recorded: Pin, own: Pin): Pin {
  const merged = mergePins(recorded, own)
  return recorded.label?.name === undefined ? merged : { ...merged, label: recorded.label }
}

/** Merges a new label into the pin. */
export function withLabel(pin: Pin, label: Label): Pin {
  return { ...pin, label: mergeLabels(pin.label, label) }
}

/** True for a pin of a folder's state, in a cluster without groups. Any other series is named by its first CID. */
export function isFolderState({ series }: Pick<Pin, 'series'>): boolean {
  return series !== undefined && parseCid(series.name) === undefined
}

/** The ring partition that determines a pin's holders. For a series it can differ from the record's partition. */
export function placeOf(key: string, { series }: Pick<Pin, 'series'>): number {
  const placedKey = series ? pinPrefix + series.name : key
  return partitionOf(placedKey)
}

/**
 * Adds a request, replacing the same member's earlier requests that it covers. Throws COPIES_INVALID if the pin has too
 * many.
 */
export function withRequest(
  pin: Pin | undefined,
  cid: CID,
  sizeBytes: number,
  pinRequest: PinRequest,
  series: Series | undefined = pin?.series,
): Pin {
  const base = pin ?? { cid: cid.toString(), sizeBytes, pinRequests: [], ended: [], holders: [] }
  const before = { ...base, series }

  // Drop the requests with the same tag and CID version that the new one covers. Otherwise adding the same content
  // every night would leave one request per night.
  const isAlike = (other: PinRequest): boolean =>
    tagOf(other) === tagOf(pinRequest) && cidVersionOf(before, other) === cidVersionOf(before, pinRequest)
  const others = before.pinRequests.filter((other) => !isAlike(other) || !covers(pinRequest, other))

  if (others.length >= pinLimits.requestsMax)
    throw new PinsError(
      'COPIES_INVALID',
      advise`${cid} has been pinned ${others.length} times, and cannot be pinned again; ${contentAdvice.removeAllPins}`,
    )

  return {
    ...before,
    sizeBytes: Math.max(before.sizeBytes, sizeBytes),
    pinRequests: uniqueById([...others, pinRequest]),
  }
}

/**
 * True if the first request makes the second redundant. A request without `offload` can replace one with it, so the
 * member may then be a holder again.
 */
function covers(newer: PinRequest, older: PinRequest): boolean {
  if (newer.by !== older.by || newer.copies < older.copies) return false
  if (newer.offload && !older.offload) return false

  // The newer request must last at least as long. One without an expiry time lasts forever.
  if (newer.expiresMs === undefined) return true
  return older.expiresMs !== undefined && older.expiresMs <= newer.expiresMs
}

/** Ends the requests for which `isOver` is true, leaving tombstones. */
export function withoutRequests(pin: Pin, isOver: (pinRequest: PinRequest) => boolean, nowMs: number): Pin {
  const atMs = Math.max(0, Math.round(nowMs))
  const tombstones = pin.pinRequests.filter(isOver).map(({ id, by }) => ({ id, by, atMs }))
  const ended = newestOf(uniqueById([...tombstones, ...pin.ended]))

  return { ...pin, pinRequests: pin.pinRequests.filter((pinRequest) => !isOver(pinRequest)), ended }
}

/**
 * Splits a request ID into its constant *stem* and its number of *turns*. The request `abc` becomes `abc.1` in the
 * trash, `abc.2` when it is restored, and so on. A change of its copies adds an even number.
 */
export function turnsOf(id: string): { stem: string; turns: number } {
  const [stem = '', turns = '0'] = id.split('.')
  return { stem, turns: Number(turns) }
}

/** The tag that a pin request was made with; its ID is then `TAG~abc`. */
export function tagOf({ id }: Pick<PinRequest, 'id'>): string | undefined {
  return id.includes('~') ? id.slice(0, id.indexOf('~')) : undefined
}

/** Matches the CID version that `withCidVersion` has added to a request ID. */
const statedVersion = /:([01])/

/**
 * Appends the CID version to a request ID, if the content has two CIDs. A field would not do: members before 0.6.0
 * drop unknown fields when they rewrite a record.
 */
export function withCidVersion(id: string, cid: CID): string {
  return otherVersionOf(cid) ? `${id}:${cid.version}` : id
}

/** The version of the CID that a request was made for. If its ID states none, that of the record's CID. */
export function cidVersionOf(pin: Pick<Pin, 'cid'>, { id }: Pick<PinRequest, 'id'>): number {
  const stated = statedVersion.exec(id)
  return stated ? Number(stated[1]) : recordedVersion(pin)
}

// Every CIDv0 begins with "Qm".
const recordedVersion = ({ cid }: Pick<Pin, 'cid'>): number => (cid.startsWith('Qm') ? 0 : 1)

/** The CID under which the content is pinned, and a second one if it is pinned under both versions. */
export function cidsOf(pin: Pin): { cid: string; alsoAs?: string } {
  const versions = new Set(effectiveRequests(pin).map((pinRequest) => cidVersionOf(pin, pinRequest)))
  const recorded = recordedVersion(pin)
  const hasOtherVersion = [...versions].some((version) => version !== recorded)
  if (!hasOtherVersion) return { cid: pin.cid }

  const other = otherVersionOf(CID.parse(pin.cid))?.toString()
  if (other === undefined) return { cid: pin.cid }

  return versions.has(recorded) ? { cid: pin.cid, alsoAs: other } : { cid: other }
}

/** True for a request in the trash: its number of turns is odd. */
export function isRemoved({ id }: Pick<PinRequest, 'id'>): boolean {
  return id.includes('.') && turnsOf(id).turns % 2 === 1
}

/** True if the pin has a request that is not in the trash. */
export function isWanted({ pinRequests }: Pick<Pin, 'pinRequests'>): boolean {
  return !pinRequests.every(isRemoved)
}

/** True for a pin that only the trash keeps. */
export function isTrash(pin: Pick<Pin, 'pinRequests'>): boolean {
  return pin.pinRequests.length > 0 && !isWanted(pin)
}

/** The effective requests. Requests in the trash count only if there are no others. */
function effectiveRequests(pin: Pick<Pin, 'pinRequests'>): readonly PinRequest[] {
  return isTrash(pin) ? pin.pinRequests : pin.pinRequests.filter((pinRequest) => !isRemoved(pinRequest))
}

/** The wanted number of copies: the number in a group's placement, or else the highest that any request asks for. */
export function copiesOf(pin: Pick<Pin, 'pinRequests' | 'group'>): number {
  return pin.group?.placement.copies || effectiveRequests(pin).reduce((most, { copies }) => Math.max(most, copies), 0)
}

/** The members that are not chosen as holders, unless no other member can take over the last copy. */
export function offloadersOf(pin: Pick<Pin, 'pinRequests' | 'series' | 'group'>): ReadonlySet<PeerId> {
  const offloading = effectiveRequests(pin).filter(({ offload }) => offload)
  // The members in `series.others` have the content anyway.
  const seriesOthers = pin.series?.others ?? []
  const excluded = pin.group?.placement.excluded ?? []

  return new Set([...offloading.map(({ by }) => by), ...seriesOthers, ...excluded])
}

/** When the last pin request ends; undefined if never. */
export function endOf(pin: Pick<Pin, 'pinRequests'>): number | undefined {
  const pinRequests = effectiveRequests(pin)
  if (pinRequests.length === 0) return undefined

  let endMs = 0
  for (const { expiresMs } of pinRequests) {
    if (expiresMs === undefined) return undefined
    endMs = Math.max(endMs, expiresMs)
  }
  return endMs
}

/** When the first pin request ends; infinity if none does. */
export function firstEndOf({ pinRequests }: Pick<Pin, 'pinRequests'>): number {
  let firstMs = Number.POSITIVE_INFINITY
  for (const { expiresMs } of pinRequests) {
    if (expiresMs !== undefined) firstMs = Math.min(firstMs, expiresMs)
  }
  return firstMs
}

/** True if the record has this pin request, ended or not. */
export function hasRequest(pin: Pin | undefined, id: string): boolean {
  return pin !== undefined && [...pin.pinRequests, ...pin.ended].some((request) => request.id === id)
}
