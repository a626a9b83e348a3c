// Limits this peer's block protocol streams to the number that another peer accepts. An extra stream would be reset,
// and its fetch would back off for seconds; here it waits for the next free slot instead.
import { abortable } from '../../base/abort.ts'
import { Slots } from '../../base/slots.ts'
import { delegating } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Network } from '../../core/ports.ts'
import { exchangeLimits } from './limits.ts'

export interface SlottedNetwork extends Network {
  /** True while a stream to this peer waits for a slot. */
  isAwaited(peer: PeerId): boolean
}

/**
 * Wraps a network so that `open` waits for a slot. Only an abort frees the slot, so every stream must eventually be
 * aborted. `onWait` is called when a stream has to wait, so that the caller can close an idle one.
 */
export function withStreamSlots(network: Network, onWait: (peer: PeerId) => void): SlottedNetwork {
  // `users` counts the streams to a peer that hold a slot or wait for one.
  const byPeer = new Map<PeerId, { slots: Slots; users: number }>()
  const isAwaited = (peer: PeerId): boolean => (byPeer.get(peer)?.users ?? 0) > exchangeLimits.blocksStreamsMax

  return {
    ...delegating(network),
    isAwaited,
    handle: (...given) => network.handle(...given),
    async open(target, protocols, options) {
      const peer = typeof target === 'string' ? target : target.peer
      const entry = byPeer.get(peer) ?? { slots: new Slots(exchangeLimits.blocksStreamsMax), users: 0 }
      byPeer.set(peer, entry)
      entry.users++

      const slotTaken = entry.slots.take(1)
      if (isAwaited(peer)) onWait(peer)

      // A request for a slot cannot be withdrawn, so this waits for the slot and then gives it back.
      const release = async (): Promise<void> => {
        const giveBack = await slotTaken
        giveBack()
        entry.users--
        if (entry.users === 0) byPeer.delete(peer)
      }

      try {
        await abortable(slotTaken, options?.signal)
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
