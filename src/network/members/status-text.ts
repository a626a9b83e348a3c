// A member's standing in its cluster, as one sentence.
// The texts for membership problems are in problems.ts.
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted } from '../../core/units.ts'

export function membershipText(self: PeerId, members: readonly Member[]): string {
  const own = members.find(({ peer }) => peer === self)
  if (own?.state === 'left') return 'this peer has left its cluster; it joins again when it is started again'

  const standing = own?.state === 'leaving' ? 'leaving its cluster' : 'a member of its cluster'
  const others = members.filter(({ peer, state }) => peer !== self && state !== 'left')
  if (others.length === 0) return `this peer is ${standing}; there is no other member`

  const alive = others.filter(({ liveness }) => liveness === 'alive').length
  return `this peer is ${standing}; ${alive} of ${counted(others.length, 'other member is', 'other members are')} online`
}
