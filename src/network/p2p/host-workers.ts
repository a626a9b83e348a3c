// Starts the background work of a host: staying reachable, and opening and limiting connections.
import type { Connection } from '@libp2p/interface'
import type { Scope } from '../../base/scope.ts'
import { runWorkers } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import { closeIdleConnections } from './connections/close-idle.ts'
import { limitConnections } from './connections/limit.ts'
import { SelfLookup } from './dht/self-lookup.ts'
import { startAutoDialer } from './discovery.ts'
import { gossipHeartbeat } from './gossip/heartbeat.ts'
import type { HostDeps, HostOptions, Stack } from './host.ts'
import { keepReachable, type Reachable } from './reach/keep-reachable.ts'

/** Starts the workers that open, limit and maintain connections. */
export function startConnectionWorkers(
  deps: HostDeps,
  options: HostOptions,
  { stack, reachable }: { stack: Stack; reachable: Reachable },
  scope: Scope,
): void {
  const { node, dht, gossip, ownCopy } = stack
  startAutoDialer(deps, options, stack, scope)
  startConnectionLimits(deps, options, { stack, reachable }, scope)

  const selfLookup = new SelfLookup({ dht, self: node.peerId.toMultihash().bytes, clock: deps.clock })
  runWorkers(scope, deps, [selfLookup, ownCopy, gossipHeartbeat(gossip)])
}

/** Starts finding out how others can reach this peer, and using or offering relays accordingly. */
export function startReachability(
  deps: HostDeps,
  options: HostOptions,
  stack: Stack,
  scope: Scope,
): Promise<Reachable> {
  const { clock, random, log, activity } = deps
  const { node, network, circuit, components, confirmed, announce, rendezvous, autoDialer, keyring } = stack
  const isChosenHub = (peer: PeerId): boolean => autoDialer.isHub(peer)
  const relay = options.relay ?? { alwaysRelay: false, relayRate: 0 }

  return keepReachable(
    {
      node,
      network,
      circuit,
      components,
      confirmed,
      announce,
      rendezvous,
      isChosen: isChosenHub,
      clock,
      random,
      log,
      activity,
    },
    { ...relay, private: keyring !== undefined },
    scope,
  )
}

function startConnectionLimits(
  { clock, log, activity }: HostDeps,
  options: HostOptions,
  { stack, reachable }: { stack: Stack; reachable: Reachable },
  scope: Scope,
): void {
  const { node, network, gossip, dhts, autoDialer, keyring } = stack

  const protectedPeers = (): Set<PeerId> => {
    const members = keyring?.provenPeers() ?? []
    return new Set([...autoDialer.bootstrapPeers(), ...reachable.relayPeers(), ...members])
  }
  const isUseful = (connection: Connection) => network.wasUseful(connection)
  const usefulPeers = (): Set<string> => new Set(gossip.getTopics().flatMap((topic) => gossip.getMeshPeers(topic)))
  limitConnections({ node, most: options.connectionsMax, protectedPeers, isUseful, usefulPeers, clock }, scope)

  if (keyring) closeIdleConnections({ node, gossip, dhts, autoDialer, reachable, clock, log, activity }, scope)
}
