// The input and the result of a private folder's recovery (recovery.ts). A `Source` names a folder of another cluster
// and the holders to ask for it. `Recovered` gives the resulting folder, and says what is missing from it.
import type { Abortable } from '../../base/abort.ts'
import type { Reporting } from '../../core/progress.ts'
import type { KeyRing } from '../../network/rights/keys.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { RecoveredRecords } from './recovery-records.ts'
import type { NextFrame } from './recovery-stream.ts'

/** Reads a holder's stream to its end, by calling `next` for each frame. */
type StreamReceiver = (next: NextFrame) => Promise<void>

/** A folder of another cluster, and the ways to get it. */
export interface Source extends Abortable, Reporting {
  id: string
  name: string
  ring: KeyRing
  records: RecoveredRecords
  /** The IDs of keys whose blocks are not part of the folder. Known only if the recovery has the ledger. */
  rejected?: ReadonlySet<string>
  /** If set, the recovery takes the locked state that a holder had at this time, instead of the newest state. */
  atMs?: number | undefined
  /** One function for each holder, the best holder first. Each passes that holder's stream to `receive`. */
  holders: ((receive: StreamReceiver) => Promise<void>)[]
}

export interface Recovered {
  folder: OpenFolder
  /** The number of blocks from holders that failed authentication. */
  altered: number
  /** The holders have blocks or settings that were encrypted with a key that this recovery lacks. */
  isLocked: boolean
  /** The machines whose last published state no holder could give. */
  behind: string[]
  /** The files whose current content is missing, and that were recovered in an earlier version. */
  substituted: string[]
}
