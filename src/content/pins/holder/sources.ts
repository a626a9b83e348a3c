// Chooses the members from which a holder fetches a replica, and their order. It uses only what this machine already
// knows about the members, and contacts none of them.
import { limits } from '../../../core/limits.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import type { Context } from '../context.ts'
import type { Pin } from '../pin.ts'
import type { FetchState } from './decide.ts'

/**
 * The members that probably have the content come first, by lowest latency. After a failure all other members follow,
 * since they may have the missing block for another pin.
 */
export function sourcesOf(
  membership: Context['membership'],
  pin: Pin,
  { auditor, from, failures }: FetchState,
): PeerInfo[] {
  const likely = [...from, ...pin.holders, ...pin.pinRequests.map(({ by }) => by)]
  if (auditor) likely.unshift(auditor)
  const likelyPeers = new Set(likely)
  const likelyMembers = [...likelyPeers].flatMap((peer) => membership.member(peer) ?? [])
  likelyMembers.sort((a, b) => (a.latencyMs ?? Number.POSITIVE_INFINITY) - (b.latencyMs ?? Number.POSITIVE_INFINITY))

  // A fetch asks only `fetchPeersMax` peers at a time, so each failure rotates the list by that many.
  const others = failures > 0 ? membership.members().filter(({ peer }) => !likelyPeers.has(peer)) : []
  const rotatedOthers = rotated(others, failures * limits.fetchPeersMax)

  return [...likelyMembers, ...rotatedOthers]
    .filter(({ peer, liveness, state }) => peer !== membership.self && liveness !== 'dead' && state !== 'left')
    .map(({ peer, addresses }) => ({ peer, addresses }))
}

/** `rotated([a, b, c], 1)` is `[b, c, a]`. */
function rotated<T>(items: readonly T[], steps: number): T[] {
  if (items.length === 0) return []

  const start = steps % items.length
  return [...items.slice(start), ...items.slice(0, start)]
}
