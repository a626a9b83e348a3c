// Held files are local files that are not synchronized until the user accepts or reverts them. This file declares those
// two operations; src/folders/disk/holds/held-files.ts explains when a hold begins and ends.
import { byName } from './folder-files.ts'
import { operation } from './operation.ts'
import { count, flag, list, object, optional, type TypeOf, text, word } from './schema.ts'

const reason = word(
  ['deleted', 'outdated', 'different', 'suspect', 'rolledBack'],
  'docs/reference/folders.md describes each',
)

export const held = object(
  {
    files: count('number of held files and directories'),
    reasons: list(object({ reason, files: count(), why: text() })),
    paths: list(object({ path: text(), reason }), 'at most 1,000'),
  },
  'local files that are neither shared, overwritten nor removed until `folder/accept` or `folder/revert`',
)
export type HeldInfo = TypeOf<typeof held>

/** Reports what happened to the files that a directory already had when a folder was opened in it. */
export const existingFiles = {
  held: optional(held),
  conflictCopies: optional(count('local files that differed from the folder, and were renamed')),
  comparing: optional(flag('true if the comparison is still going on; `folder/status` will have its result')),
}
const existing = object(existingFiles)
export type ExistingFiles = TypeOf<typeof existing>

export const relocated = object(
  {
    path: text('the new directory'),
    from: text('the previous directory'),
    moved: flag('true if the files were moved; false if they were expected to be at the new path already'),
    left: optional(flag('true if entries remain in the previous directory')),
    ...existingFiles,
  },
  'the change of directory; present if `path` was given',
)
export type Relocated = TypeOf<typeof relocated>

const paths = optional(list(text(), 'files or directories from the top of the folder, at most 1,000; default: all'))

export const heldOperations = {
  accept: operation({
    path: 'folder/accept',
    summary: "Make the held files on this disk the folder's current versions",
    allows: 'write',
    positional: byName,
    options: { paths },
    result: object({ name: text(), files: count('paths that were accepted') }),
  }),
  revert: operation({
    path: 'folder/revert',
    summary:
      'Undo held files and the local changes of a receive-only folder; the local files are moved out of the folder',
    allows: 'write',
    positional: byName,
    options: { paths },
    result: object({
      name: text(),
      files: count('paths that were reverted'),
      savedIn: list(text(), 'the directories that hold the local files now'),
      skipped: list(object({ path: text(), why: text() }), 'what could not be reverted'),
    }),
  }),
}
