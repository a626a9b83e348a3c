// Wires the components of an online peer: members, records, block exchange, routing and pins. `assemble` takes ports
// and opens no file or socket, so that production and simulation are wired alike.
//
// The ledger is the signed history of roles and folder keys. A *circle* is the part of the members that takes part in
// one instance of records and pins. `circles.readable` has plain content, and `circles.vault` only sealed (encrypted)
// blocks.

import { Scope } from '../../base/scope.ts'
import type { WorkerLoop } from '../../base/worker.ts'
import { runWorkers } from '../../base/worker.ts'
import { openPins, type Pins } from '../../content/pins/pins.ts'
import type { NameLookup, PinsDeps, PinsSettings, Roots } from '../../content/pins/ports.ts'
import { Names } from '../../content/records/names.ts'
import type { Records } from '../../content/records/records.ts'
import type { Aliases } from '../../content/store/aliases.ts'
import type { GcRoots } from '../../content/store/gc-roots.ts'
import type { RoomClaims } from '../../core/claims.ts'
import type {
  BlockReader,
  BlockStore,
  Dht,
  FindProviders,
  HttpsGet,
  LinksOf,
  Table,
  TransactionalTable,
} from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import { SealedBlocks } from '../../folders/private/sealed-blocks.ts'
import type { Exchange } from '../../network/exchange/exchange.ts'
import type { Members } from '../../network/members/members.ts'
import { FolderKeys } from '../../network/rights/keys.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import type { Announcer } from '../../network/routing/announcer.ts'
import type { HubIndex } from '../../network/routing/hub-index.ts'
import type { Ipns } from '../../network/routing/ipns.ts'
import { isolatedPorts } from './alone.ts'
import { type ClusterComponents, type ClusterOptions, type ClusterPorts, openCluster } from './cluster.ts'
import type { Takedowns } from './deny/takedowns.ts'
import { openFormerRights } from './former-rights.ts'
import { nameLookup } from './named-content.ts'
import { openFetching, openPublishing } from './network-wiring.ts'
import { providing, announced as withAnnouncements } from './roots.ts'
import type { ServedContent } from './served/served-content.ts'
import { type StoragePorts, type Vault, type VaultDeps, VaultOpener } from './vault.ts'

/** The store's own pins and their labels. */
export type LocalPins = Pick<GcRoots, 'get' | 'labelOf' | 'withLabel' | 'paths'>

export interface Ports extends ClusterPorts, Pick<PinsDeps, 'copyLog'> {
  dht: Dht
  store: PinsDeps['store'] & { readonly aliases: Aliases }
  envelopes: Envelopes
  /** The free bytes on the store's disks, less the reserve. */
  diskFreeBytes?: () => Promise<number>
  claims?: RoomClaims
  storedBytes?: () => number
  /** The store plus the blocks that can be read outside it. It has nothing to do with `circles.readable`. */
  readable?: BlockStore
  /** The roots that the store protects from garbage collection. */
  roots: Roots
  localPins?: LocalPins
  tables: ClusterPorts['tables'] & {
    members: TransactionalTable
    /** The CIDs that have been announced, and when. */
    announcements: Table
    /** The IPNS record that this peer publishes. */
    ipns: Table
    /** The replicas that this peer holds for the cluster, or has promised to hold. */
    pins: TransactionalTable
  }
  /** The locks on content that this peer holds. They remain after it has left the cluster. */
  lockTable?: TransactionalTable
  /** Stores the ledgers and keys of this peer's former clusters, as far as locked folders still need them. */
  formerTable?: Table
  linksOf: LinksOf
  /** Hubs to ask over HTTP; none in a simulation. */
  hubs?: HubIndex
  /** For providers that speak only HTTPS; none in a simulation. */
  https?: HttpsGet
  servedContent: ServedContent
  takedowns: Takedowns
  measure: PinsDeps['measure']
  /** Called when content has been released, so that garbage collection can run. */
  onReleased(): void
  /** Replaces the dependencies of the pins. Only used to inject bugs that the tests must detect. */
  spoil?: (real: PinsDeps) => PinsDeps
}

export interface Settings extends ClusterOptions, PinsSettings {
  /** Serve blocks and ask for them among members only. */
  private: boolean
  /** Limit for background transfers such as repair, in bytes per second. Undefined: use the spare bandwidth. */
  backgroundRate?: number | undefined
}

export interface Components extends AsyncDisposable {
  readonly exchange: Exchange
  readonly announcer: Announcer
  readonly servedContent: ServedContent
  readonly takedowns: Takedowns
  /** True in the open network, where the records are this peer's alone and `members` is empty. */
  readonly isAlone: boolean
  readonly findProviders: FindProviders
  /** `findProviders` without asking hubs. A hub answers queries with it, or two hubs would ask each other forever. */
  readonly findHere: FindProviders
  /** All members, including storage machines. */
  readonly members: Members
  readonly ledger: Ledger
  /** The ledgers of former clusters that locked folders still need, newest first. */
  readonly formerLedgers: readonly Ledger[]
  readonly keys: FolderKeys
  readonly envelopes: Envelopes
  /** Views of `Ports.store` and `Ports.readable` that contain only sealed blocks. */
  readonly sealed: Record<'store' | 'readable', SealedBlocks>
  /** Applies changed settings to the pins and the vault. */
  changePins: Pins['updateSettings']
  readonly circles: ClusterComponents['circles']
  /** The records and pins of private folders; undefined until the vault has been opened. */
  vault(): Vault | undefined
  /** Like `vault`, but waits until the vault is open. The ledger must not be empty. */
  openVault(): Promise<Vault>
  readonly records: Records
  readonly pins: Pins
  /** The store's roots. Adding or removing one also announces or withdraws it. */
  readonly roots: Roots
  readonly localPins: LocalPins | undefined
  /** Fetches nothing. */
  readonly localBlocks: BlockReader
  readonly names: Names
  readonly ipns: Ipns
  readonly loops: readonly WorkerLoop[]
  /** Registers another request protocol that only members may use. */
  readonly openCalls: ClusterComponents['openCalls']
}

