// The formats and keys of the data that custody stores on a holder's disk and in the cluster's records. In custody, a
// holder keeps content for a while after its pin has stopped asking for it (custody.ts). rules.ts has the logic.
//
// A folder or a large pin is replicated as a *set* of *groups*. Each group has a record, which names the group's
// current *manifest* (its list of blocks). The record of a folder's group also names a state of that folder, by its
// root CID. That state is the group's *subject*.

import { limits } from '../../../core/limits.ts'
import {
  count,
  flag,
  list,
  type Message,
  maybe,
  message,
  row,
  type Shape,
  type TypeOf,
  text,
} from '../../../core/shapes.ts'
import { PinsError } from '../errors.ts'
import { pinLimits } from '../limits.ts'
import { custodyLimits } from './limits.ts'

const refuse = (what: string): PinsError =>
  new PinsError('PIN_INVALID', `invalid record of removed content from a peer or the disk: ${what}`)
const encoding = <T>(shape: Shape<T>): Message<T> => message(shape, { bytesMax: limits.recordValueBytesMax, refuse })

const time = count('time')
const cid = text('CID', limits.cidCharactersMax)
const key = text('key', limits.recordKeyBytesMax)
const requestId = text('pin request', pinLimits.requestIdCharactersMax)

/** Orders the manifests of a group. Zero for an ungrouped pin. */
const rank = row('rank', { revision: count('revision'), rewrites: count('number of rewrites') })
export type Rank = TypeOf<typeof rank>
export const lowestRank: Rank = { revision: 0, rewrites: 0 }

/** The history of a record as a holder has seen it. It is stored locally, so no other machine can rewrite it. */
const observed = row('observation', {
  /** The highest number of copies that the record has ever asked for. */
  copies: count('number of copies'),
  /**
   * The requests that the record has had, and when each was first seen. Only `requestsMax` are listed by ID. All
   * further ones share one extra item, which has the time when any of them was last seen.
   */
  pinRequests: list(
    'list of pin requests',
    row('pin request', { id: requestId, seenMs: time }),
    custodyLimits.requestsMax + 1,
  ),
  /** The key of the pin, as it was first seen. For a group, this is the key of the pin that it belongs to. */
  pin: maybe(key),
  /** The pin's label, as it was first seen. */
  label: maybe(text('name', limits.pinLabelCharactersMax)),
  /** The highest rank of any manifest that was complete here. */
  rank,
  /** When the record was first seen. */
  sinceMs: time,
})
export type Observed = TypeOf<typeof observed>
export const observations = encoding(observed)

/** A root in custody. */
const entry = row('entry', {
  /** The key of the record that used to ask for the root. */
  key,
  root: cid,
  rank,
  /** When the root would have been released without custody. */
  atMs: time,
  /** True if the root counts against this machine's capacity. */
  isHeld: flag,
})
export type CustodyEntry = TypeOf<typeof entry>
export const entries = encoding(entry)

/** A state of a folder that was a group's subject from one time until another, by the holder's clock. */
const span = row('span', {
  subject: cid,
  rank,
  sinceMs: time,
  /** Undefined while the state is still the group's subject. */
  untilMs: maybe(time),
  /** When the holder first learned of a later subject, which may have become complete here much later. */
  outdatedMs: maybe(time),
  /**
   * True if the span ended because the group got a new manifest that names no subject. No later state has replaced
   * this one, so it still counts as current.
   */
  isCleared: flag,
})
export type Span = TypeOf<typeof span>
export const spans = encoding(span)

/**
 * A holder's answer when an admin asks for a folder's state at some time. Unrelated to the snapshots that users take.
 */
export const snapshot = row('snapshot', {
  key,
  subject: cid,
  sinceMs: time,
  /** Until this time the holder knew of no newer subject. It is never later than the time that the admin asked for. */
  knownMs: time,
})

/**
 * An admin's permission to end the custody of one record. It says what it covers in one of two ways: by `pinRequests`
 * if that is present, and otherwise by `rank` and `root`.
 */
const release = row('release', {
  /** When the admin gave the permission, by the admin's clock. */
  atMs: time,
  /** The permission takes effect at this time; 0 for at once. */
  notBeforeMs: time,
  /** Manifests with a lower rank than this are covered. */
  rank,
  /** This manifest is not covered, whatever its rank. */
  root: maybe(cid),
  /** Everything that was held for these pin requests is covered. */
  pinRequests: maybe(list('list of pin requests', requestId, limits.membersMax + pinLimits.endedRequestsMax)),
  /** The key of the pin that the admin removed. Holders check it, since a record could name another pin's groups. */
  pin: maybe(key),
})
export type Release = TypeOf<typeof release>
export const releases = encoding(release)

export const durations = encoding(row('duration', { ms: time }))

/** A folder's retention period: the one that an admin has stated, and the longest that any member has claimed. */
const period = row('period', { statedMs: maybe(time), longestMs: time })
export type Period = TypeOf<typeof period>
export const periods = encoding(period)

/** Only admins can write below this prefix. */
export const releasePrefix = 'release/'
/** False for a key too long to fit behind `releasePrefix`. Its custody ends only when the period expires. */
export const isReleasable = (key: string): boolean => Buffer.byteLength(releasePrefix + key) <= limits.recordKeyBytesMax
/** The key of the retention period that an admin has stated for a folder. `set` is the ID of its set of groups. */
export const statedPeriodKey = (set: string): string => `${releasePrefix}period/${set}`
/** The key under which an admin records that a folder has been removed. */
export const endedKey = (set: string): string => `${releasePrefix}ended/${set}`
/** The key of the retention period that members claim. Any member can write it, so only its longest value counts. */
export const claimedPeriodKey = (set: string): string => `period/${set}`

/** Rounds and clamps a time to the range that these formats can store. */
export const wholeMs = (ms: number): number => Math.min(Math.max(0, Math.round(ms)), Number.MAX_SAFE_INTEGER)
