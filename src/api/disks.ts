// Operations on the disks that store this machine's blocks. They work with and without a running peer.
import { operation, positional } from './operation.ts'
import { count, flag, list, nullable, object, optional, path, quantity, type TypeOf, text, word } from './schema.ts'

const fields = {
  path: text(),
  state: word(
    ['ok', 'readonly', 'missing', 'failed'],
    'readonly: the disk is read, but gets no new blocks; missing: the marker file that identifies the disk is not at its path; the blocks of a missing or failed disk do not count as stored',
  ),
  why: optional(text('why the state of the disk is not `ok`')),
  home: flag('true for the home directory, which is always listed'),
  inUse: flag(
    'the disk gets new blocks while its state is `ok`; false for the home directory once a disk is added, unless the home directory is added as a disk too',
  ),
  removing: flag('the blocks of this disk are being moved to the other disks'),
  size: nullable(count('bytes'), 'the size limit that was set for the disk'),
  used: count('bytes of the blocks on the disk'),
  free: count('free bytes within the size limit; 0 if the disk cannot be read'),
  total: count('bytes: the size limit, or else the size of the file system; 0 if the disk cannot be read'),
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
      'Move the blocks of a disk to the other disks, and stop using it; a running peer continues the move if the call is cancelled',
    allows: 'manage',
    positional: positional<[path: string]>({ path: path('the path of a disk, or the home directory of the peer') }),
    options: { lost: optional(flag('if the disk is missing or has failed, remove it and treat its blocks as lost')) },
    result: removed,
  }),
}
