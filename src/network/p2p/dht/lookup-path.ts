// Statistics of one DHT lookup, from kad-dht's query events: how many peers were queried, how many failed, and how many
// hops away the answer was. A peer in our routing table is one hop away; a peer named in its response is two.
import type { QueryEvent } from '@libp2p/kad-dht'

export class LookupPath {
  readonly #hopsByPeer = new Map<string, number>()
  #asked = 0
  #failed = 0
  #hops: number | undefined

  /** Peers that were asked, or dialed in order to be asked. */
  get asked(): number {
    return this.#asked
  }

  /** The asked peers that did not answer. */
  get failed(): number {
    return this.#failed
  }

  /**
   * For `closest`, the hops to the server nearest to the key. For `findProviders`, the hops to the first server that
   * named a provider, or 0 if this peer already knew a provider. Undefined when nothing was found.
   */
  get hops(): number | undefined {
    return this.#hops
  }

  note(event: QueryEvent): void {
    switch (event.name) {
      case 'DIAL_PEER':
        this.#asked++
        // A peer that no response has named yet must come from the routing table.
        this.#noteHops(event.peer, 1)
        return
      case 'PEER_RESPONSE':
        for (const { id } of event.closer) this.#noteHops(id, this.#hopsTo(event.from) + 1)
        return
      case 'QUERY_ERROR':
        this.#failed++
        return
      case 'PROVIDER':
        if (event.providers.length > 0) this.#hops ??= this.#hopsTo(event.from)
        return
      case 'FINAL_PEER':
        // These events arrive nearest peer first.
        this.#hops ??= this.#hopsTo(event.peer.id)
    }
  }

  #noteHops(peer: { toString(): string }, hops: number): void {
    const key = peer.toString()
    if (!this.#hopsByPeer.has(key)) this.#hopsByPeer.set(key, hops)
  }

  #hopsTo(peer: { toString(): string }): number {
    return this.#hopsByPeer.get(peer.toString()) ?? 0
  }
}
