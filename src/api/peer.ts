// Operations on this peer itself: reading its status, diagnosing problems, changing its settings and stopping it.

import type { Abortable } from '../base/abort.ts'
import type { PeerId } from '../core/peer.ts'
import { problem } from './alerts.ts'
import { addresses } from './content.ts'
import { ui } from './devices.ts'
import { finding } from './findings.ts'
import { lockedFolder } from './folder-snapshots.ts'
import { folderStatus } from './folders.ts'
import { mount } from './mounts.ts'
import { offSite } from './off-site.ts'
import { operation, positional } from './operation.ts'
import { cause, lostFields, type PreviewInfo, pinFields, preview } from './pins.ts'
import {
  type CidText,
  cidText,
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
  kind: word(['direct', 'relayed', 'unreachable', 'unknown'], 'unknown until reachability has been tested'),
  addresses: addresses('addresses that this peer announces'),
  relays: list(text<PeerId>(), 'relays where this peer has a reservation now'),
  mapped: flag('whether a router maps a port to this peer'),
  why: text('how this peer is reached, and what to do about it if it is not'),
  trouble: optional(
    object({ what: text(), mend: text() }, '`why` split into the problem and its fix, if this peer is unreachable'),
  ),
})

const relaying = object({
  serving: flag('whether this peer grants relay reservations now'),
  reservations: count('peers that have a reservation here'),
  circuits: count('connections that run through this peer now'),
  relayedBytes: count('bytes relayed since the start, in both directions'),
})

const replicas = object({
  pins: count('pins that this peer holds, or is about to'),
  heldBytes: count(),
  reservedBytes: count('bytes reserved but not yet fetched'),
  capacity: count(),
  driven: count('pins whose replication this peer coordinates'),
  underReplicated: count('coordinated pins with fewer replicas than requested'),
  bytesToHandOver: count(),
})

const waiting = object(
  {
    pins: count(),
    isPartial: optional(flag('so many members are offline that some pins cannot be checked')),
    reasons: list(
      object({
        why: text(),
        pins: count(),
        cause: optional(cause),
        copies: optional(count('the lowest number of copies among these pins')),
      }),
      'the most common reasons',
    ),
    folders: optional(count('how many of `pins` are folders that are not open here')),
    unreached: list(text<PeerId>(), 'members that did not reply; the count may be incomplete'),
  },
  'under-replicated pins in the cluster that cannot currently get more replicas; present only if this peer is a member',
)

const worker = object({
  name: text(),
  status: text(),
  errors: count(),
  failuresInARow: count('consecutive failed steps; 0 when healthy'),
  lastError: optional(text()),
})

const checkResult = object({
  check: text('short name of the check'),
  ok: flag(),
  message: text('result of the check'),
  mend: optional(text('suggested fix, if the check failed')),
  copying: optional(flag('the check will pass once replication in progress completes')),
  unknown: optional(flag('the evidence is incomplete, so the result is unknown')),
})
export type CheckResult = TypeOf<typeof checkResult>

const gatewayTraffic = object({
  kind: word(['ordinary', 'public'], 'that of the setting `gateway`, or of `public.gateway`'),
  running: count('requests that are being answered'),
  responses: list(object({ status: count(), count: count() })),
  bytesSent: count(),
  displaced: count('requests that were ended to admit others'),
  blocksAhead: count('blocks that are held in advance'),
})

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
  peerId: optional(text<PeerId>('this and the following fields are present only for a running peer')),
  name: optional(text('machine name')),
  safety: optional(checkResult),
  findings: optional(list(finding, 'the findings that determine `safety`, the most urgent first')),
  offSite: optional(offSite),
  mounts: optional(list(mount, 'the mounts on this machine')),
  locked: optional(list(lockedFolder, 'what this machine keeps because of locks')),
  addresses: optional(addresses()),
  reachability: optional(reachability),
  network: optional(word(['private', 'open'])),
  connections: optional(count()),
  connectionsRelayed: optional(count('peers connected only through a relay')),
  relaying: optional(relaying),
  dhtServers: optional(count()),
  membership: optional(text("description of this peer's membership")),
  problems: optional(list(problem, 'everything that needs attention, the most urgent first')),
  troubles: optional(list(text(), 'the problems as sentences with suggested fixes, except one that `safety` states')),
  notices: optional(
    list(text(), 'what is no problem, such as recent changes to recovery kits, or members on an older release'),
  ),
  voting: optional(
    object(
      {
        state: word(
          ['available', 'waiting', 'lost'],
          '`waiting`: too many voters are offline; `lost`: a majority is gone for good, and `recover` is needed',
        ),
        voters: list(text<PeerId>()),
        absent: list(text<PeerId>()),
      },
      'whether strict operations and S3 writes are possible',
    ),
  ),
  members: optional(count('cluster members, including this peer and excluding those that left')),
  membersAlive: optional(count()),
  membersAway: optional(list(text<PeerId>(), 'the members that do not count as alive')),
  notChangedOver: optional(
    list(text<PeerId>(), 'members and hubs that have not been seen with a newer secret since roles were turned on'),
  ),
  leaving: optional(flag('a leave has begun and has not finished')),
  leaveCancelled: optional(flag('the last start has cancelled an unfinished leave')),
  short: optional(
    object(
      {
        pins: count(),
        folders: count(),
        isPartial: flag('some members did not report, so there may be more'),
        uncounted: optional(count('further pins and folders whose copies are not known yet; absent if there are none')),
      },
      'what has fewer proven copies on online members than are wanted and possible, in the whole cluster',
    ),
  ),
  receiving: optional(
    list(
      object({
        peerId: text<PeerId>(),
        bytes: count('the size of the copies that it has accepted and not completed'),
        membersToCompare: count('members from which it has yet to receive records'),
      }),
      'the members that are taking over data, as after a join',
    ),
  ),
  records: optional(count('records that this peer keeps as an owner')),
  hints: optional(count('writes held for owners that were offline')),
  partitionsToHandOver: optional(count()),
  replicas: optional(replicas),
  waiting: optional(waiting),
  lost: optional(
    list(
      object({ name: text('a folder, or the label or CID of a pin'), ...lostFields }),
      'content with files that are unavailable',
    ),
  ),
  bytesSent: optional(count()),
  bytesReceived: optional(count()),
  workers: optional(list(worker)),
  failures: optional(
    list(object({ task: text(), count: count() }), 'failures since the start that no caller received'),
  ),
  uptimeSeconds: optional(count()),
  gateway: optional(text('gateway URL for browsers on this machine')),
  gateways: optional(list(gatewayTraffic, 'the traffic of each gateway since the start')),
  s3: optional(text('URL of the S3 listener, if there is one')),
  webdav: optional(text('URL of the WebDAV listener, if there is one')),
  publicGateway: optional(text('URL of the `public.gateway` listener, if there is one')),
  kuboApi: optional(text('URL of the `api.kubo` listener, if there is one')),
  remoteApi: optional(text('URL of the `api.remote` listener, if there is one')),
})
export type Status = TypeOf<typeof peerStatus>

