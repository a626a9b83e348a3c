// What the cluster knows of one pin: the wishes that it be kept, how large it is, and which members are named as its holders.
// Pure, and merged without loss: drivers that do not see each other, and people who pin and unpin meanwhile, write values side
// by side, and everybody makes the same of them. Wishes are a set from which only what was seen can be removed: a removal
// beats whatever a driver wrote beside it, and a new wish beats an older removal.
import { CID } from 'multiformats/cid'
import { Lru } from '../../base/lru.ts'
import { partitionOf } from '../../core/keyspace.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { count, flag, list, maybe, message, peerId, row, type Shape, type TypeOf, text } from '../../core/shapes.ts'
import { PinsError } from './errors.ts'
import { isGroupKey } from './group-keys.ts'
import { compareRevisions, type Group, group, groupSet, laterSet, mergeGroups } from './groups/record.ts'
import type { PinRecord, Series } from './ports.ts'

/** A pin is read again and again, and the same members and contents are in very many. */
const peers = new Lru<PeerId, PeerId>(limits.membersMax)
const cids = new Lru<string, true>(limits.pinCidsKnown)

/** The same text for the same member, however many pins name it. */
const peer: Shape<PeerId> = {
  pack: peerId.pack,
  read(value, refuse) {
    const peer = peerId.read(value, refuse)
    const known = peers.get(peer)
    if (known === undefined) peers.set(peer, peer)
    return known ?? peer
  },
}

const cidText = text('CID', limits.cidCharactersMax)
const cid: Shape<string> = {
  pack: cidText.pack,
  read(value, refuse) {
    const text = cidText.read(value, refuse)
    if (cids.get(text)) return text
    try {
      CID.parse(text)
      cids.set(text, true)
      return text
    } catch {
      throw refuse('a bad CID')
    }
  },
}

const atMostCopies = count('number of copies', limits.copiesMax)
const copies: Shape<number> = {
  pack: atMostCopies.pack,
  read(value, refuse) {
    if (value === 0) throw refuse('a bad number of copies')
    return atMostCopies.read(value, refuse)
  },
}

export const cutLabel = (name: string): string => name.slice(0, limits.pinLabelCharactersMax).toWellFormed()

const folderName = text('name', limits.recordKeyBytesMax)
/** Releases up to 0.4.0 stored the whole name of a folder here, and refuse one that is not cut. */
const labelName: Shape<string> = { pack: cutLabel, read: (value, refuse) => cutLabel(folderName.read(value, refuse)) }

const wish = row('wish', {
  /** Random; names the wish. */
  id: text('wish', limits.pinWishIdCharactersMax),
  /** Who keeps a copy of its own besides, until it lets go. */
  by: peer,
  copies,
  /** Wall time, milliseconds since 1970. */
  expiresMs: maybe(count('time')),
  /** `by` wants no copy: it shall not be one of the holders. */
  offload: flag,
})
export type Wish = TypeOf<typeof wish>

const endedWish = row('wish', { id: text('wish', limits.pinWishIdCharactersMax), by: peer, atMs: count('time') })
export type EndedWish = TypeOf<typeof endedWish>

const series: Shape<Series> = row('series', {
  name: text('name', limits.folderWriterCharactersMax),
  others: list('list of members', peer, limits.membersMax),
})

const label = row('label', {
  /** What people call it: the name of the file or folder that it was made from. */
  name: maybe(labelName),
  by: peer,
  /** Wall time when it was pinned. */
  atMs: count('time'),
})
export type Label = TypeOf<typeof label>

