// Chooses the addresses that this peer puts into its provider records in the open network. The servers of the public DHT
// hand records to everybody, so they get no private address.
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { isLocalAddress } from '../addresses.ts'
import { lanDhtProtocol } from './open-dht.ts'

/**
 * Stands in while this peer has no public address, because servers ignore a record without any. It names no machine.
 * Those who find the record look up the addresses that this peer has by then.
 */
const noAddress = multiaddr('/p2p-circuit')

/** `isNeighbor` says whether the server is connected over loopback or the local network. */
export function addressesForRecord(
  own: Multiaddr[],
  { protocol, isNeighbor }: { protocol: string; isNeighbor: boolean },
): Multiaddr[] {
  if (isNeighbor && protocol === lanDhtProtocol) return own

  const publicAddresses = own.filter((address) => !isLocalAddress(address))
  if (publicAddresses.length > 0) return publicAddresses

  // A network that is cut off from the internet may still use the public DHT's protocol.
  return isNeighbor ? own : [noAddress]
}
