// What `Exclusions` needs from the rest of a folder's directory. Its parts, which read the ignore files and hold back
// moved paths, share this type.
import type { Clock } from '../../../base/clock.ts'
import type { Turns } from '../../../base/turns.ts'
import type { Table } from '../../../core/ports.ts'
import type { FolderState, SharedLookup } from '../../types.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import type { Spellings } from '../unicode/spellings.ts'

export interface ExclusionsDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  spellings: Spellings
  table: Table
  state: Pick<FolderState, 'traceDirectories' | 'currentAt'>
  shared: SharedLookup | undefined
  skipsSystemFiles: boolean | undefined
  /** Absolute path of this peer's home directory. */
  home: string
  /** The lock of the scanner and the puller. New rules take effect under it, so never in the middle of a batch. */
  turns: Turns
  clock: Clock
  /** Begins to delay deletions, and returns a function that says whether that delay has ended. */
  expectDeletions: () => () => boolean
}
