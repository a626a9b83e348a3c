// The results of inspecting a path of a folder's directory (inspector.ts), and what inspecting depends on. A result is
// either the path's state, or the reason why that is unknown.
import type { Clock } from '../../../base/clock.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { ReadOnlyDirectories } from '../apply/read-only.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import type { Databases, Journals } from '../sqlite/databases.ts'
import type { Spellings } from '../unicode/spellings.ts'
import type { Root } from './root.ts'
import type { FileStat, UserFiles } from './user-files.ts'
import type { Volumes } from './volumes.ts'

/** A path with its index entry and its current stat. */
export interface Inspected {
  path: string
  entry: IndexEntry | undefined
  diskStat: FileStat | undefined
  /** True for a mount point. */
  isMount: boolean
  /** The path is occupied by a different name that this file system treats as equal. */
  isTaken: boolean
  /** The parent's stat. Undefined if the parent is missing or not a directory, such as a symbolic link. */
  parent: FileStat | undefined
  volume: Capabilities
  /** Its journals, if it is a database. */
  journals: Journals
  /** It is, or was, the journal of a database. */
  isJournal: boolean
}

/** A path whose state cannot be determined, with the reason. */
export interface Inaccessible {
  path: string
  why: string
  /** iCloud has replaced it with a stub. */
  isEvicted?: true
}

export interface InspectorDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  volumes: Volumes
  spellings: Spellings
  databases: Databases
  readOnly: ReadOnlyDirectories
  clock: Clock
}

export function isInaccessible(inspected: Inspected | Inaccessible): inspected is Inaccessible {
  return 'why' in inspected
}
