// What the block exchange (exchange.ts) needs from the rest of the peer, and the status that it reports. Its serving
// and fetching parts share these types.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { BlockStore, Dht, FindProviders, HttpsGet, LinksOf, Network } from '../../core/ports.ts'

export interface ExchangeDeps {
  network: Network
  store: BlockStore
  linksOf: LinksOf
  findProviders: FindProviders
  /** Given only in the open network, as is `https`. */
  findAddresses?: Dht['findAddresses']
  https?: HttpsGet | undefined
  /** The members that are believed to be running. A fetch asks them for blocks that none of its suppliers has. */
  members?: () => readonly PeerInfo[]
  /** Returns false while connected peers would not answer this peer. For example, members do not answer a hub. */
  asksConnected?: () => boolean
  /** True for a storage machine. Such a machine is sent, and asked for, only encrypted blocks. */
  isBlind?: (peer: PeerId) => boolean
  /** False for a block that is reported as missing to every peer. */
  mayServe?: ((cid: CID) => boolean) | undefined
  clock: Clock
  log: Log
}

export interface ExchangeStatus {
  /** Bytes of blocks sent and received since this peer started. */
  bytesSent: number
  bytesReceived: number
  /** Bytes currently buffered for other peers' requests and answers. */
  readonly heldBytes: number
}
