// Records the hubs (reachable peers through which others connect) that a running peer meets, and keeps dialing them.
// hub-list.ts stores them.

import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { withoutPeerId } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import type { Host } from '../../network/p2p/host.ts'
import { hubProtocol } from '../../network/routing/hub-port.ts'
import { bootstrapAddresses } from '../home/bootstrap.ts'
import type { Components } from './assemble.ts'
import { addressOf, type Hub, HubList, type Settings } from './hub-list.ts'

interface KnownHubsDeps {
  host: Pick<Host, 'network' | 'stayConnected'>
  members: Pick<Components['members'], 'isForgotten' | 'member' | 'onChange'>
  table: Table
  log: Log
}

/**
 * The two addresses that come first for a hub that the user has named. Other hubs have none.
 * 1. The first address that the hub reports, which is the one shown to the user. The typed address is less certain to
 *    work: if the hub was already connected, it has never been dialed.
 * 2. The address that the user typed, because a host name stays valid when the hub's IP addresses change.
 */
function leadingAddresses(
  reported: readonly string[],
  storedHub: Hub | undefined,
  typedAddress: string | undefined,
): string[] {
  if (typedAddress) return [...reported.slice(0, 1), withoutPeerId(typedAddress.trim())]
  // Keep the two that were stored when the user named the hub.
  if (storedHub?.origin === 'named') return storedHub.addresses.slice(0, 2)

  return []
}

/** The peer ID at the end of `…/p2p/PEER_ID`. An address without one is returned whole, and matches no peer. */
function lastPeerIn(address: string): PeerId {
  return address.split('/p2p/').at(-1) as PeerId
}

export class KnownHubs implements Disposable {
  readonly #deps: KnownHubsDeps
  readonly #list: HubList
  readonly #listeners = new DisposableStack()
  #bootstrap: readonly string[]

  constructor(deps: KnownHubsDeps, settings: Settings) {
    const { host, members, table, log } = deps
    this.#deps = deps
    this.#list = new HubList(table, settings.network)
    this.#bootstrap = bootstrapAddresses(settings)

    const noteInBackground = (peer: PeerId): void => {
      this.note(peer).catch((error: unknown) => log.warn(`cannot save the address of a hub: ${sentenceOf(error)}`))
    }
    this.#listeners.defer(
      host.network.onPeer(({ peer, connected }) => {
        if (connected) noteInBackground(peer)
      }),
    )
    this.#listeners.defer(members.onChange(() => this.#updateDialing()))

    for (const { peer } of host.network.connected()) noteInBackground(peer)
    this.#updateDialing()
  }

  wanted(): PeerInfo[] {
    return this.#list
      .all()
      .filter((hub) => this.#list.isWanted(hub, this.#bootstrap) && !this.#deps.members.isForgotten(hub.peer))
  }

  /** An address of each hub that is not connected, except members that are often off or have left. */
  unconnected(): string[] {
    const { host, members } = this.#deps
    const connected = new Set(host.network.connected().map(({ peer }) => peer))
    const isExcused = ({ presence, state }: Partial<Member> = {}): boolean =>
      presence === 'sometimes' || state === 'left'

    const absent = this.wanted().filter(({ peer }) => !connected.has(peer) && !isExcused(members.member(peer)))
    return absent.map(addressOf)
  }

  /** Remembers a connected peer if it is a hub. `typedAddress` is the address that the user gave for it. */
  async note(peer: PeerId, typedAddress?: string): Promise<void> {
    const connection = this.#deps.host.network.connected().find((other) => other.peer === peer)
    const storedHub = this.#list.all().find((hub) => hub.peer === peer)

    if (!connection?.protocols.includes(hubProtocol)) {
      // An empty list of protocols only means that the peer has not reported them yet.
      const hasReportedProtocols = connection !== undefined && connection.protocols.length > 0
      const isNoLongerHub = storedHub?.origin === 'met' && hasReportedProtocols
      if (isNoLongerHub) await this.#list.delete(peer).then(() => this.#updateDialing())
      return
    }

    const origin = typedAddress ? 'named' : (storedHub?.origin ?? 'met')
    const hub = { peer, origin, addresses: this.#addressesOf(connection, storedHub, typedAddress) }

    if (!this.#isWorthStoring(hub, storedHub)) return

    await this.#list.put([hub])
    this.#updateDialing()
  }

  #isWorthStoring(hub: Hub, storedHub: Hub | undefined): boolean {
    const isNewlyMet = hub.origin === 'met' && !storedHub
    if (isNewlyMet && this.wanted().length >= limits.hubsMax) return false
    if (hub.addresses.length === 0) return false

    const isChanged = JSON.stringify(hub) !== JSON.stringify(storedHub)
    return isChanged && this.#list.isWanted(hub, this.#bootstrap)
  }

  #addressesOf(
    { addresses, remote }: { addresses: readonly string[]; remote: string },
    storedHub: Hub | undefined,
    typedAddress: string | undefined,
  ): string[] {
    const leading = leadingAddresses(addresses, storedHub, typedAddress)

    // If an unknown peer lists a bootstrap address as its own, accept that only if we are connected to it there.
    // Otherwise any stranger could pose as a hub that the user has chosen.
    const isUnprovenBootstrap = (address: string) => this.#bootstrap.includes(address) && address !== remote
    const credible = storedHub ? addresses : addresses.filter((address) => !isUnprovenBootstrap(address))

    return [...new Set([...leading, ...credible])]
  }

  /** Stops dialing addresses that were removed from the setting. Added ones are dialed only after a restart. */
  retain(bootstrap: readonly string[]): void {
    // Expand the keyword `public`. For a private network it would be refused, so pass `open` whatever the network is.
    const listed = bootstrapAddresses({ network: 'open', bootstrap })
    this.#bootstrap = this.#bootstrap.filter((address) => listed.includes(address))
    this.#updateDialing()
  }

  [Symbol.dispose](): void {
    this.#listeners.dispose()
  }

  #updateDialing(): void {
    const { host, members, log } = this.#deps
    if (this.#listeners.disposed) return

    const forgotten = this.#list.all().filter(({ peer, origin }) => origin !== 'removed' && members.isForgotten(peer))
    this.#list
      .markRemoved(forgotten)
      .catch((error: unknown) => log.debug(`cannot remove a forgotten hub from the stored list: ${sentenceOf(error)}`))

    const bootstrap = this.#bootstrap.filter((address) => !members.isForgotten(lastPeerIn(address)))
    host.stayConnected([...bootstrap, ...this.wanted()])
  }
}
