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
export function reopenGossipStreams({ node, gossip, identify, clock, log }: GossipStreamsDeps): () => void {
  /** By peer, the function that cancels its timer. */
  const scheduledReopens = new Map<string, () => void>()
  /** How often the stream was lost in a row, and when last. It determines the backoff. */
  const losses = new WeakMap<Connection, { count: number; atMs: number }>()
  let isStopped = false

  const bestConnection = (peer: PeerId): Connection | undefined => {
    const open = node.getConnections(peer).filter(({ status, limits }) => status === 'open' && !limits)
    return open.find(({ direct }) => direct) ?? open[0]
  }

  const reopen = (peer: PeerId): void => {
    scheduledReopens.delete(peer.toString())
    const connection = bestConnection(peer)
    if (!connection) return

    identify(connection).catch((error: unknown) =>
      log.debug(`could not reopen the broadcast stream to ${peer}: ${sentenceOf(error)}`),
    )
  }

  const reopenAfter = (peer: PeerId, delayMs: number): void => {
    if (isStopped || scheduledReopens.has(peer.toString()) || node.getConnections(peer).length === 0) return

    const cancel = clock.timer(delayMs, () => reopen(peer))
    scheduledReopens.set(peer.toString(), cancel)
  }

  const onLost = (peer: PeerId): void => {
    const connection = bestConnection(peer)
    if (!connection || scheduledReopens.has(peer.toString())) return

    const atMs = clock.monotonicMs()
    const last = losses.get(connection)
    const isRepeated = last !== undefined && atMs - last.atMs < 2 * networkTimes.gossipReopen.mostMs
    const count = isRepeated ? last.count + 1 : 1
    losses.set(connection, { count, atMs })

    reopenAfter(peer, backOffMs(count, networkTimes.gossipReopen))
  }

  const onClose = ({ detail }: CustomEvent<Connection>): void =>
    reopenAfter(detail.remotePeer, networkTimes.gossipReopen.firstMs)
  node.addEventListener('connection:close', onClose)
  onGossipStreamLost(gossip, onLost)

  return () => {
    isStopped = true
    node.removeEventListener('connection:close', onClose)
    for (const cancel of scheduledReopens.values()) cancel()
  }
}
