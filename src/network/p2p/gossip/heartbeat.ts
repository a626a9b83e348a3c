// Runs gossipsub's heartbeat and the decay of its scores, in place of gossipsub's own two timers, which would wake an
// idle peer every second. Messages do not wait for a heartbeat: it only maintains the mesh and the caches.

import type { Worker } from '../../../base/worker.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { type Gossip, runHeartbeat } from '../libp2p/internals.ts'
import { networkTimes } from '../limits.ts'

export function gossipHeartbeat(gossip: Gossip): Worker {
  return {
    name: 'maintaining the gossip mesh',
    status: () => `connected to ${counted(gossip.getPeers().length, 'peer')} for broadcasts`,
    async step() {
      await runHeartbeat(gossip)
      return { next: 'later', delayMs: networkTimes.gossipHeartbeatMs, idleMs: times.idleCheckMs }
    },
  }
}
