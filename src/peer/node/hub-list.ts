// The hubs (reachable peers through which others connect) that a peer keeps dialing, like its bootstrap addresses.
// They are stored in the members table, so joining or leaving a cluster clears them. `config bootstrap` shows and
// removes them, but they are not saved in that setting, because a non-empty `bootstrap` also marks a machine as
// invited.
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import type { Config } from '../home/config.ts'

export interface Hub extends PeerInfo {
  /**
   * `named`: given to `connect`. `met`: found in a cluster or at a bootstrap address. `removed`: removed by the user,
   * until the user names it again.
   */
  origin: 'named' | 'met' | 'removed'
}

export type Settings = Pick<Config, 'network' | 'bootstrap'>

/** Whether an address is this peer's. Also compares whole addresses, since a bootstrap address may lack a peer ID. */
export const isAddressOf = (address: string, { peer, addresses }: PeerInfo): boolean =>
  address.endsWith(`/p2p/${peer}`) || addresses.includes(address)
const isListed = (hub: PeerInfo, addresses: readonly string[]): boolean =>
  addresses.some((address) => isAddressOf(address, hub))
export const addressOf = ({ peer, addresses }: PeerInfo): string => `${addresses[0]}/p2p/${peer}`

/** The stored list of hubs. It works without a running peer. */
export class HubList {
  readonly #table: Table
  readonly #network: Settings['network']

  constructor(table: Table, network: Settings['network']) {
    this.#table = table
    this.#network = network
  }

  all(): Hub[] {
    // `0` is the character after `/`, so this range has all keys with the prefix.
    const rows = this.#table.range({ from: `hub/${this.#network}/`, to: `hub/${this.#network}0` })
    return Array.from(rows, ([, bytes]) => JSON.parse(Buffer.from(bytes).toString()) as Hub)
  }

  isWanted(hub: Hub, bootstrap: readonly string[]): boolean {
    return this.#isWantedByOrigin(hub) || isListed(hub, bootstrap)
  }

  /** In the open network any peer can claim to be a hub, so only hubs that the user has chosen are dialed. */
  #isWantedByOrigin({ origin }: Hub): boolean {
    return origin === 'named' || (origin === 'met' && this.#network === 'private')
  }

  /** The `bootstrap` setting, followed by one address of each wanted hub that is not in it. */
  shownWith(bootstrap: readonly string[]): string[] {
    const others = this.all().filter((hub) => this.#isWantedByOrigin(hub) && !isListed(hub, bootstrap))
    return [...bootstrap, ...others.map(addressOf)]
  }

  /** Marks every stored hub as removed unless one of its addresses is in `listed`. */
  retain(listed: readonly string[]): Promise<void> {
    return this.markRemoved(this.all().filter((hub) => !isListed(hub, listed)))
  }

  /** Keeps the hubs' rows with the origin `removed`, so that meeting them again does not bring them back. */
  markRemoved(hubs: readonly Hub[]): Promise<void> {
    return this.put(hubs.map((hub) => ({ ...hub, origin: 'removed' })))
  }

  /** Erases the row of a peer that is no longer a hub. */
  delete(peer: PeerId): Promise<void> {
    return this.#table.write([{ delete: `hub/${this.#network}/${peer}` }])
  }

  async put(hubs: readonly Hub[]): Promise<void> {
    const rowOf = (hub: Hub): TableOperation => ({
      put: `hub/${this.#network}/${hub.peer}`,
      value: Buffer.from(JSON.stringify(hub)),
    })
    if (hubs.length > 0) await this.#table.write(hubs.map(rowOf))
  }
}
