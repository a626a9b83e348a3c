// Operations on folders that live: the same on every machine that has them open, with every version kept.
import type { PeerId } from '../core/peer.ts'
import { operation, positional } from './operation.ts'
import {
  bytes,
  count,
  flag,
  list,
  nullable,
  object,
  optional,
  path,
  quantity,
  type TypeOf,
  text,
  word,
} from './schema.ts'

const byName = positional<[name: string]>({ name: text('the name of a folder') })

const mode = optional(
  word(
    ['both', 'send', 'receive'],
    '`send` does not apply remote changes, `receive` does not send local changes; default: both',
  ),
)

const inFolder = text('a path in the folder')
const aFile = positional<[name: string, file: string]>({ ...byName.fields, file: inFolder })
const time = quantity('past', 'milliseconds since 1970')

const opened = object({ name: text(), path: nullable(text(), "directory on the peer's machine; null if it has none") })
export type OpenedFolder = TypeOf<typeof opened>

const listed = object({
  name: text(),
  path: nullable(text(), "directory on the peer's machine; null if the folder is not open there"),
  files: nullable(count()),
  size: nullable(count('bytes')),
})
export type ListedFolder = TypeOf<typeof listed>

const changed = object({
  path: text(),
  change: word(['added', 'changed', 'deleted']),
  at: text('ISO 8601, by the clock of the machine that made the change'),
  machine: text(),
  size: count('bytes'),
  cid: nullable(text(), 'CID of the new content; null for a deletion'),
})
export type FolderChange = TypeOf<typeof changed>

const retention = {
  keepMs: count('how long earlier versions are kept, milliseconds'),
  keep: text('the same period as text, such as `30 days`'),
  keepLimit: optional(
    object(
      { keepMs: count(), keep: text(), machines: list(text()) },
      'a shorter period that applies until these machines are updated',
    ),
  ),
}

const volume = object({
  path: text('its mount point in the folder; empty for that of the folder itself'),
  type: text('such as ext4 or FUSE; unknown outside Linux'),
  probed: flag('false if nothing could be written there, so that the rest is an estimate'),
  foldsCase: flag('names that differ only in case are one file'),
  unicode: word(['distinct', 'equivalent', 'rewritten'], 'how it treats the Unicode forms of a name'),
  modes: flag('it stores permissions'),
  timeStepMs: count('the precision of modification times'),
  earliestMs: time,
  latestMs: time,
  birthTimes: flag(),
  stableInodes: flag(),
  symlinks: flag(),
  hardLinks: flag(),
  clones: flag(),
  bulkSync: flag('one call makes all its files durable'),
  remote: flag('files can change without the watcher noticing'),
})

export const folderStatus = object({
  name: text(),
  path: nullable(text(), 'null if the folder has no directory on this machine'),
  mode,
  cid: nullable(text(), 'CID of the current content; null while the folder is empty'),
  state: word(['in step', 'syncing', 'paused', 'conflicts']),
  why: optional(text()),
  files: count(),
  size: count('bytes'),
  extra: count('bytes of files replaced by other machines and kept temporarily'),
  ...retention,
  // Only if that was asked for.
  disk: optional(
    object({
      shared: count('bytes that the store shares with the files on disk'),
      besides: count('bytes used in addition to the files: second copies, versions and replaced files'),
      versions: count('the part of `besides` used only by earlier versions'),
    }),
  ),
  machines: count('machines that have the folder open, including this one'),
  holders: list(text<PeerId>(), 'those of `machines` that have all of its content'),
  behind: list(
    object({
      machine: text(),
      peerId: optional(text<PeerId>()),
      files: nullable(count(), 'null if unknown'),
      bytes: nullable(count()),
      why: text(),
    }),
    'machines that are not up to date',
  ),
  problems: list(
    object({ path: text(), why: text() }),
    'local entries that cannot be shared, such as unreadable files and names that are not UTF-8',
  ),
  warnings: optional(
    list(
      object({ path: text(), losses: list(text()), why: text() }),
      'files with an attribute that is not carried over, to or from this machine; at most 1,000',
    ),
  ),
  localChanges: optional(
    list(
      object({ path: text(), change: word(['added', 'changed', 'deleted']) }),
      'local changes in a receive-only folder; at most 1,000',
    ),
  ),
  lastScan: optional(nullable(text(), 'ISO 8601: when the size and time of every file were last checked')),
  lastRehash: optional(nullable(text(), 'ISO 8601: when the last pass over the content of every file ended')),
  fileSystems: optional(list(volume, 'what the disks of this folder can store')),
  conflicts: list(
    object({
      path: text(),
      file: text('the file that kept the original name'),
      machine: text('the machine that wrote the conflict copy'),
      at: text('ISO 8601'),
    }),
    'conflict copies',
  ),
  changes: list(changed, 'recent changes, newest first'),
})
export type FolderInfo = TypeOf<typeof folderStatus>

