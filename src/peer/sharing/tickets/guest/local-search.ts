// Finds a ticket's owner that has moved to another address in the local network, by multicast DNS.
import { type Clock, sleep } from '../../../../base/clock.ts'
import type { Log } from '../../../../base/log.ts'
import { systemRandom as random } from '../../../../base/random.ts'
import { isLoopback } from '../../../../core/address.ts'
import type { PeerId } from '../../../../core/peer.ts'
import { isRendezvous } from '../../../../core/rendezvous.ts'
import { isLocalAddress, parseAddress } from '../../../../network/p2p/addresses.ts'
import { ticketAddressesMax } from '../../../../network/p2p/door/ticket.ts'
import { guestTimes } from '../limits.ts'

export function isInLocalNetwork(address: string): boolean {
  return !isRendezvous(address) && !isLoopback(address) && isLocalAddress(parseAddress(address))
}

/** Anybody can answer, so only addresses in a local network count. The handshake then proves who is there. */
export async function searchLocally(
  { clock, log }: { clock: Clock; log: Log },
  peer: PeerId,
  signal: AbortSignal,
): Promise<string[]> {
  const { LocalDiscovery, serviceOfPeer } = await import('../../../../network/p2p/local-discovery.ts')
  const found = new Set<string>()

  using discovery = new LocalDiscovery({
    services: () => [serviceOfPeer(peer)],
    addresses: () => [],
    onFound(info) {
      if (info.peer !== peer) return
      for (const address of info.addresses.filter(isInLocalNetwork)) {
        if (found.size < ticketAddressesMax) found.add(address)
      }
    },
    clock,
    random,
    log,
  })
  await discovery.step()
  await sleep(clock, guestTimes.localSearchMs, signal)

  return [...found]
}
