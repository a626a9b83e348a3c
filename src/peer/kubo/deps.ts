// What the operations behind Kubo's RPC and the Pinning Service API need from a peer.
import type { Peer } from '../../api/operations.ts'
import type { PinInfo, PinOptions } from '../../api/pins.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import type { AccessKeys } from '../access-keys/access-keys.ts'
import type { Operations } from '../ground/in-flight.ts'
import type { PeerState } from '../ground/peer-state.ts'
import type { ResolvedListener } from '../ground/pins/pin-request.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import type { PinReplacements } from '../ground/pins/replace/replacements.ts'
import type { Reading } from '../ground/reading/reading.ts'
import type { Config } from '../home/config.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { IpnsKeys } from '../public/ipns/keys.ts'
import type { Publishing } from '../public/publishing/publishing.ts'

export interface RpcPeer extends Pick<Peer, 'names' | 'ipns' | 'gc' | 'connect' | 'pinList'> {
  pinAdd(ref: string, options: PinOptions & ResolvedListener): Promise<PinInfo>
  readonly follow: PeerState['follow']
  readonly settings: Config
  readonly reading: Reading
  readonly routing: RoutingIndex
  readonly keys: AccessKeys
}

/** The library and the servers also reach the peer's ports through these. */
export interface RpcDeps
  extends Pick<
    OnlineDeps,
    'home' | 'store' | 'outside' | 'readable' | 'environment' | 'linksOf' | 'clock' | 'random' | 'log'
  > {
  peer: RpcPeer
  operations: Operations
  replacements: Pick<PinReplacements, 'around'>
  ipnsKeys: Pick<IpnsKeys, 'create' | 'rename'>
  publishing: Pick<Publishing, 'publishSupplied' | 'isPublished' | 'end'>
  /** Throws NO_PEER. */
  needOnline: () => Online
  pinning: () => PinningDeps
}

/** The authenticated sender of a request. */
export interface Caller {
  /** The ID of the caller's access key. Undefined if the caller used the API token. */
  keyId: string | undefined
  isReadOnly: boolean
  /** The key may use the remote API. */
  isApi?: boolean
  /** What the key adds is published. */
  mayPublish?: boolean
  /** The request arrived at the listener `api.remote`. */
  isRemote?: boolean
  /** The request arrived at the listener `api.kubo`, without a login. It is treated like one with an access key. */
  isAnybody?: boolean
}

export const requestsTable = 'pin-requests'
