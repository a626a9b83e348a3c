// The dependencies that announcer.ts and announcing-worker.ts share. The optional ones differ between the open network
// and a private cluster. Types only.

import type { Log } from '../../base/log.ts'
import type { Dht, Table } from '../../core/ports.ts'
import type { ClusterDeps } from './cluster-servers.ts'
import type { ExploreDeps } from './explore.ts'
import type { Following } from './follower.ts'

/** `files`: the directories and the roots of files below a root are announced too. */
export type ProvideScope = 'roots' | 'files'

export interface AnnouncerDeps extends ExploreDeps {
  dht: Pick<Dht, 'size' | 'closest' | 'addProviders' | 'listsSelf'>
  table: Table
  /** Enables follower.ts. Only the open network needs it: members find holders through the cluster's records. */
  following?: Following | undefined
  /** Set in a private network. */
  cluster?: ClusterDeps | undefined
  log: Log
}
