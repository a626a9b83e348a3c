// What the operations behind Kubo's RPC and the Pinning Service API need from a peer.
import type { CID } from 'multiformats/cid'
import type { Peer } from '../../api/operations.ts'
import type { PinInfo, PinOptions } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import type { AccessKeys } from '../access-keys/access-keys.ts'
import type { DeployTerms } from '../access-keys/record.ts'
import type { ServedFolders } from '../buckets/folders.ts'
import type { Operations } from '../ground/in-flight.ts'
import type { PeerState } from '../ground/peer-state.ts'
import type { Deployment } from '../ground/pins/deployment.ts'
import type { ResolvedListener } from '../ground/pins/pin-request.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import type { NamedPins } from '../ground/pins/replace/named-pins.ts'
import type { PinReplacements } from '../ground/pins/replace/replacements.ts'
import type { KeyLimits } from '../ground/reading/read-rules.ts'
import type { Reading } from '../ground/reading/reading.ts'
import type { Config } from '../home/config.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { IpnsKeys } from '../public/ipns/keys.ts'
import type { Publishing } from '../public/publishing/publishing.ts'

export interface RpcPeer extends Pick<Peer, 'names' | 'ipns' | 'connect' | 'pinList'> {
  pinAdd(ref: string, options: PinOptions & ResolvedListener): Promise<PinInfo>
  gc(options: Abortable & { keepsRemoved: boolean }): Promise<unknown>
  readonly follow: PeerState['follow']
  readonly settings: Config
  readonly reading: Reading
  readonly routing: RoutingIndex
  readonly keys: AccessKeys
  readonly served: Pick<ServedFolders, 'coversPlain'>
}

/** The library and the servers also reach the peer's ports through these. */
export interface RpcDeps
  extends Pick<
    OnlineDeps,
    'home' | 'store' | 'outside' | 'readable' | 'environment' | 'linksOf' | 'clock' | 'random' | 'log'
  > {
  peer: RpcPeer
  operations: Operations
  replacements: Pick<PinReplacements, 'beforeEnd' | 'around'>
  namedPins: Pick<NamedPins, 'set'>
  ipnsKeys: Pick<IpnsKeys, 'create' | 'import' | 'rename'>
  publishing: Pick<
    Publishing,
    'publishSupplied' | 'isPublished' | 'end' | 'release' | 'findUnpublished' | 'awaitServed'
  >
  deploys: DeployCalls
  /** Throws NO_PEER. */
  needOnline: () => Online
  pinning: () => PinningDeps
}

/** deploy/deploys.ts implements this. */
export interface DeployCalls {
  /** Undefined unless the caller has a deploy key. */
  of(context: { caller: Caller; signal: AbortSignal }): DeployCall | undefined
  /** With a `requestId`, what is published stays so for that request of the Pinning Service API. */
  begin(keyId: string, signal: AbortSignal, requestId?: string): DeployCall
}

/** One call of a deploy key. */
export interface DeployCall extends Deployment {
  /** Publishes what has been pinned since the last `finish`. Throws NOT_PUBLISHED, after it has tried every root. */
  finish(): Promise<void>
  /** A block that keeps the key from publishing a DAG, if there is one. */
  foreignBlockOf(root: CID): Promise<CID | undefined>
  /** Gives up a publication for the request or, without one, for the key and all its requests. */
  release(root: CID): ReturnType<Publishing['release']>
}

/** The authenticated sender of a request. */
export interface Caller extends Pick<KeyLimits, 'reachesFolder'> {
  /** The ID of the caller's access key. Undefined if the caller used the API token. */
  keyId: string | undefined
  isReadOnly: boolean
  /** The key may use the remote API. */
  isApi?: boolean
  /** The key is a publishing key of potluck 0.7.0. */
  mayPublish?: boolean
  /** Set for a deploy key. */
  deploy?: Pick<DeployTerms, 'ipnsName'> | undefined
  /** The request arrived at the listener `api.remote`. */
  isRemote?: boolean
  /** The request arrived at the listener `api.kubo`, without a login. It is treated like one with an access key. */
  isAnybody?: boolean
}

export const requestsTable = 'pin-requests'
