// Operations on the folders that are mounted on this machine. `list` and `remove` also work without a running peer.
import { operation, positional } from './operation.ts'
import { count, flag, list, nullable, object, optional, path, type TypeOf, text, word } from './schema.ts'

export const mount = object({
  name: text('name of the folder'),
  path: text(),
  readOnly: flag(),
  state: word(
    ['mounted', 'mounting', 'failed', 'stopped', 'unmounted'],
    'failed: mounting is retried; stopped: the folder is mounted at the next start; unmounted: the mount stays listed until its changes are shared, and while it has local files',
  ),
  why: optional(text('why the mount has failed or stopped')),
  staged: nullable(count(), 'changed paths that are not in the folder yet and have no copies; null if unknown'),
  open: count('of the staged paths, the files that a program has not closed yet'),
  stagedWhy: optional(text('why the staged changes cannot be shared')),
  localIn: optional(text('the directory with the files that only this machine has, such as ignored ones')),
  heldBack: optional(
    list(text(), 'the first few paths in `localIn` for which an ignore rule of another directory may be meant'),
  ),
  stranded: optional(
    list(
      text(),
      'the first few files in `localIn` that no ignore rule excludes, such as incomplete files and files under a read-only mount',
    ),
  ),
})
export type MountInfo = TypeOf<typeof mount>

const removed = object({
  name: text('name of the folder'),
  path: text(),
  staged: nullable(count(), 'changed paths that a running peer shares later; null if unknown'),
  stagedWhy: optional(text('why the staged changes cannot be shared')),
  localIn: optional(text('the directory with the files that only this machine has, such as ignored ones')),
  keptIn: optional(
    text('if the changes cannot be added to the folder: the directory that keeps them, in `files` and `incomplete`'),
  ),
})
export type RemovedMount = TypeOf<typeof removed>

export const mountOperations = {
  add: operation({
    path: 'mount/add',
    summary: 'Mount a folder, now and at every start; its files are fetched as they are read',
    allows: 'manage',
    needs: 'member',
    positional: positional<[name: string, path: string]>({
      name: text('a folder'),
      path: path('an empty directory, which is created if it is missing'),
    }),
    options: { readOnly: optional(flag('refuse all changes')) },
    result: mount,
  }),
  list: operation({
    path: 'mount/ls',
    summary: 'List the mounts, with their states and their staged changes',
    allows: 'read',
    gives: 'many',
    result: mount,
  }),
  remove: operation({
    path: 'mount/remove',
    summary: 'Unmount a folder; changes that cannot be shared yet are kept and shared later',
    allows: 'manage',
    positional: positional<[path: string]>({ path: path('the directory of a mount') }),
    options: {
      force: optional(
        flag('unmount even if programs are using the mount, or it has changes for a folder that is gone or revoked'),
      ),
    },
    result: removed,
  }),
}