/** Wires an online peer and starts its background work. */
export async function assemble(ports: Ports, settings: Settings): Promise<Components> {
  const { network, signer, envelopes, store, formerTable, activity, clock, random, log } = ports
  await using scope = new Scope()

  // The records of a home directory that withholds a cluster's content are that cluster's, so it may not use them.
  const isAlone = !settings.private && ports.servedContent.kind === 'pins'
  const clusterPorts = settings.private ? ports : { ...ports, ...isolatedPorts(network) }
  const cluster = scope.use(await openCluster(clusterPorts, { ...settings, isAlone }))
  const { members, ledger, circles, records } = cluster

  // The keys of private folders, and the views of the store that they allow.
  const keys = scope.use(new FolderKeys({ self: network.self, ledger, envelopes, clock, random }))
  const formerLedgers = formerTable
    ? openFormerRights({ table: formerTable, signer, clock, log }, store.pins, keys)
    : []
  const { blocksToServe, sealed } = storeViews(ports, keys)

  // `pins` is opened below, and is first needed when a search runs.
  const holders: Pins['holders'] = (cid, options) => pins.holders(cid, options)
  const { exchange, findHere, findProviders } = await openFetching(ports, settings, {
    members,
    ledger,
    blocksToServe,
    holders,
  })
  scope.use(exchange)

  const { announcer, ipns, workers } = await openPublishing(ports, settings, circles.readable.membership)
  const roots = withAnnouncements(ports.roots, announcer)

  const names = new Names({ records })
  const lookUpNames = (): NameLookup => nameLookup({ isAlone, ledger, records, members, ipns, names })
  const pinsDeps = { ...pinsDepsOf(ports, cluster, { exchange, announcer, roots }), lookUpNames }
  const pins: Pins = scope.use(await openPins(ports.spoil?.(pinsDeps) ?? pinsDeps, settings))
  const vault = scope.use(await VaultOpener.open(vaultDepsOf(clusterPorts, cluster, { exchange, sealed }), settings))

  // In the open network, replication would record the local pins as a cluster's, and ask strangers for a former
  // cluster's blocks. Only the time is measured there, by which links expire.
  const pinWorkers = settings.private ? pins.workers : [pins.passed]
  const ownLoops = runWorkers(scope, { clock, log, activity }, [...workers, ...pinWorkers, keys])
  const loops = [...ownLoops, ...cluster.loops]

  const closing = scope.move()
  return {
    exchange,
    announcer,
    servedContent: ports.servedContent,
    takedowns: ports.takedowns,
    isAlone,
    findProviders,
    findHere,
    members,
    ledger,
    formerLedgers,
    circles,
    keys,
    envelopes,
    sealed,
    changePins(changed) {
      pins.updateSettings(changed)
      vault.change(changed)
    },
    vault: () => vault.opened,
    openVault: () => vault.need(),
    records,
    pins,
    roots,
    localPins: ports.localPins,
    localBlocks: ports.readable ?? ports.store,
    names,
    ipns,
    loops,
    openCalls: cluster.openCalls,
    [Symbol.asyncDispose]: () => closing.close(),
  }
}

function storeViews(
  { store, readable = store }: Ports,
  keys: FolderKeys,
): Pick<Components, 'sealed'> & { blocksToServe: BlockStore } {
  const viewOf = (blocks: BlockStore, options: { sealedOnly: boolean }): SealedBlocks =>
    new SealedBlocks({ store: blocks, aliases: store.aliases, keyOf: (id) => keys.byId(id) }, options)

  return {
    sealed: { store: viewOf(store, { sealedOnly: true }), readable: viewOf(readable, { sealedOnly: true }) },
    blocksToServe: viewOf(readable, { sealedOnly: false }),
  }
}

/** The ports through which pins, readable or sealed, use this machine's store. */
function storagePorts(ports: Ports): StoragePorts {
  return {
    linksOf: ports.linksOf,
    measure: ports.measure,
    onReleased: ports.onReleased,
    diskFreeBytes: ports.diskFreeBytes,
    claims: ports.claims,
    storedBytes: ports.storedBytes,
    lockTable: ports.lockTable,
    copyLog: ports.copyLog,
  }
}

function pinsDepsOf(
  ports: Ports,
  { circles, records, openCalls }: ClusterComponents,
  { exchange, announcer, roots }: Pick<Components, 'exchange' | 'announcer' | 'roots'>,
): PinsDeps {
  const { store, readable, tables, activities, activity, clock, random, log } = ports
  const { membership, rights } = circles.readable

  return {
    ...storagePorts(ports),
    store,
    ...(readable && { readable }),
    table: tables.pins,
    roots,
    // Announces a root while this peer holds some of its groups.
    provide: providing(ports.roots, announcer),
    fetcher: exchange,
    membership,
    rights,
    records,
    openCalls,
    activities,
    activity,
    clock,
    random,
    log,
  }
}

function vaultDepsOf(
  ports: Ports,
  { ledger, circles }: ClusterComponents,
  { exchange, sealed }: Pick<Components, 'exchange' | 'sealed'>,
): VaultDeps {
  const { network, broadcast, signer, admission, store, tables, activities, activity, clock, random, log } = ports

  return {
    network,
    broadcast,
    signer,
    admission,
    ledger,
    circle: circles.vault,
    fetcher: exchange,
    store,
    sealed,
    storage: storagePorts(ports),
    tables,
    activities,
    activity,
    clock,
    random,
    log,
  }
}
