// The table of all operations of a peer. A new command needs an entry here, a method in src/peer/operations/methods,
// and a file in src/cli/commands. The HTTP API, its OpenAPI document and the HTTP client of the commands are derived
// from the entry.

import { alertOperations } from './alerts.ts'
import { serviceOperations } from './autostart.ts'
import { browseOperations } from './browse.ts'
import { clusterOperations } from './cluster.ts'
import { contentOperations } from './content.ts'
import { dagOperations } from './dag.ts'
import { denyOperations } from './deny.ts'
import { dirOperations } from './dir.ts'
import { diskOperations } from './disks.ts'
import { eventOperations } from './events.ts'
import { folderOperations } from './folders.ts'
import { ipnsOperations } from './ipns.ts'
import { keyOperations } from './keys.ts'
import { kitOperations } from './kits.ts'
import { importKubo } from './kubo-import.ts'
import { linkOperations } from './links.ts'
import { mountOperations } from './mounts.ts'
import { nameOperations } from './names.ts'
import { type Methods, needing } from './operation.ts'
import { overviewOperations } from './overview.ts'
import { peerOperations, type StatusMethod } from './peer.ts'
import { pinOperations } from './pins.ts'
import { publishingOperations } from './publishing.ts'
import { setup } from './setup.ts'
import { ticketOperations } from './tickets.ts'
import { wait } from './wait.ts'

export const operations = {
  ...contentOperations,
  ...pinOperations,
  ...publishingOperations,
  ...ticketOperations,
  ...clusterOperations,
  ...peerOperations,
  ...eventOperations,
  importKubo,
  wait,
  setup,
  browse: browseOperations,
  dag: dagOperations,
  dir: dirOperations,
  names: needing('records', nameOperations, { except: ['publish', 'resolve'] }),
  ipns: needing('records', ipnsOperations, { except: ['watch'] }),
  deny: needing('records', denyOperations),
  folders: needing('member', folderOperations, { except: ['hidden', 'locks', 'places'] }),
  keys: needing('records', keyOperations),
  kits: needing('member', kitOperations),
  links: linkOperations,
  overview: overviewOperations,
  service: serviceOperations,
  alerts: alertOperations,
  disks: diskOperations,
  mounts: mountOperations,
}

/** Implemented by a peer in this process and by the HTTP client of a running peer. Callers need not know which. */
export interface Peer extends Omit<Methods<typeof operations>, 'status'>, AsyncDisposable {
  readonly status: StatusMethod
}

export type PeerNames = Peer['names']
export type PeerIpns = Peer['ipns']
export type PeerFolders = Peer['folders']
export type PeerKeys = Peer['keys']
export type PeerLinks = Peer['links']
export type PeerOverview = Peer['overview']
