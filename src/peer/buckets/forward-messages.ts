// The messages with which a member forwards a write to the bucket's preferred member, which commits for the others.
// The sender first makes an `offer`. If the answer is `ready`, it sends the `write`. forwarding.ts has the details.
import { sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import {
  bytes,
  cid,
  count,
  flag,
  integer,
  list,
  maybe,
  message,
  row,
  rows,
  type TypeOf,
  text,
  tuple,
  word,
} from '../../core/shapes.ts'
import { mode, tags } from '../../folders/bucket/formats.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import { commitLimits } from '../../folders/commits/limits.ts'
import { ticket } from '../../folders/commits/register.ts'
import { FoldersError } from '../../folders/errors.ts'
import { folderLimits } from '../../folders/limits.ts'
import { mapLimits } from '../../folders/map/limits.ts'
import type { ObjectInfo } from './objects.ts'

const key = text('key', bucketLimits.keyBytesMax)
const digest = text('digest', 64)
const extension = bytes('extension', mapLimits.extensionBytesMax)
const target = { id: text('folder', limits.folderWriterCharactersMax), key }
const version = { key, versionId: text('version', 64), writtenMs: count('time') }
const annotations = {
  tags: maybe(tags),
  retention: maybe(row('retention', { mode, untilMs: count('time') })),
  hold: maybe(word('hold', ['ON', 'OFF'])),
}
const object = row('object', {
  ...version,
  ...annotations,
  cid: cid('content'),
  sizeBytes: count('size'),
  mtimeMs: integer('time'),
  extension: maybe(extension),
})
/** A writer, and the number of its latest write. */
const dot = tuple('dot', text('writer', limits.folderWriterCharactersMax), count('count'))

const request = rows('request', 'type', {
  /** `edits`: the sender's version vector, without commits. */
  offer: { ...target, edits: list('version vector', dot, folderLimits.writersMax) },
  write: {
    ...target,
    /** The write's random ID, by which the sender can find out later whether it was applied. */
    ticket,
    /** The counter from the `ready` answer. Once the bucket's counter has grown, the write cannot be applied. */
    era: count('era'),
    isAppendOnly: flag,
    /** For a conditional write: the hash (`identityOf`) of the object against which the sender checked the condition. */
    expected: maybe(digest),
    object: maybe(
      row('object', {
        content: bytes('content', commitLimits.inlineBytesMax),
        mtimeMs: integer('time'),
        extension,
        annotations: row('annotations', annotations),
      }),
    ),
    /** See `ObjectWrite`. */
    callId: maybe(bytes('call ID', 32)),
  },
})

const answer = rows('answer', 'type', {
  /** The member does not commit for others now. */
  unavailable: {},
  /** The write was not applied and never will be. The sender decides it itself. */
  declined: {},
  /** `lastTicket` is the latest ticket that the bucket lists, and `current` the object that has the key now. */
  ready: { era: count('era'), lastTicket: ticket, current: maybe(object) },
  /** Has the new object, or the S3 delete marker. `configuration` is a hash of the bucket's settings. */
  written: { object: maybe(object), marker: maybe(row('marker', version)), configuration: digest },
})

export type ForwardRequest = TypeOf<typeof request>
export type ForwardAnswer = TypeOf<typeof answer>

const bounds = {
  bytesMax: limits.callBytesMax,
  refuse: (what: string) => new FoldersError('FOLDER_INVALID', `a message about a forwarded write has ${what}`),
}
export const forwardRequests = message(request, bounds)
export const forwardAnswers = message(answer, bounds)

/** The message type requires the optional fields to be present, so they are named even if they are undefined. */
export function objectToSend(info: ObjectInfo): TypeOf<typeof object> {
  return { ...info, tags: info.tags, retention: info.retention ?? undefined, hold: info.hold }
}

const objects = message(maybe(object), bounds)

/** A hash of everything that a condition can ask about. */
export function identityOf(current: ObjectInfo | undefined): string {
  return sha256Text(objects.encode(current && objectToSend(current)), 'hex')
}
