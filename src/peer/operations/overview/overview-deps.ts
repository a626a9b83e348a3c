// The parts of a peer that the overview operations read: its store, settings and pins, and its connection to the
// cluster if it is online.
import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Store } from '../../../content/store/open.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { PeerState } from '../../ground/peer-state.ts'
import type { PinningDeps } from '../../ground/pins/pinning-deps.ts'
import type { RiskQuestion } from '../../health/risk/risk.ts'
import type { Config } from '../../home/config.ts'
import type { Home } from '../../home/home.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import type { Online } from '../../node/online.ts'

export interface OverviewDeps extends Pick<RiskQuestion, 'safety'> {
  home: Home
  mounts: () => Mounts
  store: Pick<
    Store,
    'table' | 'stats' | 'usage' | 'get' | 'sizeOf' | 'lease' | 'hasLostCatalog' | 'disks' | 'pins' | 'unpinned'
  >
  clock: Clock
  operations: Operations
  /** The settings in force. */
  config: () => Config
  fromEnvironment?: Partial<Config> | undefined
  /** Undefined while the peer is offline. */
  online: () => Online | undefined
  /** Throws NO_PEER. */
  needOnline: () => Online
  pins: (options: Abortable & { removed?: boolean }) => AsyncIterable<PinInfo>
  pinning: () => PinningDeps
  backgroundPins: () => Promise<PinInfo[]>
  follow: PeerState['follow']
  /** Only a member may ask. */
  isPublished: (root: CID, signal: AbortSignal) => Promise<boolean>
}
