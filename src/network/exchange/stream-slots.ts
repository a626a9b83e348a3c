// Keeps this peer's streams of the block protocol within what another peer accepts. One more would be reset, and its fetch would back off
// for seconds; here it waits for the next free place.
import { abortable } from '../../base/abort.ts'
import { Slots } from '../../base/slots.ts'
import { limits } from '../../core/limits.ts'
import { delegating } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Network } from '../../core/ports.ts'

/** Every stream that is opened through the result must be aborted in the end. */
export function withStreamSlots(network: Network): Network {
  const byPeer = new Map<PeerId, { slots: Slots; users: number }>()
  return {
    ...delegating(network),
    handle: (...given) => network.handle(...given),
    async open(target, protocols, options) {
      const peer = typeof target === 'string' ? target : target.peer
      const entry = byPeer.get(peer) ?? { slots: new Slots(limits.blocksStreamsMax), users: 0 }
      byPeer.set(peer, entry)
      entry.users++
      const taking = entry.slots.take(1)
      const release = async (): Promise<void> => {
        const giveBack = await taking
        giveBack()
        if (--entry.users === 0) byPeer.delete(peer)
      }
      try {
        await abortable(taking, options?.signal)
        const channel = await network.open(target, protocols, options)
        if (channel.gone.aborted) void release()
        else channel.gone.addEventListener('abort', release, { once: true })
        return channel
      } catch (error) {
        void release()
        throw error
      }
    },
  }
}
