// The options that decide how a row of a folder's map is restored, and the change that is reported for each row.
import type { Gap } from './past.ts'
import type { Evidence } from './tampering.ts'
import type { Directory, Entry } from './types.ts'

export interface RowRestoring {
  nowMs: number
  writer: string

  // What to go back to

  /** The time to restore, by the writers' clocks. Undefined means before the first write. */
  atMs: number | undefined
  /** The content of a snapshot, to restore in place of what the versions say about `atMs`. */
  source?: Directory | undefined
  /** For a single named file: the version to give it, regardless of `atMs`. */
  entry?: Entry | undefined
  /** For a single named file: reverts its last change, regardless of `atMs`, if the replaced version is kept. */
  undo?: boolean | undefined
  /** States that holders saw at `atMs`. They override the history of any row that contradicts them. */
  evidence?: Evidence | undefined
  /** The folder's retention period. */
  keepMs?: number | undefined

  // Which names to change

  /** Restores only deleted files, and leaves existing ones as they are. */
  deletedOnly?: boolean | undefined
  /** For restoring to another location: omits a name whose history does not cover `atMs`, instead of keeping it. */
  omitsUnknown?: boolean | undefined
  /** Called for each name that would change or whose history has a gap. Returning false leaves that name as it is. */
  allows?: ((step: RestoreStep) => boolean) | undefined
}

export interface RestoreStep {
  path: string
  /** The entries to add, and the live entries to end. Both are empty if a gap prevents a change. */
  coming: readonly Entry[]
  going: readonly Entry[]
  gap: Gap | undefined
  /** False if no version could be chosen. */
  isKnown: boolean
  isFile: boolean
}
