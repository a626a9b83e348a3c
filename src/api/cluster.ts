// Operations on the cluster's members and this peer's connections. `join` and its preview also work without a running
// peer. Operations that change access to the cluster's content require a token with the `manage` permission.

import * as commands from '../advice/commands.ts'
import type { Liveness, MemberState } from '../core/member.ts'
import type { PeerId } from '../core/peer.ts'
import { type Role, roles } from '../core/rights.ts'
import { unconfirmed } from './confirmation.ts'
import { addresses } from './content.ts'
import { finding } from './findings.ts'
import { converted } from './folder-conversion.ts'
import { endingKeys } from './keys.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { endingUploads, unpinned, zoneWarning } from './pins.ts'
import {
  count,
  either,
  flag,
  list,
  nullable,
  number,
  object,
  optional,
  record,
  type TypeOf,
  text,
  word,
} from './schema.ts'

const connection = object({
  peerId: text<PeerId>(),
  addresses: addresses(),
  direction: word(['in', 'out']),
  relayed: flag(),
  latencyMs: optional(number()),
})
export type PeerConnection = TypeOf<typeof connection>

export const member = object({
  peerId: text<PeerId>(),
  name: optional(text('machine name')),
  self: flag('true for this peer'),
  state: word<MemberState>(['joined', 'leaving', 'left']),
  role: optional(word(roles, 'absent while the cluster uses no roles, when every member is an admin')),
  liveness: word<Liveness>(['alive', 'suspect', 'dead']),
  presence: optional(
    word(
      ['always', 'sometimes'],
      'whether the machine is always on or often off; absent until it is set on that machine',
    ),
  ),
  lastSeen: optional(text('ISO 8601; the current minute if the member is online; absent if it is not known')),
  zone: text(),
  capacity: count('bytes offered to the cluster'),
  used: nullable(count(), 'bytes stored or reserved; null if not reported'),
  stored: optional(
    count('bytes of all blocks on the member, including those of its own folders, which `used` leaves out'),
  ),
  free: optional(count('bytes left: the smaller of the unused capacity and the free disk space')),
  share: number('fraction of the ring for which this member is the first owner, 0 to 1'),
  latencyMs: optional(number()),
  addresses: addresses(),
  trouble: optional(text('a problem that needs manual action, and how to fix it')),
})
export type MemberInfo = TypeOf<typeof member>

const existingDataFields = { folders: list(text()), pins: count(), names: count(), keys: count('access keys') }
const visible = object(
  existingDataFields,
  'the existing data of this machine, which every admin and member of the cluster can read and change',
)
export type Visible = TypeOf<typeof visible>

const joinPreview = object({
  ...existingDataFields,
  origin: optional(
    word(
      ['own', 'outdated', 'other'],
      "the invite's cluster; outdated: this machine's cluster, with an earlier secret",
    ),
  ),
  storage: optional(flag('the invite is for a storage machine, which shares none of its own data')),
  disclosure: optional(text('what third parties learn; present if joining with the invite turns the rendezvous on')),
})
export type JoinPreview = TypeOf<typeof joinPreview>

export const joined = object({
  bootstrap: addresses('addresses contained in the invite'),
  connected: flag('true if the running peer has switched to the cluster; false if it will at the next start'),
  unchecked: optional(flag('the invite has a secret, and no member has been asked yet whether it is still valid')),
  zone: optional(text('the zone that this machine has taken from the invite')),
  warning: zoneWarning,
  rendezvous: optional(text('the `rendezvous` setting, if this machine has taken it from the invite')),
  keptRole: optional(text('the role that this member has kept, if the invite is for a different role')),
  visible: optional(visible),
  members: optional(list(text<PeerId>(), 'the other machines of the joined cluster, once connected')),
  renamed: optional(
    list(
      object({ from: text(), to: text() }),
      "this machine's folders that were renamed because the cluster uses their names; absent until known",
    ),
  ),
})
export type Joined = TypeOf<typeof joined>

