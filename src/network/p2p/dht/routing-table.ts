// Limits the routing table of a DHT. kad-dht dials every peer that a response names until it knows 1,280, so
// among hundreds of peers everybody is connected to everybody. Here a bucket holds at most Kademlia's k servers. Only
// the first few are dialed to fill it; the rest are added only if already connected. kad-dht has no setting for that.
//
// A member that disconnects is removed at once. In the open network, servers close idle connections, so one stays until
// it fails a request, or cannot be dialed when another server needs its place.
//
// A "contact" is an entry of the table. Its "distance" is the number of leading bits that its position shares with
// ours, and there is one bucket for each distance.
//
// Source: Maymounkov and Mazieres, "Kademlia: A Peer-to-peer Information System Based on the XOR Metric" (2002).

import type { Libp2p, PeerId as Libp2pPeerId } from '@libp2p/interface'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { compareDistance, sharedBits } from '../../../core/xor-distance.ts'
import type { Kad, KadContact, KadTable } from '../libp2p/internals.ts'
import { networkLimits, networkTimes } from '../limits.ts'

interface RoutingTableDeps {
  node: Libp2p
  clock: Clock
  /** If given, only the peers that it accepts are added. */
  admits?: (peer: Libp2pPeerId) => boolean
  keepsDisconnected?: boolean
}

/** Applies the limits for the lifetime of the node. */
export function limitRoutingTable(deps: RoutingTableDeps, { routingTable }: Pick<Kad, 'routingTable'>): void {
  // kad-dht calls `verify` before it adds a contact, and adds it only if the result is true.
  const verifier = new ContactVerifier(deps, routingTable)
  routingTable.kb.verify = (contact, options) => verifier.verify(contact, options)

  if (deps.keepsDisconnected) return
  deps.node.addEventListener('peer:disconnect', ({ detail }) => void forget(routingTable, detail))
}

/**
 * Accepts a contact if its bucket has room and it is connected or can be dialed. kad-dht's own check would also ping
 * after the handshake, which proves nothing more and fails on a busy machine.
 */
class ContactVerifier {
  readonly #deps: RoutingTableDeps
  readonly #table: KadTable
  readonly #ownPosition: Uint8Array
  /** By distance, the number of contacts that are being dialed. They count against their bucket's limit. */
  readonly #dialCounts = new Map<number, number>()
  /** When each disconnected contact was last dialed to see whether it is still online. */
  readonly #checkedMs = new Lru<string, number>(networkLimits.dhtServersRemembered)

  constructor(deps: RoutingTableDeps, table: KadTable) {
    this.#deps = deps
    this.#table = table
    this.#ownPosition = sha256(deps.node.peerId.toMultihash().bytes)
  }

  async verify({ peerId, kadId }: KadContact, options?: Abortable): Promise<boolean> {
    const { node, admits, keepsDisconnected } = this.#deps
    if (admits?.(peerId) === false) return false

    const distance = sharedBits(this.#ownPosition, kadId)
    const isConnected = node.getConnections(peerId).length > 0
    const contactsMax = isConnected ? networkLimits.dhtServersPerDistance : networkLimits.dhtDialedPerDistance
    const isFull = (): boolean => this.#placesTakenAt(distance) >= contactsMax
    if (keepsDisconnected && isConnected && isFull()) await this.#removeOneIfOffline(distance, options)
    if (isFull()) return false
    if (isConnected) return this.#accept(peerId)

    this.#countDial(distance, 1)
    const isOnline = await this.#canDial(peerId, options)
    this.#countDial(distance, -1)
    return isOnline && this.#accept(peerId)
  }

  /** Dials one disconnected contact of a bucket that has not been checked lately. */
  async #removeOneIfOffline(distance: number, options?: Abortable): Promise<void> {
    const { node, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const isDue = ({ peerId, kadId }: KadContact): boolean => {
      if (sharedBits(this.#ownPosition, kadId) !== distance || node.getConnections(peerId).length > 0) return false

      const checkedMs = this.#checkedMs.peek(peerId.toString()) ?? Number.NEGATIVE_INFINITY
      return nowMs - checkedMs >= networkTimes.dhtContactCheckMs
    }

    const contact = [...this.#table.kb.toIterable()].find(isDue)
    if (!contact) return

    this.#checkedMs.set(contact.peerId.toString(), nowMs)
    const isOnline = await this.#canDial(contact.peerId, options)
    if (!isOnline && !options?.signal?.aborted) await forget(this.#table, contact.peerId)
  }

  async #canDial(peerId: Libp2pPeerId, options?: Abortable): Promise<boolean> {
    const { node, clock } = this.#deps

    try {
      // Limit the dial's time: kad-dht verifies one contact after another, so a dead one holds up the rest.
      const dial = (signal: AbortSignal) => node.dial(peerId, { signal })
      await withDeadline(clock, networkTimes.dialAddressMs, 'connecting to a server of the DHT', dial, options)
      return true
    } catch {
      return false
    }
  }

  #accept(peerId: Libp2pPeerId): true {
    this.#table.safeDispatchEvent('peer:ping', { detail: peerId })
    return true
  }

  #placesTakenAt(distance: number): number {
    let count = this.#dialCounts.get(distance) ?? 0
    for (const { kadId } of this.#table.kb.toIterable()) {
      if (sharedBits(this.#ownPosition, kadId) === distance) count++
    }
    return count
  }

  #countDial(distance: number, change: 1 | -1): void {
    const count = this.#dialCounts.get(distance) ?? 0
    this.#dialCounts.set(distance, count + change)
  }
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
