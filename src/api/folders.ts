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
    '`send` writes nothing here, `receive` tells nothing of what is done here; default: both',
  ),
)

const inFolder = text('a path in the folder')
const aFile = positional<[name: string, file: string]>({ ...byName.fields, file: inFolder })
const time = quantity('past', 'wall time, milliseconds since 1970')

const opened = object({ name: text(), path: text('where it is on the machine of the peer') })
export type OpenedFolder = TypeOf<typeof opened>

const listed = object({
  name: text(),
  path: nullable(text(), 'where it is open on the machine of the peer; null if it is not'),
  files: nullable(count()),
  size: nullable(count('bytes')),
})
export type ListedFolder = TypeOf<typeof listed>

const changed = object({
  path: text(),
  change: word(['added', 'changed', 'deleted']),
  at: text('ISO 8601, as the clock of that machine said'),
  machine: text(),
  size: count('bytes'),
  cid: nullable(text(), 'of what was put there; null for a deletion'),
})
export type FolderChange = TypeOf<typeof changed>

const retention = {
  keepMs: count('how long earlier versions are kept, milliseconds'),
  keep: text('the same for people: `30 days`'),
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
  path: text(),
  mode,
  cid: nullable(text(), 'of all that is in it now; null while it is empty'),
  state: word(['in step', 'syncing', 'paused', 'conflicts']),
  why: optional(text()),
  files: count(),
  size: count('bytes'),
  extra: count('bytes of files that others have replaced, kept here for a while'),
  ...retention,
  // Only if that was asked for.
  disk: optional(
    object({
      shared: count('bytes of its files that the store keeps without a second copy of them'),
      besides: count('bytes that it takes besides its files: second copies, versions, and what others have replaced'),
      versions: count('of these, bytes that only earlier versions have'),
    }),
  ),
  machines: count('that have it open, this one included'),
  holders: list(text<PeerId>(), 'those of them that have all of it'),
  behind: list(
    object({
      machine: text(),
      peerId: optional(text<PeerId>()),
      files: nullable(count(), 'null: not known'),
      bytes: nullable(count()),
      why: text(),
    }),
    'machines that lack something',
  ),
  problems: list(
    object({ path: text(), why: text() }),
    'what is in the folder here and cannot be shared: unreadable files, names that are not UTF-8',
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
      'what was done on a receive-only disk; at most 1,000',
    ),
  ),
  lastScan: optional(nullable(text(), 'ISO 8601: when the size and time of every file were last checked')),
  lastRehash: optional(nullable(text(), 'ISO 8601: when the last pass over the content of every file ended')),
  fileSystems: optional(list(volume, 'what the disks of this folder can store')),
  conflicts: list(
    object({
      path: text(),
      file: text('the one that has the name now'),
      machine: text('that wrote the other'),
      at: text('ISO 8601'),
    }),
    'files that lost their names to other versions',
  ),
  changes: list(changed, 'the last ones, newest first'),
})
export type FolderInfo = TypeOf<typeof folderStatus>

const entry = object({
  name: text(),
  type: word(['file', 'link', 'folder']),
  cid: nullable(text(), 'null for an empty folder'),
  size: count('bytes, of a folder with all that is in it'),
  files: count('of a folder: all that are in it'),
  changedMs: count('when its content changed last, milliseconds since 1970'),
  conflict: flag('it lost its name to another version'),
})
export type FolderEntry = TypeOf<typeof entry>