const rotatedFields = {
  generation: count('number of times the secret has been replaced'),
  reached: list(text<PeerId>(), 'members that have the new secret'),
  missed: list(text<PeerId>(), 'members that did not answer'),
  changedOver: optional(
    flag('roles are on now: earlier invites have ended, and absent machines may return at any time'),
  ),
  doubtfulHubs: optional(
    list(
      object({ peerId: text<PeerId>(), release: optional(text('absent if the hub has not answered')) }),
      'hubs that are, or may be, older than 0.8.0: after 7 days, absent machines cannot return through such a hub',
    ),
  ),
  folders: optional(
    list(
      object({
        id: text(),
        name: optional(text('name of the folder, if this machine can read the folder')),
        recoveryKeys: list(text<PeerId>(), 'excluded machines whose recovery keys do not open later changes'),
        readers: list(text<PeerId>(), 'the readers that remain'),
      }),
      'the private folders that the excluded machines could read',
    ),
  ),
  kits: optional(
    list(
      text(),
      'the IDs of the recovery kits of the excluded machines, which get no new keys until a reader confirms them',
    ),
  ),
}
const rotated = object(rotatedFields)
export type Rotated = TypeOf<typeof rotated>

const roleChanged = object({
  peerId: text<PeerId>(),
  role: word(roles),
  previous: word(roles),
  rotated: optional(rotated),
  unconfirmed,
})
export type RoleChanged = TypeOf<typeof roleChanged>

const secretAdmits = optional(
  flag("the cluster's secret alone admits a machine, because `cluster.expect` is set and roles are off"),
)

const knownInvite = object({
  issuer: text<PeerId>(),
  role: word(roles),
  made: text('ISO 8601'),
})
export type KnownInvite = TypeOf<typeof knownInvite>

const forgotten = object({
  peerId: text<PeerId>(),
  hub: optional(flag('the peer is a hub, not a member')),
  rotated: optional(rotated),
  secretAdmits,
  knew: optional(
    object(
      {
        keys: list(text(), 'names of the access keys that other machines made'),
        ipnsKeys: list(text(), 'names of IPNS keys'),
        invites: list(knownInvite, 'the invites without an expiry that it has used, as far as their issuers answer'),
      },
      'the secrets that the machine knew, and that its removal does not end; absent if they could not be listed',
    ),
  ),
  unconfirmed,
})
export type Forgotten = TypeOf<typeof forgotten>

const inviteResult = object({
  line: text(),
  note: optional(text('where the invite will not work, and how to fix that')),
  disclosure: optional(
    text(
      'present if no member can be reached from elsewhere: what third parties learn with `rendezvous` set to `public`',
    ),
  ),
  role: optional(word(roles, 'present if the invite has no secret, and so works only while this machine is reachable')),
  zone: optional(text('the zone that the invited machine takes')),
  warning: zoneWarning,
  grants: optional(
    list(text(), 'with the option `folders`: the names of the private folders that the invite gives access to'),
  ),
  expires: optional(text('when the invite expires, ISO 8601; absent if it never does')),
  secretAdmits,
  rotated: optional(rotated),
  folders: optional(
    list(
      object({ name: text(), private: flag(), why: optional(text('why making the folder private failed')) }),
      'for a friend: the folders that were plain; only those that are private now are copied to the friend',
    ),
  ),
  withoutRendezvous: optional(
    list(text<PeerId>(), 'for a friend: members that lack the rendezvous that this machine uses'),
  ),
})
export type Invited = TypeOf<typeof inviteResult>

const friendPreview = object({
  folders: list(
    object({
      name: text(),
      conversion: optional(converted),
      why: optional(text('why the folder cannot be made private now')),
    }),
    'the plain folders, and what making each private would affect',
  ),
  disclosure: optional(
    text('present while the rendezvous is off: what third parties learn with the public rendezvous'),
  ),
})
export type FriendPreview = TypeOf<typeof friendPreview>

const peerIdResult = object({ peerId: text<PeerId>() })

const leaveResult = object({
  peerId: text<PeerId>(),
  short: optional(count('pins and folders for which too few members are left to hold all wanted copies')),
  unshared: optional(list(finding, 'changes that could not be handed off, and stay on this machine only')),
  unpinned,
  endingKeys,
  endingUploads,
  unreleased: optional(
    list(text(), 'replaced content that stays pinned, because no member could take over its release'),
  ),
  keptKeys: optional(list(text(), 'the names of the access keys that another admin has taken over')),
  unconfirmed,
})
export type Left = TypeOf<typeof leaveResult>

