// The index behind the Delegated Routing V1 HTTP API: it looks up providers, peer addresses and IPNS records. Each
// query is an operation with a timeout, and is aborted when the peer stops.

import { type Abortable, linkedController, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { withoutPeerId } from '../../core/address.ts'
import type { PeerId } from '../../core/peer.ts'
import type { RoutedPeer, RoutingIndex } from '../../core/routing-index.ts'
import type { HubPort } from '../../network/routing/hub-port.ts'
import type { Operations } from '../ground/in-flight.ts'
import { operationTimes } from '../ground/limits.ts'
import type { Online } from '../node/online.ts'

/** `needOnline` throws NO_PEER while the peer is offline. */
export function routingIndex(
  { operations, clock, hubPort }: { operations: Operations; clock: Clock; hubPort: HubPort },
  needOnline: () => Online,
): RoutingIndex {
  const bounded = <T>(options: Abortable, what: string, work: (signal: AbortSignal) => Promise<T>) =>
    operations.run(options, (signal) => withDeadline(clock, operationTimes.routingMs, what, work, { signal }))

  const requireServed = async (name: PeerId, signal: AbortSignal): Promise<void> => {
    const { takedowns } = needOnline().components
    await takedowns.ready({ signal })
    takedowns.guard.requireName(name)
  }

  return {
    providers: (cid, { hubs = false, ...options } = {}) =>
      operations.stream(options, async function* (signal) {
        const { findProviders, findHere } = needOnline().components
        const find = hubs ? findProviders : findHere
        yield* inTime(clock, signal, (searchSignal) => find(cid, { signal: searchSignal }))
      }),

    peer: (peer, options = {}) =>
      bounded(options, `looking for ${peer}`, (signal) => peerOf(needOnline(), peer, signal)),

    ipns: (name, options = {}) =>
      bounded(options, 'looking for the name', async (signal) => {
        await requireServed(name, signal)

        try {
          return await needOnline().components.ipns.resolve(name, { signal })
        } catch (error) {
          if (codeOf(error) === 'IPNS_NOT_FOUND' || codeOf(error) === 'IPNS_EXPIRED') return undefined
          throw error
        }
      }),

    publishIpns: (name, record, options = {}) =>
      bounded(options, 'publishing the name', async (signal) => {
        await requireServed(name, signal)
        await needOnline().components.ipns.republish(name, record, { signal })
      }),

    tokens: () => needOnline().host.hubTokens(),
    servedAt: (port) => {
      hubPort.port = port
    },
  }
}

/** Ends the stream without an error at the timeout, because a partial HTTP response is better than a late one. */
async function* inTime<T>(
  clock: Clock,
  signal: AbortSignal,
  source: (signal: AbortSignal) => AsyncIterable<T>,
): AsyncGenerator<T> {
  const { controller, detach } = linkedController(signal)
  const cancel = clock.timer(operationTimes.routingMs, () => controller.abort(new Error('the search timed out')))

  try {
    yield* source(controller.signal)
  } catch (error) {
    signal.throwIfAborted()
    if (!controller.signal.aborted) throw error
  } finally {
    cancel()
    detach()
    controller.abort(new Error('the search has ended'))
  }
}

/** Combines a member's own listed addresses with the ones from libp2p's peer store or, failing that, from the DHT. */
async function peerOf(
  { host, components }: Online,
  peer: PeerId,
  signal: AbortSignal,
): Promise<RoutedPeer | undefined> {
  if (peer === host.network.self) return { peer, addresses: host.network.addresses().map(withoutPeerId), protocols: [] }

  const foundPeer = await host.findPeer(peer, { signal })
  const listedAddresses = components.members.member(peer)?.addresses ?? []
  if (!foundPeer && listedAddresses.length === 0) return undefined

  const addresses = [...new Set([...listedAddresses, ...(foundPeer?.addresses ?? [])])]
  return { peer, addresses, protocols: foundPeer?.protocols ?? [] }
}
