// Reopens gossip streams. gossipsub opens one stream per peer, on a new connection. When that stream is reset, or its
// connection closes and another stays (one relayed, one direct), nothing opens it again and all messages are lost.
// Running identify again on a remaining connection makes gossipsub reopen it.
import type { Connection, Libp2p, PeerId } from '@libp2p/interface'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type Gossip, onGossipStreamLost } from '../libp2p/internals.ts'
import { networkTimes } from '../limits.ts'

export interface GossipStreamsDeps {
  node: Libp2p
  gossip: Gossip
  identify: (connection: Connection) => Promise<unknown>
  clock: Clock
  log: Log
}

/** Returns a function that stops the reopening. */
export function reopenGossipStreams(deps: GossipStreamsDeps): () => void {
  const { node, gossip } = deps
  const reopener = new StreamReopener(deps)

  const onClose = ({ detail }: CustomEvent<Connection>): void =>
    reopener.reopenAfter(detail.remotePeer, networkTimes.gossipReopen.firstMs)
  node.addEventListener('connection:close', onClose)
  onGossipStreamLost(gossip, (peer) => reopener.onStreamLost(peer))

  return () => {
    node.removeEventListener('connection:close', onClose)
    reopener.stop()
  }
}

class StreamReopener {
  readonly #deps: GossipStreamsDeps
  /** By peer, the function that cancels its timer. */
  readonly #scheduledReopens = new Map<string, () => void>()
  /** How often the stream was lost in a row, and when last. It determines the backoff. */
  readonly #losses = new WeakMap<Connection, { count: number; atMs: number }>()
  #isStopped = false

  constructor(deps: GossipStreamsDeps) {
    this.#deps = deps
  }

  onStreamLost(peer: PeerId): void {
    const connection = this.#bestConnection(peer)
    if (!connection || this.#scheduledReopens.has(peer.toString())) return

    const lossesInARow = this.#countLoss(connection)
    this.reopenAfter(peer, backOffMs(lossesInARow, networkTimes.gossipReopen))
  }

  reopenAfter(peer: PeerId, delayMs: number): void {
    const { node, clock } = this.#deps
    if (this.#isStopped || this.#scheduledReopens.has(peer.toString())) return
    if (node.getConnections(peer).length === 0) return

    const cancel = clock.timer(delayMs, () => this.#reopen(peer))
    this.#scheduledReopens.set(peer.toString(), cancel)
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of this.#scheduledReopens.values()) cancel()
  }

  /** Returns the number of losses in a row. A long time without one starts the count again. */
  #countLoss(connection: Connection): number {
    const atMs = this.#deps.clock.monotonicMs()
    const last = this.#losses.get(connection)
    const isRepeated = last !== undefined && atMs - last.atMs < 2 * networkTimes.gossipReopen.mostMs

    const count = isRepeated ? last.count + 1 : 1
    this.#losses.set(connection, { count, atMs })
    return count
  }

  #reopen(peer: PeerId): void {
    const { identify, log } = this.#deps
    this.#scheduledReopens.delete(peer.toString())
    const connection = this.#bestConnection(peer)
    if (!connection) return

    identify(connection).catch((error: unknown) =>
      log.debug(`could not reopen the broadcast stream to ${peer}: ${sentenceOf(error)}`),
    )
  }

  /** An open connection without a relay's limits, preferably a direct one. */
  #bestConnection(peer: PeerId): Connection | undefined {
    const usable = this.#deps.node.getConnections(peer).filter(({ status, limits }) => status === 'open' && !limits)
    return usable.find(({ direct }) => direct) ?? usable[0]
  }
}
