// The parameters with which gossipsub runs. Those that are not set here, such as the size of the mesh, have gossipsub's
// defaults. heartbeat.ts runs the heartbeat.
import { networkLimits } from '../limits.ts'

export const gossipsubParameters = {
  allowPublishToZeroTopicPeers: true,
  fallbackToFloodsub: false,
  fastMsgIdFn: fastMessageId,
  maxInboundDataLength: networkLimits.gossipPacketBytesMax,
  // This resets the stream. Messages are dropped earlier (send-queues.ts), so only control traffic can reach it.
  maxOutboundBufferSize: networkLimits.gossipQueueBytesMax + networkLimits.gossipPacketBytesMax,
  // Do not penalize peers that share an IP address: many peers on one machine, or behind one NAT, are normal here.
  scoreParams: { IPColocationFactorWeight: 0 },
}

/**
 * A message arrives from each mesh peer, and by default every copy's signature is checked. Gossipsub remembers this ID
 * only for a valid message, so a forgery cannot suppress one.
 */
function fastMessageId({ from, signature }: { from?: Uint8Array; signature?: Uint8Array }): string {
  const parts = [from, signature].filter((part) => part !== undefined)
  return Buffer.concat(parts).toString('latin1')
}
