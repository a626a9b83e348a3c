// What a set of folders is given when it opens, and what sharing a folder takes.
// Types only; folders.ts uses them.

import type { Abortable } from '../../base/abort.ts'
import type { Random } from '../../base/random.ts'
import type { Losses, Table } from '../../core/ports.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { OpenFolderDeps } from '../open/open-folder.ts'
import type { Wish } from './open-options.ts'
import type { StartOverPorts } from '../state/start-over.ts'

export interface FoldersDeps extends OpenFolderDeps, StartOverPorts {
  store: OpenFolderDeps['store'] & Losses
  /** Which folders are open here. */
  table: Table
  pins: OpenFolderDeps['pins'] & Pick<Pins, 'restore' | 'pool' | 'history' | 'passed' | 'requireUpgraded' | 'unpin'>
  random: Random
  /** True for an invited machine that has met no member yet, and so cannot tell which names are free. */
  isJoining?: () => boolean
  /** Runs before a folder of this machine gives up its name to another one. It may run more than once. */
  beforeRename?: (from: string, to: string) => Promise<void>
}

export type ShareOptions = Wish & Abortable & { keepMs: number; id?: string | undefined; hasEntries?: boolean }