const pinRow = row('pin', {
  /** As it was given first: text, since there may be very many pins. */
  cid,
  /** Bytes of all blocks, each once. */
  sizeBytes: count('size'),
  /** None: the pin has ended, and its holders may let go. Drivers that did not see each other may have written more than one may. */
  wishes: list('list of wishes', wish, limits.membersMax),
  /** Wishes that have ended: whose they were, and when that was, in wall time. */
  ended: list('list of ended wishes', endedWish, limits.pinEndedWishesMax),
  /** Members named, sorted. */
  holders: list('list of holders', peer, limits.membersMax),
  series: maybe(series),
  label: maybe(label),
  /** Holders that have confirmed this very content, sorted. Only they count as copies while they are away. */
  proven: maybe(list('list of holders', peer, limits.membersMax)),
  /** Present if the record is a group; `cid` is then its current manifest. */
  group: maybe(group),
  /** Present if the content is held as groups and not whole. */
  set: maybe(groupSet),
  /** Its holders are drawn as those of groups are, and not taken from the ring. */
  isBalanced: maybe(flag),
})
type PinRow = TypeOf<typeof pinRow>
type Later = 'series' | 'label' | 'proven' | 'group' | 'set' | 'isBalanced'
export type Pin = Omit<PinRow, Later> & Partial<Pick<PinRow, Later>>
export type GroupPin = Pin & { readonly group: Group }

export function isGroup(pin: Pin | undefined): pin is GroupPin {
  return pin?.group !== undefined
}

const version = 1
const invalid = (what: string) => new PinsError('PIN_INVALID', `a peer or the disk gave ${what} for a pin`)
const versionedPin: Shape<Pin> = {
  // Earlier releases ignore the later fields.
  pack: (pin) => [version, ...(pinRow.pack(pin as PinRow) as unknown[])],
  read(values, refuse) {
    const [found, ...rest] = Array.isArray(values) ? values : []
    if (found !== version) throw refuse('a pin of another version')
    return pinRow.read(rest, refuse)
  },
}
/** Decoding throws PIN_INVALID. */
export const { encode: encodePin, decode: decodePin } = message(versionedPin, {
  bytesMax: limits.recordValueBytesMax,
  refuse: invalid,
})

export const pinPrefix = 'pin/'

/** Both versions of a CID name the same pin; the codec counts, since what hangs below is another thing. */
export function pinKey(cid: CID): string {
  return pinPrefix + CID.createV1(cid.code, cid.multihash).toString()
}