export const clusterOperations = {
  peers: operation({
    path: 'peers',
    summary: 'List connected peers',
    allows: 'read',
    gives: 'many',
    result: connection,
  }),
  connect: operation({
    path: 'connect',
    summary: 'Connect to a peer',
    allows: 'manage',
    positional: positional<[address: string]>({ address: text('multiaddr') }),
    result: peerIdResult,
  }),
  members: operation({
    path: 'members',
    summary: 'List cluster members and their liveness',
    allows: 'read',
    needs: 'member',
    gives: 'many',
    result: member,
  }),
  machines: operation({
    path: 'machines',
    summary: 'Get machine names by peer ID',
    allows: 'read',
    result: record(text()),
  }),
  /** After leaving, the peer keeps running outside the cluster until it is stopped. */
  leave: operation({
    path: 'leave',
    summary: 'Hand off all data and leave the cluster',
    allows: 'manage',
    needs: 'member',
    options: { keepKeys: optional(flag('hand the access keys that would end to another admin; only on an admin')) },
    result: leaveResult,
  }),
  forget: operation({
    path: 'forget',
    summary: 'Remove a permanently lost member, or stop dialing a hub',
    allows: 'manage',
    needs: 'member',
    positional: positional<[peer: string]>({ peer: text('machine name, peer ID or a suffix of the peer ID') }),
    options: { acceptLoss: optional(flag('forget the member even if it is the only reader of a private folder')) },
    result: forgotten,
  }),
  recover: operation({
    path: 'recover',
    summary: 'Resume strict operations after a majority of the members that store a record is lost for good',
    allows: 'manage',
    needs: 'member',
    options: {
      acceptLoss: optional(flag('accept that writes held only by the lost members are gone; default: only report')),
    },
    result: object({
      needed: flag('a majority had been lost'),
      recovered: flag(),
      lost: list(text<PeerId>(), 'members that were forgotten, left or lost their data'),
    }),
  }),
  invite: operation({
    path: 'invite',
    summary: 'Create an invite for another machine',
    allows: 'manage',
    needs: 'member',
    options: {
      hub: optional(flag('invite a hub, which relays but cannot read content')),
      role: optional(
        word(roles, 'role of the invited machine; default: admin for a new machine, and its present role for a member'),
      ),
      expiresMs: optional({
        ...either([count(), word(['never'])], 'expiry time, milliseconds since 1970, or `never`; default: in two days'),
        'x-text': 'future',
      }),
      once: optional(flag('admit only one machine')),
      zone: optional(
        text('where the invited machine is located, such as the name of another house; default: it keeps its zone'),
      ),
      folders: optional(
        either(
          [word(['all']), list(text())],
          'private folders that the one invited machine may read and change; `all`: those that this machine can write to now',
        ),
      ),
      friend: optional(text('invite one storage machine, in the zone of this name')),
      convert: optional(
        either(
          [flag(), list(text())],
          'with `friend`: make all plain folders private (true), or only the listed ones; this cannot be undone',
        ),
      ),
      rendezvous: optional(text("with `friend`: change this machine's `rendezvous` setting first")),
    },
    result: inviteResult,
  }),
  friendPreview: operation({
    path: 'invite/preview',
    summary:
      "Preview a copy at a friend's house: the folders to make private, the keys and links affected, and what third parties would learn",
    allows: 'manage',
    needs: 'member',
    result: friendPreview,
  }),
  role: operation({
    path: 'role',
    summary: 'Change the role of a machine',
    allows: 'manage',
    needs: 'member',
    positional: positional<[machine: string, role: Role]>({
      machine: text('machine name, peer ID or a suffix of the peer ID'),
      role: word(roles),
    }),
    result: roleChanged,
  }),
  join: operation({
    path: 'join',
    summary: 'Join a cluster with an invite',
    allows: 'manage',
    positional: positional<[line: string]>({ line: text(`the output of \`${commands.invite()}\``) }),
    result: joined,
  }),
  joinPreview: operation({
    path: 'join/preview',
    summary: 'List the data on this machine that another cluster could see after joining',
    allows: 'manage',
    options: { line: optional(text('an invite, to see whether it turns the rendezvous on')) },
    result: joinPreview,
  }),
  rotate: operation({
    path: 'rotate',
    summary: 'Replace the cluster secret and distribute it to the members',
    allows: 'manage',
    needs: 'member',
    options: { exclude: optional(list(text(), 'names or peer IDs of members to exclude immediately')) },
    result: object({ ...rotatedFields, unconfirmed }),
  }),
}

export type InviteOptions = OptionsOf<typeof clusterOperations.invite>
export type RotateOptions = OptionsOf<typeof clusterOperations.rotate>
