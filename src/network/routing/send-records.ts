// Sends provider records to DHT servers, for announcer.ts, new-roots.ts and follower.ts. Each server receives all the
// records meant for it in one call, and a failing server does not affect the others.
// A "root" is a CID that this peer announces, and its "holders" are the servers that have accepted it, each identified
// by a short "tag".

import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { eachOf } from '../../base/parallel.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import type { Region } from './explore.ts'
import { routingTimes } from './limits.ts'
import { type Announced, afterAnnouncing, assign, nextSlotMs, type Root, type Server, tagOf } from './sweep.ts'

export interface SendDeps {
  dht: Pick<Dht, 'addProviders'>
  clock: Clock
  log: Log
}

export interface SendOptions {
  /** The number of servers contacted concurrently. */
  atATime: number
  /** This peer's offset in the renewal cycle (see `nextSlotMs`). */
  phase: number
  signal: AbortSignal
  /** Servers to skip, because another call has sent or is sending them these roots. */
  told?: Set<PeerId>
}

export interface SendResult {
  /** The roots, with when they are due again. */
  roots: Root[]
  /** The number of servers assigned to the roots, including the failed ones. */
  servers: number
  failed: Server[]
  /** The number of provider records that servers accepted in this call. */
  records: number
}

/** Announces roots to their nearest servers in the region. Rejects only when the signal aborts. */
export async function sendProviderRecords(
  { dht, clock, log }: SendDeps,
  { roots, region }: { roots: Root[]; region: Region },
  { atATime, phase, signal, told = new Set() }: SendOptions,
): Promise<SendResult> {
  const { rootsOf, wanted } = assign(roots, [...region.servers.values()], region.spread)
  const holdersOf = new Map<Root, number[]>(roots.map((root) => [root, []]))
  let recordCount = 0
  const failed: Server[] = []

  await eachOf(rootsOf, atATime, async ([server, assigned]) => {
    const tag = tagOf(server)
    const notYetAccepted = assigned.filter(({ holders }) => !holders?.includes(tag))
    const keys = notYetAccepted.map(({ key }) => key)
    const add = (deadline: AbortSignal) => dht.addProviders(server, keys, { signal: deadline })

    try {
      if (keys.length > 0 && !told.has(server.peer)) {
        told.add(server.peer)
        await withDeadline(clock, routingTimes.announceServerMs, `announcing to ${server.peer}`, add, { signal })
        recordCount += keys.length
      }
      for (const root of assigned) holdersOf.get(root)!.push(tag)
    } catch (error) {
      signal.throwIfAborted()
      log.debug(
        `${server.peer} did not confirm the announcement of ${counted(keys.length, 'root')}: ${sentenceOf(error)}`,
      )
      failed.push(server)
      told.delete(server.peer)
    }
  })

  const nowMs = clock.nowMs()
  // Without replicas, the roots go only to hubs, and having no hub is not a failure.
  const isOptional = region.spread?.replicas === 0
  const announced: Announced = { nowMs, wanted, slotMs: nextSlotMs(region.slot, phase, nowMs), isOptional }
  const rescheduled: Root[] = []
  for (const [root, holders] of holdersOf)
    rescheduled.push({ ...afterAnnouncing(root, holders.length, announced), holders })

  log.debug(`announced ${counted(roots.length, 'root')} to ${counted(rootsOf.size - failed.length, 'server')}`)
  return { roots: rescheduled, servers: rootsOf.size, failed, records: recordCount }
}
