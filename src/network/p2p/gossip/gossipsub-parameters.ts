// The parameters with which gossipsub runs. Those that are not set here, such as the size of the mesh, have gossipsub's
// defaults. heartbeat.ts runs the heartbeat.
import { networkLimits } from '../limits.ts'

export const gossipsubParameters = {
  allowPublishToZeroTopicPeers: true,
  fallbackToFloodsub: false,
  fastMsgIdFn: fastMessageId,
  maxInboundDataLength: networkLimits.gossipPacketBytesMax,
  // Exceeding this resets the stream. send-queues.ts drops messages earlier, so only control traffic can exceed it.
  maxOutboundBufferSize: networkLimits.gossipQueueBytesMax + networkLimits.gossipPacketBytesMax,
  // Do not penalize peers that share an IP address: many peers on one machine, or behind one NAT, are normal here.
  scoreParams: { IPColocationFactorWeight: 0 },
}

/**
 * A cheap ID by which gossipsub recognizes copies of a message. A message arrives from each mesh peer, and without this
 * ID every copy's signature would be checked. Gossipsub remembers the ID only for a valid message, so a forgery cannot
 * suppress the real one.
 */
function fastMessageId({ from, signature }: { from?: Uint8Array; signature?: Uint8Array }): string {
  const parts = [from, signature].filter((part) => part !== undefined)
  return Buffer.concat(parts).toString('latin1')
}
