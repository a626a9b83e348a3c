// All that a peer can do, in one table. A new command is a row here, a method of the peer in src/peer/operations/local-peer.ts, and a
// file in src/cli/commands; the HTTP API, its description and the client of the commands come from the row.

import { alertOperations } from './alerts.ts'
import { serviceOperations } from './autostart.ts'
import { clusterOperations } from './cluster.ts'
import { contentOperations } from './content.ts'
import { dagOperations } from './dag.ts'
import { diskOperations } from './disks.ts'
import { eventOperations } from './events.ts'
import { folderOperations } from './folders.ts'
import { keyOperations } from './keys.ts'
import { kitOperations } from './kits.ts'
import { linkOperations } from './links.ts'
import { mountOperations } from './mounts.ts'
import { nameOperations } from './names.ts'
import type { Methods } from './operation.ts'
import { overviewOperations } from './overview.ts'
import { peerOperations, type StatusMethod } from './peer.ts'
import { pinOperations } from './pins.ts'
import { setup } from './setup.ts'
import { wait } from './wait.ts'

export const operations = {
  ...contentOperations,
  ...pinOperations,
  ...clusterOperations,
  ...peerOperations,
  ...eventOperations,
  wait,
  setup,
  dag: dagOperations,
  names: nameOperations,
  folders: folderOperations,
  keys: keyOperations,
  kits: kitOperations,
  links: linkOperations,
  overview: overviewOperations,
  service: serviceOperations,
  alerts: alertOperations,
  disks: diskOperations,
  mounts: mountOperations,
}

/** A peer in this process, or the client of a running one: whoever holds it need not know which. */
export interface Peer extends Omit<Methods<typeof operations>, 'status'>, AsyncDisposable {
  readonly status: StatusMethod
}

export type PeerNames = Peer['names']
export type PeerFolders = Peer['folders']
export type PeerKeys = Peer['keys']
export type PeerLinks = Peer['links']
export type PeerOverview = Peer['overview']
