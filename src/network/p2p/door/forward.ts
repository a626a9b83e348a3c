// Lets a visitor (a machine without a cluster key) reach the door of a member that it cannot dial, through a member
// that it can dial. A peer forwards only to connected peers that opt in by supporting `forwardedProtocol`, and offers
// the forwarding service only while such a peer is connected.
import type { Libp2p } from '@libp2p/interface'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { ByteReader, frameOf } from '../../../base/frames.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import type { Libp2pNetwork } from '../network.ts'
import { plainPeerId } from '../peer-id.ts'
import type { Door } from './door.ts'
import { doorLimits } from './limits.ts'

/** The forwarding member's door service. The visitor sends a framed PeerId, gets one byte back, then is forwarded. */
export const forwardService = '/potluck/forward/1'
/** The protocol from the forwarding member to the target peer, which passes the stream to `Door.receive`. */
export const forwardedProtocol = '/potluck/forwarded/1'

interface ForwardDeps {
  node: Libp2p
  network: Pick<Libp2pNetwork, 'speaks' | 'open'>
  door: Pick<Door, 'handle'>
  clock: Clock
}

/** Starts forwarding. Returns a function that stops it. */
export function forwardVisitors({ node, network, door, clock }: ForwardDeps): () => void {
  const targets = new Set<PeerId>()
  let close: (() => void) | undefined
  let underWay = 0
  const forward = async (visitor: Channel, accept: () => void, signal: AbortSignal): Promise<void> => {
    const request = await new ByteReader((options) => visitor.read(options)).frame(doorLimits.peerBytesMax, { signal })
    const peer = Buffer.from(request ?? []).toString() as PeerId
    if (!targets.has(peer) || underWay >= doorLimits.forwardedMax) return
    accept()
    underWay++
    try {
      await join(visitor, await network.open(peer, [forwardedProtocol], { signal }), signal)
    } finally {
      underWay--
    }
  }
  const update = (id: { toString(): string }): void => {
    const peer = plainPeerId(id)
    if (network.speaks(peer, forwardedProtocol)) targets.add(peer)
    else targets.delete(peer)
    if (targets.size > 0)
      close ??= door.handle(forwardService, (visitor, accept) =>
        withDeadline(clock, doorLimits.forwardMs, 'forwarding', (signal) => forward(visitor, accept, signal)),
      )
    else {
      close?.()
      close = undefined
    }
  }
  const stop = new AbortController()
  node.addEventListener('peer:identify', ({ detail }) => update(detail.peerId), { signal: stop.signal })
  node.addEventListener('peer:disconnect', ({ detail }) => update(detail), { signal: stop.signal })
  return () => {
    stop.abort()
    close?.()
  }
}

async function join(visitor: Channel, target: Channel, signal: AbortSignal): Promise<void> {
  const copy = async (from: Channel, to: Channel): Promise<void> => {
    for (let pieces = await from.read({ signal }); pieces; pieces = await from.read({ signal }))
      await to.write(pieces, { signal })
    await to.close({ signal })
  }
  try {
    await visitor.write([Uint8Array.of(1)], { signal })
    await Promise.all([copy(visitor, target), copy(target, visitor)])
  } catch (error) {
    target.abort(error as Error)
    throw error
  }
}

/**
 * Called by a visitor to ask a member to forward the channel to the door of `peer`. Throws PROTOCOL_UNSUPPORTED if the
 * member declines.
 */
export async function askToForward(channel: Channel, peer: PeerId, signal: AbortSignal): Promise<void> {
  await channel.write([frameOf([Buffer.from(peer)])], { signal })
  if (!(await channel.read({ signal })))
    throw new NetError('PROTOCOL_UNSUPPORTED', 'the member does not forward to that peer')
}
