// A peer in the open network keeps its names and access keys as the records of a cluster of one. These ports cut that
// cluster off from the real network, so that no component can offer a member's protocol or a record to a stranger.
import { viewOf } from '../../content/placement/ring.ts'
import { CoreError } from '../../core/block.ts'
import type { Claim, Member } from '../../core/member.ts'
import type { Broadcast, Membership, Network } from '../../core/ports.ts'

/** For a subscription to events that never happen. Returns the function that ends it. */
function neverCalled(): () => void {
  return () => {}
}

async function refuse(): Promise<never> {
  throw new CoreError('NOT_ADMITTED', 'a peer in the open network has no other members')
}

/** A network and a broadcast that reach nobody, and that nobody reaches. */
export function isolatedPorts({ self }: Pick<Network, 'self'>): { network: Network; broadcast: Broadcast } {
  const network: Network = {
    self,
    addresses: () => [],
    connected: () => [],
    connect: refuse,
    open: refuse,
    handle: async () => async () => {},
    onPeer: neverCalled,
    onDirect: neverCalled,
  }

  return { network, broadcast: { publish: async () => 0, subscribe: neverCalled } }
}

/** The membership in which one peer owns every record. It is not stored, and never changes. */
export function soleMembership({ peer, zone, capacity }: Pick<Claim, 'peer' | 'zone' | 'capacity'>): Membership {
  const self: Member = { peer, zone, capacity, incarnation: 1, state: 'joined', addresses: [], liveness: 'alive' }
  const view = viewOf([{ peer, zone, capacity }])

  return {
    self: peer,
    members: () => [self],
    member: (asked) => (asked === peer ? self : undefined),
    view: () => view,
    proven: () => false,
    // The records count the claims, to learn how many members there have been. Nobody reads this one.
    claims: () => [new Uint8Array()],
    learn: () => false,
    onChange: neverCalled,
  }
}
