// What drivers, holders and those that ask say to each other, as DAG-CBOR lists that begin with a word. Many pins go in one
// message. Whatever arrives is checked field by field; what does not fit throws PIN_INVALID and changes nothing.

import { CID } from 'multiformats/cid'
import { limits } from '../../core/limits.ts'
import {
  bytes,
  count,
  flag,
  list,
  maybe,
  message,
  peerId,
  row,
  rows,
  type Shape,
  sentence,
  type TypeOf,
  text,
  word,
} from '../../core/shapes.ts'
import { snapshot } from './custody/formats.ts'
import { custodyLimits } from './custody/limits.ts'
import { PinsError } from './errors.ts'
import { groupLimits } from './groups/limits.ts'
import { siteCauses } from './safety/sites.ts'

const why = maybe(sentence('reason', 512))
const key = text('key', limits.recordKeyBytesMax)
const keys = list('list of pins', key, limits.pinsPerMessage)
const size = count('size')
/** A pin as its record has it, encoded. */
const pin = bytes('pin', limits.recordValueBytesMax)

const cidBytes = bytes('CID', limits.cidCharactersMax)
const cid: Shape<CID> = {
  pack: (value) => value.bytes,
  read(value, refuse) {
    const packed = cidBytes.read(value, refuse)
    try {
      return CID.decode(packed)
    } catch {
      throw refuse('a bad CID')
    }
  },
}

/** Of what a clock or a calculation gives. */
const rounded = (what: string): Shape<number> => ({
  pack: (value) => Math.min(Math.max(0, Math.round(value)), Number.MAX_SAFE_INTEGER),
  read: count(what).read,
})

/** Release 8c92cc0 refuses a nested row with more fields than it knows, even if they are null. */
function trimmed<T>(shape: Shape<T>, knownLength: number): Shape<T> {
  return {
    read: shape.read,
    pack(value) {
      const packed = shape.pack(value) as unknown[]
      while (packed.length > knownLength && packed.at(-1) === null) packed.pop()
      return packed
    },
  }
}

/** How far a member is with one pin, as it says itself. */
const progress = {
  state: word('state', ['held', 'fetching', 'full', 'failing']),
  doneBytes: size,
  why,
  /** Of a group: the manifest that this is about. */
  root: maybe(text('CID', limits.cidCharactersMax)),
}
const progressOfPin = trimmed(row('progress', progress), 3)
export type HolderProgress = TypeOf<typeof progressOfPin>
export type Told = HolderProgress & { key: string }

/** A driver asks a member to hold a pin. */
const holdRequest = row('pin', {
  key,
  pin,
  /** How many other members hold it: the fewer, the more it is endangered. */
  others: count('number of holders'),
  /** Where to get it. */
  from: list('list of members', peerId, limits.pinSourcesMax),
  /** Something is missing there: look through all of it. */
  again: flag,
})
export type HoldRequest = TypeOf<typeof holdRequest>

const holder = row('holder', {
  peer: peerId,
  state: word('state', ['held', 'fetching', 'asked', 'full', 'away', 'failing']),
  doneBytes: size,
  why,
})
/** A member that shall hold a pin, or holds it, as the pin's driver sees it. */
export type ReportedHolder = TypeOf<typeof holder>

/** Why a pin has too few copies. `members`: every member that can hold it does. `away`: it waits for members that are away. */
const cause = word('cause', ['members', 'away', 'room', 'failing'])
export type Cause = TypeOf<typeof cause>

/** `records`: they are still being exchanged. `damage`: a member is checking its copies after a loss. `silence`: one did not answer. */
const doubt = word('doubt', ['records', 'damage', 'silence', 'presence'])
export type Doubt = TypeOf<typeof doubt>

const driverReport = row('status', {
  pin,
  /** As many members as shall have confirmed it, and the record names them. */
  enough: flag,
  holders: list('list of holders', holder, limits.membersMax),
  bytesPerSecond: rounded('rate'),
  why,
  // Earlier releases do not send the rest.
  cause: maybe(cause),
  /** Members that could hold it. */
  possible: maybe(count('number of members')),
  /** Proven copies, including those on members that are away and not replaced yet. */
  copiesWithAway: maybe(count('number of copies')),
  /** The members that it counts although they are away. */
  absent: maybe(list('list of members', peerId, limits.membersMax)),
})
/** What a driver knows of a pin. */
export type CoordinatorReport = TypeOf<typeof driverReport>

const orphan = row('orphan', {
  id: key,
  cid: maybe(text('CID', limits.cidCharactersMax)),
  label: maybe(sentence('name', 256)),
  sizeBytes: size,
})
/** A pin or folder with copies that have no record. Only some groups of a large pin know its CID. */
export type Orphan = TypeOf<typeof orphan>

const ruled = row('ruling', { id: key, action: word('action', ['restore', 'release']) })
export type Ruled = TypeOf<typeof ruled>

