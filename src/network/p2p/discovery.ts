// Gives the auto-dialer the peers to dial: those that the user has chosen, those of earlier runs, and those that libp2p
// or multicast DNS discovers.
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Scope } from '../../base/scope.ts'
import { runWorkers, type WorkerLoop } from '../../base/worker.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { bareAddress, dialableAddresses, isAddress, parseAddress } from './addresses.ts'
import { AutoDialer } from './connections/auto-dial.ts'
import type { HostDeps, HostOptions, Stack } from './host.ts'
import { networkLimits } from './limits.ts'
import { LocalDiscovery, serviceOfPeer, servicesOf } from './local-discovery.ts'
import { libp2pPeerId, plainPeerId } from './peer-id.ts'
import { announcedAddresses } from './reach/announced-addresses.ts'

/** True if there is a new target. The user has chosen them, so their DNS names may stand for private addresses. */
export function stayConnected({ neighborhood, autoDialer }: Stack, targets: readonly (string | PeerInfo)[]): boolean {
  const addresses = targets.flatMap((target) => (typeof target === 'string' ? target : target.addresses))
  for (const address of addresses.filter(isAddress)) neighborhood.trust(parseAddress(address))

  return autoDialer.stayConnected(targets)
}

export function autoDialerOf(
  { clock, random, log }: HostDeps,
  options: HostOptions,
  { node, network }: Pick<Stack, 'node' | 'network'>,
): AutoDialer {
  const isPrivate = options.network.kind === 'private'
  const connectionsWanted = isPrivate ? networkLimits.connectionsWantedPrivate : networkLimits.connectionsWanted

  const onOtherNetwork = (peer: PeerId): void => {
    node.peerStore.delete(libp2pPeerId(peer)).catch(removedAtNextDial)
  }

  return new AutoDialer(
    { network, clock, random, log, onOtherNetwork },
    { bootstrap: options.bootstrap, connectionsWanted },
  )
}

/** If the entry of a peer in another network stays in the peer store, the next dial is refused and removes it. */
function removedAtNextDial(): void {}

export function startAutoDialer(deps: HostDeps, options: HostOptions, stack: Stack, scope: Scope): void {
  const { node, autoDialer } = stack
  const [loop] = runWorkers(scope, deps, [autoDialer]) as [WorkerLoop]

  const onDiscovered = (id: { toString(): string }, addresses: string[]): void => {
    const isNew = autoDialer.found({ peer: plainPeerId(id), addresses })
    if (isNew) loop.wake()
  }
  const onLocalPeer = (info: PeerInfo): void => {
    const hasNewAddresses = autoDialer.moved(info)
    if (hasNewAddresses) loop.wake()
  }

  if (options.mdns) startLocalDiscovery(deps, stack, onLocalPeer, scope)

  node.addEventListener('peer:discovery', ({ detail }) => {
    // Ignore a peer without addresses. A failed dial creates a peer store entry, which libp2p reports as a discovery.
    if (detail.multiaddrs.length > 0) onDiscovered(detail.id, detail.multiaddrs.map(bareAddress))
  })
  node.addEventListener('peer:connect', ({ detail }) => {
    autoDialer.connected(plainPeerId(detail))
    loop.wake()
  })
  node.addEventListener('peer:disconnect', ({ detail }) => {
    autoDialer.disconnected(plainPeerId(detail))
    loop.wake()
  })

  discoverSavedPeers(stack, deps.log, (id) => onDiscovered(id, []))
}

/** Reports, in the background, the peers that the peer store knows from earlier runs. */
function discoverSavedPeers({ node, keyring }: Stack, log: Log, onPeer: (id: { toString(): string }) => void): void {
  void node.peerStore.all({ limit: networkLimits.discoveredMax }).then(
    (peers) => {
      for (const { id, protocols } of peers) {
        // In the open network, a peer that was never connected is only hearsay.
        const wasConnected = protocols.length > 0
        if (keyring || wasConnected) onPeer(id)
      }
    },
    (error) => log.warn(`the saved list of peers could not be read: ${sentenceOf(error)}`),
  )
}

function startLocalDiscovery(deps: HostDeps, stack: Stack, onPeer: (info: PeerInfo) => void, scope: Scope): void {
  const { clock, random, log } = deps
  const { network, ownCopy, keyring, listening } = stack
  const isConnected = (peer: PeerId): boolean => network.connected().some((other) => other.peer === peer)

  const discovery = new LocalDiscovery({
    services: () => servicesOf(keyring?.keyIds()),
    answeredServices: [serviceOfPeer(network.self)],
    addresses: () => announcedAddresses({ listening: listening() }, network.self).map(String),
    onFound(info) {
      if (info.peer === network.self) ownCopy.suspect(dialableAddresses(info.peer, info.addresses))
      else if (!isConnected(info.peer)) onPeer(info)
    },
    clock,
    random,
    log,
  })
  runWorkers(scope, deps, [scope.use(discovery)])
}
