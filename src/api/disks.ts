// Operations on the disks that store this machine's blocks. They work with and without a running peer.
import { operation, positional } from './operation.ts'
import { count, flag, list, nullable, object, optional, path, quantity, type TypeOf, text, word } from './schema.ts'

const fields = {
  path: text(),
  state: word(
    ['ok', 'readonly', 'missing', 'failed'],
    'readonly: its blocks count, and it gets no new ones; missing: its marker is not at its path; missing and failed: its blocks do not count',
  ),
  why: optional(text('why it is not ok')),
  home: flag('it is the home directory, which is always listed'),
  inUse: flag(
    'new blocks go to it while it is ok; false for the home directory once another disk is added, unless it is added too',
  ),
  removing: flag('its blocks are being moved to the other disks'),
  size: nullable(count('bytes'), 'the limit that was set for it'),
  used: count('bytes of the blocks on it'),
  free: count('bytes, within its limit; 0 if it cannot be read'),
  total: count('bytes: its limit, or the size of its file system; 0 if it cannot be read'),
  sharesWith: list(text(), 'other paths in use on the same file system'),
}
const disk = object(fields)
export type DiskInfo = TypeOf<typeof disk>

const removed = object({
  path: text(),
  moved: count('bytes that were moved to the other disks'),
  lost: count('bytes that this machine no longer has; it fetches those that other machines have'),
})
export type RemovedDisk = TypeOf<typeof removed>

export const diskOperations = {
  add: operation({
    path: 'disk/add',
    summary: 'Store blocks on a disk; for a known disk, change its limit or its path, or cancel its removal',
    allows: 'manage',
    positional: positional<[path: string]>({
      path: path('an existing directory on the disk, or the home directory of the peer'),
    }),
    options: { size: optional(quantity('size', 'the most bytes to store there, at least 1 MB; 0 is no limit')) },
    result: object({ ...fields, known: flag('the disk had already been added') }),
  }),
  list: operation({
    path: 'disk/ls',
    summary: 'List the home directory of the peer and the added disks, with their states and their space',
    allows: 'read',
    gives: 'many',
    result: disk,
  }),
  remove: operation({
    path: 'disk/remove',
    summary:
      'Move the blocks of a disk to the others, and stop using it; a running peer continues if the call is cancelled',
    allows: 'manage',
    positional: positional<[path: string]>({ path: path('the path of a disk, or the home directory of the peer') }),
    options: { lost: optional(flag('if the disk is missing or has failed, remove it and treat its blocks as lost')) },
    result: removed,
  }),
}
