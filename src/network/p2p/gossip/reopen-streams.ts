// Gossip across several connections to one peer. gossipsub opens one stream per peer, on a new connection. When that
// connection closes and another stays (one relayed, one direct), nothing opens the stream again and messages are lost.
// Running identify again on the remaining connection makes gossipsub reopen it.
import type { Connection, Libp2p } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { networkTimes } from '../limits.ts'

export interface GossipStreamsDeps {
  node: Libp2p
  identify: (connection: Connection) => Promise<unknown>
  clock: Clock
  log: Log
}

/** Reopens the gossip stream to a peer when one of its connections closes. Returns a function that stops this. */
export function reopenGossipStreams({ node, identify, clock, log }: GossipStreamsDeps): () => void {
  const waiting = new Map<string, () => void>()
  const reopen = (peer: Connection['remotePeer']) => {
    waiting.delete(peer.toString())
    const open = node.getConnections(peer).filter(({ status, limits }) => status === 'open' && !limits)
    const [best] = open.sort((a, b) => Number(b.direct) - Number(a.direct))
    if (!best) return
    identify(best).catch((error: unknown) =>
      log.debug(`could not reopen the broadcast stream to ${peer}: ${sentenceOf(error)}`),
    )
  }
  const onClose = ({ detail: { remotePeer } }: CustomEvent<Connection>) => {
    const key = remotePeer.toString()
    if (waiting.has(key) || node.getConnections(remotePeer).length === 0) return
    // Wait before reopening, because a connection's streams close a little later than the connection itself.
    waiting.set(
      key,
      clock.timer(networkTimes.gossipReopenMs, () => reopen(remotePeer)),
    )
  }
  node.addEventListener('connection:close', onClose)
  return () => {
    node.removeEventListener('connection:close', onClose)
    for (const cancel of waiting.values()) cancel()
  }
}
