// Limits the routing table of a DHT. kad-dht dials every peer that a response names until it knows 1,280, so
// among hundreds of peers everybody is connected to everybody. Here a bucket holds at most Kademlia's k servers. Only
// the first few are dialed to fill it; the rest are added only if already connected. A peer that disconnects is removed
// at once, instead of when its bucket is full. kad-dht has no setting for either.
// A "contact" is an entry of the table. Its "distance" is the number of leading bits that its position shares with
// ours, and there is one bucket for each distance.
//
// Source: Maymounkov and Mazieres, "Kademlia: A Peer-to-peer Information System Based on the XOR Metric" (2002).
import type { Libp2p, PeerId as Libp2pPeerId } from '@libp2p/interface'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { compareDistance, sharedBits } from '../../../core/xor-distance.ts'
import type { Kad, KadContact, KadTable } from '../libp2p/internals.ts'
import { networkLimits, networkTimes } from '../limits.ts'

/** Applies the limits for the lifetime of the node. With `admits`, only the peers that it accepts are added. */
export function limitRoutingTable(
  { node, clock, admits }: { node: Libp2p; clock: Clock; admits?: (peer: Libp2pPeerId) => boolean },
  { routingTable }: Pick<Kad, 'routingTable'>,
): void {
  const { kb } = routingTable
  const ownPosition = sha256(node.peerId.toMultihash().bytes)
  /** By distance, the number of contacts that are being dialed. */
  const beingVerified = new Map<number, number>()

  const contactsAt = (distance: number): number => {
    let count = 0
    for (const { kadId } of kb.toIterable()) {
      if (sharedBits(ownPosition, kadId) === distance) count++
    }
    return count
  }

  // This `verify` only needs a connection to the contact. kad-dht's own would also ping after the handshake, which
  // proves nothing more and fails on a busy machine.
  kb.verify = async (contact, options) => {
    if (admits?.(contact.peerId) === false) return false

    const distance = sharedBits(ownPosition, contact.kadId)
    const verifyingCount = beingVerified.get(distance) ?? 0
    const isConnected = node.getConnections(contact.peerId).length > 0
    const contactsMax = isConnected ? networkLimits.dhtServersPerDistance : networkLimits.dhtDialedPerDistance
    if (contactsAt(distance) + verifyingCount >= contactsMax) return false

    if (isConnected) {
      routingTable.safeDispatchEvent('peer:ping', { detail: contact.peerId })
      return true
    }

    beingVerified.set(distance, verifyingCount + 1)
    try {
      // Limit the dial's time: kad-dht verifies one contact after another, so a dead one holds up the rest.
      const dial = (signal: AbortSignal) => node.dial(contact.peerId, { signal })
      await withDeadline(clock, networkTimes.dialAddressMs, 'connecting to a server of the DHT', dial, options)

      routingTable.safeDispatchEvent('peer:ping', { detail: contact.peerId })
      return true
    } catch {
      return false
    } finally {
      beingVerified.set(distance, beingVerified.get(distance)! - 1)
    }
  }

  node.addEventListener('peer:disconnect', ({ detail }) => void forget(routingTable, detail))
}

/**
 * The contacts to which a peer at `ownPosition` stays connected. These are its nearest contacts, and the few oldest
 * contacts of each bucket, which ensure that a lookup can reach every key.
 */
export function neededContacts(ownPosition: Uint8Array, contacts: readonly KadContact[]): Set<string> {
  const nearest = contacts
    .toSorted((a, b) => compareDistance(ownPosition, a.kadId, b.kadId))
    .slice(0, limits.dhtReplicas)
  const needed = new Set(nearest.map(({ peerId }) => peerId.toString()))

  const perDistance = new Map<number, number>()
  for (const { peerId, kadId } of contacts) {
    const distance = sharedBits(ownPosition, kadId)
    const count = perDistance.get(distance) ?? 0
    if (count < networkLimits.dhtDialedPerDistance) needed.add(peerId.toString())
    perDistance.set(distance, count + 1)
  }

  return needed
}

/** Removes a disconnected or unresponsive peer from the routing table. */
export async function forget(table: Pick<KadTable, 'remove'>, peer: Libp2pPeerId): Promise<void> {
  await table.remove(peer).catch(alreadyGone)
}

/** The peer store may have dropped the peer already, or be closed. */
function alreadyGone(): void {}
