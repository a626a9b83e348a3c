// Which machines the house relies on for its off-site copies, and which of them have stopped without an admin's wish. Pure.
import type { RingMember } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { siteOf, sitesOf } from '../../../content/pins/safety/sites.ts'

export interface Keeper {
  peer: PeerId
  name: string
  site: string
  /** Of its last claim with which it gave space there. */
  incarnation: number
}

export interface KeeperFacts {
  /** The joined members, storage machines too. */
  members: readonly (RingMember & Pick<Keeper, 'name' | 'incarnation'>)[]
  /** True for another machine that is or was a member without being an admin, and that no admin has removed. */
  isGuest(peer: PeerId): boolean
  /** Storage machines keep nothing else. */
  hasPrivateFolders: boolean
}

/** `hasEnded`: the cluster has no second site any more, and these machines provided it. */
export function keepersAfter(
  before: readonly Keeper[],
  { members, isGuest, hasPrivateFolders }: KeeperFacts,
): { keepers: Keeper[]; hasEnded: boolean } {
  const givers = members.filter(({ capacity, isStorage }) => capacity > 0 && (hasPrivateFolders || !isStorage))
  const sites = sitesOf(givers)
  if (sites.size < 2) {
    const keepers = before.filter(({ peer, site }) => isGuest(peer) && !sites.has(site))
    return { keepers, hasEnded: keepers.length > 0 }
  }
  const keepers = givers.flatMap((one) => {
    const [{ peer, name, incarnation }, site] = [one, siteOf(one)]
    return site !== undefined && isGuest(peer) ? { peer, name, site, incarnation } : []
  })
  return { keepers, hasEnded: false }
}
