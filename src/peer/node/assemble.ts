// Where the components of an online peer meet. `assemble` takes ports and returns what a peer does with others; it opens no
// file and no socket, so that production and simulation are wired alike.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import type { WorkerLoop } from '../../base/worker.ts'
import { runWorkers } from '../../base/worker.ts'
import { membersOnly } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockStore, Dht, FindProviders, LinksOf, Table, TransactionalTable } from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import { type Exchange, openExchange } from '../../network/exchange/exchange.ts'
import { SealedBlocks } from '../../folders/private/sealed-blocks.ts'
import type { Members } from '../../network/members/members.ts'
import { openPins, type Pins } from '../../content/pins/pins.ts'
import type { PinsDeps, PinsSettings, Roots } from '../../content/pins/ports.ts'
import { Names } from '../../content/records/names.ts'
import type { Records } from '../../content/records/records.ts'
import { FolderKeys } from '../../network/rights/keys.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { type Announcer, openAnnouncer } from '../../network/routing/announcer.ts'
import { providerSearch } from '../../network/routing/find.ts'
import type { HubIndex } from '../../network/routing/hub-index.ts'
import { Ipns } from '../../network/routing/ipns.ts'
import type { Aliases } from '../../content/store/aliases.ts'
import { type ClusterComponents, type ClusterOptions, type ClusterPorts, openCluster } from './cluster.ts'
import { openFormerRights } from './former-rights.ts'
import { announced, providing } from './roots.ts'
import { type Vault, VaultOpener } from './vault.ts'

export interface Ports extends ClusterPorts, Pick<PinsDeps, 'copyLog'> {
  dht: Dht
  store: PinsDeps['store'] & { readonly aliases: Aliases }
  envelopes: Envelopes
  /** Free bytes on the store's disk. */
  diskFreeBytes?: () => Promise<number>
  storedBytes?: () => number
  /** What is served and read, if that is more than what the store keeps. */
  readable?: BlockStore
  /** What the store keeps. */
  roots: Roots
  tables: ClusterPorts['tables'] & {
    members: TransactionalTable
    /** What has been announced and when. */
    announcements: Table
    /** What this peer publishes under its own name. */
    ipns: Table
    /** What this peer holds for the cluster, and promises to hold. */
    pins: TransactionalTable
  }
  /** What it keeps because of locks, also after it has left the cluster. */
  lockTable?: TransactionalTable
  /** The ledgers and keys that locked folders of its former clusters need. */
  formerTable?: Table
  linksOf: LinksOf
  /** Hubs to ask over HTTP; none in a simulation. */
  hubs?: HubIndex
  measure: PinsDeps['measure']
  /** Something is not needed any more, and may be collected. */
  onLetGo(): void
  /** Replaces what pins are given; only a test of the tests does. */
  spoil?: (real: PinsDeps) => PinsDeps
}

export interface Settings extends ClusterOptions, PinsSettings {
  /** Serve blocks and ask for them among members only. */
  private: boolean
  /** Bytes per second for that; undefined: as many as nobody else wants. */
  backgroundRate?: number | undefined
}

export interface Components extends AsyncDisposable {
  readonly exchange: Exchange
  readonly announcer: Announcer
  readonly findProviders: FindProviders
  /** The same without asking hubs: what a hub answers with, or two that know each other would ask in circles. */
  readonly findHere: FindProviders
  /** Everybody, storage machines included. */
  readonly members: Members
  readonly ledger: Ledger
  /** Kept for locked folders, the newest first. */
  readonly formerLedgers: readonly Ledger[]
  readonly keys: FolderKeys
  readonly envelopes: Envelopes
  /** The sealed blocks of the store, and of what is readable. */
  readonly sealed: Record<'store' | 'readable', SealedBlocks>
  /** Other settings from now on, for pins and the vault. */
  changePins: Pins['change']
  readonly circles: ClusterComponents['circles']
  /** The records and pins of private folders; undefined while the ledger is empty. */
  vault(): Vault | undefined
  /** The same, once they are open. The ledger must not be empty. */
  openVault(): Promise<Vault>
  readonly records: Records
  readonly pins: Pins
  /** What the store keeps, announced. */
  readonly roots: Roots
  readonly names: Names
  readonly ipns: Ipns
  readonly loops: readonly WorkerLoop[]
  /** Opens the requests of one more protocol that answers members alone. */
  readonly openCalls: ClusterComponents['openCalls']
}

/** Wires an online peer and starts its background work. */
export async function assemble(ports: Ports, settings: Settings): Promise<Components> {
  const { network, dht, tables, clock, random, log } = ports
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
  const announcer = await openAnnouncer({
    dht,
    table: tables.announcements,
    clock,
    random,
    log,
    self: network.self,
  })
  const ipns = new Ipns({ dht, table: tables.ipns, signer: ports.signer, clock, log })
  const roots = announced(ports.roots, announcer)
  const kept = { ...ports, ...circles.readable, records, roots, fetcher: exchange, table: tables.pins }
  const deps = { ...kept, openCalls: cluster.openCalls, provide: providing(ports.roots, announcer) }
  const pins: Pins = scope.use(await openPins(ports.spoil?.(deps) ?? deps, settings))
  const vault = scope.use(
    await VaultOpener.open({ ...ports, ledger, sealed, circle: circles.vault, fetcher: exchange }, settings),
  )
  const loops = [
    ...runWorkers(scope, ports, [announcer.worker, announcer.newRoots, ipns, ...pins.workers, keys]),
    ...cluster.loops,
  ]
  const names = new Names({ records })
  const closing = scope.move()
  return {
    exchange,
    announcer,
    findProviders,
    findHere,
    ...{ members, ledger, formerLedgers, circles, keys },
    envelopes: ports.envelopes,
    sealed,
    changePins(changed) {
      pins.change(changed)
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
  // The exchange looks for providers, and looking for providers asks the exchange's connected peers, and the pins, which
  // fetch through the exchange.
  // Members answer members alone: a hub would wait for them in vain.
  const mayAsk = () => !settings.private || members.standing === 'member'
  const askConnected = (cid: CID, options?: Abortable) => (mayAsk() ? exchange.askConnected(cid, options) : nobody())
  const ways = { self: network.self, network, store, dht, holders, askConnected, clock, log }
  const findHere = providerSearch(ways)
  const findProviders = providerSearch({ ...ways, hubs: ports.hubs })
  const running = () =>
    mayAsk() ? members.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead') : []
  // A stream stays open when its peer loses its role.
  const isBlind = (peer: PeerId) => ledger.hasRoles && (ledger.roleOf(peer) ?? 'storage') === 'storage'
  const served = { network: trusted, store: ports.readable ?? store, isBlind }
  const exchange: Exchange = await openExchange(
    { ...served, linksOf, findProviders, members: running, clock, log },
    settings,
  )
  return { exchange, findHere, findProviders }
}

async function* nobody(): AsyncGenerator<never> {}
