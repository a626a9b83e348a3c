// The lookups that a hub's routing API and the gateway ask of a peer. The type stands apart from its implementation
// (src/peer/operations/routing-index.ts), because the library's declarations include it.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import type { IpnsRecord } from './ipns-record.ts'
import type { PeerId, PeerInfo, Provider } from './peer.ts'

export interface RoutedPeer extends PeerInfo {
  /** libp2p protocols that it is known to speak. */
  protocols: string[]
}

interface ProviderOptions extends Abortable {
  /** Also query the hubs. Never set it when answering as a hub. */
  hubs?: boolean
}

export interface RoutingIndex {
  /** Ends after `operationTimes.routingMs`. */
  providers(cid: CID, options?: ProviderOptions): AsyncIterable<Provider>
  peer(peer: PeerId, options?: Abortable): Promise<RoutedPeer | undefined>
  /** The newest valid record of a name; undefined if none is found. */
  ipns(name: PeerId, options?: Abortable): Promise<IpnsRecord | undefined>
  /** Publishes a record that another peer has signed. Throws IPNS_INVALID, IPNS_EXPIRED. */
  publishIpns(name: PeerId, record: Uint8Array, options?: Abortable): Promise<void>
  /** The tokens that give access to the index in a private network. Undefined if no token is needed. */
  tokens(): readonly string[] | undefined
  /** Sets the HTTP port of the index, which is advertised to connected peers. */
  servedAt(port: number): void
}
