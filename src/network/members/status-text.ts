// A member's standing in its cluster, as one sentence.
// The texts for membership problems are in problems.ts.
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted } from '../../core/units.ts'

export function membershipText(self: PeerId, members: readonly Member[]): string {
  const own = members.find(({ peer }) => peer === self)
  if (own?.state === 'left') return 'this peer has left its cluster; it joins again when it is started again'
  const others = members.filter(({ peer, state }) => peer !== self && state !== 'left')
  const alive = others.filter(({ liveness }) => liveness === 'alive').length
  const doing = own?.state === 'leaving' ? 'leaving its cluster' : 'a member of its cluster'
  return `this peer is ${doing}; ${others.length === 0 ? 'there is no other member' : `${alive} of ${counted(others.length, 'other member is', 'other members are')} online`}`
}
