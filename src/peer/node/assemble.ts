// Wires the components of an online peer: members, records, block exchange, routing and pins. `assemble` takes ports
// and opens no file or socket, so that production and simulation are wired alike.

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
import { announced, providing } from './roots.ts'
import { type Vault, VaultOpener } from './vault.ts'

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
  const { network, tables } = ports
  await using scope = new Scope()
  const cluster = scope.use(await openCluster(ports, settings))
  const { members, ledger, circles, records } = cluster
  const keys = scope.use(new FolderKeys({ ...ports, ledger, self: network.self }))
  const table = ports.formerTable
  const formerLedgers = table ? openFormerRights({ ...ports, table }, ports.store.pins, keys) : []
  const viewOf = (store: BlockStore, sealedOnly: boolean): SealedBlocks =>
    new SealedBlocks({ store, aliases: ports.store.aliases, keyOf: (id) => keys.byId(id) }, { sealedOnly })
  const { readable = ports.store } = ports
  const sealed = { store: viewOf(ports.store, true), readable: viewOf(readable, true) }
  const { exchange, findHere, findProviders } = await openFetching(
    { ...ports, readable: viewOf(readable, false) },
    settings,
    {
      ...cluster,
      holders: (cid, options) => pins.holders(cid, options),
    },
  )
  scope.use(exchange)
  const { announcer, ipns, workers } = await openPublishing(ports, settings, circles.readable.membership)
  const roots = announced(ports.roots, announcer)
  const kept = { ...ports, ...circles.readable, records, roots, fetcher: exchange, table: tables.pins }
  const deps = { ...kept, openCalls: cluster.openCalls, provide: providing(ports.roots, announcer) }
  const pins: Pins = scope.use(await openPins(ports.spoil?.(deps) ?? deps, settings))
  const vault = scope.use(
    await VaultOpener.open({ ...ports, ledger, sealed, circle: circles.vault, fetcher: exchange }, settings),
  )

  // Replication would ask strangers for the cluster's blocks, and record the public pins as the cluster's.
  const pinWorkers = ports.publicPins ? [] : pins.workers
  const loops = [...runWorkers(scope, ports, [...workers, ...pinWorkers, keys]), ...cluster.loops]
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
    envelopes: ports.envelopes,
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

async function openFetching(
  ports: Ports,
  settings: Settings,
  { members, ledger, holders }: Pick<ClusterComponents, 'members' | 'ledger'> & Pick<Pins, 'holders'>,
): Promise<Pick<Components, 'exchange' | 'findHere' | 'findProviders'>> {
  const { network, dht, store, linksOf, clock, log } = ports
  const trusted = settings.private ? membersOnly(network, { ...ports, membership: members }) : network
  // The dependencies are circular, hence the callbacks: the exchange searches for providers, and the search asks the
  // exchange's connected peers and the pins, which fetch through the exchange.
  // Members answer only other members, so a hub that asked them would only time out.
  const mayAsk = () => !settings.private || members.standing === 'member'
  const askConnected = (cid: CID, options?: Abortable) => exchange.askConnected(cid, options)
  const ways = { self: network.self, network, store, dht, holders, askConnected, clock, log }
  const mayServe = ports.publicPins?.hasBlock
  const shownWays = mayServe ? { ...ways, store: { has: mayServe }, holders: async function* () {} } : ways
  const findHere = providerSearch(shownWays)
  const findProviders = providerSearch({ ...ways, hubs: ports.hubs })
  const running = () =>
    mayAsk() ? members.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead') : []
  // Check the role for each request, because a stream stays open when its peer loses its role.
  const isBlind = (peer: PeerId) => ledger.hasRoles && (ledger.roleOf(peer) ?? 'storage') === 'storage'
  const served = { network: trusted, store: ports.readable ?? store, isBlind, mayServe }
  const amongStrangers = settings.private ? {} : { https: ports.https, findAddresses: dht.findAddresses?.bind(dht) }
  const exchange: Exchange = await openExchange(
    { ...served, ...amongStrangers, linksOf, findProviders, members: running, asksConnected: mayAsk, clock, log },
    settings,
  )
  return { exchange, findHere, findProviders }
}

async function openPublishing(
  { dht, network, tables, signer, clock, random, log, publicPins }: Ports,
  settings: Settings,
  membership: Membership,
): Promise<Pick<Components, 'announcer' | 'ipns'> & { workers: Worker[] }> {
  const deps = { dht, signer, self: signer.self, clock, random, log }
  const ipns = new Ipns({ ...deps, table: tables.ipns, mayRenew: publicPins?.hasPath })
  const servers = settings.private ? undefined : dht.watch
  const following = servers && { servers, followName: (signal: AbortSignal) => ipns.follow(signal) }
  const cluster = settings.private ? { membership, network } : undefined
  const opened = await openAnnouncer({ ...deps, table: tables.announcements, following, cluster })
  const announcer = publicPins?.guard(opened) ?? opened
  return { announcer, ipns, workers: [announcer.worker, announcer.newRoots, announcer.follower ?? [], ipns].flat() }
}
