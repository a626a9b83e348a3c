// Chooses the addresses that a member announces in its claim, its signed description of itself.
import { isLoopback, withoutPeerId } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { memberLimits } from './limits.ts'

/** Normalizes addresses for a claim: no `/p2p/…` suffix, a stable order, and loopback after routable addresses. */
export function claimedAddresses(addresses: string[]): string[] {
  const withoutPeerIds = addresses.map(withoutPeerId)
  const usable = [...new Set(withoutPeerIds)].filter((address) => address.length <= limits.addressCharactersMax).sort()

  // Members prefer TCP, so all WebSocket addresses but the first are ranked last.
  // The pattern matches a `/ws` or `/wss` component.
  const webSockets = withoutPeerIds.filter((address) => /\/wss?(\/|$)/.test(address))
  const spareWebSockets = new Set(webSockets.slice(1))

  const rank = (address: string): number => {
    if (isRendezvous(address)) return 0
    if (spareWebSockets.has(address)) return 3
    return isLoopback(address) ? 2 : 1
  }

  // The last slot is reserved for the address that encodes presence (see claim.ts).
  return usable.sort((a, b) => rank(a) - rank(b)).slice(0, memberLimits.claimAddressesMax - 1)
}
