// The part of a peer that talks to others: components, folders and background work. It is opened again when the peer
// joins another cluster, since the secret is part of every handshake. It opens no file and no socket, so the simulator
// runs it as production does. This file has the types; assemble-online.ts opens the parts.

import type { CheckResult } from '../../api/peer.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { CountingLog } from '../../base/failures.ts'
import type { LogLevel } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { WorkerLoop } from '../../base/worker.ts'
import type { DiskEvents } from '../../content/files/system/disk-events.ts'
import type { WrittenPieces } from '../../content/files/write/written-pieces.ts'
import type { Store } from '../../content/store/open.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { BlockStore, Broadcast, Calls, Dht, LinksOf } from '../../core/ports.ts'
import type { EvictedCount } from '../../folders/disk/fs/evicted-count.ts'
import type { ObjectFolders } from '../../folders/objects/object-folders.ts'
import type { BeforeSnapshot } from '../../folders/open/open-folder.ts'
import type { OpenDisk } from '../../folders/private/private-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import type { StartOverPorts } from '../../folders/state/start-over.ts'
import type { Host } from '../../network/p2p/host.ts'
import type { Rotations } from '../../network/p2p/secrets/rotation.ts'
import type { HubIndex } from '../../network/routing/hub-index.ts'
import type { HubPort } from '../../network/routing/hub-port.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import type { OutsideStores } from '../home/outside-stores.ts'
import type { assemble, Components } from './assemble.ts'
import type { BucketAnswers, BucketProtocols } from './bucket-protocols.ts'
import type { BeforeFolderRename } from './folders.ts'
import type { InheritKey } from './key-handover.ts'
import type { KnownHubs } from './known-hubs.ts'
import type { PlainLink } from './link-lists.ts'
import type { MachineNameSync } from './machines.ts'
import type { AlertPorts, Observer } from './observer.ts'
import type { visitorOf } from './recovery.ts'
import type { InheritRelease } from './release-handover.ts'
import type { Access } from './rotate.ts'
import type { ServedContent } from './served/served-content.ts'
import type { IsExposed } from './zone-risk.ts'

export interface OnlineDeps extends ActivityDeps {
  home: Home
  store: Store
  servedContent: ServedContent
  /** The locations of the blocks that `get` has written into the user's files. */
  pieces: WrittenPieces
  /** None in a simulation. */
  outside?: OutsideStores | undefined
  /** Reads blocks from the store or from `pieces`. */
  readable: BlockStore
  linksOf: LinksOf
  clock: Clock
  random: Random
  log: CountingLog
  setLogLevel?: ((level: LogLevel) => void) | undefined
  hubPort: HubPort
  environment: Environment
  beforeFolderRename?: BeforeFolderRename
  beforeSnapshot?: BeforeSnapshot
  /** Lists this machine's links for members that ask (link-lists.ts). */
  plainLinks?: () => PlainLink[]
  /** Tells members whether the loss of a zone might lose data. */
  isExposed?: IsExposed
  /** Takes over an access key from another admin. */
  inheritKey?: InheritKey
  inheritRelease?: InheritRelease
  observer?: Observer
  /** Answers the bucket requests that other members forward. */
  served?: BucketAnswers
  /** The settings that were given when the peer was opened, which config.json may not have. */
  flags?: Partial<Config> | undefined
  /** Those of `flags` that come from environment variables. They stay in force when config.json changes. */
  fromEnvironment?: Partial<Config> | undefined
}

/** Everything that a peer needs from the operating system, except its home directory and its store. */
export interface Environment {
  /** Starts a host, and calls `assembleOnline` with it. */
  openOnline(deps: OnlineDeps, config: Config): Promise<Online>
  alerts: AlertPorts
  /** Checks the system service that starts this peer. Returns undefined if none is installed. */
  checkService?(): Promise<CheckResult | undefined>
  /** Without these events the store's disks are polled, even while nothing changes. */
  diskEvents?: DiskEvents | undefined
  /** Runs `work`. If the disk is full, frees the space reserved in the home directory and runs it again. */
  withReserve<T>(work: () => Promise<T>): Promise<T>
  makeReserve(): Promise<void>
  /** Resolves symbolic links. Throws if nothing is at the path. */
  realPath(path: string): Promise<string>
  /** Like `realPath`, for a path that may not exist yet. */
  futurePath(path: string): Promise<string>
  /** False for an empty directory. If this method is missing, creating a folder does not wait for its first scan. */
  hasEntries?(path: string): Promise<boolean>
  countEvicted?(path: string, options: Abortable): Promise<EvictedCount>
  /** `path` must have its symbolic links resolved. */
  isDirectory(path: string): Promise<boolean>
  /** Also creates missing parent directories. */
  makeDirectory(path: string): Promise<unknown>
  visitor: typeof visitorOf
}

/** The network host without its libp2p-specific parts, so that the simulator can implement it. */
export interface OnlineHost extends Omit<Host, 'dht' | 'broadcast' | typeof Symbol.asyncDispose> {
  readonly dht: Dht
  readonly broadcast: Broadcast
}

export interface OnlinePorts extends OnlineDeps {
  host: OnlineHost
  openDisk: OpenDisk
  requireDirectory?: StartOverPorts['requireDirectory']
  /** The peer is in the open network, and its store has a cluster's content. */
  withholds?: boolean
  /** The simulator passes its own, to shorten periods and to inject bugs. */
  assemble: typeof assemble
}

export interface Online extends AsyncDisposable {
  readonly host: OnlineHost
  readonly log: CountingLog
  /** Undefined in an open network. */
  readonly rotations: Rotations | undefined
  /** Undefined in an open network and on a hub. */
  readonly access: Access | undefined
  readonly components: Components
  /** Undefined on a machine that is not a member. */
  readonly folders: AllFolders | undefined
  readonly objects: ObjectFolders | undefined
  readonly buckets: BucketProtocols
  readonly machines: MachineNameSync
  /** Asks members whether they can reach this machine's links. */
  readonly linkTries: Calls
  /** Asks members which content their links expose. */
  readonly linkLists: Calls
  /** Asks members whether the loss of a zone would lose data. */
  readonly zoneRisks: Calls
  readonly keyHandovers: Calls
  readonly releaseHandovers: Calls
  /** Asks members whether a takedown is in force. */
  readonly takedownCalls: Calls
  /** Exchanges problems with members. */
  readonly problemCalls: Calls
  /** The hubs that this peer queries for providers. */
  readonly hubs: HubIndex
  /** The hubs that this peer stays connected to. */
  readonly knownHubs: KnownHubs
  /** Applies the settings that need no restart. */
  change(config: Config): Promise<void>
  /** Schedules a garbage collection within a few seconds. */
  collectSoon(): void
  /** Like `collectSoon`, but only for the blocks that an application has deleted. */
  finishDeletionsSoon(): void
  /** All background work. */
  readonly loops: readonly WorkerLoop[]
}
