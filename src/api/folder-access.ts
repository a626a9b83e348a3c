// Operations that manage the readers of private folders and recover such folders. All but `hidden` require a
// token with the `manage` permission.

import * as commands from '../advice/commands.ts'
import type { PeerId } from '../core/peer.ts'
import { unconfirmed } from './confirmation.ts'
import { byName } from './folder-files.ts'
import { leftOutFiles } from './folder-restore.ts'
import { operation, positional } from './operation.ts'
import {
  count,
  flag,
  list,
  type ObjectOf,
  object,
  optional,
  path,
  quantity,
  type TypeOf,
  text,
  word,
} from './schema.ts'

export const readers = list(
  object({
    peerId: text<PeerId>(),
    machine: optional(text('machine name')),
    access: word(['write', 'read']),
    recoveryKey: flag('the machine has a recovery key or a kit, which works for as long as the machine is a reader'),
  }),
  'the machines that can read a private folder',
)

const byNameAndMachine = positional<[name: string, machine: string]>({
  ...byName.fields,
  machine: text('machine name, peer ID or a suffix of the peer ID'),
})
const accessChangeResult = object({
  name: text(),
  peerId: text<PeerId>(),
  changed: flag('false if nothing needed to change'),
  readers,
  unconfirmed,
})

export const recoveredFields = {
  name: text(),
  path: text(),
  files: count('number of files in the directory'),
  size: count('bytes'),
  leftOut: optional(leftOutFiles),
  changed: optional(text('ISO 8601: the last change in what was recovered')),
  unwritten: optional(text('why recovered files are not in the directory yet; the peer keeps trying')),
  lostFiles: count('files that the holder could not supply completely'),
  lostPaths: optional(list(text(), 'the first few of the files that were not recovered in any version')),
  earlier: optional(
    object(
      { files: count(), paths: list(text(), 'at most 10,000') },
      'of the lost files, those that were recovered in an earlier version',
    ),
  ),
  lostVersions: count('earlier versions that the holder could not supply completely'),
  altered: count('blocks that arrived altered and were dropped'),
}
export type RecoveredFolder = ObjectOf<typeof recoveredFields>

const hiddenFolder = object({
  id: text(),
  name: optional(text('name of the folder; known if it was plain before, or if this machine has had its key')),
  granted: flag('this machine has been granted access, but the keys or the record of the folder have not arrived'),
  writers: list(text(), 'names of the machines that can grant access'),
})
export type HiddenFolder = TypeOf<typeof hiddenFolder>

export const accessOperations = {
  hidden: operation({
    path: 'folder/hidden',
    summary: 'List the private folders that this machine cannot read',
    allows: 'read',
    options: {
      name: optional(text('only the folders that may have this name; the members are asked for updates first')),
    },
    gives: 'many',
    result: hiddenFolder,
  }),
  grant: operation({
    path: 'folder/grant',
    summary: 'Let a machine read a private folder with all its versions, and write to it',
    allows: 'manage',
    positional: byNameAndMachine,
    options: { readOnly: optional(flag('let the machine read the folder but not change it')) },
    result: accessChangeResult,
  }),
  revoke: operation({
    path: 'folder/revoke',
    summary: 'Revoke the access of a machine to a private folder; it cannot read what is written afterwards',
    allows: 'manage',
    positional: byNameAndMachine,
    result: accessChangeResult,
  }),
  key: operation({
    path: 'folder/key',
    summary: "Get this machine's recovery key for a private folder",
    allows: 'manage',
    positional: byName,
    options: { preview: optional(flag('do not record the key as printed; call again without this once it is stored')) },
    result: object({ name: text(), key: text('anyone who has this key and can reach a holder can read the folder') }),
  }),
  recover: operation({
    path: 'folder/recover',
    summary:
      'Recover a private folder and its versions from a holder, as a new private folder of this cluster; fails with RECOVERY_INCOMPLETE if only an older state was recovered',
    allows: 'manage',
    positional: positional<[key: string, path: string]>({
      key: text(`the output of \`${commands.folderKey()}\``),
      path: path('local directory; existing files are merged into the folder'),
    }),
    options: {
      from: text('host, host:port or multiaddr of a machine that holds the folder'),
      name: optional(text('default: the name that the folder had')),
      atMs: optional(
        quantity('past', 'restore the locked state that the holder had at this time, in milliseconds since 1970'),
      ),
    },
    result: object({ ...recoveredFields, key: text('the recovery key of the new folder') }),
  }),
}
