// The types that every step of assembling a peer starts from: its ports, its changing state and its running
// operations. A step takes from them only what its components use.
import type { Activities } from '../../../core/activities.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { PeerState } from '../../ground/peer-state.ts'
import type { OnlineDeps } from '../../node/online.ts'
import type { ThumbnailsDeps } from '../../thumbnails/thumbnails.ts'
import type { SetupDeps } from '../setup/setup.ts'

/** What a peer gets from outside: `openPeer` passes the real implementations, and the simulator its own. */
export type PeerPorts = Omit<OnlineDeps, 'servedContent'> &
  Pick<ThumbnailsDeps, 'thumbnailCache'> &
  Pick<SetupDeps, 'openOther'> & { started?: Promise<void> | undefined }

export interface PeerBase {
  ports: PeerPorts & Pick<OnlineDeps, 'servedContent'>
  state: PeerState
  operations: Operations
  activities: Activities
}