const entry = object({
  name: text(),
  type: word(['file', 'link', 'folder']),
  cid: nullable(text(), 'null for an empty folder'),
  size: count('bytes; for a directory, the total of its contents'),
  files: count('for a directory, the total number of files in it'),
  changedMs: count('time of the last content change, milliseconds since 1970'),
  conflict: flag('true for a conflict copy'),
})
export type FolderEntry = TypeOf<typeof entry>

/** Without a shell on the machine of the peer. */
const fileOperations = {
  files: operation({
    path: 'folder/files',
    summary: 'List a folder or one of its subdirectories',
    allows: 'read',
    positional: positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) }),
    gives: 'many',
    result: entry,
  }),
  put: operation({
    path: 'folder/put',
    summary: 'Write a file into a folder; a replaced file is kept as a version',
    allows: 'write',
    positional: positional<[name: string, file: string, content: AsyncIterable<Uint8Array>]>({
      ...aFile.fields,
      content: bytes('file content'),
    }),
    body: 'content',
    options: { modifiedMs: optional(count('modification time, milliseconds since 1970; default: now')) },
    result: object({ name: text(), file: text(), cid: text(), size: count() }),
  }),
  delete: operation({
    path: 'folder/delete',
    summary: 'Delete a file or directory from a folder on all machines; it can be restored',
    allows: 'write',
    positional: aFile,
    result: object({ name: text(), file: text(), files: count('number of files deleted') }),
  }),
  settle: operation({
    path: 'folder/settle',
    summary: 'Resolve a conflict; the discarded file is kept as a version',
    allows: 'write',
    positional: positional<[name: string, file: string, keep: 'copy' | 'file' | 'both']>({
      ...byName.fields,
      file: text('path of the conflict copy, as listed in `conflicts` of the folder status'),
      keep: word(
        ['copy', 'file', 'both'],
        'copy: the conflict copy replaces the file; file: discard the conflict copy; both: keep both',
      ),
    }),
    result: object({ name: text(), file: text('path of the file that was kept') }),
  }),
  places: operation({
    path: 'folder/places',
    summary: "Browse directories on the peer's machine, to choose one to share",
    allows: 'manage',
    positional: positional<[path?: string]>({ path: optional(text("default: the user's home directory")) }),
    result: object({
      path: text(),
      above: nullable(text(), 'parent directory; null at the root'),
      folders: list(
        object({ name: text(), path: text(), folder: optional(text('the name under which it is shared')) }),
      ),
    }),
  }),
}

