// Operations on pins and on the store. A pin is content that the cluster has been asked to keep. Garbage collection
// eventually deletes the blocks that no pin, folder or running operation needs.

import type { PeerId } from '../core/peer.ts'
import { byRef, copiesReport, fromPublic, pinning } from './content.ts'
import { endingKeys } from './keys.ts'
import { allowPartial } from './listing.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import {
  type CidText,
  cidText,
  count,
  either,
  flag,
  list,
  nullable,
  number,
  object,
  optional,
  record,
  type TypeOf,
  text,
  word,
} from './schema.ts'

export const place = object({
  peerId: text<PeerId>(),
  zone: text(),
  state: word(['held', 'fetching', 'asked', 'full', 'away', 'failing']),
  bytes: count('bytes of this pin that the member has reported'),
  why: optional(text()),
})
export type PlaceInfo = TypeOf<typeof place>

export const cause = word(
  ['members', 'away', 'room', 'failing'],
  'why there are too few copies. members: every member that can hold a copy has one; away: members are offline; room: members are full; failing: a holder cannot fetch its copy, or the copy fails verification',
)

export const lostFields = {
  files: count('current files that cannot be read completely from any online machine'),
  versions: count('earlier versions that cannot be read completely from any online machine'),
  paths: list(text(), 'the first few of the unreadable files'),
  away: list(text<PeerId>(), 'machines that are offline and may still have the unreadable files'),
  earlier: optional(
    list(
      object({ path: text(), at: text('ISO 8601; a time at which the file had that version') }),
      'for those of `paths` that have one, the newest earlier version that can be read',
    ),
  ),
}
const lostFiles = object(lostFields)
export type LostFiles = TypeOf<typeof lostFiles>

const tolerance = object({ machines: count(), disks: count(), zones: count() })
export type Tolerance = TypeOf<typeof tolerance>
const tolerates = optional(
  object(
    { now: tolerance, withAway: tolerance },
    'how many machines, disks or zones may be lost together, counting only online copies (`now`) or offline ones too (`withAway`); absent unless every block has a proven copy online',
  ),
)

const uncounted = optional(
  flag('the number of copies is not known yet, because some holders have not reported; the count is a lower bound'),
)

export const replication = object({
  state: word(
    ['safe', 'copying', 'waiting', 'unavailable', 'unknown'],
    'safe: every block has all the copies that the cluster can make; copying: more are being made; waiting: blocked, see `why`; unavailable: some blocks are not on any online machine, see `lost`; unknown: the members that track the copies do not answer',
  ),
  wanted: count('requested copies'),
  copies: count('proven copies of the least-replicated block, on online machines'),
  uncounted,
  copiesWithAway: count('like `copies`, but also counting machines whose copy was proven before they went offline'),
  holders: list(text<PeerId>(), 'online machines with a proven copy of every block'),
  tolerates,
  groups: count('number of block groups'),
  why: optional(text()),
  cause: optional(cause),
  lost: optional(lostFiles),
})
export type Replication = TypeOf<typeof replication>

export const pinFields = {
  cid: text('for an unfinished pin whose CID is not known yet: its REF'),
  ref: optional(text('present only for an unfinished pin: what `background` was asked to pin')),
  fetched: optional(count('for an unfinished pin: the bytes that are here')),
  alsoAs: optional(text('the other version of the CID, if that is pinned too, or stays pinned after a removal')),
  stays: optional(flag('after the removal of a followed name: the content is still pinned in another way')),
  postponed: optional(flag('after a removal: no space is freed while a member before 0.8.0 is connected')),
  label: optional(text('display name; not necessarily unique')),
  forNames: optional(flag('only names keep it, so it ends when they change')),
  by: optional(text<PeerId>('the peer that created the pin')),
  since: optional(text('creation time, ISO 8601')),
  copies: count('requested replicas'),
  held: count('confirmed replicas of every block'),
  uncounted,
  holders: list(
    text<PeerId>(),
    'members that hold a complete replica or, if the pin is split among members, a confirmed part of one',
  ),
  tolerates,
  open: optional(count('for a shared folder: machines that have it open and are not among the holders')),
  state: word(
    ['held', 'copying', 'waiting', 'incomplete', 'fetching', 'failed'],
    'copying: replication in progress; waiting: blocked, see `why`; incomplete: a local pin with missing blocks; fetching, failed: an unfinished pin that is tried again, or was given up',
  ),
  why: optional(text()),
  cause: optional(cause),
  size: nullable(
    count(),
    'total bytes of its distinct blocks; for a local or unfinished pin, what its root declares in `pinList`, and otherwise null',
  ),
  places: list(place, 'assigned and current holders'),
  bytesToGo: count('bytes that members still have to fetch'),
  bytesPerSecond: number('current replication rate'),
  expires: optional(text('ISO 8601; absent if the pin does not expire')),
  waitsFor: optional(text('a name that points to the pin; the expiry is postponed while one does')),
  overruled: copiesReport.overruled,
  final: optional(flag('after a removal: the pin was local, so it has no trash and cannot be restored')),
  note: optional(text('explanation if the request cannot be fully met yet, or has less effect than it asks for')),
  groups: optional(count('number of block groups; absent if the pin is held whole')),
  lost: optional(lostFiles),
  announced: optional(
    flag('in the `status` of a running peer: a DHT server or hub of the open network has an unexpired provider record'),
  ),
  within: optional(text('for a path below a pin: the CID of that pin, to which the fields about copies apply')),
}
export const pin = object(pinFields)
export type PinInfo = TypeOf<typeof pin>

