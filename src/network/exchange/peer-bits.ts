// Gives each peer of a fetch one bit, so that a set of peers is a single bit mask (`PeerSet`). The first peer gets
// 0b001 and the third 0b100, so the set of both is 0b101.
import type { PeerId } from '../../core/peer.ts'
import type { PeerSet } from './locations.ts'

export const noPeers: PeerSet = 0n
export const allPeers: PeerSet = -1n

export class PeerBits {
  readonly #bits = new Map<PeerId, PeerSet>()

  /** The set that contains only this peer. A new peer gets the next free bit. */
  of(peer: PeerId): PeerSet {
    if (!this.#bits.has(peer)) this.#bits.set(peer, 1n << BigInt(this.#bits.size))
    return this.#bits.get(peer)!
  }

  /** Like `of`, but returns the empty set for a new peer. */
  ofKnown(peer: PeerId): PeerSet {
    return this.#bits.get(peer) ?? noPeers
  }

  ofAll(peers: Iterable<PeerId>): PeerSet {
    return [...peers].reduce((set, peer) => set | this.of(peer), noPeers)
  }
}
