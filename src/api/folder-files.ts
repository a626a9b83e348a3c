// Operations on the files of a folder, which need no local directory, and `places`, which browses the local disk.

import { limits } from '../core/limits.ts'
import { allowPartial, incomplete } from './listing.ts'
import { operation, positional } from './operation.ts'
import { bytes, count, flag, integer, list, nullable, object, optional, type TypeOf, text, word } from './schema.ts'

export const byName = positional<[name: string]>({ name: text('the name of a folder') })
export const inFolder = text('a path in the folder')
export const aFile = positional<[name: string, file: string]>({ ...byName.fields, file: inFolder })

const entry = object({
  name: text(),
  type: word(['file', 'link', 'folder']),
  cid: nullable(text(), 'null for an empty directory'),
  size: count('bytes; for a directory, the total of its contents'),
  files: count('for a directory, the total number of files in it'),
  changedMs: integer('time of the last content change, milliseconds since 1970'),
  conflict: flag('true for a conflict copy'),
})
export type FolderEntry = TypeOf<typeof entry>

export const sortKeys = ['name', 'date', 'size'] as const
export type SortKey = (typeof sortKeys)[number]

export const failure = object({ file: text(), code: text('an error code'), message: text() })
export type FileFailure = TypeOf<typeof failure>

const pathListFields = { ...byName.fields, files: list(inFolder, 'at most 5,000; a directory includes its contents') }
const batchResultFields = {
  done: list(text(), 'the paths that were changed'),
  failed: list(failure, 'the paths that could not be changed'),
}

/** Each of these makes a single change to the folder, however many paths it is given. */
const batchOperations = {
  deleteMany: operation({
    path: 'folder/delete-many',
    summary: 'Delete several files or directories in one change; they can be restored',
    allows: 'write',
    positional: positional<[name: string, files: string[]]>(pathListFields),
    result: object({
      ...batchResultFields,
      atMs: count('time of the deletion; pass it to `folder/undelete` as `sinceMs` to undo the deletion'),
    }),
  }),
  undelete: operation({
    path: 'folder/undelete',
    summary: 'Restore deleted files or directories in one change; nothing is overwritten',
    allows: 'write',
    positional: positional<[name: string, files: string[]]>(pathListFields),
    options: {
      sinceMs: optional(count("restore what was deleted since this time; default: each path's last deletion")),
      byVersion: optional(
        flag('`files` has the `version` of each deleted file instead of its path; a name that is taken gets a number'),
      ),
    },
    result: object({
      ...batchResultFields,
      remaining: list(
        object({ file: text(), files: count() }),
        'directories with files that were deleted earlier, and stay deleted',
      ),
      renamed: optional(
        list(object({ file: text(), storedAs: text() }), 'with `byVersion`: the files that got a number'),
      ),
    }),
  }),
  moveMany: operation({
    path: 'folder/move-many',
    summary: 'Move several files or directories into a directory in one change; nothing is overwritten',
    allows: 'write',
    positional: positional<[name: string, files: string[], to: string]>({
      ...pathListFields,
      to: text('the directory, which is created if necessary; empty for the top of the folder'),
    }),
    options: { keepBoth: optional(flag('if a name is taken, use a numbered one instead of failing')) },
    result: object({ ...batchResultFields, renamed: list(object({ file: text(), storedAs: text() })) }),
  }),
}

/** These let a client manage files without shell access to the peer's machine. */
export const fileOperations = {
  files: operation({
    path: 'folder/files',
    summary: 'List a folder or one of its subdirectories',
    allows: 'read',
    positional: positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) }),
    options: allowPartial,
    gives: 'many',
    result: entry,
  }),
  browse: operation({
    path: 'folder/browse',
    summary: 'List a directory of a folder in pages, sorted, with directories first',
    allows: 'read',
    positional: positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) }),
    options: {
      sort: optional(word(sortKeys, 'default: name')),
      descending: optional(flag('reverse the order')),
      offset: optional(count('entries to skip')),
      limit: optional(count('default: 500')),
      version: optional(
        text('the `version` of the earlier pages; if it is outdated, the skipped entries are returned as well'),
      ),
    },
    result: object({
      version: text('identifies this listing; changes with the contents of the directory and with the sort order'),
      offset: count('position of the first entry'),
      total: count('entries in the directory'),
      files: count('files in the directory and below'),
      size: count('total bytes of those files'),
      keepMs: count('how long deleted files are kept, milliseconds'),
      incomplete,
      readOnly: optional(text('why the folder cannot be changed through this peer')),
      entries: list(entry),
    }),
  }),
  ...batchOperations,
  makeDirectory: operation({
    path: 'folder/mkdir',
    summary: 'Create an empty directory in a folder',
    allows: 'write',
    positional: aFile,
    result: object({ name: text(), file: text() }),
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
    options: {
      modifiedMs: optional(integer('modification time, milliseconds since 1970; default: now')),
      wait: optional(
        count('wait until the folder has this many proven copies; default: until the file is durable on this peer', {
          minimum: 1,
          maximum: limits.copiesMax,
        }),
      ),
    },
    result: object({
      name: text(),
      file: text(),
      cid: text(),
      size: count(),
      copies: optional(count('proven copies, with `wait`')),
    }),
  }),
  delete: operation({
    path: 'folder/delete',
    summary: 'Delete a file or directory from a folder on all machines; it can be restored',
    allows: 'write',
    positional: aFile,
    result: object({ name: text(), file: text(), files: count('number of files deleted') }),
  }),
  move: operation({
    path: 'folder/mv',
    summary: 'Rename or move a file or directory in a folder, on all machines',
    allows: 'write',
    positional: positional<[name: string, from: string, to: string]>({
      ...byName.fields,
      from: inFolder,
      to: text('its new path, which must not exist'),
    }),
    result: object({ name: text(), from: text(), to: text(), files: count('number of files moved') }),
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
    positional: positional<[path?: string]>({
      path: optional(text('the directory to list; default: the user directory (`~`)')),
    }),
    options: { create: optional(flag('create the directory if it is missing; its parent must exist')) },
    result: object({
      path: text(),
      above: nullable(text(), 'parent directory; null at the root'),
      folders: list(
        object({ name: text(), path: text(), folder: optional(text('the name under which the directory is shared')) }),
      ),
    }),
  }),
}