const collected = object({
  blocks: count(),
  bytes: count(),
  kept: count('blocks retained'),
  incomplete: list(text(), 'pinned roots with missing blocks; while there are any, nothing is deleted below them'),
})
export type Collected = TypeOf<typeof collected>

const verified = object({
  blocks: count(),
  bytes: count(),
  problems: list(object({ cid: text(), problem: text() })),
})
export type Verified = TypeOf<typeof verified>

export const unpinned = optional(
  object({ blocks: count(), bytes: count() }, 'blockstore data that no pin covers; leaving does not hand it off'),
)

const endingUpload = object({
  id: text("S3's upload ID"),
  bucket: optional(text('absent, like the key, for a folder that is private or not open here')),
  key: optional(text()),
  active: flag('a client has used it within the last minute'),
})
export type EndingUpload = TypeOf<typeof endingUpload>
export const endingUploads = optional(list(endingUpload, 'unfinished multipart uploads, which end with the leave'))

export const zoneWarning = optional(text("present if the zone has nearly the same name as another member's"))

export const preview = object({
  change: word(['leave', 'forget', 'zone']),
  peerId: text<PeerId>(),
  zone: optional(text()),
  pins: count('pins that would get a new holder'),
  bytes: count('upper bound on the bytes that would be copied'),
  byPeer: record(count(), 'bytes per receiving member'),
  short: count('pins that would be under-replicated'),
  unpinned,
  endingKeys,
  endingUploads,
  warning: zoneWarning,
  strict: optional(
    word(['waiting', 'lost'], 'strict writes and S3 would stop: until other members are back, or until `recover`'),
  ),
  unreached: list(text<PeerId>(), 'members that did not report their pins; the totals may be incomplete'),
})
export type PreviewInfo = TypeOf<typeof preview>

const orphan = object({
  id: text('ID of the orphan; the same on every machine'),
  cid: optional(text('the CID of a pin, if this machine knows it')),
  label: optional(text('display name; absent for a private folder')),
  peerId: text<PeerId>('the machine that keeps the orphan'),
  size: count('bytes'),
})
export type OrphanInfo = TypeOf<typeof orphan>

const pinsSet = object({
  pins: list(
    object({
      cid: text(),
      before: count('replicas that were requested before'),
      copies: count('replicas that are requested now; 0 if the pin was removed meanwhile'),
    }),
  ),
  notes: list(text(), 'where the effect is delayed, or less than was asked for'),
})
export type PinsSet = TypeOf<typeof pinsSet>

export const pinOperations = {
  pinAdd: operation({
    path: 'pin/add',
    summary: 'Fetch and pin content',
    allows: 'write',
    positional: byRef,
    options: {
      ...pinning,
      ...fromPublic,
      background: optional(flag('return at once, and keep trying, also after a restart; `pinList` shows the progress')),
      follow: optional(flag('with an IPNS name: from now on, replace the pin by each new version')),
    },
    result: pin,
  }),
  pinSet: operation({
    path: 'pin/set',
    summary: 'Change the number of copies of existing pins, or the label of one',
    allows: 'write',
    positional: positional<[ref?: CidText | CidText[]]>({
      ref: optional(either([cidText(), list(cidText())], 'one or more pins; omit it with `all`')),
    }),
    options: {
      copies: optional(count('the new number of replicas; required without `label`, and only for a member')),
      label: optional(text('the new label of one pin')),
      all: optional(flag('change every pin of the cluster')),
      lower: optional(flag('confirm that pins may get fewer copies; only an admin can lower them')),
    },
    result: pinsSet,
  }),
  pinRemove: operation({
    path: 'pin/rm',
    summary: 'Unpin content on all members; it can be restored for up to 7 days. Cancels an unfinished pin',
    allows: 'write',
    positional: byRef,
    options: {
      now: optional(flag('skip the trash, so that garbage collection can free the space; cannot be undone')),
      force: optional(flag('unpin even if a name points to the content')),
    },
    result: pin,
  }),
  pinRestore: operation({
    path: 'pin/restore',
    summary: 'Restore a removed or expired pin',
    allows: 'write',
    needs: 'member',
    positional: byRef,
    result: pin,
  }),
  /** Throws PINS_UNREACHED after the last result if the list may be incomplete. */
  pinList: operation({
    path: 'pin/ls',
    summary: "List the cluster's pins and this peer's local and unfinished pins",
    allows: 'read',
    gives: 'many',
    options: {
      ...allowPartial,
      removed: optional(flag('instead of the current pins, list the removed and expired ones that can be restored')),
    },
    result: pin,
  }),
  pinOrphans: operation({
    path: 'pin/orphans',
    summary:
      'List, restore or release orphans: copies of which the cluster had no record when their machine returned from a long absence',
    allows: 'manage',
    needs: 'member',
    options: {
      restore: optional(text('the ID of an orphan to replicate again')),
      release: optional(text('the ID of an orphan to delete on all machines that answer; cannot be undone')),
    },
    result: object({ orphans: list(orphan, 'the orphans that remain on the machines that answered') }),
  }),
  gc: operation({
    path: 'gc',
    summary: 'Delete blocks that no pin or folder needs',
    allows: 'write',
    result: collected,
  }),
  verify: operation({
    path: 'verify',
    summary: 'Check every stored block against its hash',
    allows: 'read',
    result: verified,
  }),
}

export type PinOptions = OptionsOf<typeof pinOperations.pinAdd>
