// What the libp2p node is made from: its options, its dependencies, and potluck's own modules. node.ts creates the
// modules, and settings.ts plugs them into libp2p.

import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import type { Signer } from '../../../core/ports.ts'
import type { DialOrder } from '../connections/dial-order.ts'
import type { Door } from '../door/door.ts'
import type { Neighborhood } from '../neighborhood.ts'
import type { OwnCopy } from '../own-copy.ts'
import type { RendezvousTransport } from '../rendezvous/transport.ts'
import type { Keyring } from '../secrets/keyring.ts'
import type { ReadCertificate } from '../websocket/listener.ts'
import type { WebSocketTransport } from '../websocket/transport.ts'
import type { TableDatastore } from './datastore.ts'
import type { KadInit } from './kads.ts'
import type { TcpTransport } from './tcp.ts'
import type { createTransports } from './transports.ts'

export interface NodeOptions {
  identity: Uint8Array
  listen: string[]
  /** The keys of the private network; undefined in the open network. */
  keyring: Pick<Keyring, 'isStorage' | 'attach' | 'apply'> | undefined
  /** Whether to ask a router to map a port. */
  upnp?: boolean | undefined
  /** Multiaddrs to announce instead of the detected ones. Ignored if empty. */
  announce?: readonly string[] | undefined
  version?: string
  connectionsMax?: number
  certificate?: ReadCertificate
  proxies?: readonly string[]
}

export interface NodeDeps {
  datastore: TableDatastore
  signer: Signer
  clock: Clock
  random: Random
  log: Log
}

/** The parts of potluck that are plugged into libp2p. */
export interface Modules {
  door: Door
  tcp: TcpTransport
  webSocket: WebSocketTransport
  rendezvous: RendezvousTransport
  ownCopy: OwnCopy
  neighborhood: Neighborhood
  kads: KadInit[]
  /**
   * The relay transport's factory, the filter for announced addresses, and `made`, which returns libp2p's components
   * once libp2p has called that factory.
   */
  transports: ReturnType<typeof createTransports>
  order: DialOrder
}
