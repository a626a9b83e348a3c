// Where the components of an online peer meet. `assemble` takes ports and returns what a peer does with others; it opens no
// file and no socket, so that production and simulation are wired alike.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import { Scope } from '../base/scope.ts'
import type { WorkerLoop } from '../base/worker.ts'
import { runWorkers } from '../base/worker.ts'
import { membersOnly } from '../core/members-only.ts'
import type { BlockStore, Dht, FindProviders, LinksOf, Table } from '../core/ports.ts'
import { type Exchange, openExchange } from '../exchange/exchange.ts'
import type { Members } from '../members/members.ts'
import { openPins } from '../pins/pins.ts'
import type { PinsDeps, Roots } from '../pins/ports.ts'
import type { Pins } from '../pins/types.ts'
import { Names } from '../records/names.ts'
import type { Records } from '../records/types.ts'
import { type Announcer, openAnnouncer } from '../routing/announcer.ts'
import { providerSearch } from '../routing/find.ts'
import type { HubIndex } from '../routing/hub-index.ts'
import { Ipns } from '../routing/ipns.ts'
import { type ClusterComponents, type ClusterOptions, type ClusterPorts, openCluster } from './cluster.ts'
import { announced, providing } from './roots.ts'

export interface Ports extends ClusterPorts {
  dht: Dht
  store: PinsDeps['store']
  /** Free bytes on the store's disk. */
  diskFreeBytes?: () => Promise<number>
  /** What is served and read, if that is more than what the store keeps. */
  readable?: BlockStore
  /** What the store keeps. */
  roots: Roots
  tables: ClusterPorts['tables'] & {
    /** What has been announced and when. */
    announcements: Table
    /** What this peer publishes under its own name. */
    ipns: Table
    /** What this peer holds for the cluster, and promises to hold. */
    pins: Table
  }
  linksOf: LinksOf
  /** Hubs to ask over HTTP; none in a simulation. */
  hubs?: HubIndex
  measure: PinsDeps['measure']
  /** Something is not needed any more, and may be collected. */
  onLetGo(): void
  /** Replaces what pins are given; only a test of the tests does. */
  spoil?: (real: PinsDeps) => PinsDeps
}

export interface Settings extends ClusterOptions {
  /** Serve blocks and ask for them among members only. */
  private: boolean
  /** A holder that is away for longer is replaced. */
  graceMs: number
  /** Contents being fetched at a time, to hold them. */
  concurrency: number
  /** What is unpinned can be restored for so long; default: not at all. */
  trashMs?: number
  /** A fixed group size, for simulations. */
  groupBytes?: number | undefined
  /** Bytes per second for that; undefined: as many as nobody else wants. */
  backgroundRate?: number | undefined
}

export interface Components extends AsyncDisposable {
  readonly exchange: Exchange
  readonly announcer: Announcer
  readonly findProviders: FindProviders
  /** The same without asking hubs: what a hub answers with, or two that know each other would ask in circles. */
  readonly findHere: FindProviders
  readonly members: Members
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
  const { network, dht, store, tables, linksOf, clock, random, log } = ports
  await using scope = new Scope()
  const cluster = scope.use(await openCluster(ports, settings))
  const { members, records } = cluster
  const trusted = settings.private ? membersOnly(network, { ...ports, membership: members }) : network
  // The exchange looks for providers, and looking for providers asks the exchange's connected peers, and the pins, which
  // fetch through the exchange.
  // Members answer members alone: a hub would wait for them in vain.
  const mayAsk = () => !settings.private || members.standing === 'member'
  const askConnected = (cid: CID, options?: Abortable) => (mayAsk() ? exchange.askConnected(cid, options) : nobody())
  const holders = (cid: CID, options?: Abortable) => pins.holders(cid, options)
  const ways = { self: network.self, network, store, dht, holders, askConnected, clock, log }
  const findHere = providerSearch(ways)
  const findProviders = providerSearch({ ...ways, hubs: ports.hubs })
  const running = () =>
    mayAsk() ? members.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead') : []
  const exchange = scope.use(
    await openExchange(
      { network: trusted, store: ports.readable ?? store, linksOf, findProviders, members: running, clock, log },
      settings,
    ),
  )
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
  const kept = { ...ports, membership: members, records, roots, fetcher: exchange, table: tables.pins }
  const deps = { ...kept, openCalls: cluster.openCalls, provide: providing(ports.roots, announcer) }
  const pins = scope.use(await openPins(ports.spoil?.(deps) ?? deps, settings))
  const loops = [
    ...runWorkers(scope, ports, [announcer.worker, announcer.newRoots, ipns, ...pins.workers]),
    ...cluster.loops,
  ]
  const names = new Names({ records })
  const closing = scope.move()
  return {
    exchange,
    announcer,
    findProviders,
    findHere,
    members,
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

async function* nobody(): AsyncGenerator<never> {}
