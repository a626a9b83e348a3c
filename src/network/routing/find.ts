// Finds the providers of a CID. It checks the local store, then queries the holders in the cluster's records, the
// connected peers and the DHT in parallel. Hubs are queried slightly later, or once the other sources have found
// nothing, because the HTTP query reveals the CID to the hub and most searches have ended by then. Providers are
// yielded as they arrive, normally once per source. A failing or silent source does not affect the others, and the
// search ends after `times.lookUpMs` at the latest.
import type { CID } from 'multiformats/cid'
import { type Abortable, linkedController } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { withoutPeerId } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo, Provider } from '../../core/peer.ts'
import type { BlockStore, Dht, FindProviders, Network, Searching } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { HubIndex } from './hub-index.ts'
import { routingTimes } from './limits.ts'
import { SearchResults } from './search-results.ts'

export interface SearchDeps {
  self: PeerId
  network: Pick<Network, 'addresses'>
  store: Pick<BlockStore, 'has'>
  dht: Pick<Dht, 'findProviders' | 'joining'>
  /** Members that hold the CID, or are about to. */
  holders: (cid: CID, options?: Abortable) => AsyncIterable<PeerInfo>
  /** Connected peers that say they have a block. */
  askConnected: (cid: CID, options?: Abortable) => AsyncIterable<PeerInfo>
  /** The hubs to query over HTTP, if any. */
  hubs?: Pick<HubIndex, 'isWorthAsking' | 'providers'> | undefined
  clock: Clock
  log: Log
}

type RunningSearch = Searching & { signal: AbortSignal }

/** A search never throws for lack of providers; it rejects with the caller's reason when `signal` aborts. */
export function providerSearch(deps: SearchDeps): FindProviders {
  return async function* findProviders(cid, { signal, skips, onPause } = {}) {
    signal?.throwIfAborted()

    const peers = new Set<PeerId>()
    if (deps.store.has(cid)) {
      peers.add(deps.self)
      yield { peer: deps.self, addresses: deps.network.addresses().map(withoutPeerId), via: 'own' }
    }

    const { controller, detach } = linkedController(signal)
    const cancel = deps.clock.timer(times.lookUpMs, () =>
      controller.abort(new Error('the search for providers timed out')),
    )

    try {
      for await (const provider of search(deps, cid, { signal: controller.signal, skips, onPause })) {
        yield provider

        // Holders from the cluster's records ('ring') do not count toward `providersMax`. Content split into groups may
        // have more holders than that, and a fetch needs all of them.
        if (provider.via === 'ring') continue
        // Count distinct peers, so that duplicates from several sources do not use up the limit.
        peers.add(provider.peer)
        if (peers.size === limits.providersMax) return
      }

      signal?.throwIfAborted()
    } finally {
      cancel()
      detach()
      controller.abort(new Error('the search has ended'))
    }
  }
}

/**
 * Yields providers from all sources as they arrive, until all have ended or the signal aborts, even if they ignore it.
 */
async function* search(
  deps: SearchDeps,
  cid: CID,
  { signal, skips, onPause }: RunningSearch,
): AsyncGenerator<Provider> {
  const results = new SearchResults(deps, cid, signal, skips)
  // If this peer is still joining the DHT, this resolves once it has joined.
  const joining = deps.dht.joining?.({ signal })
  signal.addEventListener('abort', () => results.wake(), { once: true })

  const askConnected = () => deps.askConnected(cid, { signal })
  const directSources = [
    results.collect('ring', () => deps.holders(cid, { signal })),
    results.collect('peers', askConnected),
    results.collect('dht', () => deps.dht.findProviders(cid, { signal, skips }), joining),
  ]
  // Joining connects more peers, so ask the connected ones again afterwards.
  if (joining) directSources.push(results.collect('peers', askConnected, joining))

  if (deps.hubs?.isWorthAsking) {
    const isFoundDirectly = Promise.all(directSources).then(() => results.hasFound)
    void results.collect('hub', () => askHubs(deps, cid, isFoundDirectly, { signal, onPause }))
  }

  while (!signal.aborted) {
    while (results.queue.length > 0) yield results.queue.shift()!
    if (results.openSources === 0) return

    await results.changed
    results.resetChanged()
  }
}

/** Queries hubs after the other sources' head start, or earlier if those have all ended without finding anything. */
async function* askHubs(
  deps: SearchDeps,
  cid: CID,
  isFoundElsewhere: Promise<boolean>,
  { signal, onPause }: RunningSearch,
) {
  const { controller, detach } = linkedController(signal)
  const headStart = sleep(deps.clock, routingTimes.hubHeadStartMs, controller.signal).catch(waitCancelled)
  const earlyStart = isFoundElsewhere.then((isFound) => {
    // With a provider found, there is no reason to start early.
    if (isFound) return headStart
    return undefined
  })
  await Promise.race([headStart, earlyStart])

  detach()
  controller.abort()
  if (!signal.aborted && deps.hubs) yield* deps.hubs.providers(cid, { signal, onPause })
}
