// Ignores peers that DHT responses name again and again. Every response names twenty servers, mostly the same as the
// one before, and kad-dht handles each as a discovery: it updates the peer store and may dial. That was most of the
// work of a lookup, and peers that had died were dialed after every response. Here a peer named moments ago at the same
// addresses is skipped, and the addresses in a response are limited.

import { textOf } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { limits } from '../../../core/limits.ts'
import type { KadResponses } from '../libp2p/internals.ts'
import { networkLimits, networkTimes } from '../limits.ts'

/** Intercepts the event that kad-dht dispatches for each peer named in a response. */
export function skipRepeatedPeers(answers: KadResponses, clock: Clock): void {
  const dispatch = answers.safeDispatchEvent
  const mentioned = new Lru<string, { addresses: string; atMs: number }>(networkLimits.dhtServersRemembered)

  answers.safeDispatchEvent = (type, init) => {
    const { id } = init.detail
    const multiaddrs = init.detail.multiaddrs
      .slice(0, limits.addressesPerPeerMax)
      .filter(({ bytes }) => bytes.byteLength <= limits.addressCharactersMax)

    // Binary keys are cheaper to make than text forms.
    const peer = textOf(id.toMultihash().bytes)
    const addresses = multiaddrs.map(({ bytes }) => textOf(bytes)).join()

    const nowMs = clock.monotonicMs()
    const lastMention = mentioned.get(peer)
    const isRepeated = lastMention?.addresses === addresses && nowMs - lastMention.atMs < networkTimes.dhtMentionMs
    if (isRepeated) return true

    mentioned.set(peer, { addresses, atMs: nowMs })
    return dispatch.call(answers, type, { detail: { id, multiaddrs } })
  }
}
