// The part of a peer that talks to others: identity, cluster secret, host and components. It is opened again when the peer
// joins another cluster, since the secret is part of every handshake.

import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import { Scope } from '../base/scope.ts'
import type { Worker, WorkerLoop } from '../base/worker.ts'
import { runWorkers } from '../base/worker.ts'
import type { BlockStore, Calls, LinksOf } from '../core/ports.ts'
import { times } from '../core/times.ts'
import type { ExchangeOptions } from '../exchange/exchange.ts'
import { measureDag } from '../files/read/dag.ts'
import type { WrittenPieces } from '../files/write/written-pieces.ts'
import type { AllFolders } from '../folders/all-folders.ts'
import type { ObjectFolders } from '../folders/objects/object-folders.ts'
import { bootstrapAddresses } from '../home/bootstrap.ts'
import type { Config } from '../home/config.ts'
import { noticeCopy } from '../home/copied.ts'
import type { Home } from '../home/home.ts'
import { removable } from '../home/reserve.ts'
import { clusterTables } from '../home/tables.ts'
import { version } from '../home/version.ts'
import { isAddress } from '../net/addresses.ts'
import { type Host, type HostOptions, openHost } from '../net/host.ts'
import { newIdentity } from '../net/identity.ts'
import { newSecret } from '../net/secrets/keys.ts'
import type { Rotations } from '../net/secrets/rotation.ts'
import { decodeSecrets } from '../net/secrets/secrets.ts'
import { HubIndex } from '../routing/hub-index.ts'
import { type HubPort, serveHubPort } from '../routing/hub-port.ts'
import { Collecting } from '../store/collecting.ts'
import { diskSpace } from '../store/disk-space.ts'
import { MissingFiles } from '../store/missing.ts'
import type { Store } from '../store/open.ts'
import { Scrub } from '../store/scrub.ts'
import { assemble, type Components, type Ports } from './assemble.ts'
import { openFolders } from './folders.ts'
import { answerTries, tryProtocol } from './link-tries.ts'
import { Machines } from './machines.ts'
import { openObjects } from './objects.ts'
import { offerRecovery } from './recovery.ts'
import { announceKept, rootsOf } from './roots.ts'
import { type Access, openClusterSecrets } from './rotate.ts'

export interface OnlineDeps {
  home: Home
  store: Store
  /** Where in the user's files there are pieces that `get` has written. */
  pieces: WrittenPieces
  /** The store and those. */
  readable: BlockStore
  linksOf: LinksOf
  clock: Clock
  random: Random
  log: Log
  hubPort: HubPort
}

export interface Online extends AsyncDisposable {
  readonly host: Host
  /** Undefined in an open network. */
  readonly rotations: Rotations | undefined
  /** Undefined in an open network and on a hub. */
  readonly access: Access | undefined
  readonly components: Components
  /** Undefined on a machine that is no member. */
  readonly folders: AllFolders | undefined
  readonly objects: ObjectFolders | undefined
  readonly machines: Machines
  /** Asks members whether links of this machine open. */
  readonly linkTries: Calls
  /** The hubs that this peer asks. */
  readonly hubs: HubIndex
  /** Takes over those settings that need no restart. */
  change(config: Config): Promise<void>
  /** What is not needed any more goes in some seconds. */
  collectSoon(): void
  /** Blocks that could not be read again since the start, or whose files were gone. */
  rotten(): number
  /** All background work. */
  readonly loops: readonly WorkerLoop[]
}

