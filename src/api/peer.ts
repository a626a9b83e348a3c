// Operations on this peer itself: how it is, what is wrong with it, and how it is set.
import type { Abortable } from '../base/abort.ts'
import type { PeerId } from '../core/peer.ts'
import { addresses } from './content.ts'
import { operation, positional } from './operation.ts'
import { type PinInfo, type PreviewInfo, pin, preview } from './pins.ts'
import {
  count,
  either,
  flag,
  list,
  number,
  object,
  optional,
  record,
  type Schema,
  type TypeOf,
  text,
  word,
} from './schema.ts'

const reachability = object({
  kind: word(['direct', 'relayed', 'unreachable', 'unknown'], 'unknown while nobody has tried'),
  addresses: addresses('what this peer tells others'),
  relays: list(text<PeerId>(), 'relays where it has a reservation now'),
  mapped: flag('whether a router maps a port to it'),
  why: text('how this peer is reached, and what to do about it if it is not'),
})

const relaying = object({
  serving: flag('whether it grants reservations now'),
  reservations: count('peers that have a reservation here'),
  circuits: count('connections that run through this peer now'),
  relayedBytes: count('of all of them since the start, both directions'),
})

const replicas = object({
  pins: count('pins that this peer holds, or is about to'),
  heldBytes: count(),
  reservedBytes: count('promised and not fetched yet'),
  capacity: count(),
  driven: count('pins that this peer drives'),
  underReplicated: count('how many of these have fewer copies than wanted'),
  bytesToHandOver: count(),
})

const waiting = object(
  {
    pins: count(),
    reasons: list(object({ why: text(), pins: count() }), 'the commonest'),
    unreached: list(text<PeerId>(), 'members that did not say: there may be more'),
  },
  'pins of the whole cluster that have too few copies and get no more for now; only of a member',
)

const worker = object({
  name: text(),
  status: text(),
  errors: count(),
  failuresInARow: count('steps that have failed since one worked: 0 while all is well'),
  lastError: optional(text()),
})

const checked = object({
  check: text('what was looked at, in a word or two'),
  ok: flag(),
  message: text('a sentence on how it is'),
  mend: optional(text('what to do about it, if it is not well')),
  copying: optional(flag('it is well as soon as copies have been made that are on their way')),
})
export type CheckResult = TypeOf<typeof checked>

export const peerStatus = object({
  version: text(),
  home: text(),
  running: flag(),
  store: object({
    blocks: count(),
    bytes: count(),
    inlineBytes: count(),
    fileBytes: count(),
    referencedBytes: count(),
    pins: count(),
  }),
  peerId: optional(text<PeerId>('this and all that follows: only of a running peer')),
  name: optional(text('what people call this machine')),
  safety: optional(checked),
  addresses: optional(addresses()),
  reachability: optional(reachability),
  network: optional(word(['private', 'open'])),
  connections: optional(count()),
  connectionsRelayed: optional(count('peers of those that are connected through a relay, and not directly')),
  relaying: optional(relaying),
  dhtServers: optional(count()),
  membership: optional(text("a sentence on this peer's place in its cluster")),
  troubles: optional(list(text(), 'what is wrong in the cluster and only people can mend, with what to do')),
  members: optional(count('of this cluster, this peer included; those that left are not counted')),
  membersAlive: optional(count()),
  records: optional(count('records that this peer keeps as an owner')),
  hints: optional(count('writes that it keeps for owners that were away')),
  partitionsToHandOver: optional(count()),
  replicas: optional(replicas),
  waiting: optional(waiting),
  bytesSent: optional(count()),
  bytesReceived: optional(count()),
  workers: optional(list(worker)),
  uptimeSeconds: optional(count()),
  gateway: optional(text('where browsers of this machine read content')),
})
export type Status = TypeOf<typeof peerStatus>

const texts: Schema<readonly string[]> = list(text())
const setting = either([text(), number(), flag(), texts])

export const peerOperations = {
  status: operation({
    path: 'status',
    summary: 'This peer, or one pin, or what a change of members would move',
    allows: 'read',
    positional: positional<[ref?: string]>({ ref: optional(text('a pin')) }),
    options: { preview: optional(text('leave, forget=PEER or zone=NAME; without a ref')) },
    result: either([peerStatus, pin, preview]),
  }),
  doctor: operation({
    path: 'doctor',
    summary: 'What is wrong with this peer, and how to mend it',
    allows: 'read',
    gives: 'many',
    result: checked,
  }),
  config: operation({
    path: 'config',
    summary: 'What is set; with a value, set it: at once where that is possible, else for the next start',
    allows: 'manage',
    positional: positional<[key?: string, value?: string]>({ key: optional(text()), value: optional(text()) }),
    result: record(setting),
  }),
  stop: operation({
    path: 'stop',
    summary: 'Stop this peer cleanly. Over HTTP the answer comes first, and the process exits within five seconds',
    allows: 'manage',
    result: object({ pid: count('the ID of its process') }),
  }),
  ui: operation({
    path: 'ui',
    summary: 'A link that opens the page of this peer in a browser; it works once',
    allows: 'manage',
    result: object({ url: text() }),
  }),
}

export interface PreviewOptions extends Abortable {
  /** `leave` and `zone=NAME` of this peer, `forget=PEER`. */
  preview: string
}

/** What `status` gives depends on what is asked. */
export interface StatusMethod {
  (): Promise<Status>
  (ref: string, options?: Abortable): Promise<PinInfo>
  (options: PreviewOptions): Promise<PreviewInfo>
  (ref: string | undefined, options?: Abortable): Promise<Status | PinInfo>
  (options: Abortable): Promise<Status>
}
