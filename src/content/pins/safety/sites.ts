// Decides whether content would survive the loss of a house, and if not, why. Pure.
// `siteOf` in src/core/member.ts defines a site.
import { type RingMember, siteOf, sitesOf } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'

/**
 * Why content is at only one site, in rising order of urgency. `single`: only one copy is wanted. `members`: no member
 * at another site may hold it. `zones`: one could, but the copies go to zones that are not separate sites.
 */
export const siteCauses = ['single', 'copying', 'away', 'zones', 'members', 'room', 'failing'] as const
export type SiteCause = (typeof siteCauses)[number]

export interface SiteEvidence {
  copies: number
  /** Members that may hold the content. */
  allowed: readonly RingMember[]
  /** Machines with a proven copy, also those that are away and still expected. */
  proven: readonly RingMember[]
  /**
   * Why each member lacks a copy; undefined for a member that is not a target. Called only if a second site is missing.
   */
  obstacles: () => (peer: PeerId) => 'copying' | 'away' | 'room' | 'failing' | undefined
}

/** Undefined if the content has proven copies at two or more sites. */
export function whyOnOneSite({ copies, allowed, proven, obstacles }: SiteEvidence): SiteCause | undefined {
  const heldSites = sitesOf(proven)
  if (heldSites.size > 1) return undefined
  if (copies < 2) return 'single'
  if (sitesOf(allowed).union(heldSites).size < 2) return 'members'

  const obstacleOf = obstacles()
  const elsewhere = allowed.filter((member) => siteOf(member) !== undefined && !heldSites.has(siteOf(member)!))
  const obstaclesElsewhere = elsewhere.map(({ peer }) => obstacleOf(peer))

  // The first of these that applies to any member at another site is reported.
  const causesInOrder = ['copying', 'away', 'failing', 'room'] as const
  return causesInOrder.find((cause) => obstaclesElsewhere.includes(cause)) ?? 'zones'
}
