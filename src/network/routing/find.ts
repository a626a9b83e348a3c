// Finds the providers of a CID. It checks the local store, then queries the holders in the cluster's records, the
// connected peers and the DHT in parallel. Hubs are queried slightly later, or once the other sources have found
// nothing, because the HTTP query reveals the CID to the hub and most searches have ended by then. Providers are
// yielded as they arrive, normally once per source. A failing or silent source does not affect the others, and the
// search ends after `times.lookUpMs` at the latest.
import type { CID } from 'multiformats/cid'
import { type Abortable, linkedController } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { withoutPeerId } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import type { FoundVia, PeerId, PeerInfo, Provider } from '../../core/peer.ts'
import type { BlockStore, Dht, FindProviders, Network, Searching } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { HubIndex } from './hub-index.ts'
import { routingTimes } from './limits.ts'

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

/** A search never throws for lack of providers; it rejects with the caller's reason when `signal` aborts. */
export function providerSearch(deps: SearchDeps): FindProviders {
  return async function* findProviders(cid, { signal, skips } = {}) {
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
      for await (const provider of search(deps, cid, controller.signal, skips)) {
        yield provider
        // Holders from the cluster's records do not count toward `providersMax`. Content split into groups may have
        // more holders than that, and a fetch needs all of them.
        if (provider.via === 'ring') continue
        // Count distinct peers, so that duplicates from several sources do not use up the limit.
        if (peers.add(provider.peer).size === limits.providersMax) return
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
  signal: AbortSignal,
  skips: Searching['skips'],
): AsyncGenerator<Provider> {
  const found: Provider[] = []
  const isNew = newOnly(deps.self)
  let searching = 0
  let isFound = false
  let news = Promise.withResolvers<void>()
  const joining = deps.dht.joining?.({ signal })
  const ask = async (via: FoundVia, source: () => AsyncIterable<PeerInfo>, after?: Promise<void>) => {
    searching++
    let named = 0
    try {
      if (after) await after
      for await (const { peer, addresses } of source()) {
        if (signal.aborted || named === (via === 'ring' ? limits.membersMax : limits.providersMax)) break
        const provider: Provider = { peer, addresses: addresses.slice(0, limits.addressesPerPeerMax), via }
        if (skips?.(peer) || !isNew(provider)) continue
        named++
        found.push(provider)
        isFound = true
        news.resolve()
      }
    } catch (error) {
      if (!signal.aborted)
        deps.log.debug(`the search for providers of ${cid} failed at the source '${via}': ${sentenceOf(error)}`)
    }
    searching--
    news.resolve()
  }
  signal.addEventListener('abort', () => news.resolve(), { once: true })
  const first = [
    ask('ring', () => deps.holders(cid, { signal })),
    ask('peers', () => deps.askConnected(cid, { signal })),
    ask('dht', () => deps.dht.findProviders(cid, { signal, skips }), joining),
    ...(joining ? [ask('peers', () => deps.askConnected(cid, { signal }), joining)] : []),
  ]
  if (deps.hubs?.isWorthAsking)
    void ask('hub', () =>
      askHubs(
        deps,
        cid,
        Promise.all(first).then(() => isFound),
        signal,
      ),
    )
  while (!signal.aborted) {
    for (let next = found.shift(); next; next = found.shift()) yield next
    if (searching === 0) return
    await news.promise
    news = Promise.withResolvers()
  }
}

/** Queries hubs after the other sources' head start, or earlier if `others` resolves to false (nothing found). */
async function* askHubs(deps: SearchDeps, cid: CID, others: Promise<boolean>, signal: AbortSignal) {
  const { controller, detach } = linkedController(signal)
  const headStart = sleep(deps.clock, routingTimes.hubHeadStartMs, controller.signal).catch(waitCancelled)
  await Promise.race([headStart, others.then((isFound) => (isFound ? headStart : undefined))])
  detach()
  controller.abort()
  if (!signal.aborted && deps.hubs) yield* deps.hubs.providers(cid, { signal })
}

/** A filter that passes each provider once per source, and once more if it first came without addresses. */
function newOnly(self: PeerId): (provider: Provider) => boolean {
  const dialable = new Map<string, boolean>()
  return ({ peer, addresses, via }) => {
    if (peer === self) return false
    const key = `${via} ${peer}`
    const known = dialable.get(key)
    if (known || (known === false && addresses.length === 0)) return false
    dialable.set(key, addresses.length > 0)
    return true
  }
}
