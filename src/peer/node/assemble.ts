// Wires the components of an online peer: members, records, block exchange, routing and pins. `assemble` takes ports
// and opens no file or socket, so that production and simulation are wired alike.
// The ledger is the signed history of roles and folder keys. A circle is the part of the members that takes part in one
// instance of records and pins: the readable one, or the vault, which has only sealed (encrypted) blocks.
// `Ports.readable` is unrelated to the readable circle: it is the store plus the readable blocks outside it.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import type { Worker, WorkerLoop } from '../../base/worker.ts'
import { runWorkers } from '../../base/worker.ts'
import { openPins, type Pins } from '../../content/pins/pins.ts'
import type { PinsDeps, PinsSettings, Roots } from '../../content/pins/ports.ts'
import { Names } from '../../content/records/names.ts'
import type { Records } from '../../content/records/records.ts'
import type { Aliases } from '../../content/store/aliases.ts'
import { membersOnly } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { PendingWrites } from '../../core/pending-writes.ts'
import type {
  BlockStore,
  Dht,
  FindProviders,
  HttpsGet,
  LinksOf,
  Membership,
  Table,
  TransactionalTable,
} from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import { SealedBlocks } from '../../folders/private/sealed-blocks.ts'
import { type Exchange, openExchange } from '../../network/exchange/exchange.ts'
import type { Members } from '../../network/members/members.ts'
import { FolderKeys } from '../../network/rights/keys.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { type Announcer, openAnnouncer } from '../../network/routing/announcer.ts'
import { providerSearch } from '../../network/routing/find.ts'
import type { HubIndex } from '../../network/routing/hub-index.ts'
import { Ipns } from '../../network/routing/ipns.ts'
import { type ClusterComponents, type ClusterOptions, type ClusterPorts, openCluster } from './cluster.ts'
import { openFormerRights } from './former-rights.ts'
import type { PublicPins } from './public-pins.ts'
import { providing, announced as withAnnouncements } from './roots.ts'
import { type StoragePorts, type Vault, type VaultDeps, VaultOpener } from './vault.ts'

export interface Ports extends ClusterPorts, Pick<PinsDeps, 'copyLog'> {
  dht: Dht
  store: PinsDeps['store'] & { readonly aliases: Aliases }
  envelopes: Envelopes
  /** The free bytes on the store's disks, less the reserve. */
  diskFreeBytes?: () => Promise<number>
  pendingWrites?: PendingWrites
  storedBytes?: () => number
  /** The blocks to serve and read, if they include some outside the store. */
  readable?: BlockStore
  /** The roots that the store protects from garbage collection. */
  roots: Roots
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
  /** If set, nothing else is announced or served. */
  publicPins?: PublicPins | undefined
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
  /** Set in the open network if the store has a cluster's content, which must not be served. */
  readonly publicPins: PublicPins | undefined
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

  const cluster = scope.use(await openCluster(ports, settings))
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

  const pinsDeps = pinsDepsOf(ports, cluster, { exchange, announcer, roots })
  const pins: Pins = scope.use(await openPins(ports.spoil?.(pinsDeps) ?? pinsDeps, settings))
  const vault = scope.use(await VaultOpener.open(vaultDepsOf(ports, cluster, { exchange, sealed }), settings))

  // Replication would ask strangers for the cluster's blocks, and record the public pins as the cluster's.
  const pinWorkers = ports.publicPins ? [] : pins.workers
  const loops = [...runWorkers(scope, { clock, log, activity }, [...workers, ...pinWorkers, keys]), ...cluster.loops]

  const names = new Names({ records })
  const closing = scope.move()
  return {
    exchange,
    announcer,
    publicPins: ports.publicPins,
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
    pendingWrites: ports.pendingWrites,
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

interface FetchingDeps extends Pick<ClusterComponents, 'members' | 'ledger'>, Pick<Pins, 'holders'> {
  blocksToServe: BlockStore
}

// The dependencies are circular, hence the callbacks: the exchange searches for providers, and the search asks the
// exchange's connected peers and the pins, which fetch through the exchange.
async function openFetching(
  ports: Ports,
  settings: Settings,
  { members, ledger, blocksToServe, holders }: FetchingDeps,
): Promise<Pick<Components, 'exchange' | 'findHere' | 'findProviders'>> {
  const { network, admission, dht, store, linksOf, clock, log } = ports
  const exchangeNetwork = settings.private ? membersOnly(network, { membership: members, admission, clock }) : network
  const mayServe = ports.publicPins?.hasBlock

  const askConnected = (cid: CID, options?: Abortable) => exchange.askConnected(cid, options)
  const search = { self: network.self, network, store, dht, holders, askConnected, clock, log }
  // What this peer tells others must not reveal content that it does not serve.
  const searchForOthers = mayServe ? { ...search, store: { has: mayServe }, holders: async function* () {} } : search
  const findHere = providerSearch(searchForOthers)
  const findProviders = providerSearch({ ...search, hubs: ports.hubs })

  // Members answer only other members, so a hub that asked them would only time out.
  const mayAsk = () => !settings.private || members.standing === 'member'
  const membersToAsk = () => {
    if (!mayAsk()) return []
    return members.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead')
  }

  // Check the role for each request, because a stream stays open when its peer loses its role.
  const getsOnlyEncrypted = (peer: PeerId): boolean => {
    if (!ledger.hasRoles) return false

    const role = ledger.roleOf(peer)
    return role === undefined || role === 'storage'
  }

  const openNetworkPorts = settings.private ? {} : { https: ports.https, findAddresses: dht.findAddresses?.bind(dht) }
  const exchange: Exchange = await openExchange(
    {
      network: exchangeNetwork,
      store: blocksToServe,
      linksOf,
      isBlind: getsOnlyEncrypted,
      mayServe,
      findProviders,
      members: membersToAsk,
      asksConnected: mayAsk,
      ...openNetworkPorts,
      clock,
      log,
    },
    settings,
  )

  return { exchange, findHere, findProviders }
}

async function openPublishing(
  { dht, network, tables, signer, clock, random, log, publicPins }: Ports,
  settings: Settings,
  membership: Membership,
): Promise<Pick<Components, 'announcer' | 'ipns'> & { workers: Worker[] }> {
  const common = { dht, signer, self: signer.self, clock, random, log }
  const ipns = new Ipns({ ...common, table: tables.ipns, mayRenew: publicPins?.hasPath })

  // In the open network, content and the IPNS name are announced again when the DHT's servers change. In a cluster,
  // announcements depend on the members instead.
  const watchServers = settings.private ? undefined : dht.watch
  const followName = (signal: AbortSignal) => ipns.follow(signal)
  const following = watchServers && { servers: watchServers, followName }
  const cluster = settings.private ? { membership, network } : undefined
  const baseAnnouncer = await openAnnouncer({ ...common, table: tables.announcements, following, cluster })
  const announcer = publicPins?.guard(baseAnnouncer) ?? baseAnnouncer

  const reannouncers = announcer.follower ? [announcer.follower] : []
  return { announcer, ipns, workers: [announcer.worker, announcer.newRoots, ...reannouncers, ipns] }
}
