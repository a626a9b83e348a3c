// Operations on the snapshots of a folder, and what its status says about them and about mass changes.
// Restoring and comparing are options of `folder/restore` and `folder/diff`.
import { finding } from './findings.ts'
import { byName } from './folder-files.ts'
import { operation, positional } from './operation.ts'
import { count, flag, list, object, optional, retentionTime, type TypeOf, text, word } from './schema.ts'

const local = optional(
  flag(
    'only this machine keeps the snapshot, because it cannot write to the folder or the folder has too many snapshots',
  ),
)

const snapshot = object({
  label: text('ends in `@` and an ID if several snapshots have the same label'),
  kind: word(
    ['named', 'monthly', 'yearly', 'massChange'],
    '`massChange` is the state before a mass deletion or rewrite',
  ),
  at: text('ISO 8601, by the clock of the machine that took the snapshot'),
  machine: text('the machine that took the snapshot'),
  files: count(),
  size: count('bytes of the files in the snapshot; only content that differs from the folder takes extra space'),
  cid: text('CID of its content'),
  lockedUntil: optional(text('ISO 8601: the snapshot cannot be removed before then')),
  lockPending: optional(flag('only for a snapshot just taken: its lock has not been announced to the holders yet')),
  lostFiles: optional(count('files of the snapshot that cannot be read from any online machine')),
  unshared: optional(
    list(finding, 'only for a snapshot just taken: the changes on this machine that it could not include'),
  ),
  local,
})
export type SnapshotInfo = TypeOf<typeof snapshot>

const massChange = object({
  snapshot: text('label of the snapshot that has the state before the mass change'),
  at: text('ISO 8601: when the mass change began, by the clock of the machine that made it'),
  machine: text('the machine that made most of the mass change'),
  files: count('number of files before the mass change'),
  deleted: count(),
  rewritten: count(),
  deletedOnly: flag('restoring with `deletedOnly` undoes the mass change'),
  undo: text('the command that undoes the mass change, and leaves other files as they are'),
  local,
})
export type MassChange = TypeOf<typeof massChange>

const lockedFields = {
  size: count('a lower bound of the bytes that this machine keeps because of locks'),
  until: optional(text('ISO 8601: the earliest time by which this machine may have released all locked data')),
  hold: optional(flag('some of the data is under a legal hold, which has no end date')),
  capped: optional(flag("this machine's `lock.max` is shorter than a lock, so the lock ends early here")),
  incomplete: optional(flag('this machine has lost locked blocks, and has not yet fetched them from another member')),
}
export const lockedData = object(lockedFields, 'what this machine keeps of the folder because of locks')
export type LockedData = TypeOf<typeof lockedData>

export const lockedFolder = object({
  id: text('ID of the folder; can be used in place of its name'),
  name: optional(text('absent for a private folder that this machine cannot read')),
  ...lockedFields,
  snapshots: optional(list(snapshot, 'with a folder given: its locked snapshots')),
  states: optional(
    list(
      object({
        label: text('use it like a snapshot label to restore this state'),
        at: text('ISO 8601: when this state arrived on this machine'),
        files: optional(count()),
        size: optional(count()),
      }),
      'with a folder given: its last 10,000 locked states, oldest first',
    ),
  ),
})
export type LockedFolderInfo = TypeOf<typeof lockedFolder>

export const scheduleOptions = {
  keepMonthly: optional(count('how many monthly snapshots are kept; at most 120')),
  keepYearly: optional(count('how many yearly snapshots are kept; at most 100')),
}

export const snapshotsStatus = {
  ...scheduleOptions,
  snapshots: optional(count('the number of snapshots, if there are any')),
  locked: optional(lockedData),
  massChanges: optional(
    list(massChange, 'mass deletions and rewrites that were neither undone nor dismissed, oldest first'),
  ),
}

export const snapshotLabel = optional(
  text('label of a snapshot to use in place of the time, which must be 0 or absent'),
)

const byLabel = positional<[name: string, label: string]>({ ...byName.fields, label: text('label of the snapshot') })
const removed = object({ name: text(), removed: list(text(), 'labels of the snapshots that were removed') })

export const snapshotOperations = {
  snapshot: operation({
    path: 'folder/snapshot',
    summary: 'Keep the present state of a folder as a snapshot, until an admin removes the snapshot',
    allows: 'write',
    positional: byLabel,
    options: {
      lockMs: optional(
        retentionTime('future', 'the snapshot cannot be removed before this time, in milliseconds since 1970'),
      ),
    },
    result: snapshot,
  }),
  locks: operation({
    path: 'folder/locks',
    summary: 'List what this machine keeps because of locks, including data of folders that have been removed',
    allows: 'read',
    positional: positional<[name: string | undefined]>({
      name: optional(text('name or ID of a folder; default: all')),
    }),
    gives: 'many',
    result: lockedFolder,
  }),
  snapshots: operation({
    path: 'folder/snapshot/ls',
    summary: 'List the snapshots of a folder, oldest first',
    allows: 'read',
    positional: byName,
    gives: 'many',
    result: snapshot,
  }),
  removeSnapshot: operation({
    path: 'folder/snapshot/rm',
    summary: 'Permanently remove a snapshot on all machines',
    allows: 'write',
    positional: byLabel,
    result: removed,
  }),
  dismiss: operation({
    path: 'folder/dismiss',
    summary: 'Dismiss the reports of mass changes, and remove the snapshots of the states before them',
    allows: 'write',
    positional: byName,
    options: { snapshot: optional(text('only the mass change with this snapshot; default: all')) },
    result: removed,
  }),
}
