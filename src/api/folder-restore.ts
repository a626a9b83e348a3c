// The operation that restores a folder or a path in it to an earlier time. Its result reports gaps in the history, and
// versions that are unavailable.
import { byName, inFolder } from './folder-files.ts'
import { snapshotLabel } from './folder-snapshots.ts'
import { operation, positional } from './operation.ts'
import { count, flag, list, object, optional, quantity, type TypeOf, text, word } from './schema.ts'

const gap = object({
  path: text(),
  why: word(
    ['thinned', 'missing', 'clock'],
    '`thinned`: only an earlier version is kept; `missing`: no version from that time or earlier is kept; `clock`: a change was made with a wrong clock',
  ),
  restored: flag('true if the nearest version is restored, false if the file is left as it is'),
})

export const leftOutFiles = object(
  { files: count(), listed: list(object({ path: text(), why: text() }), 'at most 10,000') },
  'files of the folder that were not written to its directory here',
)
export type LeftOutFiles = TypeOf<typeof leftOutFiles>

const restored = object({
  name: text(),
  path: text('location of the restored content; a REF if the folder has no directory here'),
  file: optional(text('with `version`, in place: the path in the folder that has got it')),
  files: count('number of files restored or removed, without those in `leftOut`'),
  note: optional(text('why the restored content is not on this disk yet')),
  leftOut: optional(leftOutFiles),
  lockedAt: optional(text('ISO 8601: the time of the locked state or snapshot on this machine that was restored')),
  changes: optional(
    list(
      object({ path: text(), change: word(['added', 'changed', 'deleted']) }),
      'in a dry run, what would change; at most 10,000',
    ),
  ),
  gaps: optional(
    object({ files: count(), listed: list(gap, 'at most 10,000') }, 'files whose history does not cover that time'),
  ),
  kept: optional(
    object(
      { files: count(), paths: list(text(), 'at most 10,000') },
      'with `affectedOnly`: damaged files that were changed again later, and are left unchanged',
    ),
  ),
  unavailable: optional(
    object({ files: count(), paths: list(text(), 'at most 10,000') }, 'versions that no online machine has'),
  ),
})
export type RestoredFolder = TypeOf<typeof restored>

export const restoreOperation = operation({
  path: 'folder/restore',
  summary: 'Restore a folder or a path in it to an earlier state, on all machines or to a separate path',
  allows: 'write',
  positional: positional<[name: string, atMs: number]>({
    ...byName.fields,
    atMs: optional(quantity('past', 'milliseconds since 1970')),
  }),
  options: {
    file: optional(inFolder),
    snapshot: snapshotLabel,
    version: optional(
      text(
        'instead of a time: the ID of a version; without `file`, it goes to the present path of its own file, or beside another file that has taken that name',
      ),
    ),
    deletedOnly: optional(
      flag('when restoring in place, restore only deleted files and leave existing ones unchanged'),
    ),
    affectedOnly: optional(
      flag(
        'when restoring the snapshot of a mass change in place, leave the files that the mass change did not touch as they are',
      ),
    ),
    output: optional(text("restore to this path on the peer's machine and leave the folder unchanged")),
    undo: optional(
      flag("restore what the file's last change replaced, regardless of timestamps; otherwise use `atMs`"),
    ),
    locked: optional(flag('with `output`: use only what this machine keeps because of locks')),
    dryRun: optional(flag('only report what would change')),
    skipUnavailable: optional(flag('restore the other files if some versions are not on any online machine')),
  },
  result: restored,
})
