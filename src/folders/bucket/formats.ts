// The encodings of lifecycle rules and of the values in a state's bucket tree (tree.ts), which are stored in the
// entries' `extension` fields. Any machine that writes to a folder can produce these bytes, so a value that cannot be
// decoded counts as absent.
import {
  bytes,
  count,
  flag,
  flat,
  list,
  type Message,
  maybe,
  message,
  row,
  type Shape,
  type TypeOf,
  text,
  word,
} from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { mapLimits } from '../map/limits.ts'
import { bucketLimits } from './limits.ts'

const encoding = <T>(shape: Shape<T>): Message<T> =>
  message(shape, { bytesMax: bucketLimits.documentBytesMax, refuse: invalid })
const time = count('time')
const key = text('key', bucketLimits.keyBytesMax)
export const mode = word('mode', ['GOVERNANCE', 'COMPLIANCE'])

export const tags = flat(
  'tags',
  { name: text('name', bucketLimits.tagNameCharactersMax), value: text('value', bucketLimits.tagValueCharactersMax) },
  bucketLimits.tagsMax,
)
export type Tags = TypeOf<typeof tags>

/** `sinceMs`: when `untilMs` was set, by the same clock. Their difference is right even if that clock was wrong. */
const retention = row('retention', { mode, sinceMs: time, untilMs: time })
export type Retention = TypeOf<typeof retention>

const version = row('version', {
  key,
  /** True for the version whose ID S3 shows as `null`. */
  isNull: flag,
  isMarker: flag,
  writtenMs: time,
  /** When the version was first replaced. */
  replacedMs: maybe(time),
  /** When it was last replaced. Cleared if it becomes current again because its successors were deleted. */
  noncurrentMs: maybe(time),
  /** The extension of the file's own item, which holds its S3 metadata. */
  extension: maybe(bytes('extension', mapLimits.extensionBytesMax)),
  tags,
  retention: maybe(retention),
  /** The status of the legal hold; undefined if none was ever set. */
  hold: maybe(word('hold', ['ON', 'OFF'])),
})
export type VersionRecord = TypeOf<typeof version>
export const versionRecords = encoding(version)

/** The tags of an object in a bucket without versioning. `of` identifies its content. */
export const tagRecords = encoding(row('tags', { of: text('object', 64), tags }))

const settings = row('settings', {
  versioning: maybe(word('versioning', ['Enabled', 'Suspended'])),
  hasLock: flag,
  defaultRetention: maybe(row('retention', { mode, unit: word('unit', ['Days', 'Years']), count: count('period') })),
})
export type BucketSettings = TypeOf<typeof settings>
export const settingsRecords = encoding(settings)

const days = maybe(count('days'))
const rule = row('rule', {
  id: text('ID', 255),
  isEnabled: flag,
  /** The prefix was given outside the rule's `Filter` element, and is returned to clients in the same way. */
  isUnfiltered: flag,
  prefix: maybe(key),
  tags,
  sizeAbove: maybe(count('size')),
  sizeBelow: maybe(count('size')),
  expireDays: days,
  expireAtMs: maybe(time),
  expiresLoneMarkers: flag,
  noncurrentDays: days,
  noncurrentKept: maybe(count('number of versions')),
  abortUploadDays: days,
})
export type LifecycleRule = TypeOf<typeof rule>
export const lifecycleRules = encoding(list('list of rules', rule, bucketLimits.rulesMax))

export function decoded<T>(format: Message<T>, encoded: Uint8Array | undefined): T | undefined {
  try {
    return encoded && format.decode(encoded)
  } catch {
    return undefined
  }
}
