// Implements the `Host` interface with the parts that open-host.ts has started. Most methods only forward to one
// of those parts.
import type { Libp2p } from '@libp2p/interface'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Scope } from '../../base/scope.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer } from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import { dialableAddresses, parseAddress } from './addresses.ts'
import { stayConnected } from './discovery.ts'
import { NetError } from './errors.ts'
import type { GossipBroadcast } from './gossip/broadcast.ts'
import type { Host, HostStatus, Stack } from './host.ts'
import { findPeer } from './peer-addresses.ts'
import { remotePeerOf } from './peer-id.ts'
import type { Reachable } from './reach/keep-reachable.ts'
import { noAdmission } from './secrets/keyring.ts'
import type { Secrets } from './secrets/secrets.ts'

/** The stack, and the components that are added once the node runs. */
interface StartedHost {
  stack: Stack
  signer: Signer
  envelopes: Envelopes
  broadcast: GossipBroadcast
  reachable: Reachable
  /** Closing it stops the host. */
  scope: Scope
}

export function hostOf({ stack, signer, envelopes, broadcast, reachable, scope }: StartedHost, log: Log): Host {
  const { node, keyring, network, dht, door, rendezvous, ownCopy } = stack

  return {
    network,
    dht,
    broadcast,
    signer,
    envelopes,
    door,
    relayRate: reachable.rateLimit.forGuests,
    neighborhood: keyring ? undefined : stack.neighborhood,
    admission: keyring ?? noAdmission,
    hubTokens: () => keyring?.hubTokens(),
    findPeer: (peer, options) => findPeer(node, peer, options),
    secrets: () => keyring?.secrets,
    changeSecrets: (secrets, { only } = {}) => changeSecrets(stack, log, { secrets, only }),
    change: async ({ announce, relayRate, rendezvous: setting }) => {
      const addresses = announce.map(parseAddress)
      if (keyring && setting) await rendezvous.change(setting)

      await stack.announceOnly(addresses)
      reachable.rateLimit.bytesPerSecond = relayRate
    },
    status: () => statusOf(stack, reachable),
    stayConnected: (targets) => {
      const hasNewTarget = stayConnected(stack, targets)
      if (hasNewTarget) reachable.hubsChanged()
    },
    reach: reachable.reach,
    onOwnCopy: (listen) => ownCopy.onDetected(listen),
    suspectCopyAt: (addresses) => ownCopy.suspect(dialableAddresses(network.self, addresses)),
    loops: reachable.loops,
    [Symbol.asyncDispose]: () => scope.close(),
  }
}

function changeSecrets(
  { node, keyring, dhts }: Stack,
  log: Log,
  { secrets, only }: { secrets: Secrets; only: readonly PeerId[] | undefined },
): void {
  if (!keyring) return

  const wasStorage = keyring.isStorage
  keyring.change(secrets)
  if (only) closeOthers(node, new Set(only))
  if (keyring.isStorage === wasStorage) return

  // A storage machine keeps only encrypted content. It must not serve the DHT, whose records name plain content.
  const mode = keyring.isStorage ? 'client' : 'server'
  for (const { kad } of dhts) {
    kad.setMode(mode).catch((error: unknown) => log.warn(`cannot change the mode of the DHT: ${sentenceOf(error)}`))
  }
}

function statusOf({ keyring, network, dht, autoDialer, rendezvous }: Stack, reachable: Reachable): HostStatus {
  return {
    listening: network.addresses(),
    connections: network.connected().length,
    dhtServers: dht.size(),
    relaying: reachable.relaying(),
    unreached: autoDialer.unreached(),
    // Report no refusals in the open network. It has no secret, and a peer that hangs up there may just be busy.
    refusing: keyring ? autoDialer.refusing() : [],
    clocksAheadMs: reachable.clocksAheadMs(),
    rendezvous: rendezvous.status(),
  }
}

function closeOthers(node: Libp2p, kept: ReadonlySet<PeerId>): void {
  for (const connection of node.getConnections()) {
    if (kept.has(remotePeerOf(connection))) continue
    connection.abort(new NetError('OTHER_NETWORK', 'the remote peer is not a recipient of the new cluster secret'))
  }
}
