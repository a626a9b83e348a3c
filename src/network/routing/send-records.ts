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

/** Paces a worker that announces inner nodes. Roots have no budget. */
export interface Budget {
  /** The time until the worker may go on. If it is infinite, the worker is woken when that changes. */
  waitMs(): number
  /** Counts one visit to a region, in which this many provider records were sent. */
  spend(records: number): void
}

export interface SendOptions {
  /** The number of servers contacted concurrently. */
  atATime: number
  /** This peer's offset in the renewal cycle (see `nextSlotMs`). */
  phase: number
  signal: AbortSignal
  /** Servers to skip, because another call has sent or is sending them these roots. */
  told?: Set<PeerId>
  /** The timeout for one server. */
  serverMs?: number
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
  deps: SendDeps,
  { roots, region }: { roots: Root[]; region: Region },
  options: SendOptions,
): Promise<SendResult> {
  const { clock, log } = deps
  const { rootsOf, wanted } = assign(roots, [...region.servers.values()], region.spread)

  const startedMs = clock.nowMs()
  const sender = new RecordSender(deps, roots, options)
  await eachOf(rootsOf, options.atATime, ([server, assigned]) => sender.sendTo(server, assigned))
  const { holdersOf, accepted, failed, recordCount } = sender

  const nowMs = clock.nowMs()
  // Without replicas, the roots go only to hubs, and having no hub is not a failure.
  const isOptional = region.spread?.replicas === 0
  const announced: Announced = { nowMs, wanted, slotMs: nextSlotMs(region.slot, options.phase, nowMs), isOptional }
  const rescheduled: Root[] = []
  for (const [root, holders] of holdersOf) {
    const acceptedMs = accepted.has(root) ? startedMs : undefined
    rescheduled.push({ ...afterAnnouncing(root, holders.length, announced), holders, acceptedMs })
  }

  log.debug(`announced ${counted(roots.length, 'root')} to ${counted(rootsOf.size - failed.length, 'server')}`)
  return { roots: rescheduled, servers: rootsOf.size, failed, records: recordCount }
}

/** Sends to one server per call, and collects the results. */
class RecordSender {
  /** For each root, the tags of the assigned servers that have it now. */
  readonly holdersOf: Map<Root, number[]>
  /** The roots that a server has accepted from this sender. */
  readonly accepted = new Set<Root>()
  readonly failed: Server[] = []
  recordCount = 0
  readonly #deps: SendDeps
  readonly #signal: AbortSignal
  readonly #serversToSkip: Set<PeerId>
  readonly #serverMs: number

  constructor(deps: SendDeps, roots: Root[], { signal, told = new Set(), serverMs }: SendOptions) {
    this.holdersOf = new Map(roots.map((root) => [root, []]))
    this.#deps = deps
    this.#signal = signal
    this.#serversToSkip = told
    this.#serverMs = serverMs ?? routingTimes.announceServerMs
  }

  /** Sends a server those of its roots that it has not accepted before. Rejects only when the signal aborts. */
  async sendTo(server: Server, assigned: Root[]): Promise<void> {
    const { dht, clock, log } = this.#deps
    const signal = this.#signal
    const tag = tagOf(server)
    const notYetAccepted = assigned.filter(({ holders }) => !holders?.includes(tag))
    const keys = notYetAccepted.map(({ key }) => key)
    const add = (deadline: AbortSignal) => dht.addProviders(server, keys, { signal: deadline })

    try {
      if (keys.length > 0 && !this.#serversToSkip.has(server.peer)) {
        this.#serversToSkip.add(server.peer)
        await withDeadline(clock, this.#serverMs, `announcing to ${server.peer}`, add, { signal })
        this.recordCount += keys.length
        for (const root of notYetAccepted) this.accepted.add(root)
      }
      for (const root of assigned) this.holdersOf.get(root)!.push(tag)
    } catch (error) {
      signal.throwIfAborted()
      log.debug(
        `${server.peer} did not confirm the announcement of ${counted(keys.length, 'root')}: ${sentenceOf(error)}`,
      )
      this.failed.push(server)
      this.#serversToSkip.delete(server.peer)
    }
  }
}
