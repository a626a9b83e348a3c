// What the shared state of a folder needs from the rest of the peer. Types only; the state itself is in state.ts.

import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { PeerInfo } from '../../core/peer.ts'
import type { BlockStore, Fetcher } from '../../core/ports.ts'
import type { NamedRoots } from '../../core/roots.ts'
import type { Put } from '../map/put.ts'
import type { State } from '../map/types.ts'
import type { CostStore } from '../open/storage-cost.ts'

export interface StateDeps {
  store: BlockStore & CostStore & { readonly pins: NamedRoots; readonly readable?: BlockStore }
  fetcher: Fetcher
  /** Machines that may have missing blocks. */
  sources: () => PeerInfo[]
  /** True if the required number of other machines have every write in this state. */
  isSafe: (state: State) => Promise<boolean>
  clock: Clock
  log: Log
  /**
   * Throws if a write has put its content where this folder would not keep it, as when the folder was made private
   * during the write.
   */
  requireContent?: (puts: readonly Put[], options: Abortable) => Promise<void>
}
