// What custody stores on a holder's disk and in the records of the cluster.
// Shapes and keys only; rules.ts has the decisions.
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
import { custodyLimits } from './limits.ts'

const refuse = (what: string): PinsError => new PinsError('PIN_INVALID', `a peer or the disk gave ${what} for custody`)
const encoding = <T>(shape: Shape<T>): Message<T> => message(shape, { bytesMax: limits.recordValueBytesMax, refuse })

const time = count('time')
const cid = text('CID', limits.cidCharactersMax)
const key = text('key', limits.recordKeyBytesMax)
const wishId = text('wish', limits.pinWishIdCharactersMax)

/** Orders the manifests of a group. Zero for a whole pin. */
const rank = row('rank', { revision: count('revision'), rewrites: count('number of rewrites') })
export type Rank = TypeOf<typeof rank>
export const lowestRank: Rank = { revision: 0, rewrites: 0 }

/** What a holder has seen of a record. Unlike the record, no other machine can take any of it back. */
const observed = row('observation', {
  /** The highest number that it was asked under. */
  copies: count('number of copies'),
  wishes: list('list of wishes', row('wish', { id: wishId, seenMs: time }), custodyLimits.wishesMax + 1),
  /** The key of the pin that this is, or that it is a group of, and the pin's label. Both as they were seen first. */
  pin: maybe(key),
  label: maybe(text('name', limits.pinLabelCharactersMax)),
  /** The highest of the manifests that were complete here. */
  rank,
  /** When the record was first seen. */
  sinceMs: time,
})
export type Observed = TypeOf<typeof observed>
export const observations = encoding(observed)

/** A root that would have been released at `atMs`. */
const entry = row('entry', { key, root: cid, rank, atMs: time, isHeld: flag })
export type CustodyEntry = TypeOf<typeof entry>
export const entries = encoding(entry)

/** A state of a folder that was a group's subject from one time until another, by the holder's clock. */
const span = row('span', {
  subject: cid,
  rank,
  sinceMs: time,
  untilMs: maybe(time),
  /** When a later subject was first heard of. It may have taken long to become complete here. */
  outdatedMs: maybe(time),
  /** It ended because a rewrite removed the subject. No later state was seen then. */
  isCleared: flag,
})
export type Span = TypeOf<typeof span>
export const spans = encoding(span)

/** `knownMs`: until when, at most the time that was asked for, the holder knows of no later subject. */
export const snapshot = row('snapshot', { key, subject: cid, sinceMs: time, knownMs: time })
export type Snapshot = TypeOf<typeof snapshot>

/** An admin's permission to end the custody of one record. */
const release = row('release', {
  atMs: time,
  notBeforeMs: time,
  /** Covers manifests of a lower rank, other than `root`. */
  rank,
  root: maybe(cid),
  /** If present, it covers everything that was held for these wishes. */
  wishes: maybe(list('list of wishes', wishId, limits.membersMax + limits.pinEndedWishesMax)),
  /** The pin that the admin removed. A pin's record may name the groups of another. */
  pin: maybe(key),
})
export type Release = TypeOf<typeof release>
export const releases = encoding(release)

export const durations = encoding(row('duration', { ms: time }))

/** What a holder has seen of a folder's retention. */
const period = row('period', { statedMs: maybe(time), longestMs: time })
export type Period = TypeOf<typeof period>
export const periods = encoding(period)

/** Only admins can write below this prefix. */
export const releasePrefix = 'release/'
/** False for a key that a member made too long for that. Its custody ends with the period. */
export const isReleasable = (key: string): boolean => Buffer.byteLength(releasePrefix + key) <= limits.recordKeyBytesMax
export const statedPeriodKey = (set: string): string => `${releasePrefix}period/${set}`
export const endedKey = (set: string): string => `${releasePrefix}ended/${set}`
/** Any member can write it, so only its longest value counts. */
export const claimedPeriodKey = (set: string): string => `period/${set}`

/** The range of a table's rows that start with a prefix. */
export const rowsBelow = (prefix: string): { from: string; to: string } => ({
  from: prefix,
  to: prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1),
})

export const wholeMs = (ms: number): number => Math.min(Math.max(0, Math.round(ms)), Number.MAX_SAFE_INTEGER)