/** Starts host and components. Makes identity and cluster secret at the first start. */
export async function openOnline(deps: OnlineDeps, config: Config): Promise<Online> {
  const { home, store, clock, random, log } = deps
  await using scope = new Scope()
  const identity = await readOrMake(home, 'identity.key', () => newIdentity())
  const secret =
    config.network === 'private' ? await readOrMake(home, 'cluster.key', () => newSecret(random)) : undefined
  const host = scope.use(
    await openHost({ clock, random, log, datastore: store.table('libp2p') }, hostOptions(config, identity, secret)),
  )
  await noticeCopy(deps)
  const hubs = openHubs({ host, clock, log }, config)
  if (config.hub) scope.defer(await serveHubPort(host.network, deps.hubPort))
  const collecting = new Collecting({ store, space: () => diskSpace(home.path), clock, log }, config)
  const space = { diskFreeBytes: async () => (await diskSpace(home.path)).freeBytes, onLetGo: () => collecting.soon() }
  const components: Components = scope.use(
    await assemble(
      {
        ...deps,
        ...portsOf(host),
        roots: removable(rootsOf(store.pins), home),
        hubs,
        measure: async (cid, { reader = store, signal } = {}) => (await measureDag(reader, cid, { signal })).dagBytes,
        ...space,
        tables: tablesOf(store),
      },
      {
        ...config,
        isInvited: config.bootstrap.length > 0,
        private: secret !== undefined,
        ...keepingOf(config),
        ...ratesOf(config),
        trashMs: times.trashMs,
      },
    ),
  )
  let inForce = config
  const folders = await openFolders(deps, components, () => inForce)
  if (folders) scope.use(folders)
  const shared = { ...deps, ...space, components, settings: () => inForce }
  const { objects, loops: objectLoops = [] } = folders ? await openObjects({ ...shared, folders }, scope) : {}
  scope.defer(offerRecovery(host, components, random))
  const table = store.table(clusterTables.members)
  scope.defer(host.onOwnCopy((place) => components.members.meetCopy(place)))
  const { workers, ...secrets } = await openClusterSecrets({ ...deps, host, components, table }, config, scope)
  // Work that needs the host or the disk, and so is none of the components'.
  const scrub = new Scrub({ store, table: store.table('scrub'), clock, log, onRot: () => components.pins.mend() })
  const missing = new MissingFiles({ store, log, onMissing: () => components.pins.mend() })
  const machines = scope.use(new Machines({ ...components, table }, config))
  const answer = answerTries({ fetch: fetchLate, clock })
  const linkTries = scope.use(await components.openCalls({ protocol: tryProtocol, answer }))
  const kept = announceKept(store.pins, components.announcer)
  const housekeeping: Worker[] = [collecting, scrub, missing, deps.pieces, machines, kept, ...workers]
  const loops = [...host.loops, ...components.loops, ...objectLoops, ...runWorkers(scope, deps, housekeeping)]
  const closing = scope.move()
  return {
    ...{ host, components, folders, objects, machines, linkTries, hubs, loops },
    ...secrets,
    async change(config) {
      await changeParts({ host, hubs, components, machines, collecting }, config)
      inForce = config
    },
    collectSoon: () => collecting.soon(),
    rotten: () => scrub.problems + missing.lost,
    [Symbol.asyncDispose]: () => closing.close(),
  }
}

type Changing = Pick<Online, 'host' | 'hubs' | 'components' | 'machines'> & { collecting: Collecting }

async function changeParts({ host, hubs, components, machines, collecting }: Changing, config: Config): Promise<void> {
  // First what may be refused.
  await host.change({ announce: config.announce, relayRate: config['relay.rate'] })
  hubs.configured = config.hubs
  machines.rename(config.name)
  collecting.capacity = config.capacity
  components.records.change(config)
  components.changePins(keepingOf(config))
  components.exchange.change(ratesOf(config))
  await components.members.move(config)
}

function portsOf({ network, dht, broadcast, signer, admission, envelopes }: Host) {
  return { network, dht, broadcast, signer, admission, envelopes }
}

/** How this machine keeps copies for others. */
function keepingOf(config: Config) {
  return {
    copies: config.copies,
    capacity: config.capacity,
    graceMs: config['repair.grace'],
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

// Node.js loads what `fetch` needs when it is first named, which takes as long as a tenth of a start.
export const fetchLate: typeof fetch = (...given) => fetch(...given)

function openHubs({ host, clock, log }: { host: Host; clock: Clock; log: Log }, config: Config): HubIndex {
  const token = () => host.hubTokens()?.[0]
  return new HubIndex(
    { network: host.network, fetch: fetchLate, isAddress, token, clock, log, onSelf: host.suspectCopyAt },
    { hubs: config.hubs, kind: config.network },
  )
}

function hostOptions(config: Config, identity: Uint8Array, secret: Uint8Array | undefined): HostOptions {
  return {
    identity,
    listen: [...config.listen],
    bootstrap: bootstrapAddresses(config),
    network: secret ? { kind: 'private', secrets: decodeSecrets(secret) } : { kind: 'open' },
    mdns: config.mdns,
    upnp: config.upnp,
    announce: config.announce,
    relay: { alwaysRelay: config.hub, relayRate: config['relay.rate'] },
    version,
  }
}

async function readOrMake(
  home: Home,
  name: 'identity.key' | 'cluster.key',
  make: () => Uint8Array | Promise<Uint8Array>,
): Promise<Uint8Array> {
  const present = await home.readSecret(name)
  if (present) return present
  const made = await make()
  await home.writeSecret(name, made)
  return made
}
