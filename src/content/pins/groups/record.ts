// The fields that make a pin record a *group*: a bounded list of blocks that is replicated as a unit. The list itself
// is the group's *manifest*, and its *placement* says which members should hold it. A group keeps its key while its
// manifest changes, so most edits of a folder update records instead of creating them. Pure; concurrent values merge to
// the same result everywhere.
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { count, list, maybe, peerId, row, type Shape, type TypeOf, text, word } from '../../../core/shapes.ts'
import type { Kind } from '../../../core/walk.ts'
import { mergeNotices, type Notice, notices } from '../locks/notices.ts'
import { groupLimits } from './limits.ts'

const members = list('list of members', peerId, limits.membersMax)

const placement = row('placement', {
  /** Raised with every change; the highest wins. */
  stamp: count('stamp'),
  /** The same for all groups of a set; it seeds the order in which members are asked. */
  series: text('series', limits.cidCharactersMax),
  /** Size of all the content when the group was written. Members that are smaller cannot hold it whole. */
  setBytes: count('size'),
  /** Members that are asked first if the content fits: they had it already, or had the most free space. */
  first: members,
  /** Members that had no room for all the content when the group was written. */
  crowded: members,
  /** Machines that keep the content anyway. Their copies do not count against their capacity. */
  preferred: members,
  /** Machines that must not hold it: they have a lean or partial directory. */
  excluded: members,
  /** The wanted number of copies; 0 means as many as the pin requests ask for. */
  copies: count('number of copies', limits.copiesMax),
})
export type Placement = TypeOf<typeof placement>

/** The groups that together hold one pin, numbered from 0. Of several sets the one with the highest stamp counts. */
export const groupSet = row('set', {
  id: text('set', groupLimits.idCharactersMax),
  groups: count('number of groups', groupLimits.groupsMax),
  stamp: count('stamp'),
})
export type GroupSet = TypeOf<typeof groupSet>

const groupFields = {
  kind: word<Kind>('kind of group', ['data', 'index']),
  /** Number of appends. Only the machine that created the group appends to it. */
  revision: count('revision'),
  /**
   * The number of rewrites since the last append, by any machine. In a merge, a concurrent append wins over any
   * rewrite, because it may list new data.
   */
  rewrites: count('number of rewrites'),
  /** Entries in all sections of the manifest. */
  blocks: count('number of blocks', groupLimits.blocksMax),
  /** Entries in the section `missing`. */
  missing: count('number of blocks', groupLimits.blocksMax),
  /** Entries in the section `retired`. */
  retired: count('number of blocks', groupLimits.blocksMax),
  /** For a pin's group, the pin's root. For a folder's group, the last state whose root block was appended to it. */
  subject: maybe(text('CID', limits.cidCharactersMax)),
  /**
   * The set of a pin's group, present once the add has finished. With `subject`, it allows a lost pin record to be
   * rebuilt.
   */
  set: maybe(groupSet),
  placement,
}
const unlocked = row('group', groupFields)
const locked = row('group', { ...groupFields, locks: notices })
const unlockedWidth = Object.keys(groupFields).length
export type Group = TypeOf<typeof unlocked> & { readonly locks?: readonly Notice[] }

/** A group without locks is encoded exactly as older versions of potluck encode it. */
export const group: Shape<Group> = {
  pack: (value) => (value.locks ? locked.pack({ ...value, locks: value.locks }) : unlocked.pack(value)),
  read(packed, refuse) {
    const hasLocks = Array.isArray(packed) && packed[unlockedWidth]
    return hasLocks ? locked.read(packed, refuse) : unlocked.read(packed, refuse)
  },
}

export function withNotices<T extends { group: Group }>(pin: T, more: readonly Notice[]): T {
  if (more.length === 0) return pin

  return { ...pin, group: { ...pin.group, locks: mergeNotices(pin.group.locks, more) } }
}

/** The pin request that keeps the groups of an add until its pin is written. */
export const stagedRequestId = 'staged'

export function laterSet(a: GroupSet | undefined, b: GroupSet | undefined): GroupSet | undefined {
  if (!a || !b) return a ?? b

  const order = a.stamp - b.stamp || compare(a.id, b.id)
  return order >= 0 ? a : b
}

interface Revised {
  cid: string
  group: Group
}

/** Positive if `a` has the later manifest, 0 if both have the same. */
export function compareRevisions(a: Revised, b: Revised): number {
  return a.group.revision - b.group.revision || a.group.rewrites - b.group.rewrites || compare(a.cid, b.cid)
}

export function mergeGroups(a: Revised, b: Revised): Group {
  const order = compareRevisions(a, b) || compare(a.group.subject ?? '', b.group.subject ?? '')
  const later = order >= 0 ? a : b
  const hasLocks = a.group.locks ?? b.group.locks

  return {
    ...later.group,
    set: laterSet(a.group.set, b.group.set),
    placement: laterPlacement(a.group.placement, b.group.placement),
    ...(hasLocks && { locks: mergeNotices(a.group.locks, b.group.locks) }),
  }
}

function laterPlacement(a: Placement, b: Placement): Placement {
  const order = a.stamp - b.stamp || compare(placementText(a), placementText(b))
  return order >= 0 ? a : b
}

/** The placement with some changes; the same object if they change nothing. */
export function changePlacement(before: Placement, changes: Partial<Omit<Placement, 'stamp'>>): Placement {
  const after = { ...before, ...changes }
  return placementText(after) === placementText(before) ? before : { ...after, stamp: before.stamp + 1 }
}

export function sortedPeers(peers: Iterable<PeerId>): PeerId[] {
  return [...new Set(peers)].sort()
}

const placementText = (value: Placement): string => JSON.stringify(placement.pack(value))

function compare(a: string, b: string): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}