/** Without a shell on the machine of the peer. */
const fileOperations = {
  files: operation({
    path: 'folder/files',
    summary: 'What is in a folder, or in one below it',
    allows: 'read',
    positional: positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) }),
    gives: 'many',
    result: entry,
  }),
  put: operation({
    path: 'folder/put',
    summary: 'Put content into a folder as a file; one that is there becomes a version',
    allows: 'write',
    positional: positional<[name: string, file: string, content: AsyncIterable<Uint8Array>]>({
      ...aFile.fields,
      content: bytes('of the file'),
    }),
    body: 'content',
    options: { modifiedMs: optional(count('when it was changed last, milliseconds since 1970; default: now')) },
    result: object({ name: text(), file: text(), cid: text(), size: count() }),
  }),
  delete: operation({
    path: 'folder/delete',
    summary: 'Delete a file or folder in a folder, on all machines; it can be restored',
    allows: 'write',
    positional: aFile,
    result: object({ name: text(), file: text(), files: count('that were deleted') }),
  }),
  settle: operation({
    path: 'folder/settle',
    summary: 'End a conflict: the one that is not kept becomes a version',
    allows: 'write',
    positional: positional<[name: string, file: string, keep: 'copy' | 'file' | 'both']>({
      ...byName.fields,
      file: text('the copy that lost its name, as `conflicts` of a status has it'),
      keep: word(
        ['copy', 'file', 'both'],
        'copy: it gets the name; file: the one that has it stays; both: under two names',
      ),
    }),
    result: object({ name: text(), file: text('where what was kept is now') }),
  }),
  places: operation({
    path: 'folder/places',
    summary: 'Folders on the disk of the peer, to choose one that shall be shared',
    allows: 'manage',
    positional: positional<[path?: string]>({ path: optional(text('default: the home of its user')) }),
    result: object({
      path: text(),
      above: nullable(text(), 'null at the top'),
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
    positional: positional<[path: string]>({ path: path('a folder') }),
    options: {
      name: optional(text("default: the folder's own name")),
      keepMs: optional(quantity('duration', 'how long versions are kept, milliseconds; default: 30 days')),
      mode,
    },
    result: opened,
  }),
  open: operation({
    path: 'folder/open',
    summary: 'Have a folder that others share on this machine too',
    allows: 'write',
    positional: positional<[name: string, path: string]>({
      ...byName.fields,
      path: path('where it shall be; what is there already is merged with it'),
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
    summary: 'All folders that are shared',
    allows: 'read',
    gives: 'many',
    result: listed,
  }),
  status: operation({
    path: 'folder/status',
    summary: 'Whether a folder that is open here is the same everywhere, and if not why',
    allows: 'read',
    positional: positional<[name?: string]>({ name: optional(text('default: all that are open here')) }),
    options: { disk: optional(flag('say what it costs on the disk: goes through the whole folder')) },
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
    summary: 'What happened to a folder, or to something in it, newest first',
    allows: 'read',
    positional: positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) }),
    options: { most: optional(count('default: 1,000', { minimum: 1 })) },
    gives: 'many',
    result: changed,
  }),
  diff: operation({
    path: 'folder/diff',
    summary: 'What is another now than it was at a time',
    allows: 'read',
    positional: positional<[name: string, sinceMs: number]>({ ...byName.fields, sinceMs: time }),
    gives: 'many',
    result: changed,
  }),
  restore: operation({
    path: 'folder/restore',
    summary: 'Bring back what a folder, or something in it, was at a time: on all machines, or beside it',
    allows: 'write',
    positional: positional<[name: string, atMs: number]>({ ...byName.fields, atMs: time }),
    options: {
      file: optional(inFolder),
      deletedOnly: optional(flag('in the folder: bring back what has been deleted since, and leave all that is there')),
      output: optional(text('write it to this path of the machine of the peer, and change nothing in the folder')),
    },
    result: object({
      name: text(),
      path: text('where it is'),
      files: count('that were brought back or taken away'),
      note: optional(text('why it is not on this disk yet')),
    }),
  }),
  purge: operation({
    path: 'folder/purge',
    summary: 'Delete all earlier versions of something in a folder, on all machines',
    allows: 'write',
    positional: positional<[name: string, file: string]>({ ...byName.fields, file: inFolder }),
    result: object({ name: text(), file: text(), versions: count('that are no more') }),
  }),
  remove: operation({
    path: 'folder/rm',
    summary: 'End a folder on all machines; the files stay where they are',
    allows: 'write',
    positional: byName,
    result: object({ name: text() }),
  }),
  close: operation({
    path: 'folder/close',
    summary: 'Keep a folder on this machine in step no longer; its files stay',
    allows: 'write',
    positional: byName,
    result: opened,
  }),
}
