// The data that passes between the steps which report one batch of local changes. batch-reporter.ts runs those steps.

import type { Edit } from '../../types.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { IndexChange, IndexEntry } from '../index/file-index.ts'
import type { Origin } from '../moves/local/renames.ts'
import type { DiskParts } from '../parts.ts'
import type { Read } from './reading.ts'

/**
 * Why a path must be checked again soon. `busy`: the file is being written. `racy`: it was indexed, but may change
 * without a new timestamp.
 */
export type Recheck = 'busy' | 'racy'

/** A batch of paths that have been read, and how they relate to the index. */
export interface Batch {
  read: Read[]
  /** When the paths were inspected. */
  statAtMs: number
  /** The files that a program may go on writing to without a trace in their times. */
  inUse: ReadonlySet<string>
  /** True if any remote change was queued. */
  hasWanted: boolean
  /** The origins of renamed paths, by new path. */
  renamed: ReadonlyMap<string, Origin>
  /** The previous index entries of files whose new content may be bit rot, by path. */
  suspects: ReadonlyMap<string, IndexEntry>
  /** Directories that another directory has replaced. */
  replaced: ReadonlySet<string>
  /** The paths for `Edit.isRecreated`. */
  recreated: ReadonlySet<string>
}

/** The paths of a batch, sorted by what must be done about them. */
export interface Classified {
  /** The user's changes. */
  differing: Read[]
  /** Files whose new content may be bit rot. They are held. */
  suspectFiles: Read[]
  /** Files that a crash has damaged. They must be written again. */
  damaged: string[]
  /** What to write to the index. The steps that follow add to this list. */
  changes: IndexChange[]
}

/** What a batch gives to the state. */
export interface BatchEdits {
  /** In order: one for each of `edited`, those that accompany them, and those of `lateMoves` and of suspect files. */
  edits: readonly Edit[]
  /** The user's changes that are shared now. */
  edited: readonly Read[]
  /** The number of edits before those of `lateMoves`. */
  userEditCount: number
  /** The entries of moved paths that were shared in an earlier batch. */
  lateMoves: readonly IndexEntry[]
}

export function entriesAmong(changes: readonly IndexChange[]): IndexEntry[] {
  return changes.filter((change) => 'entry' in change).map(({ entry }) => entry)
}

/** True for a directory that may contain unselected paths, and whose deletion this disk therefore must not share. */
export function isPartlySelected(
  deps: Pick<DiskParts, 'exclusions'>,
  { path, entry }: Pick<Inspected, 'path' | 'entry'>,
): boolean {
  return entry?.item.type === 'folder' && deps.exclusions.tracked.relation(path) === 'ancestor'
}
