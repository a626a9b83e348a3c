// A member's tokens are its positions on the ring; their number grows with its capacity. They depend on that member
// alone, so all peers agree on them and a join changes no other member's tokens. They are cached, because hashing them
// is most of the work of building a ring.
import { Lru } from '../../base/lru.ts'
import { positionOf } from '../../core/keyspace.ts'
import { limits } from '../../core/limits.ts'
import type { RingMember } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { placementLimits } from './limits.ts'

const known = new Lru<PeerId, BigUint64Array>(limits.membersMax)

/** The number of tokens for a capacity in bytes. Only a capacity of 0 gets none. */
export function tokenCount(capacity: number): number {
  if (capacity === 0) return 0
  const share = Math.round(capacity / placementLimits.tokenCapacityBytes)
  return Math.min(Math.max(share, placementLimits.tokensMin), placementLimits.tokensMax)
}

/** The positions of a member's tokens, unsorted. Raising the capacity adds tokens and keeps the existing ones. */
export function tokensOf({ peer, capacity }: RingMember): BigUint64Array {
  const count = tokenCount(capacity)
  let tokens = known.get(peer)
  if (!tokens || tokens.length < count) {
    tokens = BigUint64Array.from({ length: count }, (_, index) => positionOf(`${peer}/${index}`))
    known.set(peer, tokens)
  }
  return tokens.subarray(0, count)
}
