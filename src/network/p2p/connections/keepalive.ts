// Pings every connection periodically, a new one at the next poll, and closes those that do not answer: a power loss or
// an expired NAT mapping does not close the socket. It uses yamux's pings, because libp2p's monitor opens a stream per
// ping, which is the largest cost among hundreds of peers. Relays that this peer depends on are pinged more often, and
// all connections are pinged at the first poll after the machine wakes from sleep.

import type { Connection } from '@libp2p/interface'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { SleepWatch } from '../../../base/sleep.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { pingMuxer } from '../libp2p/internals.ts'
import { networkTimes } from '../limits.ts'

/** The parts of a connection that are used here. */
export type ConnectionView = Pick<Connection, 'id' | 'status' | 'abort'> & { rtt?: number | undefined }

export interface KeepaliveDeps<C extends ConnectionView> {
  connections: () => C[]
  /** Whether the connection leads to a relay that this peer needs in order to be reachable. */
  isVital: (connection: C) => boolean
  /** The round trip in milliseconds. Throws if there is no answer. */
  ping: (connection: C, signal: AbortSignal) => Promise<number>
  clock: Clock
  log: Log
}

export class Keepalive<C extends ConnectionView> implements Worker {
  readonly name = 'pinging connections'
  readonly #deps: KeepaliveDeps<C>
  /** Monotonic time at which each connection was last pinged, by its id. */
  #pingedMs = new Map<string, number>()
  readonly #pinging = new Set<string>()
  #closedCount = 0
  readonly #sleep: SleepWatch

  constructor(deps: KeepaliveDeps<C>) {
    this.#deps = deps
    this.#sleep = new SleepWatch(deps.clock, times.sleptMs, { isPolled: true })
  }

  status(): string {
    return `${counted(this.#pingedMs.size, 'connection')}; closed ${this.#closedCount} that did not answer`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { connections, isVital, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const open = connections().filter(({ status }) => status === 'open')

    // After a sleep, every connection counts as never pinged.
    const hasSlept = this.#sleep.take()
    const previousPingsMs = hasSlept ? undefined : this.#pingedMs
    this.#pingedMs = new Map(open.map(({ id }) => [id, previousPingsMs?.get(id) ?? Number.NEGATIVE_INFINITY]))

    for (const connection of open) {
      if (this.#pinging.has(connection.id)) continue

      const everyMs = isVital(connection) ? networkTimes.pingVitalEveryMs : networkTimes.pingEveryMs
      const sinceLastMs = nowMs - this.#pingedMs.get(connection.id)!
      if (sinceLastMs < everyMs) continue

      this.#pingedMs.set(connection.id, nowMs)
      void this.#ping(connection, signal)
    }

    const idleMs = open.some(isVital) ? undefined : times.idleCheckMs
    return { next: 'later', delayMs: networkTimes.pingPollMs, idleMs }
  }

  /**
   * The timeout of a ping. It grows with the slowest round trip, because closing the connections of an overloaded peer
   * would only add handshakes to its load.
   */
  #patienceMs(): number {
    const { pingMs, pingSlowMs, pingMostMs } = networkTimes
    const slowestMs = Math.max(pingSlowMs, ...this.#deps.connections().map(({ rtt = 0 }) => rtt))
    return Math.min((pingMs * slowestMs) / pingSlowMs, pingMostMs)
  }

  async #ping(connection: C, signal: AbortSignal): Promise<void> {
    const { isVital, ping, clock, log } = this.#deps
    const limitMs = isVital(connection) ? networkTimes.pingVitalMs : this.#patienceMs()
    const pingOnce = (deadline: AbortSignal) => ping(connection, deadline)

    this.#pinging.add(connection.id)
    try {
      connection.rtt = await withDeadline(clock, limitMs, 'waiting for the answer to a ping', pingOnce, { signal })
    } catch (error) {
      if (signal.aborted || connection.status !== 'open') return

      this.#closedCount++
      log.debug(`closing a connection that did not answer a ping: ${sentenceOf(error)}`)
      connection.abort(error as Error)
    } finally {
      this.#pinging.delete(connection.id)
    }
  }
}

/** How many milliseconds a ping over this connection takes. */
export async function pingOver(
  { clock }: { clock: Clock },
  connection: Connection,
  signal: AbortSignal,
): Promise<number> {
  const sentMs = clock.monotonicMs()
  await pingMuxer(connection, signal)
  return clock.monotonicMs() - sentMs
}
