// Determines which machines keep the off-site copies (the keepers), and which have stopped without an admin's request.
// A site is a zone that can be trusted to be a separate location; see `siteOf`. These are pure functions.

import { type RingMember, siteOf, sitesOf } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'

export interface Keeper {
  peer: PeerId
  name: string
  site: string
  /** The incarnation (a counter) of the last claim in which the machine offered space in that zone (`site`). */
  incarnation: number
}

export interface KeeperFacts {
  /** The joined members, storage machines too. */
  members: readonly (RingMember & Pick<Keeper, 'name' | 'incarnation'>)[]
  /** True for another machine that is or was a member without being an admin, and that no admin has removed. */
  isGuest(peer: PeerId): boolean
  /** Storage machines count only if this is true, since they keep only private folders. */
  hasPrivateFolders: boolean
}

/**
 * Updates the off-site keepers. If `hasEnded` is true, there is no second zone any more, and `keepers` lists the
 * machines that used to provide one.
 */
export function keepersAfter(
  before: readonly Keeper[],
  { members, isGuest, hasPrivateFolders }: KeeperFacts,
): { keepers: Keeper[]; hasEnded: boolean } {
  const storingMembers = members.filter(({ capacity, isStorage }) => capacity > 0 && (hasPrivateFolders || !isStorage))
  const sites = sitesOf(storingMembers)
  if (sites.size < 2) {
    const keepers = before.filter(({ peer, site }) => isGuest(peer) && !sites.has(site))
    return { keepers, hasEnded: keepers.length > 0 }
  }

  const keepers: Keeper[] = []
  for (const member of storingMembers) {
    const { peer, name, incarnation } = member
    const site = siteOf(member)
    if (site !== undefined && isGuest(peer)) keepers.push({ peer, name, site, incarnation })
  }
  return { keepers, hasEnded: false }
}
