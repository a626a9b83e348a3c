// The messages with which a member forwards a write to the bucket's preferred member; forwarding.ts explains them.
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
const dot = tuple('dot', text('writer', limits.folderWriterCharactersMax), count('count'))

const request = rows('request', 'type', {
  /** `edits`: the sender's version vector, without commits. */
  offer: { ...target, edits: list('version vector', dot, folderLimits.writersMax) },
  write: {
    ...target,
    ticket,
    era: count('era'),
    isAppendOnly: flag,
    /** For a conditional write, the `identityOf` the object with which its condition holds. */
    expected: maybe(digest),
    object: maybe(
      row('object', {
        content: bytes('content', commitLimits.inlineBytesMax),
        mtimeMs: integer('time'),
        extension,
        annotations: row('annotations', annotations),
      }),
    ),
  },
})

const answer = rows('answer', 'type', {
  /** The member does not commit for others now. */
  unavailable: {},
  /** The write was not applied and never will be. The sender decides it itself. */
  declined: {},
  ready: { era: count('era'), lastTicket: ticket, current: maybe(object) },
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

export function objectToSend(info: ObjectInfo): TypeOf<typeof object> {
  return { ...info, tags: info.tags, retention: info.retention ?? undefined, hold: info.hold }
}

const objects = message(maybe(object), bounds)

/** A hash of everything that a condition can ask about. */
export function identityOf(current: ObjectInfo | undefined): string {
  return sha256Text(objects.encode(current && objectToSend(current)), 'hex')
}
