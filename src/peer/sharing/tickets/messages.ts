// The protocol between the owner of a link and a *guest*, who has a ticket for it. All messages are frames, and the two
// sides take turns. The guest sends a request, and the owner refuses it or makes its offer. What follows depends on
// `wants`:
// - `blocks`: the block protocol, limited to the DAG below the root.
// - `attributes`: lists of paths below the root, each answered with their modes and times. If the owner
//   `takesReports`, an empty list announces a report instead. Only the last report is answered, with a receipt.
// - `upload`: for each file its header, a receipt, and unless that refuses it, the bytes and a second receipt. A
//   directory has only a header and a receipt. If the header has an `id`, a first receipt of 'ok' is followed by the
//   beginning of the file that the owner has. If there is one, the guest answers whether it sends only the rest.
import type { Abortable } from '../../../base/abort.ts'
import { ByteReader, frameOf } from '../../../base/frames.ts'
import { limits } from '../../../core/limits.ts'
import type { Channel } from '../../../core/ports.ts'
import {
  cid,
  count,
  flag,
  integer,
  list,
  type Message,
  maybe,
  message,
  row,
  rows,
  sentence,
  type TypeOf,
  text,
  word,
} from '../../../core/shapes.ts'
import { secretText } from '../../../network/p2p/door/ticket.ts'
import { NodeError } from '../../home/errors.ts'
import { guestLimits } from './limits.ts'

export const linkService = '/potluck/link/1'

const refuse = (what: string): NodeError => new NodeError('LINK_UNAVAILABLE', `the other machine has sent ${what}`)

const request = row('request', {
  wants: word('purpose', ['blocks', 'attributes', 'upload']),
  secret: secretText,
  password: maybe(text('password', guestLimits.passwordCharactersMax)),
  /** The version of an earlier visit, which this one continues. */
  root: maybe(cid('CID')),
  /** Random, and the same in all requests of one download. Guests before 0.7.0 have none, and send no reports. */
  guest: maybe(text('ID', 32)),
})
export type GuestRequest = TypeOf<typeof request>
export const guestRequests = message(request, { refuse })

const refusal = word('refusal', [
  'unknown',
  'needs password',
  'wrong password',
  'guesses',
  'busy',
  'gone',
  'unavailable',
  'changed',
  'only uploads',
  'no uploads',
])
export type GuestRefusal = TypeOf<typeof refusal>

/** A directory's stamp changes with any mode or time below it. Only a shared folder has one. */
const stamp = maybe(text('stamp', 16))

export const toldAddresses = list(
  'list of addresses',
  text('address', guestLimits.toldAddressCharactersMax),
  guestLimits.toldAddressesMax,
)

const answer = rows('answer', 'kind', {
  refused: { refusal },
  shown: {
    root: cid('CID'),
    name: sentence('name', limits.nameUnitsMax),
    isFolder: flag,
    /** Modes and times are outside the DAG. */
    hasAttributes: flag,
    takesReports: flag,
    /** What the sender meant to include and could not read: how many entries, and the paths of the first. */
    unreadable: maybe(
      row('unreadable entries', {
        count: count('number'),
        paths: list(
          'list of paths',
          sentence('path', guestLimits.unreadableCharactersMax),
          guestLimits.unreadableNamedMax,
        ),
      }),
    ),
    /** Of the root, in the first answer of a visit. */
    stamp,
    /** Where a lasting link can be reached now, for later visits. */
    addresses: maybe(toldAddresses),
  },
  /** Guests refuse an owner without `keepsPaths`, which would drop directories and times. */
  ready: { keepsPaths: flag, resumes: flag },
})
export type GuestAnswer = TypeOf<typeof answer>
export type Shown = Extract<GuestAnswer, { kind: 'shown' }>
export const guestAnswers = message(answer, { refuse })

export const pathLists = message(list('list of paths', text('path', guestLimits.pathsBytesMax), guestLimits.pathsMax), {
  refuse,
})

const attributes = row('attributes', { mode: maybe(count('mode', 0o777)), mtimeMs: maybe(integer('time')), stamp })
export const attributeLists = message(list('list of attributes', attributes, guestLimits.pathsMax), { refuse })

const report = row('report', {
  doneBytes: count('size'),
  isLast: flag,
  /** How many entries are missing because the sender did not give them, and because the guest's disk refused them. */
  withheld: count('number'),
  refused: count('number'),
})
export type GuestReport = TypeOf<typeof report>
export const guestReports = message(report, { refuse })

const fileHeader = row('file', {
  name: text('name', limits.nameUnitsMax),
  sizeBytes: count('size'),
  /** Below the link's directory, including the name. */
  path: maybe(text('path', guestLimits.requestBytesMax)),
  mtimeMs: maybe(integer('time')),
  isDirectory: flag,
  /** The same in each attempt at one file. Only for an owner that `resumes`, which those before 0.8.0 do not. */
  id: maybe(text('ID', 64)),
})
export const fileHeaders = message(fileHeader, { refuse })

/** The CID is that of these bytes as a file in the default profile. */
const beginning = row('beginning', { cid: cid('CID'), sizeBytes: count('size') })
export type Beginning = TypeOf<typeof beginning>
export const resumeOffers = message(row('offer', { beginning: maybe(beginning) }), { refuse })
export const resumeAnswers = message(row('answer', { continues: flag }), { refuse })

const receipt = word('receipt', ['ok', 'name', 'full', 'ended', 'unavailable'])
export type Receipt = TypeOf<typeof receipt>
export const receipts = message(receipt, { refuse })

/** A channel that carries these messages. */
export class Dialog {
  readonly channel: Channel
  readonly reader: ByteReader

  constructor(channel: Channel) {
    this.channel = channel
    this.reader = new ByteReader((options) => channel.read(options))
  }

  say<T>(kind: Message<T>, value: NoInfer<T>): Promise<void> {
    return this.channel.write([frameOf([kind.encode(value)])])
  }

  /** Throws at the end of the stream. */
  async hear<T>(
    kind: Message<T>,
    { bytesMax = guestLimits.requestBytesMax, signal }: Abortable & { bytesMax?: number } = {},
  ): Promise<T> {
    const frame = await this.reader.frame(bytesMax, { signal })
    if (!frame) throw refuse('no answer')

    return kind.decode(frame)
  }
}
