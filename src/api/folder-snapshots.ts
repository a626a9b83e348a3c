// Operations on the snapshots of a folder, and what its status says about them and about mass changes.
// Restoring and comparing are options of `folder/restore` and `folder/diff`.
import { byName } from './folder-files.ts'
import { operation, positional } from './operation.ts'
import { count, flag, list, object, optional, type TypeOf, text, word } from './schema.ts'

const local = optional(flag('only this machine keeps it, because a member is outdated or the folder has too many'))

const snapshot = object({
  label: text('ends in `@` and an ID if several snapshots have the same label'),
  kind: word(
    ['named', 'monthly', 'yearly', 'massChange'],
    '`massChange` is the state before a mass deletion or rewrite',
  ),
  at: text('ISO 8601, by the clock of the machine that took it'),
  machine: text('the machine that took it'),
  files: count(),
  size: count('bytes of its files; it takes only the space of what differs from the folder'),
  cid: text('CID of its content'),
  local,
})
export type SnapshotInfo = TypeOf<typeof snapshot>

const massChange = object({
  snapshot: text('label of the snapshot that has the state before it'),
  at: text('ISO 8601: when it began, by the clock of the machine that made it'),
  machine: text('the machine that made most of it'),
  files: count('files before it'),
  deleted: count(),
  rewritten: count(),
  deletedOnly: flag('restoring with `deletedOnly` undoes it'),
  undo: text('the command that undoes it'),
  local,
})
export type MassChange = TypeOf<typeof massChange>

export const scheduleOptions = {
  keepMonthly: optional(count('how many monthly snapshots are kept; at most 120')),
  keepYearly: optional(count('how many yearly snapshots are kept; at most 100')),
}

export const snapshotsStatus = {
  ...scheduleOptions,
  snapshots: optional(count('the number of snapshots, if there are any')),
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
    summary: 'Keep the present state of a folder until an admin removes it',
    allows: 'write',
    positional: byLabel,
    result: snapshot,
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
