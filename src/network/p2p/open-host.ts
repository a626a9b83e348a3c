// Builds the parts of a host (host.ts) and starts them in order. If a step fails, the parts that have been started are
// stopped again.
import type { Multiaddr } from '@multiformats/multiaddr'
import { Scope } from '../../base/scope.ts'
import { parseAddress, peerOfAddress } from './addresses.ts'
import { Libp2pDht } from './dht/dht.ts'
import { autoDialerOf } from './discovery.ts'
import { forwardGuests, forwardVisitors } from './door/forward.ts'
import { envelopesOf } from './envelopes.ts'
import { GossipBroadcast } from './gossip/broadcast.ts'
import { paceGossipToKubo } from './gossip/kubo-pacing.ts'
import { reopenGossipStreams } from './gossip/reopen-streams.ts'
import type { Host, HostDeps, HostOptions, Stack } from './host.ts'
import { hostOf } from './host-methods.ts'
import { startConnectionWorkers, startReachability } from './host-workers.ts'
import { peerIdOf } from './identity.ts'
import { TableDatastore } from './libp2p/datastore.ts'
import { createNode, type Node } from './libp2p/node.ts'
import { Libp2pNetwork } from './network.ts'
import { formerAddresses } from './peer-addresses.ts'
import { startPunching } from './punch/puncher.ts'
import { Keyring } from './secrets/keyring.ts'
import { Ed25519Signer } from './signer.ts'
import { startNode, stopNode } from './start-stop.ts'

/**
 * Starts the host. Throws ADDRESS_INVALID, IDENTITY_INVALID, SECRET_INVALID, PORT_IN_USE, LISTEN_FAILED.
 * Bootstrap peers are dialed in the background, so it succeeds even if none of them answers.
 */
export async function openHost(deps: HostDeps, options: HostOptions): Promise<Host> {
  const { clock, random, log, activity } = deps
  const addresses = [...options.listen, ...options.bootstrap, ...(options.announce ?? [])]
  for (const address of addresses) parseAddress(address)

  // Build the parts. Only a private network has a keyring. The scope stops the parts in reverse order.
  const keyring = keyringOf(deps, options)
  await using scope = new Scope()
  scope.defer(() => keyring?.close())

  const isPrivate = keyring !== undefined
  const datastore = TableDatastore.open({ table: deps.datastore, clock, log, activity, isPrivate })
  scope.defer(() => datastore.close())

  const signer = new Ed25519Signer(options.identity)
  const createdNode = await createNode({ datastore, signer, clock, random, log }, { ...options, keyring })
  const stack = buildStack(deps, options, createdNode, { keyring, datastore, signer })
  const { node, network, gossip, identify, door, tcp, rendezvous, ownCopy } = stack
  scope.defer(() => rendezvous.change('off'))
  scope.defer(() => stopNode(node, clock, log))

  // Set up what must be in place for the first connection.
  if (keyring) {
    scope.use(tcp.keepSlowHandshakes(clock))
    scope.defer(forwardVisitors({ node, network, door, clock }))
    await rendezvous.begin(options.rendezvous ?? 'off')
  }

  await startPunching({ node, tcp, clock, log }, scope)
  // Another machine may run with a copy of this identity. Look for it where this identity has been before.
  ownCopy.suspect(await formerAddresses(node, options))
  await deps.beforeStart?.(network)

  await startNode(stack, options.listen)

  // Start what needs a running node.
  scope.defer(reopenGossipStreams({ node, gossip, identify, clock, log }))
  const broadcast = new GossipBroadcast({ gossip, clock, log, keyring })
  if (!keyring) scope.defer(paceGossipToKubo({ node, gossip, clock }))
  const reachable = await startReachability(deps, options, stack, scope)
  scope.defer(forwardGuests({ node, network, door, clock }, reachable))
  startConnectionWorkers(deps, options, { stack, reachable }, scope)

  const envelopes = envelopesOf(options.identity, random)
  return hostOf({ stack, signer, envelopes, broadcast, reachable, scope: scope.move() }, log)
}

function buildStack(
  deps: HostDeps,
  options: HostOptions,
  createdNode: Node,
  { keyring, datastore, signer }: { keyring: Keyring | undefined; datastore: TableDatastore; signer: Ed25519Signer },
): Stack {
  const { clock, log } = deps
  const { node, components, neighborhood, ownCopy, dhts } = createdNode

  const listening = (): Multiaddr[] => components.transportManager.getAddrs()
  // In a private network, the peer reports its listen addresses even if they are not announced.
  const network = new Libp2pNetwork({
    node,
    ownCopy,
    neighborhood,
    components,
    clock,
    log,
    ...(keyring && { listening }),
  })
  const autoDialer = autoDialerOf(deps, options, { node, network })
  const dht = new Libp2pDht({ node, network, networks: dhts, neighborhood, datastore, signer, clock, log, autoDialer })

  return { ...createdNode, keyring, network, autoDialer, dht, listening }
}

function keyringOf(deps: HostDeps, { network, identity, bootstrap }: HostOptions): Keyring | undefined {
  if (network.kind === 'open') return undefined

  const bootstrapPeers = bootstrap.flatMap((address) => peerOfAddress(parseAddress(address)) ?? [])
  return new Keyring(deps, { self: peerIdOf(identity), secrets: network.secrets, bootstrap: bootstrapPeers })
}
