// Closes idle connections of a private network when there are too many: every lookup opens some, and among hundreds of
// peers everybody would end up connected to everybody. Only the side that dialed closes a connection: it knows whether
// it still needs the connection, while the other side may rely on the connection and would dial again.

import type { Connection, Libp2p } from '@libp2p/interface'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { Scope } from '../../../base/scope.ts'
import { runWorkers, type StepResult, type Worker } from '../../../base/worker.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import { sha256 } from '../../../core/block.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import type { DhtNetwork } from '../dht/dht.ts'
import { neededContacts } from '../dht/routing-table.ts'
import type { Gossip } from '../libp2p/internals.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import type { AutoDialer } from './auto-dial.ts'

/** The parts of a connection that are used here. */
export type ConnectionView = Pick<Connection, 'id' | 'status' | 'direction' | 'direct'> & {
  readonly remotePeer: { toString(): string }
  readonly streams: readonly { readonly protocol: string }[]
}

export interface IdleCloserDeps<C extends ConnectionView> {
  connections: () => C[]
  /** PeerIds whose connections stay open even when idle. */
  needed: () => ReadonlySet<string>
  close: (connection: C, signal: AbortSignal) => Promise<void>
  clock: Clock
}

export class IdleCloser<C extends ConnectionView> implements Worker {
  readonly name = 'closing idle connections'
  readonly #deps: IdleCloserDeps<C>
  /** By connection ID: the monotonic time at which it was first seen or last seen busy. */
  #usedMs = new Map<string, number>()
  #closedCount = 0

  constructor(deps: IdleCloserDeps<C>) {
    this.#deps = deps
  }

  status(): string {
    return `${counted(this.#usedMs.size, 'connection')}; closed ${this.#closedCount} that were idle`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { connections, close, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const open = connections().filter(({ status }) => status === 'open')
    this.#noteUse(open, nowMs)

    const delayMs = networkTimes.idleConnectionsPollMs
    const surplus = open.length - networkLimits.connectionsKept
    if (surplus <= 0) return { next: 'later', delayMs, idleMs: times.idlePollMs }

    const toClose = this.#closable(open, nowMs).slice(0, surplus)
    this.#closedCount += toClose.length
    await Promise.all(toClose.map((connection) => close(connection, signal)))

    return { next: 'later', delayMs, idleMs: undefined }
  }

  /** Updates the times of last use, and forgets the connections that have closed. */
  #noteUse(open: readonly C[], nowMs: number): void {
    const previousUsedMs = this.#usedMs
    this.#usedMs = new Map()

    for (const connection of open) {
      const idleSinceMs = isBusy(connection) ? undefined : previousUsedMs.get(connection.id)
      this.#usedMs.set(connection.id, idleSinceMs ?? nowMs)
    }
  }

  /** The connections that may be closed, those idle for longest first. */
  #closable(open: readonly C[], nowMs: number): C[] {
    const needed = this.#deps.needed()
    const idleMsOf = ({ id }: C): number => nowMs - this.#usedMs.get(id)!

    return open
      .filter(({ direction, direct }) => direction === 'outbound' && direct)
      .filter((connection) => idleMsOf(connection) >= networkTimes.connectionIdleMs)
      .filter(({ remotePeer }) => !needed.has(remotePeer.toString()))
      .sort((a, b) => idleMsOf(b) - idleMsOf(a))
  }
}

// Protocols that run on every connection, and so do not make it busy. The empty name matches a stream whose protocol is
// still being negotiated.
const backgroundProtocol = /^$|^\/(meshsub|ipfs\/id|ipfs\/ping)\//

/** Whether the connection has an open stream that does not belong to a background protocol. */
export function isBusy({ streams }: Pick<ConnectionView, 'streams'>): boolean {
  return streams.some(({ protocol }) => !backgroundProtocol.test(protocol ?? ''))
}

interface CloseIdleDeps extends ActivityDeps {
  node: Libp2p
  gossip: Gossip
  dhts: DhtNetwork[]
  autoDialer: Pick<AutoDialer, 'bootstrapPeers'>
  reachable: { relayPeers(): string[] }
  clock: Clock
  log: Log
}

/**
 * Closes surplus idle connections until the scope ends. It keeps the connections to bootstrap peers, to gossip's mesh
 * and to peers that the DHT needs. It also keeps the connections to this peer's relays and to peers that it relays for,
 * since even an idle one keeps a peer reachable.
 */
export function closeIdleConnections(deps: CloseIdleDeps, scope: Scope): void {
  const { node, gossip, dhts, autoDialer, reachable, clock } = deps
  const ownPosition = sha256(node.peerId.toMultihash().bytes)

  const neededBy = ({ kad }: DhtNetwork): string[] => {
    const contacts = [...kad.routingTable.kb.toIterable()]
    return [...neededContacts(ownPosition, contacts)]
  }
  const needed = () =>
    new Set([
      ...autoDialer.bootstrapPeers(),
      ...reachable.relayPeers(),
      ...gossip.getTopics().flatMap((topic) => gossip.getMeshPeers(topic)),
      ...dhts.flatMap(neededBy),
    ])

  const close = async (connection: Connection, signal: AbortSignal) => {
    const closeGently = (deadline: AbortSignal) => connection.close({ signal: deadline })
    const closing = withDeadline(clock, times.stopMs, 'closing a connection', closeGently, { signal })
    await closing.catch((error) => connection.abort(error))
  }

  runWorkers(scope, deps, [new IdleCloser({ connections: () => node.getConnections(), needed, close, clock })])
}