const request = rows('request', 'kind', {
  /** Answered with progress. */
  hold: { pins: list('list of pins', holdRequest, limits.pinsPerMessage) },
  /** These are held by enough others, or ended. Answered with nothing: whoever is told makes sure and drops them. */
  release: { keys },
  /** How far the sender is now. Answered with nothing. */
  report: { progress: list('list of pins', trimmed(row('report', { key, ...progress }), 4), limits.pinsPerMessage) },
  /** Answered with what the other knows of each as its driver. */
  tell: { keys, /** The sender can read the later fields of a report. */ isDetailed: flag },
  /** Answered with SHA-256 of nonce and bytes of each block. */
  audit: { blocks: list('list of blocks', cid, limits.pinsAudited), nonce: bytes('nonce', 64) },
  /** Answered with the bytes that the other holds and is about to hold. */
  used: {},
  /** Answered with what the other drives that has too few copies and gets no more. Refused by older members. */
  waiting: {
    /** Sets to leave out. */
    except: maybe(list('list of sets', key, limits.membersMax)),
    /** Members that the sender knows to be away. */
    away: maybe(list('list of members', peerId, limits.membersMax)),
    /** The cluster has two sites: the sender also asks what is at one only. */
    hasSites: maybe(flag),
  },
  /** Answered with which of them the other can serve, without reading them. Refused by older members. */
  has: { blocks: list('list of blocks', cid, groupLimits.blocksProbed) },
  /** Answered with the states that the other saw in a folder's groups at a time. Only admins may ask. */
  snapshots: { set: text('set', groupLimits.idCharactersMax), atMs: count('time') },
  /** Answered with whether the other has a pin, or groups of it, in custody. Only admins may ask. */
  custody: { key },
  /** Answered with the first orphans that the other has after the ruling. Only admins may ask. Refused before 0.4.0. */
  orphans: { ruling: maybe(ruled) },
  /** Answered with the last revision of a group that the other has completed. Refused before 0.5.0. */
  revision: { key },
})
export type Request = TypeOf<typeof request>

const head = { nowMs: rounded('time'), usedBytes: size }
const perPin = <T>(shape: Shape<T>) => list('list of answers', shape, limits.pinsPerMessage)

const reason = row('reason', {
  why: sentence('reason', 512),
  pins: count('number'),
  // Earlier releases do not send the rest.
  cause: maybe(cause),
  /** The fewest copies of any of these pins, including proven ones on members that are away. */
  copies: maybe(count('number of copies')),
  /** Sets with such groups. `pins` does not include them, since several members drive the groups of one set. */
  sets: maybe(keys),
  /** Keys of some pins and groups of which no member that is here has a complete copy. */
  down: maybe(keys),
})
export type Reason = TypeOf<typeof reason>

const onOneSite = row('content', {
  cause: word('cause', siteCauses),
  isFolder: flag,
  count: count('number'),
  set: maybe(key),
  /** Of a plain folder. */
  name: maybe(sentence('name', 256)),
})
/** A folder or large pin, or a number of them, without proven copies at two sites. */
export type OnOneSite = TypeOf<typeof onOneSite>

const heldRevision = row('revision', { manifest: cid, subject: maybe(cid) })
export type HeldRevision = TypeOf<typeof heldRevision>

const answer = rows('answer', 'kind', {
  progress: { ...head, progress: perPin(progressOfPin) },
  /** Undefined where the other does not drive it. */
  told: { ...head, reports: perPin(maybe(trimmed(driverReport, 5))) },
  /** Undefined for a block that cannot be read. */
  hashes: { ...head, hashes: perPin(maybe(bytes('hash', 32))) },
  /** Pins that have too few copies and get no more now, and how many wait for each of the commonest reasons. */
  waiting: {
    ...head,
    reasons: list('list of reasons', reason, limits.reasonsListed),
    pins: count('number of pins'),
    // Earlier releases do not send the rest.
    isCopying: flag,
    doubt: maybe(doubt),
    onOneSite: maybe(list('list of content', onOneSite, limits.oneSiteListed)),
  },
  /** One byte for each block: 1 if it is there. */
  has: { ...head, present: bytes('list of answers', groupLimits.blocksProbed) },
  snapshots: {
    ...head,
    snapshots: list('list of snapshots', snapshot, custodyLimits.answeredMax),
    manifests: list('list of manifests', text('CID', limits.cidCharactersMax), custodyLimits.answeredMax),
  },
  custody: {
    ...head,
    isKept: flag,
    copies: count('number of copies'),
    label: maybe(text('name', limits.pinLabelCharactersMax)),
  },
  orphans: { ...head, orphans: perPin(orphan) },
  revision: { ...head, revision: maybe(heldRevision) },
  noted: {
    ...head,
    // Only in the answer to `used`, and not from earlier releases.
    level: maybe(count('level')),
    /** The smaller of the unused capacity and the free disk space. */
    freeBytes: maybe(size),
    /** It has lost a block, and does not know yet which copies that breaks. */
    isDamaged: flag,
    /** All blocks that it has, with those of its own folders. Only in the answer to `used`, from 0.4.0 on. */
    storedBytes: maybe(size),
  },
})
export type Answer = TypeOf<typeof answer>

const refuse = (what: string) =>
  new PinsError('PIN_INVALID', `a member sent ${what} about pins; its potluck may be of another version`)
const bounds = { bytesMax: limits.callBytesMax, refuse }
/** Reading throws PIN_INVALID. */
export const requests = message(request, bounds)
export const answers = message(answer, bounds)
