// The folder operations that a paired device may call. Unlisted operations and unlisted arguments are refused.
// Never list an argument that is a path on this machine, names a second folder, or reads content by its CID alone.
import type { FolderInfo } from '../../../api/folders.ts'
import type { Replication } from '../../../api/pins.ts'
import type { Use } from '../../buckets/objects.ts'

export interface Rule {
  use: Use
  /** The allowed arguments besides `name`, which identifies the folder. */
  args: readonly string[]
  /** Removes details about this machine or the cluster from a result. */
  show?: (result: never) => unknown
}

const read = (...args: string[]): Rule => ({ use: 'read', args })
const write = (...args: string[]): Rule => ({ use: 'write', args })

/** The rule for each allowed operation, keyed by its API path. */
export const folderRules: Readonly<Record<string, Rule>> = {
  'folder/files': read('file'),
  'folder/browse': {
    ...read('file', 'sort', 'descending', 'offset', 'limit', 'version'),
    show: ({ readOnly, ...page }: { readOnly?: string }) =>
      readOnly === undefined ? page : { ...page, readOnly: 'this folder cannot be changed through this machine now' },
  },
  'folder/stat': read('file', 'cid', 'version'),
  'folder/read': read('file', 'cid', 'version', 'offset', 'length'),
  'folder/thumbnail': read('file', 'cid', 'version', 'size'),
  'folder/zip': read('file', 'only'),
  'folder/versions': read('file', 'most', 'deleted'),
  'folder/diff': read('sinceMs'),
  'folder/upload/check': write('file', 'cid', 'size'),
  'folder/upload/write': write('file', 'cid', 'size', 'offset', 'content'),
  'folder/upload/finish': write('files', 'replace'),
  'folder/upload/cancel': write('file', 'cid', 'size'),
  'folder/mkdir': write('file'),
  'folder/delete-many': write('files'),
  'folder/undelete': write('files', 'sinceMs', 'byVersion'),
  'folder/move-many': write('files', 'to', 'keepBoth'),
  'folder/delete': write('file'),
  'folder/mv': write('from', 'to'),
  'folder/settle': write('file', 'keep'),
  'folder/restore': {
    ...write('atMs', 'file', 'version', 'deletedOnly'),
    show: ({ name, file, files }: { name: string; file?: string; files: number }) => ({
      name,
      path: '',
      ...(file && { file }),
      files,
    }),
  },
}

/** A folder's status as a device sees it: without its directory, disks, readers and the holders of its copies. */
export function shownStatus(status: FolderInfo): FolderInfo {
  const { name, mode, cid, state, files, size, keepMs, keep, machines, conflicts, changes, paused } = status
  const blankedFields = { path: '', extra: 0, holders: [], behind: [], problems: [] }

  return {
    name,
    mode,
    cid,
    state,
    files,
    size,
    machines,
    conflicts,
    changes,
    paused,
    private: status.private,
    ...(status.replication && { replication: shownCopies(status.replication) }),
    ...(status.unwritten && { unwritten: { files: status.unwritten.files, cause: status.unwritten.cause } }),
    keepMs,
    keep,
    ...blankedFields,
  }
}

function shownCopies({ state, wanted, copies, copiesWithAway, uncounted, groups }: Replication): Replication {
  return { state, wanted, copies, copiesWithAway, ...(uncounted && { uncounted }), groups, holders: [] }
}