const stopCheck = object({
  ok: flag('this member can stop without making anything unavailable'),
  reasons: list(
    object({
      kind: word(
        ['quorum', 'majority', 'transition', 'handoff', 'content', 'uploads', 'leaving', 'unchecked'],
        'docs/reference/cluster.md describes each',
      ),
      message: text(),
      peers: list(text<PeerId>(), 'the members that are awaited, if they are known'),
    }),
    'why it cannot',
  ),
})
export type StopCheck = TypeOf<typeof stopCheck>

const texts: Schema<readonly string[]> = list(text())
const setting = either([text(), number(), flag(), texts])

const refStatus = object({
  ...pinFields,
  folder: optional(folderStatus),
})
/** For a folder, or a path in one that is no pin, `folder` is set, and the other fields describe that folder's copies. */
export type RefStatus = TypeOf<typeof refStatus>

export const peerOperations = {
  status: operation({
    path: 'status',
    summary: 'Get the status of this peer, a pin or a folder, or preview a membership change',
    allows: 'read',
    positional: positional<[ref?: CidText]>({ ref: optional(cidText('a pin or a folder')) }),
    options: { preview: optional(text('leave, forget=PEER or zone=NAME; without a ref')) },
    result: either([peerStatus, refStatus, preview]),
  }),
  doctor: operation({
    path: 'doctor',
    summary: 'Diagnose this peer and suggest fixes',
    allows: 'read',
    gives: 'many',
    result: checkResult,
  }),
  config: operation({
    path: 'config',
    summary: 'Read settings or change one; a change applies immediately if possible, otherwise at the next start',
    allows: 'manage',
    positional: positional<[key?: string, value?: string]>({ key: optional(text()), value: optional(text()) }),
    options: {
      yes: optional(flag('for `network` `open`: confirm that content which was stored in private becomes public')),
    },
    result: record(setting),
  }),
  stop: operation({
    path: 'stop',
    summary: 'Stop this peer cleanly. Over HTTP the answer comes first, and the process exits within five seconds',
    allows: 'manage',
    options: { check: optional(flag('stop nothing, and fail with STILL_NEEDED unless `stop/check` allows a stop')) },
    result: object({ pid: count('the ID of its process') }),
  }),
  stopCheck: operation({
    path: 'stop/check',
    summary: 'Check whether this member can stop without making anything unavailable; stops nothing',
    allows: 'read',
    needs: 'member',
    result: stopCheck,
  }),
  ui,
}

export interface PreviewOptions extends Abortable {
  /** The change to preview: `leave` or `zone=NAME` for this peer, or `forget=PEER`. */
  preview: string
}

/** The overloads of `status`, whose result type depends on its arguments. */
export interface StatusMethod<Ref = string> {
  (): Promise<Status>
  (ref: Ref, options?: Abortable): Promise<RefStatus>
  (options: PreviewOptions): Promise<PreviewInfo>
  (ref: Ref | undefined, options?: Abortable): Promise<Status | RefStatus>
  (options: Abortable): Promise<Status>
}
