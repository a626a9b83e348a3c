// Wraps a network so that its protocols serve only members. Completing the private network's handshake is not enough: a
// hub does so to relay, and must not read anything. Membership is proven on a separate stream, so an early stream waits
// for the proof and is dropped if none arrives in time. A hub cannot check proofs, so it does not register these
// protocols, and callers fail at once. Outgoing streams are not restricted.
import { type Clock, sleep } from '../base/clock.ts'
import { CoreError } from './block.ts'
import type { PeerId } from './peer.ts'
import type { Admission, Channel, Membership, Network } from './ports.ts'
import { times } from './times.ts'

interface MembersOnlyDeps {
  membership: Pick<Membership, 'proven'>
  admission: Pick<Admission, 'proof'>
  clock: Clock
}

/** Returns a network whose `handle` serves only proven members. All other methods are unchanged. */
export function membersOnly(network: Network, { membership, admission, clock }: MembersOnlyDeps): Network {
  const awaitProof = async (peer: PeerId) => {
    const dueMs = clock.monotonicMs() + times.proofMs
    while (!membership.proven(peer)) {
      const leftMs = dueMs - clock.monotonicMs()
      if (leftMs <= 0) throw new CoreError('NOT_ADMITTED', `${peer} has not proven that it is a member of this cluster`)

      // Poll less often as time passes: a late proof means a busy machine, with many streams waiting.
      const pollMs = Math.max(times.proofPollMs, (times.proofMs - leftMs) / 4)
      await sleep(clock, Math.min(pollMs, leftMs))
    }
  }

  return {
    ...delegating(network),
    handle: async (protocol, options, handler) => {
      // A hub has no proof of its own. Register nothing, and return a stop function that does nothing.
      if (!admission.proof()) return async () => {}

      return await network.handle(protocol, options, async (channel: Channel) => {
        await awaitProof(channel.peer)
        await handler(channel)
      })
    },
  }
}

/** Returns a network that opens and accepts streams only for the allowed peers. */
export function restricted(network: Network, isAllowed: (peer: PeerId) => boolean): Network {
  const requireAllowed = (peer: PeerId): void => {
    if (!isAllowed(peer)) throw new CoreError('NOT_ADMITTED', `the role of ${peer} does not allow this protocol`)
  }

  return {
    ...delegating(network),
    open: async (peer, protocols, options) => {
      requireAllowed(typeof peer === 'string' ? peer : peer.peer)
      return await network.open(peer, protocols, options)
    },
    handle: (protocol, options, handler) =>
      network.handle(protocol, options, async (channel: Channel) => {
        requireAllowed(channel.peer)
        await handler(channel)
      }),
  }
}

export function delegating(network: Network): Omit<Network, 'handle'> {
  return {
    self: network.self,
    addresses: () => network.addresses(),
    connected: () => network.connected(),
    connect: (target, options) => network.connect(target, options),
    open: (peer, protocols, options) => network.open(peer, protocols, options),
    onPeer: (listen) => network.onPeer(listen),
    onDirect: (listen) => network.onDirect(listen),
  }
}
