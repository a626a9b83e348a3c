// The messages between coordinators, holders and other members: DAG-CBOR lists whose first item is the kind. One
// message can cover many pins. Incoming messages are validated field by field; an invalid one throws PIN_INVALID and
// has no effect.
//
// A *holder* keeps a copy of a pin, and the pin's *coordinator* tracks the holders. A large pin or a folder is a *set*
// of *groups*, each a list of blocks (its *manifest*) that is replicated as a unit. *Custody* keeps released content
// for a retention period.

import { CID } from 'multiformats/cid'
import { limits, partitionCount } from '../../core/limits.ts'
import {
  bytes,
  count,
  exactBytes,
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
import { digestBytes } from '../../core/summary/tally.ts'
import { snapshot } from './custody/formats.ts'
import { custodyLimits } from './custody/limits.ts'
import { PinsError } from './errors.ts'
import { groupLimits } from './groups/limits.ts'
import { pinLimits } from './limits.ts'
import { siteCauses } from './safety/sites.ts'

const why = maybe(sentence('reason', 512))
const key = text('key', limits.recordKeyBytesMax)
const keys = list('list of pins', key, pinLimits.perMessage)
const size = count('size')
/** An encoded pin record. */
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

/** A number from a clock or a calculation, which is rounded and clamped to a non-negative integer for sending. */
const rounded = (what: string): Shape<number> => ({
  pack: (value) => Math.min(Math.max(0, Math.round(value)), Number.MAX_SAFE_INTEGER),
  read: count(what).read,
})

/**
 * Omits the null fields at the end of a row, but always sends the first `originalFields`. The first 0.1.0 refuses a
 * nested row that has more, so the pins that such a member coordinates would get no copies until it is upgraded.
 */
function trimmed<T>(shape: Shape<T>, { originalFields }: { originalFields: number }): Shape<T> {
  return {
    read: shape.read,
    pack(value) {
      const packed = shape.pack(value) as unknown[]
      while (packed.length > originalFields && packed.at(-1) === null) packed.pop()
      return packed
    },
  }
}

/** A member's own report of its progress with one pin. */
const progress = {
  state: word('state', ['held', 'fetching', 'full', 'failing']),
  doneBytes: size,
  why,
  /** For a group: the manifest to which the progress refers. */
  root: maybe(text('CID', limits.cidCharactersMax)),
}
const progressOfPin = trimmed(row('progress', progress), { originalFields: 3 })
const keyedProgress = trimmed(row('report', { key, ...progress }), { originalFields: 4 })
export type HolderProgress = TypeOf<typeof progressOfPin>
export type KeyedProgress = HolderProgress & { key: string }

/** A coordinator asks a member to hold a pin. */
const holdRequest = row('pin', {
  key,
  pin,
  /** How many other members hold the pin. Pins with the fewest copies are fetched first. */
  others: count('number of holders'),
  /** Members to fetch the content from. */
  from: list('list of members', peerId, pinLimits.sourcesMax),
  /** The receiver has failed an audit, and must check its whole copy. */
  again: flag,
})
export type HoldRequest = TypeOf<typeof holdRequest>

const holder = row('holder', {
  peer: peerId,
  state: word('state', ['held', 'fetching', 'asked', 'full', 'away', 'failing']),
  doneBytes: size,
  why,
})
/** A current or intended holder of a pin, as the pin's coordinator sees it. */
export type ReportedHolder = TypeOf<typeof holder>

/**
 * Why a pin has too few copies. `members`: every member that can hold it does. `away`: it waits for members that are
 * away.
 */
const cause = word('cause', ['members', 'away', 'room', 'failing'])
export type Cause = TypeOf<typeof cause>

/**
 * Why a count of copies may be wrong. `records`: records are still being exchanged. `damage`: a member is checking its
 * copies after a loss. `silence`: a member did not answer. `presence`: a member has not noticed yet that another is
 * offline.
 */
export const doubt = word('doubt', ['records', 'damage', 'silence', 'presence'])

const coordinatorReport = row('status', {
  pin,
  /** Every target has confirmed its copy and is recorded as a holder. */
  enough: flag,
  holders: list('list of holders', holder, limits.membersMax),
  bytesPerSecond: rounded('rate'),
  why,
  // Older versions of potluck do not send the following fields.
  cause: maybe(cause),
  /** The number of members that could hold the pin. */
  possible: maybe(count('number of members')),
  /** Proven copies, including those on offline members that are expected back. 0 if no online member has a copy. */
  copiesWithAway: maybe(count('number of copies')),
  /** The offline members that `copiesWithAway` includes. */
  absent: maybe(list('list of members', peerId, limits.membersMax)),
})
/** What a coordinator knows of a pin. */
export type CoordinatorReport = TypeOf<typeof coordinatorReport>

/** A copy for which the cluster has no record after its holder's long absence. */
export const orphan = row('orphan', {
  id: key,
  cid: maybe(text('CID', limits.cidCharactersMax)),
  label: maybe(sentence('name', 256)),
  sizeBytes: size,
})

/** An admin's decision on one orphan. */
export const ruled = row('ruling', { id: key, action: word('action', ['restore', 'release']) })

/** An answer has the same kind as its request, unless the request's comment names another. */
const request = rows('request', 'kind', {
  /** Answered with `progress`. */
  hold: { pins: list('list of pins', holdRequest, pinLimits.perMessage) },
  /**
   * These pins have enough other holders, or have ended. The receiver verifies that before it drops its copies.
   * Answered with `noted`.
   */
  release: { keys },
  /** A holder sends its progress to the coordinator. Answered with `noted`. */
  report: { progress: list('list of pins', keyedProgress, pinLimits.perMessage) },
  /** Answered with `told`: the receiver's report on each of these pins that it coordinates. */
  tell: {
    keys,
    /** The sender can read the later fields of a report. */
    isDetailed: flag,
  },
  /** Answered with `hashes`: for each block, the SHA-256 of the nonce and the block's bytes. */
  audit: { blocks: list('list of blocks', cid, pinLimits.audited), nonce: bytes('nonce', 64) },
  /** Answered with `noted`, which has the bytes that the receiver holds or has reserved. */
  used: {},
  /** Answered with the receiver's coordinated pins that lack copies and cannot get more now. */
  waiting: {
    /** Sets to leave out. */
    except: maybe(list('list of sets', key, limits.membersMax)),
    /** Members that the sender knows to be away. */
    away: maybe(list('list of members', peerId, limits.membersMax)),
    /** The cluster has two sites, so the sender also asks which content is at only one. */
    hasSites: maybe(flag),
  },
  /** Answered with which of the blocks the receiver has; it does not read them. */
  has: { blocks: list('list of blocks', cid, groupLimits.blocksProbed) },
  /** Answered with the states that the receiver saw in a folder's groups at a given time. Only admins may ask. */
  snapshots: { set: text('set', groupLimits.idCharactersMax), atMs: count('time') },
  /** Answered with whether the receiver has a pin, or groups of it, in custody. Only admins may ask. */
  custody: { key },
  /**
   * The receiver applies `ruling`, an admin's decision on one orphan, and lists its first remaining orphans. Only
   * admins may ask.
   */
  orphans: { ruling: maybe(ruled) },
  /** Answered with the last revision of a group that the receiver has completed. */
  revision: { key },
  /** Answered with digests of a list of pins, which the sender compares with its own. */
  digests: {
    /** `replicas`: the pins that the receiver holds. `records`: those that the sender has, according to the records. */
    of: word('subject', ['replicas', 'records']),
    /** One bit for each partition. */
    partitions: exactBytes('set of partitions', partitionCount / 8),
    /** Asks for one digest per partition, instead of one for all. */
    isDetailed: flag,
  },
  /**
   * The receiver starts a grace period for what it has of these parts of a pin. Answered with `has`, for a whole copy of
   * that pin. 0.8.0 refuses it.
   */
  spare: { pinned: cid, parts: list('list of blocks', cid, pinLimits.perMessage), sizeBytes: rounded('size') },
})
export type Request = TypeOf<typeof request>

/** The fields that begin every answer. */
const head = { nowMs: rounded('time'), usedBytes: size }
const perPin = <T>(shape: Shape<T>) => list('list of answers', shape, pinLimits.perMessage)

const reason = row('reason', {
  why: sentence('reason', 512),
  pins: count('number'),
  // Older versions of potluck do not send the following fields.
  cause: maybe(cause),
  /** The fewest copies of any of these pins, including proven ones on members that are away. */
  copies: maybe(count('number of copies')),
  /** Sets with affected groups. `pins` excludes them, since several members coordinate the groups of one set. */
  sets: maybe(keys),
  /** Keys of some pins and groups of which no online member has a complete copy. */
  down: maybe(keys),
})
export type Reason = TypeOf<typeof reason>

/** Content whose copies are all at one of the cluster's two sites. */
export const onOneSite = row('content', {
  cause: word('cause', siteCauses),
  isFolder: flag,
  count: count('number'),
  set: maybe(key),
  /** The folder's name, unless it is private. */
  name: maybe(sentence('name', 256)),
})

const backlog = row('backlog', {
  /** The coordinated pins and sets with fewer copies online than are wanted and possible. */
  shortPins: count('number of pins'),
  shortSets: keys,
  /** The size of the replicas that the member has accepted and never completed. */
  bytesToReceive: size,
  membersToCompare: count('number of members'),
  /** Those that are short only if holders which have not reported yet lack their copies. They are not listed above. */
  uncountedPins: maybe(count('number of pins')),
  uncountedSets: maybe(keys),
})
export type Backlog = TypeOf<typeof backlog>

const heldRevision = row('revision', { manifest: cid, subject: maybe(cid) })
export type HeldRevision = TypeOf<typeof heldRevision>

const answer = rows('answer', 'kind', {
  progress: { ...head, progress: perPin(progressOfPin) },
  /** A report is undefined if the answering member does not coordinate that pin. */
  told: { ...head, reports: perPin(maybe(trimmed(coordinatorReport, { originalFields: 5 }))) },
  /** Undefined for a block that cannot be read. */
  hashes: { ...head, hashes: perPin(maybe(bytes('hash', 32))) },
  /** Pins that have too few copies and get no more now, and how many wait for each of the most serious reasons. */
  waiting: {
    ...head,
    reasons: list('list of reasons', reason, pinLimits.reasonsListed),
    pins: count('number of pins'),
    // Older versions of potluck do not send the following fields.
    isCopying: flag,
    doubt: maybe(doubt),
    onOneSite: maybe(list('list of content', onOneSite, limits.oneSiteListed)),
    backlog: maybe(backlog),
    hasSinglePins: flag,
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
  /** Undefined while the member is checking its copies, or still receiving records. */
  digests: { ...head, digests: maybe(bytes('list of digests', partitionCount * digestBytes)) },
  noted: {
    ...head,
    // Only in the answer to `used`, for members on 0.7.0 (level-record.ts).
    level: maybe(count('level')),
    /** The smaller of the unused capacity and the free disk space. */
    freeBytes: maybe(size),
    /** The member has lost a block, and does not know yet which copies are affected. */
    isDamaged: flag,
    /** The size of all the member's blocks, its own folders included. Only in the answer to `used`. */
    storedBytes: maybe(size),
  },
})
export type Answer = TypeOf<typeof answer>

const refuse = (what: string) =>
  new PinsError(
    'PIN_INVALID',
    `a member sent an invalid message about pins (${what}); it may run another version of potluck`,
  )
const bounds = { bytesMax: limits.callBytesMax, refuse }
/** Reading throws PIN_INVALID. */
export const requests = message(request, bounds)
export const answers = message(answer, bounds)
