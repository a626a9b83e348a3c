// The types that the steps of reading changed paths share (read-items.ts): their dependencies, and the result for one
// path.
import type { Clock } from '../../../base/clock.ts'
import type { FolderMode, FolderState, Item, Loss } from '../../types.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { Reports } from '../reports.ts'
import type { Databases } from '../sqlite/databases.ts'
import type { Storage } from '../storage.ts'
import type { Origins } from './origins.ts'

export interface ReadingDeps {
  files: UserFiles
  root: Root
  storage: Storage
  databases: Databases
  origins: Origins
  reports: Reports
  clock: Clock
  state: Pick<FolderState, 'admitEarlyDates'>
  mode: FolderMode
}

export interface Read {
  inspected: Inspected
  /** The item at the path; undefined if the path is vacant or has a special file. */
  item: Item | undefined
  /** The attributes that the folder cannot represent. */
  unsent: readonly Loss[]
}
