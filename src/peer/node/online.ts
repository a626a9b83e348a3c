// The part of a peer that talks to others: components, folders and background work. It is opened again when the peer
// joins another cluster, since the secret is part of every handshake. It opens no file and no socket, so the simulator
// runs it as production does.

import type { CheckResult } from '../../api/peer.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { CountingLog } from '../../base/failures.ts'
import type { LogLevel } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Scope } from '../../base/scope.ts'
import type { Worker, WorkerLoop } from '../../base/worker.ts'
import { runWorkers } from '../../base/worker.ts'
import { measureDag } from '../../content/files/read/dag.ts'
import type { DiskEvents } from '../../content/files/system/disk-events.ts'
import type { WrittenPieces } from '../../content/files/write/written-pieces.ts'
import { Collecting } from '../../content/store/collecting.ts'
import { blockSpace, spareOf } from '../../content/store/disk-space.ts'
import { DiskMonitor } from '../../content/store/disks/monitor.ts'
import { MissingFiles } from '../../content/store/missing.ts'
import type { Store } from '../../content/store/open.ts'
import { Scrub } from '../../content/store/scrub.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import { PendingWrites } from '../../core/pending-writes.ts'
import type { BlockStore, Broadcast, Calls, Dht, LinksOf } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { EvictedCount } from '../../folders/disk/fs/evicted-count.ts'
import type { ObjectFolders } from '../../folders/objects/object-folders.ts'
import type { BeforeSnapshot } from '../../folders/open/open-folder.ts'
import type { OpenDisk } from '../../folders/private/private-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import type { StartOverPorts } from '../../folders/state/start-over.ts'
import type { ExchangeOptions } from '../../network/exchange/exchange.ts'
import { isAddress } from '../../network/p2p/addresses.ts'
import type { Host } from '../../network/p2p/host.ts'
import { publicHttps } from '../../network/p2p/public-https.ts'
import type { Rotations } from '../../network/p2p/secrets/rotation.ts'
import { HubIndex } from '../../network/routing/hub-index.ts'
import type { HubPort } from '../../network/routing/hub-port.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { removable as removableOnFullDisk } from '../home/reserve.ts'
import { clusterTables } from '../home/tables.ts'
import { prepareArrival } from './arriving.ts'
import type { assemble, Components, Ports, Settings } from './assemble.ts'
import { type BucketAnswers, type BucketProtocols, openBucketProtocols } from './bucket-protocols.ts'
import { expectedMembers } from './expected-members.ts'
import { type BeforeFolderRename, type FoldersPorts, openFolders } from './folders.ts'
import { formerRightsTable } from './former-rights.ts'
import { answerKeyHandover, type InheritKey, keyHandoverProtocol } from './key-handover.ts'
import { KnownHubs } from './known-hubs.ts'
import { answerLinkLists, linkListProtocol, type PlainLink } from './link-lists.ts'
import { answerTries, tryProtocol } from './link-tries.ts'
import { MachineNameSync } from './machines.ts'
import { openObjects } from './objects.ts'
import { type AlertPorts, type Observer, problemsProtocol } from './observer.ts'
import { offerRecovery, type visitorOf } from './recovery.ts'
import { announceKept, rootsOf } from './roots.ts'
import { type Access, openClusterSecrets } from './rotate.ts'
import { StoreWatch } from './store-watch.ts'
import { uptimeTable, uptimeWorker } from './uptime.ts'
import { answerZoneRisk, type IsExposed, zoneRiskProtocol } from './zone-risk.ts'

