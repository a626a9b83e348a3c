// Which losses content tolerates. Pure. Content consists of parts, each with copies on some machines, and survives a
// loss only if every part keeps a copy.
import type { Tolerance } from '../../../api/pins.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership } from '../../../core/ports.ts'

/** For each part, the machines that have a copy. */
export type Parts = readonly (readonly PeerId[])[]
export type ZoneOf = (peer: PeerId) => string

export function zonesIn(membership: Pick<Membership, 'member'>): ZoneOf {
  return (peer) => membership.member(peer)?.zone ?? ''
}

/** The fewest machines, or other failure domains, that any part is in. 0 without parts. */
export function spreadOf(parts: Parts, domainOf: (peer: PeerId) => string = String): number {
  const sizes = parts.map((machines) => new Set(machines.map(domainOf)).size)
  return sizes.reduce((least, size) => Math.min(least, size), sizes[0] ?? 0)
}

/** How many machines, disks or zones may be lost together in the worst case. Undefined if some part has no copy. */
export function toleranceOf(parts: Parts, zoneOf: ZoneOf): Tolerance | undefined {
  const machines = spreadOf(parts) - 1
  // `disks` equals `machines`: a copy is spread over all disks of its machine, so losing any one can break it.
  return machines < 0 ? undefined : { machines, disks: machines, zones: spreadOf(parts, zoneOf) - 1 }
}
