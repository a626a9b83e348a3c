// Chooses which new peers are asked to dial this peer back. Several peers of one network add no information, so it
// prefers one peer from each network, public networks first. Pure.

import type { Connection } from '@libp2p/interface'
import { ipOfAddress, isLocalAddress } from '../addresses.ts'
import { networkLimits } from '../limits.ts'

interface Asked {
  /** The networks of the peers that have answered. */
  coveredNetworks: readonly string[]
  /** The number of answers that still count. */
  answerCount: number
  /** Chooses nobody from a network that is covered already. */
  isOnePerNetwork: boolean
}

export function chooseAmong(
  unasked: readonly Connection[],
  { coveredNetworks, answerCount, isOnePerNetwork }: Asked,
): Connection[] {
  const { dialBackAskedMax, dialBackNetworksMax } = networkLimits
  const { inNewNetworks, others } = splitByNetwork(unasked, coveredNetworks)

  // Peers of new networks may exceed the usual number of answers by `dialBackNetworksMax`.
  const slotsForNewNetworks = Math.max(0, dialBackAskedMax + dialBackNetworksMax - answerCount)
  const chosen = inNewNetworks.slice(0, slotsForNewNetworks)
  if (isOnePerNetwork) return chosen

  // The other peers only fill up to the usual number.
  const slotsForOthers = Math.max(0, dialBackAskedMax - answerCount - inNewNetworks.length)
  return [...chosen, ...others.slice(0, slotsForOthers)]
}

/** Separates the first connection to each network that is not covered yet from the others. Public ones come first. */
function splitByNetwork(
  connections: readonly Connection[],
  coveredNetworks: readonly string[],
): { inNewNetworks: Connection[]; others: Connection[] } {
  const networks = new Set(coveredNetworks)
  const inNewNetworks: Connection[] = []
  const others: Connection[] = []

  for (const connection of connections.toSorted((a, b) => publicFirst(a) - publicFirst(b))) {
    const network = networkOf(connection)
    if (networks.has(network)) others.push(connection)
    else inNewNetworks.push(connection)
    networks.add(network)
  }
  return { inNewNetworks, others }
}

/** A sort key that puts public addresses before local ones. */
function publicFirst({ remoteAddr }: Connection): number {
  return isLocalAddress(remoteAddr) ? 1 : 0
}

/** Groups connections by network: returns the first 16 bits of the remote IPv4 address, or 32 bits for IPv6. */
export function networkOf(connection: Connection | undefined): string {
  const ip = connection && ipOfAddress(connection.remoteAddr)
  if (!ip) return ''

  const separator = ip.includes(':') ? ':' : '.'
  return ip.split(separator).slice(0, 2).join(separator)
}