export const folderOperations = {
  ...fileOperations,
  share: operation({
    path: 'folder/share',
    summary: 'Share a folder: other machines can open it by its name',
    allows: 'write',
    positional: positional<[path: string]>({ path: path('the directory to share') }),
    options: {
      name: optional(text('default: the name of the directory')),
      keepMs: optional(quantity('duration', 'how long versions are kept, milliseconds; default: 30 days')),
      mode,
    },
    result: opened,
  }),
  open: operation({
    path: 'folder/open',
    summary: 'Synchronize a shared folder to this machine',
    allows: 'write',
    positional: positional<[name: string, path: string]>({
      ...byName.fields,
      path: path('local directory; existing files are merged into the folder'),
    }),
    options: { mode },
    result: opened,
  }),
  set: operation({
    path: 'folder/set',
    summary: 'Change the settings of a folder on all machines',
    allows: 'write',
    positional: byName,
    options: { keepMs: optional(quantity('duration', 'how long earlier versions are kept, milliseconds')) },
    result: object({ name: text(), ...retention }),
  }),
  list: operation({
    path: 'folder/ls',
    summary: 'List shared folders',
    allows: 'read',
    gives: 'many',
    result: listed,
  }),
  status: operation({
    path: 'folder/status',
    summary: 'Get the sync state of folders open on this peer',
    allows: 'read',
    positional: positional<[name?: string]>({ name: optional(text('default: all folders open on this peer')) }),
    options: { disk: optional(flag('also measure disk usage, which traverses the whole folder')) },
    gives: 'many',
    result: folderStatus,
  }),
  scan: operation({
    path: 'folder/scan',
    summary: 'Check every file of a folder on this disk now, and return its status',
    allows: 'write',
    positional: byName,
    options: { quick: optional(flag('compare sizes and times only, without reading unchanged files')) },
    result: folderStatus,
  }),
  revert: operation({
    path: 'folder/revert',
    summary: 'Undo the local changes of a receive-only folder; changed and added files are moved out of it',
    allows: 'write',
    positional: byName,
    result: object({
      name: text(),
      files: count('paths that were reverted'),
      savedIn: list(text(), 'the directories that hold the local files now'),
      skipped: list(object({ path: text(), why: text() }), 'what could not be reverted'),
    }),
  }),
  versions: operation({
    path: 'folder/versions',
    summary: 'List the history of a folder or a path in it, newest first',
    allows: 'read',
    positional: positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) }),
    options: { most: optional(count('maximum number of results; default: 1,000', { minimum: 1 })) },
    gives: 'many',
    result: changed,
  }),
  diff: operation({
    path: 'folder/diff',
    summary: 'List changes since a given time',
    allows: 'read',
    positional: positional<[name: string, sinceMs: number]>({ ...byName.fields, sinceMs: time }),
    gives: 'many',
    result: changed,
  }),
  restore: operation({
    path: 'folder/restore',
    summary: 'Restore a folder or a path in it to an earlier state, on all machines or to a separate path',
    allows: 'write',
    positional: positional<[name: string, atMs: number]>({ ...byName.fields, atMs: time }),
    options: {
      file: optional(inFolder),
      deletedOnly: optional(
        flag('when restoring in place, restore only deleted files and leave existing ones unchanged'),
      ),
      output: optional(text("restore to this path on the peer's machine and leave the folder unchanged")),
    },
    result: object({
      name: text(),
      path: text('location of the restored content'),
      files: count('number of files restored or removed'),
      note: optional(text('why it is not on this disk yet')),
    }),
  }),
  purge: operation({
    path: 'folder/purge',
    summary: 'Permanently delete the earlier versions of a path on all machines',
    allows: 'write',
    positional: positional<[name: string, file: string]>({ ...byName.fields, file: inFolder }),
    result: object({ name: text(), file: text(), versions: count('number of versions deleted') }),
  }),
  remove: operation({
    path: 'folder/rm',
    summary: 'Stop sharing a folder on all machines; its files stay on disk',
    allows: 'write',
    positional: byName,
    result: object({ name: text() }),
  }),
  close: operation({
    path: 'folder/close',
    summary: 'Stop synchronizing a folder on this machine; its files stay on disk',
    allows: 'write',
    positional: byName,
    result: opened,
  }),
}