/** The CID that a user pinned. Undefined for the groups of a folder, and for those of an unfinished add. */
export function pinnedCidOf({ cid, group }: Pin): string | undefined {
  return group ? group.set && group.subject : cid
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
 * A pin that somebody says is the one with this key. Throws PIN_INVALID, also when it is of another content: it would be held
 * under one name and let go under the other.
 */
export function decodePinOf(key: string, bytes: Uint8Array): Pin {
  const pin = decodePin(bytes)
  if (isGroupKey(key) !== isGroup(pin)) throw invalid('the wrong kind of record')
  if (isGroup(pin)) return pin
  if (pinPrefix + pin.cid !== key && pinKey(CID.parse(pin.cid)) !== key) throw invalid('another content')
  return pin
}

/** The pin that a record says, all its values taken together; undefined if it says none. Values that are no pins are passed over. */
export function pinOf({ key, siblings }: Pick<PinRecord, 'key' | 'siblings'>): Pin | undefined {
  let merged: Pin | undefined
  for (const { value } of siblings) {
    if (!value) continue
    try {
      const pin = decodePinOf(key, value)
      merged = merged ? mergePins(merged, pin) : pin
    } catch {
      // Of another version, or forged by a member: nothing that this peer could act on.
    }
  }
  return merged
}

/** Such a value may be a request that a later release has written, so the record justifies no release. */
export function hasUnreadable({ key, siblings }: Pick<PinRecord, 'key' | 'siblings'>): boolean {
  return siblings.some((sibling) => sibling.value && !pinOf({ key, siblings: [sibling] }))
}

/** Commutative, associative and idempotent, but for the oldest of very many ended wishes. When one ended twice, the later time holds. */
export function mergePins(a: Pin, b: Pin): Pin {
  const ended = newestOf(uniqueById([...a.ended, ...b.ended].sort((one, other) => one.atMs - other.atMs)))
  const isEnded = new Set(ended.map(({ id }) => id))
  // Two who removed it at the same time made one wish of it, with two ends: the later holds.
  const byEnd = [...a.wishes, ...b.wishes].sort((one, other) => (one.expiresMs ?? 0) - (other.expiresMs ?? 0))
  const wishes = uniqueById(byEnd).filter(({ id }) => !isEnded.has(id))
  return {
    ...mergeContents(a, b),
    set: laterSet(a.set, b.set),
    isBalanced: a.isBalanced || b.isBalanced,
    wishes,
    ended,
    holders: [...new Set([...a.holders, ...b.holders])].sort(),
    series: mergeSeries(a.series, b.series),
    label: mergeLabels(a.label, b.label),
  }
}

function mergeContents(a: Pin, b: Pin): Pick<Pin, 'cid' | 'sizeBytes' | 'proven' | 'group'> {
  const proven = a.proven && b.proven ? a.proven.filter((peer) => b.proven!.includes(peer)) : (a.proven ?? b.proven)
  if (!isGroup(a) || !isGroup(b))
    return { cid: [a.cid, b.cid].sort()[0]!, sizeBytes: Math.max(a.sizeBytes, b.sizeBytes), proven, group: undefined }
  const order = compareRevisions(a, b)
  const later = order >= 0 ? a : b
  return {
    cid: later.cid,
    sizeBytes: later.sizeBytes,
    proven: order === 0 ? proven : later.proven,
    group: mergeGroups(a, b),
  }
}

/** The latest, and one with a name before one without. */
function mergeLabels(a: Label | undefined, b: Label | undefined): Label | undefined {
  if (!a || !b) return a ?? b
  const rank = ({ name, by, atMs }: Label) => [name === undefined ? 0 : 1, atMs, name ?? '', by] as const
  const [ours, theirs] = [rank(a), rank(b)]
  const at = ours.findIndex((value, index) => value !== theirs[index])
  return at === -1 || ours[at]! > theirs[at]! ? a : b
}

/** The pin, called like this from now on. */
export function withLabel(pin: Pin, label: Label): Pin {
  return { ...pin, label: mergeLabels(pin.label, label) }
}

function mergeSeries(a: Series | undefined, b: Series | undefined): Series | undefined {
  if (!a || !b) return a ?? b
  return { name: [a.name, b.name].sort()[0]!, others: [...new Set([...a.others, ...b.others])].sort() }
}

/** The partition whose walk of the ring gives the holders of a pin, which may be another than that of its record. */
export function placeOf(key: string, { series }: Pick<Pin, 'series'>): number {
  return partitionOf(series ? pinPrefix + series.name : key)
}

/** The pin with one more wish, in place of what the same member wished and this one covers. Throws COPIES_INVALID when there are too many. */
export function withWish(
  pin: Pin | undefined,
  cid: CID,
  sizeBytes: number,
  wish: Wish,
  series: Series | undefined = pin?.series,
): Pin {
  const before = { ...(pin ?? { cid: cid.toString(), sizeBytes, wishes: [], ended: [], holders: [] }), series }
  // Whoever adds the same every night has one wish, not one for each night.
  const others = before.wishes.filter((other) => tagOf(other) !== tagOf(wish) || !covers(wish, other))
  if (others.length >= limits.pinWishesMax)
    throw new PinsError(
      'COPIES_INVALID',
      `${cid} has been pinned ${others.length} times; 'potluck pin rm' ends all of them`,
    )
  return { ...before, sizeBytes: Math.max(before.sizeBytes, sizeBytes), wishes: uniqueById([...others, wish]) }
}

/** True if nothing is lost when `other` goes. Whoever wanted no copy and now asks for as many without saying so may have one. */
function covers(wish: Wish, { by, copies, expiresMs, offload }: Wish): boolean {
  const isLonger = wish.expiresMs === undefined || (expiresMs !== undefined && expiresMs <= wish.expiresMs)
  const isSameHere = wish.offload === offload || !wish.offload
  return wish.by === by && isSameHere && copies <= wish.copies && isLonger
}

/** The pin after these of its wishes have ended. */
export function withoutWishes(pin: Pin, isOver: (wish: Wish) => boolean, nowMs: number): Pin {
  const over = pin.wishes.filter(isOver)
  const atMs = Math.max(0, Math.round(nowMs))
  const ended = newestOf(uniqueById([...over.map(({ id, by }) => ({ id, by, atMs })), ...pin.ended]))
  return { ...pin, wishes: pin.wishes.filter((wish) => !isOver(wish)), ended }
}

/** `abc` is a wish, `abc.1` the same when it has been removed, `abc.2` when it has been restored, and so on. */
export function turnsOf(id: string): { stem: string; turns: number } {
  const [stem = '', turns = '0'] = id.split('.')
  return { stem, turns: Number(turns) }
}

/** The tag that a wish was made with; its ID is then `TAG~abc`. */
export function tagOf({ id }: Pick<Wish, 'id'>): string | undefined {
  return id.includes('~') ? id.slice(0, id.indexOf('~')) : undefined
}

export function isRemoved({ id }: Pick<Wish, 'id'>): boolean {
  return turnsOf(id).turns % 2 === 1
}

/** True for a pin that somebody wishes for; what is in the trash is none. */
export function isWanted({ wishes }: Pick<Pin, 'wishes'>): boolean {
  return !wishes.every(isRemoved)
}

/** True for a pin that only the trash keeps. */
export function isTrash(pin: Pick<Pin, 'wishes'>): boolean {
  return pin.wishes.length > 0 && !isWanted(pin)
}

/** The wishes that count: what is in the trash besides asks for nothing. */
function standing(pin: Pick<Pin, 'wishes'>): readonly Wish[] {
  return isTrash(pin) ? pin.wishes : pin.wishes.filter((wish) => !isRemoved(wish))
}

/** Copies that are wanted: what the most demanding wish says. */
export function copiesOf(pin: Pick<Pin, 'wishes' | 'group'>): number {
  return pin.group?.placement.copies || standing(pin).reduce((most, { copies }) => Math.max(most, copies), 0)
}

/** Members that shall not hold it. */
export function offloadersOf(pin: Pick<Pin, 'wishes' | 'series' | 'group'>): ReadonlySet<PeerId> {
  const own = standing(pin).flatMap(({ by, offload }) => (offload ? [by] : []))
  return new Set([...own, ...(pin.series?.others ?? []), ...(pin.group?.placement.excluded ?? [])])
}

/** When the last wish ends; undefined if never. */
export function endOf(pin: Pick<Pin, 'wishes'>): number | undefined {
  const wishes = standing(pin)
  let endMs = 0
  for (const { expiresMs } of wishes) {
    if (expiresMs === undefined) return undefined
    endMs = Math.max(endMs, expiresMs)
  }
  return wishes.length === 0 ? undefined : endMs
}

/** When the first wish ends; infinity if none does. */
export function firstEndOf({ wishes }: Pick<Pin, 'wishes'>): number {
  return wishes.reduce(
    (first, { expiresMs = Number.POSITIVE_INFINITY }) => Math.min(first, expiresMs),
    Number.POSITIVE_INFINITY,
  )
}

function uniqueById<T extends { id: string }>(items: readonly T[]): T[] {
  const byId = new Map(items.map((item) => [item.id, item]))
  return [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
}

function newestOf(ended: EndedWish[]): EndedWish[] {
  const byAge = ended.toSorted((a, b) => b.atMs - a.atMs || (a.id < b.id ? -1 : 1))
  return byAge.slice(0, limits.pinEndedWishesMax)
}

/** True if the record has this pin request, ended or not. */
export function hasRequest(pin: Pin | undefined, id: string): boolean {
  return pin !== undefined && [...pin.wishes, ...pin.ended].some((request) => request.id === id)
}
