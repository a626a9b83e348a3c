// Selects the dependencies that an online peer passes to its components and to its folders.
import { measureDag } from '../../content/files/read/dag.ts'
import { DiskClaims } from '../../content/store/claims.ts'
import type { CollectionScheduler } from '../../content/store/collection-scheduler.ts'
import { blockSpace, spaceFor } from '../../content/store/disk-space.ts'
import type { Store } from '../../content/store/open.ts'
import type { RoomClaims } from '../../core/claims.ts'
import { spareOf } from '../../core/reserves.ts'
import { publicHttps } from '../../network/p2p/public-https.ts'
import type { HubIndex } from '../../network/routing/hub-index.ts'
import { removable as removableOnFullDisk } from '../home/reserve.ts'
import { clusterTables } from '../home/tables.ts'
import type { Ports } from './assemble.ts'
import type { FoldersPorts } from './folders.ts'
import { formerRightsTable } from './former-rights.ts'
import type { OnlinePorts } from './online.ts'
import { rootsOf } from './roots.ts'

/** The disk space accounting that folders, buckets and replicas share. */
interface SpacePorts {
  diskFreeBytes: () => Promise<number>
  claims: RoomClaims
  onReleased: () => void
}

export function spacePorts({ home, store, clock, log }: OnlinePorts, collections: CollectionScheduler): SpacePorts {
  return {
    diskFreeBytes: async () => spareOf(await spaceFor({ home, store })),
    claims: new DiskClaims({ space: () => blockSpace({ home, store }), store, clock, log }),
    onReleased: () => collections.soon(),
  }
}

export function componentPorts(deps: OnlinePorts, hubs: HubIndex, space: SpacePorts): Omit<Ports, 'takedowns'> {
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
    servedContent: deps.servedContent,
    linksOf,
    roots: removableOnFullDisk(rootsOf(store.pins), environment),
    localPins: store.pins,
    https: publicHttps(),
    measure: async (cid, { reader = store, signal } = {}) => (await measureDag(reader, cid, { signal })).dagBytes,
    diskFreeBytes: space.diskFreeBytes,
    claims: space.claims,
    onReleased: space.onReleased,
    storedBytes: () => store.usage().bytes,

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

export function folderPorts(
  deps: OnlinePorts,
  { claims, onReleased }: SpacePorts,
  { settings, staging }: Pick<FoldersPorts, 'settings' | 'staging'>,
): FoldersPorts {
  return {
    home: deps.home,
    store: deps.store,
    openDisk: deps.openDisk,
    requireDirectory: deps.requireDirectory,
    claims,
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

function tablesOf(store: Store): Ports['tables'] {
  return {
    announcements: store.table('announcements'),
    ipns: store.table('ipns'),
    members: store.table(clusterTables.members),
    records: store.table(clusterTables.records),
    pins: store.table(clusterTables.pins),
  }
}
