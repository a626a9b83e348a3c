// Wires members, records, exchange and pins over the ports of a simulated machine, as the node does in production.
// The simulation of pins starts its peers here. There are no DHT servers.
import type { Dht, Table } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { measureDag } from '../files/read/dag.ts'
import { linksOf } from '../files/unixfs/links.ts'
import { assemble, type Components, type Ports, type Settings } from '../node/assemble.ts'
import { rootsOf } from '../node/roots.ts'
import type { Store } from '../store/open.ts'
import type { MachinePorts } from './cluster.ts'
import { simulatedEnvelopes } from './proofs.ts'

export interface PeerOptions
  extends Pick<Settings, 'copies' | 'graceMs' | 'trashMs' | 'groupBytes'>,
    Pick<Ports, 'spoil'> {
  /** Replaces the store's table of records. */
  records?: Table
}

const concurrency = 4

export const noDht: Dht = {
  size: () => 0,
  closest: () => Promise.reject(new Error('there are no servers')),
  addProviders: async () => {},
  async *findProviders() {},
  putValue: async () => 0,
  getValues: async () => [],
}

export function assemblePeer(ports: MachinePorts, store: Store, options: PeerOptions): Promise<Components> {
  const { zone, capacity, invitedBy, clock } = ports
  const { records = store.table('records'), spoil, ...settings } = options
  // As in a home, all tables are in the catalog, on the disk that has the blocks.
  const tables = {
    announcements: store.table('announcements'),
    ipns: store.table('ipns'),
    members: store.table('members'),
    records,
    pins: store.table('replicas'),
  }
  let isCollecting = false
  const onLetGo = (): void => {
    if (isCollecting) return
    isCollecting = true
    clock.timer(times.collectSoonMs, () => {
      isCollecting = false
      void store.gc().catch(() => {})
    })
  }
  return assemble(
    {
      ...ports,
      dht: noDht,
      envelopes: simulatedEnvelopes(ports.signer.self),
      store,
      readable: store.readable,
      tables,
      roots: rootsOf(store.pins),
      linksOf,
      measure: async (cid, { reader = store, signal } = {}) => (await measureDag(reader, cid, { signal })).dagBytes,
      onLetGo,
      ...(spoil && { spoil }),
    },
    { ...settings, zone, capacity, private: true, concurrency, isInvited: invitedBy.length > 0 },
  )
}
