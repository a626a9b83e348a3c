// Tracks which release of potluck each member runs, as it reports in its identify message. core/release.ts says what
// follows from that.
import type { PeerId } from '../../core/peer.ts'
import type { Network } from '../../core/ports.ts'
import { isTooOld, type OutdatedMember } from '../../core/release.ts'

export class MemberReleases {
  readonly #network: Pick<Network, 'releaseOf' | 'connected'>
  /** The peers that are outdated, or have proven their membership before they reported a release. */
  readonly #suspects = new Set<PeerId>()
  readonly #lastSeen = new Map<PeerId, string>()

  constructor(network: Pick<Network, 'releaseOf' | 'connected'>) {
    this.#network = network
  }

  /**
   * Call when a peer has proven its membership, and when such a peer is identified or disconnects. Returns true if
   * `outdated` may have changed.
   */
  review(peer: PeerId): boolean {
    const wasSuspect = this.#suspects.has(peer)
    return this.#check(peer) !== undefined || wasSuspect
  }

  /** Checks each suspect again: no event reports the end of a connection that was never identified. */
  outdated(): OutdatedMember[] {
    return [...this.#suspects].flatMap((peer) => this.#check(peer) ?? [])
  }

  /** The release that a member ran when it was last connected to this process. */
  lastSeen(peer: PeerId): string | undefined {
    return this.#lastSeen.get(peer)
  }

  #check(peer: PeerId): OutdatedMember | undefined {
    const network = this.#network
    if (!network.releaseOf) return undefined

    const release = network.releaseOf(peer)
    if (release !== undefined) this.#lastSeen.set(peer, release)

    const isSuspect = release === undefined ? this.#isConnected(peer) : isTooOld(release)
    if (!isSuspect) {
      this.#suspects.delete(peer)
      return undefined
    }

    this.#suspects.add(peer)
    return { peer, release }
  }

  #isConnected(peer: PeerId): boolean {
    return this.#network.connected().some((connection) => connection.peer === peer)
  }
}