export interface OnlineDeps extends ActivityDeps {
  home: Home
  store: Store
  /** The locations of the blocks that `get` has written into the user's files. */
  pieces: WrittenPieces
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
  plainLinks?: () => PlainLink[]
  isExposed?: IsExposed
  inheritKey?: InheritKey
  observer?: Observer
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

/** The disk space accounting that folders, buckets and replicas share. */
interface SpacePorts {
  diskFreeBytes: () => Promise<number>
  pendingWrites: PendingWrites
  onReleased: () => void
}

function spacePorts({ home, store }: OnlinePorts, collecting: Collecting): SpacePorts {
  return {
    diskFreeBytes: async () => spareOf(await blockSpace({ home, store })),
    pendingWrites: new PendingWrites(),
    onReleased: () => collecting.soon(),
  }
}

/** Wires everything above the ports, and starts it. The result takes over the scope. */
export async function assembleOnline(deps: OnlinePorts, config: Config, scope: Scope): Promise<Online> {
  const { home, host, store, activity, clock, random, log } = deps
  let inForce = config
  const settings = (): Config => inForce

  await prepareArrival(store)

  // Members, records, pins and the block exchange.
  const hubs = openHubs(deps, config)
  const collecting = new Collecting({ store, space: () => blockSpace({ home, store }), clock, log }, config)
  const space = spacePorts(deps, collecting)
  const components = scope.use(await deps.assemble(componentPorts(deps, hubs, space), componentSettings(deps, config)))
  const { members, ledger, records, vault } = components

  // Folders and buckets. Only a member has them.
  // The folders and the buckets need each other, so the folders get the calls of the staging protocol later.
  let staging: Calls | undefined
  const folders = await openFolders(folderPorts(deps, space, { settings, staging: () => staging }), components)
  if (folders) scope.use(folders)

  const { diskFreeBytes, onReleased } = space
  const objectPorts = { store, components, settings, diskFreeBytes, onReleased, activity, clock, random, log }
  const buckets = folders && (await openObjects({ ...objectPorts, folders }, scope))
  staging = buckets?.calls
  scope.defer(offerRecovery(host, components, folders?.private, () => inForce['lock.rescue']))

  // The cluster's secret, and the other machines.
  const table = store.table(clusterTables.members)
  scope.defer(host.onOwnCopy((place) => members.noteDuplicate(place)))
  const secrets = await openClusterSecrets({ home, host, components, table, clock, random, log }, config, scope)
  const knownHubs = scope.use(new KnownHubs({ host, members, table, log }, config))
  const machines = scope.use(new MachineNameSync({ members, ledger, records, vault, table }, config))
  records.votes.useNames(machines.names)

  const memberCalls = await openMemberCalls(deps, components, scope)
  const problemCalls = await observe(deps.observer, components, scope)

  // Background work.
  const pinAnnouncer = announceKept(store.pins, components.announcer, { isUrgent: components.publicPins !== undefined })
  const uptimeDeps = { table: store.table(uptimeTable), activity, clock, log }
  // The uptime is measured to suggest a value for the setting `presence`, which is empty until the user has chosen one.
  const isPresenceUnset = (): boolean => inForce.presence === ''
  const uptime = scope.use(uptimeWorker(uptimeDeps, isPresenceUnset))
  const storeLoops = runStoreWorkers(deps, { collecting, folders, repair: () => components.pins.repair() }, scope)
  const housekeeping = runWorkers(scope, { clock, log, activity }, [machines, pinAnnouncer, uptime, ...secrets.workers])

  const closing = scope.move()
  return {
    host,
    components,
    folders,
    objects: buckets?.objects,
    machines,
    ...memberCalls,
    problemCalls,
    hubs,
    knownHubs,
    loops: [...host.loops, ...components.loops, ...(buckets?.loops ?? []), ...storeLoops, ...housekeeping],
    rotations: secrets.rotations,
    access: secrets.access,
    log,
    async change(config) {
      const isPresenceNew = config.presence !== inForce.presence
      await changeParts({ host, hubs, components, machines, collecting }, config)
      inForce = config
      deps.activities?.machine.note()

      // Update the voters before returning, because the user may put the machine to sleep right afterwards.
      if (isPresenceNew) await records.votes.followPresence({})
    },
    collectSoon: () => collecting.soon(),
    finishDeletionsSoon: () => collecting.finishDeletionsSoon(),
    [Symbol.asyncDispose]: () => closing.close(),
  }
}

function componentPorts(deps: OnlinePorts, hubs: HubIndex, space: SpacePorts): Ports {
  const { host, store, readable, environment, linksOf, activities, activity, clock, random, log } = deps

  return {
    network: host.network,
    dht: host.dht,
    broadcast: host.broadcast,
    signer: host.signer,
    admission: host.admission,
    envelopes: host.envelopes,
    hubs,

    store,
    readable,
    linksOf,
    roots: removableOnFullDisk(rootsOf(store.pins), environment),
    https: publicHttps(),
    measure: async (cid, { reader = store, signal } = {}) => (await measureDag(reader, cid, { signal })).dagBytes,
    diskFreeBytes: space.diskFreeBytes,
    pendingWrites: space.pendingWrites,
    onReleased: space.onReleased,
    storedBytes: () => store.stats().bytes,

    tables: tablesOf(store),
    copyLog: store.pins.log,
    lockTable: store.table('locks'),
    formerTable: store.table(formerRightsTable),

    activities,
    activity,
    clock,
    random,
    log,
  }
}

function componentSettings(deps: OnlinePorts, config: Config): Settings {
  return {
    ...config,
    ...arrivalOf(deps, config),
    private: config.network === 'private',
    ...replicaSettingsOf(config),
    ...ratesOf(config),
    trashMs: times.trashMs,
  }
}

/**
 * `expected`: how many members this peer must meet, itself included, before it serves quorum operations; 0 if no number
 * is set. `isInvited`: it has other members to find.
 */
function arrivalOf({ host, store }: OnlinePorts, config: Config): { isInvited: boolean; expected: number } {
  const hasMemberSecret = host.secrets()?.current.kind === 'member'
  const expected = hasMemberSecret ? expectedMembers(store, config) : 0

  if (expected === 0) return { expected, isInvited: config.bootstrap.length > 0 }
  return { expected, isInvited: expected > 1 }
}

function folderPorts(
  deps: OnlinePorts,
  { pendingWrites, onReleased }: SpacePorts,
  { settings, staging }: Pick<FoldersPorts, 'settings' | 'staging'>,
): FoldersPorts {
  return {
    home: deps.home,
    store: deps.store,
    openDisk: deps.openDisk,
    requireDirectory: deps.requireDirectory,
    pendingWrites,
    onReleased,
    settings,
    staging,
    beforeFolderRename: deps.beforeFolderRename,
    beforeSnapshot: deps.beforeSnapshot,
    observer: deps.observer,
    activities: deps.activities,
    clock: deps.clock,
    random: deps.random,
    log: deps.log,
  }
}

function runStoreWorkers(
  { home, store, pieces, environment, activities, clock, log }: OnlineDeps,
  { collecting, folders, repair }: Pick<Online, 'folders'> & { collecting: Collecting; repair: () => void },
  scope: Scope,
): WorkerLoop[] {
  const scrub = new Scrub({ store, table: store.table('scrub'), onRot: repair, activities, clock, log })
  const missingFiles = new MissingFiles({ store, onMissing: repair, clock, log })
  const disks = scope.use(new DiskMonitor(store, () => collecting.soon()))
  const diskWorkers: Worker[] = [collecting, missingFiles, disks]

  const events = environment.diskEvents
  if (activities && events) {
    const folderPaths = (): string[] => folders?.all().flatMap(({ options }) => options.path ?? []) ?? []
    diskWorkers.push(scope.use(new StoreWatch({ home, store, activities, events, folderPaths, clock })))
  }

  // A worker that is given an activity rests while that part of the peer is idle. Without disk events, the workers that
  // watch the disks get none, because they must keep polling.
  const diskActivity = events ? activities?.store : undefined
  const diskLoops = runWorkers(scope, { clock, log, activity: diskActivity }, diskWorkers)
  const otherLoops = runWorkers(scope, { clock, log, activity: activities?.store }, [scrub, pieces])

  return [...diskLoops, ...otherLoops]
}

async function openMemberCalls(
  deps: OnlinePorts,
  components: Components,
  scope: Scope,
): Promise<Pick<Online, 'linkTries' | 'linkLists' | 'zoneRisks' | 'keyHandovers' | 'buckets'>> {
  const { clock, plainLinks, isExposed, inheritKey } = deps
  const { openCalls, ledger, members } = components

  return {
    buckets: await openBucketProtocols(deps, components, scope),
    linkTries: scope.use(await openCalls({ protocol: tryProtocol, answer: answerTries({ fetch: fetchLate, clock }) })),
    linkLists: scope.use(await openCalls({ protocol: linkListProtocol, answer: answerLinkLists(ledger, plainLinks) })),
    keyHandovers: scope.use(
      await openCalls({ protocol: keyHandoverProtocol, answer: answerKeyHandover({ ledger, members }, inheritKey) }),
    ),
    zoneRisks: scope.use(await openCalls({ protocol: zoneRiskProtocol, answer: answerZoneRisk(ledger, isExposed) })),
  }
}

/** Tells the observer, which reports problems, about changes in the cluster, and lets it answer other members. */
async function observe(observer: Observer | undefined, components: Components, scope: Scope): Promise<Calls> {
  const { members, ledger, openCalls } = components

  scope.defer(members.onChange(() => observer?.membersChanged()))
  scope.defer(
    ledger.onChange(() => {
      // A change of rights may leave a recovery kit in need of confirmation, which is reported as a problem.
      if (ledger.state.kits.size > 0) observer?.folderChanged()
    }),
  )

  const answer = observer?.answer ?? (async (): Promise<Uint8Array> => new Uint8Array())
  return scope.use(await openCalls({ protocol: problemsProtocol, answer }))
}

type Changing = Pick<Online, 'host' | 'hubs' | 'components' | 'machines'> & { collecting: Collecting }

async function changeParts({ host, hubs, components, machines, collecting }: Changing, config: Config): Promise<void> {
  // Change the host first, because it can reject a setting.
  await host.change({ announce: config.announce, relayRate: config['relay.rate'], rendezvous: config.rendezvous })

  hubs.configured = config.hubs
  machines.rename(config.name)
  collecting.capacity = config.capacity
  collecting.cacheBytes = config['cache.size']

  components.records.change(config)
  components.changePins(replicaSettingsOf(config))
  components.exchange.change(ratesOf(config))
  await components.members.move(config)
}

/** The settings for storing and repairing replicas. */
function replicaSettingsOf(config: Config) {
  return {
    copies: config.copies,
    capacity: config.capacity,
    graceMs: config['repair.grace'],
    sleepMs: config['repair.sleep'],
    lockMaxMs: config['lock.max'],
    concurrency: config['repair.concurrency'],
  }
}

function ratesOf(config: Config): ExchangeOptions {
  return {
    backgroundRate: config['repair.rate'] || undefined,
    uploadRate: config['limit.upload'],
    downloadRate: config['limit.download'],
  }
}

function tablesOf(store: Store): Ports['tables'] {
  return {
    announcements: store.table('announcements'),
    ipns: store.table('ipns'),
    members: store.table(clusterTables.members),
    records: store.table(clusterTables.records),
    pins: store.table(clusterTables.pins),
  }
}

// Defers the access to `fetch`. Node.js loads its code on first access, which would add a tenth to the startup time.
export const fetchLate: typeof fetch = (...given) => fetch(...given)

function openHubs({ host, clock, log }: OnlinePorts, config: Config): HubIndex {
  const token = () => host.hubTokens()?.[0]
  const { neighborhood } = host

  return new HubIndex(
    { network: host.network, fetch: fetchLate, isAddress, neighborhood, token, clock, log, onSelf: host.suspectCopyAt },
    { hubs: config.hubs, kind: config.network },
  )
}
