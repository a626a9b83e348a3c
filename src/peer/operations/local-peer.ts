// The implementation of `Peer` that runs in this process. Its components are built in assembly/, and its methods are
// in methods/, grouped by subject. This file only joins them into one object.
import type { Peer } from '../../api/operations.ts'
import type { Scope } from '../../base/scope.ts'
import { guardOperations } from '../ground/role-guard.ts'
import { requireMayStop } from '../health/stop-check.ts'
import type { Config } from '../home/config.ts'
import { Rpc } from '../kubo/rpc.ts'
import type { MachineNames } from '../node/machines.ts'
import type { PeerPorts } from './assembly/base.ts'
import { Lifetime } from './assembly/lifetime.ts'
import { assembleParts, type PeerParts } from './assembly/parts.ts'
import { type ClusterMethods, clusterMethods } from './methods/cluster.ts'
import { type ContentMethods, contentMethods } from './methods/content.ts'
import { type HealthMethods, healthMethods } from './methods/health.ts'
import { type MachineMethods, machineMethods } from './methods/machine.ts'
import { type PinMethods, pinMethods } from './methods/pins.ts'
import { type SharingMethods, sharingMethods } from './methods/sharing.ts'
import { type StatusMethod, statusMethod } from './methods/status.ts'

export interface LocalPeer
  extends ContentMethods,
    PinMethods,
    SharingMethods,
    ClusterMethods,
    HealthMethods,
    MachineMethods,
    PublicParts {
  status: StatusMethod
  importKubo: Peer['importKubo']
  readonly rpc: Rpc
  /** The settings in force. */
  readonly settings: Config
  /** The names of the machines. The map is updated as they publish new names. Throws NO_PEER. */
  readonly machineNames: MachineNames
  readonly follow: PeerParts['state']['follow']

  goOnline(): Promise<void>
  stop: Peer['stop']
  /** The implementation of `stop`. A program that must close its own servers first replaces this function. */
  shutDown: () => Promise<void>
  /** Resolves when the peer has ended by itself, with the reason. */
  readonly ended: Promise<Error>
  [Symbol.asyncDispose](): Promise<void>
}

/** `opened` holds the store and the home directory's lock, which are closed after this peer. */
export function createLocalPeer(ports: PeerPorts, config: Config, opened: Scope): LocalPeer {
  const parts = assembleParts(ports, config, async () => (await rpc.storedRequests())?.unfinished() ?? [])
  const { state } = parts
  const lifetime = new Lifetime(parts, opened)

  const peer: LocalPeer = {
    ...publicParts(parts),
    ...contentMethods(parts),
    ...pinMethods(parts, () => rpc),
    ...sharingMethods(parts),
    ...clusterMethods(parts, () => peer),
    ...healthMethods(parts),
    ...machineMethods(parts, () => peer),
    status: statusMethod(parts),
    importKubo: (url, options = {}) =>
      parts.operations.run(options, async (signal) => {
        const { importFromKubo } = await import('../kubo/import/import.ts')
        const { ipns, deny, wait, publishList } = peer
        return await importFromKubo({ ...rpc.deps, rpc, ipns, deny, wait, publishList }, url, { ...options, signal })
      }),

    get rpc() {
      return rpc
    },
    get settings() {
      return state.config()
    },
    get machineNames() {
      return state.needOnline().machines.names
    },
    follow: state.follow,

    goOnline: () => lifetime.goOnline(rpc),
    async stop({ check, ...options } = {}) {
      if (check) requireMayStop(await peer.stopCheck(options))
      else await peer.shutDown()

      return { pid: process.pid }
    },
    shutDown: () => lifetime.close(),
    ended: lifetime.ended,
    [Symbol.asyncDispose]: () => lifetime.close(),
  }

  // Kubo's RPC calls the peer's methods, so it is built last.
  const rpc: Rpc = rpcOf(peer, parts)
  guardOperations(peer, { home: ports.home, online: state.online })

  return peer
}

type PublicParts = Readonly<ReturnType<typeof publicParts>>

/** The components that are groups of operations, such as `folders`, or that the servers use directly. */
function publicParts(parts: PeerParts) {
  return {
    names: parts.names,
    ipns: parts.ipns,
    deny: parts.deny,
    dag: parts.dag,
    dir: parts.dir,
    folders: parts.folders,
    mounts: parts.mounts,
    kits: parts.kits,
    keys: parts.keys,
    links: parts.links,
    overview: parts.overview,
    wait: parts.wait,

    reading: parts.reading,
    publicGateway: parts.publishing.gateway,
    routing: parts.routing,
    unpinned: parts.unpinned,
    thumbnails: parts.thumbnails,
    devices: parts.devices,
    served: parts.served,
    uploads: parts.uploads,
    opening: parts.opening,
    page: parts.page,
  }
}

function rpcOf(
  peer: LocalPeer,
  { ports, state, operations, publishing, ipnsKeys, replacements, namedPins }: PeerParts,
): Rpc {
  const { home, store, outside, readable, environment, linksOf, clock, random, log } = ports
  const { needOnline, pinning } = state

  return new Rpc({
    home,
    store,
    outside,
    readable,
    environment,
    linksOf,
    peer,
    operations,
    publishing,
    ipnsKeys,
    replacements,
    namedPins,
    needOnline,
    pinning,
    clock,
    random,
    log,
  })
}
