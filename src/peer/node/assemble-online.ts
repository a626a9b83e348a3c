// Opens the parts of an online peer (online.ts) in the order in which they depend on each other, and starts their
// background work.

import { httpGet } from '../../base/outgoing.ts'
import type { Scope } from '../../base/scope.ts'
import { runWorkers } from '../../base/worker.ts'
import { CollectionScheduler } from '../../content/store/collection-scheduler.ts'
import { blockSpace } from '../../content/store/disk-space.ts'
import type { Calls } from '../../core/ports.ts'
import { isAddress } from '../../network/p2p/addresses.ts'
import { HubIndex } from '../../network/routing/hub-index.ts'
import type { Config } from '../home/config.ts'
import { clusterTables } from '../home/tables.ts'
import { prepareArrival } from './arriving.ts'
import { componentPorts, folderPorts, spacePorts } from './component-ports.ts'
import { changeParts, componentSettings } from './component-settings.ts'
import { refuseDeniedNames } from './deny/names.ts'
import { Takedowns } from './deny/takedowns.ts'
import { hasLeft } from './departure.ts'
import { openFolders } from './folders.ts'
import { KnownHubs } from './known-hubs.ts'
import { MachineNameSync } from './machines.ts'
import { observe, openMemberCalls } from './member-calls.ts'
import { openObjects } from './objects.ts'
import type { Online, OnlinePorts } from './online.ts'
import { offerRecovery } from './recovery.ts'
import { announceKept } from './roots.ts'
import { openClusterSecrets } from './rotate.ts'
import type { PublicRoots } from './served/served-content.ts'
import { runStoreWorkers } from './store-workers.ts'
import { uptimeTable, uptimeWorker } from './uptime.ts'

/** Wires everything above the ports, and starts it. The result takes over the scope. */
export async function assembleOnline(deps: OnlinePorts, config: Config, scope: Scope): Promise<Online> {
  const { home, host, store, servedContent, activity, clock, random, log } = deps
  let inForce = config
  const settings = (): Config => inForce

  // After a join, this withdraws folder definitions and publications. It must precede opening the records.
  await prepareArrival(store)

  // Members, records, pins and the block exchange.
  const hubs = openHubs(deps, config)
  const collections = new CollectionScheduler({ store, space: () => blockSpace({ home, store }), clock, log }, config)
  const space = spacePorts(deps, collections)
  const takedowns = await Takedowns.open(deps)
  if (config.network === 'open') scope.defer(refuseDeniedNames(host.dht, takedowns.rules, clock))
  const indexing = await servedContent.goOnline(publicRootsOf(deps, config), takedowns, scope)
  const ports = { ...componentPorts(deps, hubs, space), takedowns }
  const components = scope.use(await deps.assemble(ports, componentSettings(deps, config)))
  takedowns.attach(components, scope)
  const { members, ledger, records, vault } = components

  // Folders and buckets. Only a member has them.
  // The folders and the buckets need each other, so the folders get the calls of the staging protocol later.
  let staging: Calls | undefined
  const folders = await openFolders(folderPorts(deps, space, { settings, staging: () => staging }), components)
  if (folders) scope.use(folders)

  const { diskFreeBytes, onReleased } = space
  const objectPorts = { store, components, settings, diskFreeBytes, onReleased, activity, clock, random, log }
  const objectStorage = folders && (await openObjects({ ...objectPorts, folders }, scope))
  staging = objectStorage?.calls
  scope.defer(offerRecovery(host, components, folders?.private, () => inForce['lock.rescue']))

  // The cluster's secret, and the other machines.
  const table = store.table(clusterTables.members)
  scope.defer(host.onOwnCopy((place) => members.noteDuplicate(place)))
  const knownHubs = scope.use(new KnownHubs({ host, members, table, log }, config))
  const isPlanned = (): boolean => inForce['cluster.expect'] > 0 && !hasLeft(store)
  const secretsDeps = { home, host, components, knownHubs, isPlanned, table, clock, random, log }
  const secrets = await openClusterSecrets(secretsDeps, config, scope)
  const machines = scope.use(new MachineNameSync({ members, ledger, records, vault, table }, config))
  records.votes.useNames(machines.names)

  const memberCalls = await openMemberCalls(deps, components, scope, httpGet)
  const problemCalls = await observe(deps.observer, components, scope)

  // Background work.
  const pinAnnouncer = announceKept(store.pins, components.announcer, { isUrgent: deps.withholds === true })
  const uptimeDeps = { table: store.table(uptimeTable), activity, clock, log }
  // The uptime is measured to suggest a value for the setting `presence`, which is empty until the user has chosen one.
  const isPresenceUnset = (): boolean => inForce.presence === ''
  const uptime = scope.use(uptimeWorker(uptimeDeps, isPresenceUnset))
  const storeLoops = runStoreWorkers(deps, { collections, folders, repair: () => components.pins.repair() }, scope)
  const chores = [machines, pinAnnouncer, uptime, ...secrets.workers, ...indexing]
  const housekeeping = runWorkers(scope, { clock, log, activity }, chores)

  const closing = scope.move()
  return {
    host,
    components,
    folders,
    objects: objectStorage?.objects,
    machines,
    ...memberCalls,
    problemCalls,
    hubs,
    knownHubs,
    loops: [...host.loops, ...components.loops, ...(objectStorage?.loops ?? []), ...storeLoops, ...housekeeping],
    rotations: secrets.rotations,
    access: secrets.access,
    log,
    async change(config) {
      const isPresenceNew = config.presence !== inForce.presence
      await changeParts({ host, hubs, components, machines, collections }, config)
      inForce = config
      deps.activities?.machine.note()

      // Update the voters before returning, because the user may put the machine to sleep right afterwards.
      if (isPresenceNew) await records.votes.followPresence({})
    },
    collectSoon: () => collections.soon(),
    finishDeletionsSoon: () => collections.finishDeletionsSoon(),
    [Symbol.asyncDispose]: () => closing.close(),
  }
}

function publicRootsOf({ withholds }: OnlinePorts, config: Config): PublicRoots {
  if (config.network !== 'open') return 'publications'
  return withholds ? 'new pins' : 'pins'
}

function openHubs({ host, clock, log }: OnlinePorts, config: Config): HubIndex {
  const token = () => host.hubTokens()?.[0]
  const { neighborhood } = host

  return new HubIndex(
    { network: host.network, fetch: httpGet, isAddress, neighborhood, token, clock, log, onSelf: host.suspectCopyAt },
    { hubs: config.hubs, kind: config.network },
  )
}
