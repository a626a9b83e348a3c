// What a set of folders is given when it opens, and what sharing a folder takes.
// Types only; folders.ts uses them.
import type { Abortable } from '../base/abort.ts'
import type { Random } from '../base/random.ts'
import type { Table } from '../core/ports.ts'
import type { Pins } from '../pins/types.ts'
import type { EndedDeps } from './ended.ts'
import type { FolderNamesDeps } from './folder-names.ts'
import type { MapRepairDeps } from './map-repair.ts'
import type { OpenFolderDeps } from './open-folder.ts'
import type { Wish } from './open-options.ts'

export interface FoldersDeps extends OpenFolderDeps, Pick<FolderNamesDeps, 'isJoining' | 'beforeRename'> {
  store: MapRepairDeps['store']
  /** Which folders are open here. */
  table: Table
  pins: OpenFolderDeps['pins'] & EndedDeps['pins'] & Pick<Pins, 'requireUpgraded'>
  random: Random
}

export type ShareOptions = Wish & Abortable & { keepMs: number; id?: string | undefined; hasEntries?: boolean }
