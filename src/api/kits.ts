// Operations on recovery kits. A kit is one key that restores all private folders that can be read on the machine that
// created the kit. All operations but `list` require a token with the `manage` permission.

import * as commands from '../advice/commands.ts'
import type { PeerId } from '../core/peer.ts'
import { unconfirmed } from './confirmation.ts'
import { finding } from './findings.ts'
import { recoveredFields } from './folder-access.ts'
import { operation, positional } from './operation.ts'
import { count, flag, list, object, optional, path, quantity, type TypeOf, text, word } from './schema.ts'

const state = word(
  ['active', 'unconfirmed', 'revoked'],
  'unconfirmed: the machine that created the kit has lost access to folders, and the kit gets no new keys for those folders until a reader confirms it',
)
const fields = {
  id: text(),
  state,
  maker: text<PeerId>(),
  machine: optional(text('name of the machine that created the kit')),
  created: text('ISO 8601, by the clock of the machine that created the kit'),
  confirmedBy: list(text<PeerId>()),
  folders: list(text(), 'the folders that the kit gets new keys for, among those that this machine reads'),
  unstored: optional(flag('the kit was made with `preview`, and nobody has confirmed storing it')),
}
const kit = object(fields)
export type KitInfo = TypeOf<typeof kit>

const unreached = list(
  text<PeerId>(),
  'members that have not received this change yet; they receive it when they connect',
)
const createResult = object({
  ...fields,
  key: text(
    'the key to print, with the secret and the addresses of holders; it is stored nowhere, and cannot be shown again',
  ),
  holders: list(object({ peerId: text<PeerId>(), address: text() }), 'the addresses in the key'),
  localOnly: flag('the key has no address of another machine that is known to work from everywhere'),
  unreached,
})
export type KitCreated = TypeOf<typeof createResult>

const holder = object({
  address: text(),
  peerId: optional(text<PeerId>('the peer that answered at this address')),
  why: optional(text('why this holder could not be used')),
})
export type KitHolder = TypeOf<typeof holder>

const holderVisitFields = {
  id: text(),
  others: count('private folders of the cluster that the kit is not meant to open'),
  holders: list(holder),
  trash: optional(list(text(), 'removed folders that a restore with `trash` may still recover')),
}
const checkResult = object({
  ...holderVisitFields,
  state,
  folders: list(object({ name: text(), holders: list(text<PeerId>(), 'the machines that each have a complete copy') })),
  unshared: optional(
    list(finding, 'changes on this machine that are not shared yet, so a restore would not include them'),
  ),
  without: optional(list(text<PeerId>(), 'the machines that the check treated as lost')),
  uncovered: list(
    object({ name: text(), private: flag() }),
    'folders that this machine knows and the kit does not open',
  ),
})
export type KitChecked = TypeOf<typeof checkResult>

const restoreResult = object({ ...holderVisitFields, folders: list(object(recoveredFields)) })
export type KitRestored = TypeOf<typeof restoreResult>

const key = text(`the key that \`${commands.kitCreate()}\` printed`)
const from = optional(text('host, host:port or multiaddr of a holder, asked besides those in the key'))
const byId = positional<[id: string]>({ id: text('the ID of a kit') })
const changeFields = { ...fields, changed: flag('false if nothing needed to change'), unreached }

export const kitOperations = {
  create: operation({
    path: 'kit/create',
    summary: 'Make a recovery kit for all private folders that this machine reads, now and later',
    allows: 'manage',
    options: { preview: optional(flag('do not count the kit as printed until it is confirmed')) },
    result: createResult,
  }),
  list: operation({
    path: 'kit/ls',
    summary: "List the cluster's recovery kits",
    allows: 'read',
    gives: 'many',
    result: kit,
  }),
  check: operation({
    path: 'kit/check',
    summary:
      'Ask the holders whether a kit would restore everything after the loss of this machine and its house; fails with RECOVERY_INCOMPLETE if not',
    allows: 'manage',
    positional: positional<[key: string]>({ key }),
    options: { from },
    result: checkResult,
  }),
  confirm: operation({
    path: 'kit/confirm',
    summary:
      'Confirm a recovery kit made by a machine that has lost access; the kit gets the keys of all private folders that this machine can read. Also records a kit made with `preview` as stored',
    allows: 'manage',
    positional: byId,
    result: object(changeFields),
  }),
  revoke: operation({
    path: 'kit/revoke',
    summary: 'Revoke a recovery kit: holders refuse it, and it gets no new keys',
    allows: 'manage',
    positional: byId,
    result: object({ ...changeFields, unconfirmed }),
  }),
  restore: operation({
    path: 'kit/restore',
    summary:
      'Restore every folder of a recovery kit as a new private folder; if anything is missing, keeps the restored files and fails with RECOVERY_INCOMPLETE',
    allows: 'manage',
    positional: positional<[key: string, path: string]>({
      key,
      path: path('destination directory, with one subdirectory for each folder; existing files are merged in'),
    }),
    options: {
      from,
      trash: optional(flag('also restore the folders that are in the trash')),
      atMs: optional(
        quantity('past', 'restore the locked state that the holder had at this time, in milliseconds since 1970'),
      ),
    },
    result: restoreResult,
  }),
}
