// Wires members, records, exchange and pins over the ports of a simulated machine, as the node does in production.
// It has no folders and no operations.

import { measureDag } from '../../../src/content/files/read/dag.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import type { Store } from '../../../src/content/store/open.ts'
import { times } from '../../../src/core/times.ts'
import type { MachinePorts } from '../../../src/lab/sim/cluster.ts'
import { noDht } from '../../../src/lab/sim/peer/simulated-host.ts'
import { simulatedEnvelopes } from '../../../src/lab/sim/proofs.ts'
import { assemble, type Components } from '../../../src/peer/node/assemble.ts'
import { rootsOf } from '../../../src/peer/node/roots.ts'

const concurrency = 4

export function assemblePeer(ports: MachinePorts, store: Store, options): Promise<Components> {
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
  const onReleased = (): void => {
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
      onReleased,
      ...(spoil && { spoil }),
    },
    { ...settings, zone, capacity, private: true, concurrency, isInvited: invitedBy.length > 0 },
  )
}

/** Puts the blocks into the store and pins them. */
export async function pinDag({ store, pins, clock }, { root, blocks, sizeBytes }, { copies, endsAfterMs, elsewhere }) {
  using lease = store.lease('add')
  await using writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
  const expiresMs = endsAfterMs === undefined ? undefined : Math.round(clock.nowMs() + endsAfterMs)
  await pins.pin(root, { copies, sizeBytes, expiresMs, offload: elsewhere })
}
