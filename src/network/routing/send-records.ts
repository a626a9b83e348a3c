// Announces roots to servers of the DHT: what both ways of announcing have in common, the sweep over regions and the quick one
// for what is new. Each server is told of all its roots over one stream, and one that fails costs its own share only.
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { eachOf } from '../../base/parallel.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { Region } from './explore.ts'
import { type Announced, afterAnnouncing, assign, nextSlotMs, type Root, type Server } from './sweep.ts'

export interface TellingDeps {
  dht: Pick<Dht, 'addProviders'>
  clock: Clock
  log: Log
}

export interface TellingOptions {
  /** Servers told at the same time. */
  atATime: number
  /** Where in its cycle this peer is, as for `nextSlotMs`. */
  phase: number
  signal: AbortSignal
  /** Servers that have been told already, or are being told: none is told twice. */
  told?: Set<PeerId>
}

export interface Told {
  /** The roots, with when they are due again. */
  roots: Root[]
  /** How many servers there were for them, and those that failed. */
  servers: number
  failed: Server[]
}

/** Tells the servers of a region of roots in it. Rejects only when the signal aborts. */
export async function tell(
  { dht, clock, log }: TellingDeps,
  { roots, region }: { roots: Root[]; region: Region },
  { atATime, phase, signal, told = new Set() }: TellingOptions,
): Promise<Told> {
  const { rootsOf, wanted } = assign(roots, [...region.servers.values()])
  const reached = new Map<Root, number>()
  const failed: Server[] = []
  await eachOf(rootsOf, atATime, async ([server, roots]) => {
    const keys = roots.map(({ key }) => key)
    const add = (signal: AbortSignal) => dht.addProviders(server, keys, { signal })
    try {
      if (!told.has(server.peer)) {
        told.add(server.peer)
        await withDeadline(clock, times.announceServerMs, `announcing to ${server.peer}`, add, { signal })
      }
      for (const root of roots) reached.set(root, (reached.get(root) ?? 0) + 1)
    } catch (error) {
      signal.throwIfAborted()
      log.debug(`${server.peer} was not told of ${keys.length} roots: ${sentenceOf(error)}`)
      failed.push(server)
      told.delete(server.peer)
    }
  })
  const nowMs = clock.nowMs()
  const announced: Announced = { nowMs, wanted, slotMs: nextSlotMs(region.slot, phase, nowMs) }
  log.debug(`announced ${roots.length} roots to ${rootsOf.size - failed.length} servers`)
  return {
    roots: roots.map((root) => afterAnnouncing(root, reached.get(root) ?? 0, announced)),
    servers: rootsOf.size,
    failed,
  }
}
