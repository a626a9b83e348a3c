// Tells the user if an invite will work only on this machine or in the local network, and how to fix that. The
// *rendezvous* lets machines find each other through third parties. A *hub* is a reachable peer that connects others.

import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { Invited } from '../../api/cluster.ts'
import { disclosureOf, isRendezvous } from '../../core/rendezvous.ts'
import { isLoopbackAddress, parseAddress, tcpEndpoint } from '../../network/p2p/addresses.ts'
import type { RendezvousStatus } from '../../network/p2p/rendezvous/transport.ts'
import { worksElsewhere } from '../../network/p2p/secrets/invite-addresses.ts'

const defaultPort = 4101

/** Empty if the invite works from anywhere. `disclosure` says what third parties learn if the rendezvous is used. */
export function adviceOn(
  addresses: readonly string[],
  { state }: RendezvousStatus,
  { hub }: { hub: boolean },
): Pick<Invited, 'note' | 'disclosure'> {
  // While no node of the rendezvous answers, its addresses lead nowhere.
  const isBlocked = state === 'blocked' && !hub
  const usable = isBlocked ? addresses.filter((address) => !isRendezvous(address)) : addresses

  const note = placesOfInvite(usable, { hub })
  if (note === undefined) return {}
  if (isBlocked) return { note: `no node of the rendezvous answers ('${commands.doctor()}' says more), so ${note}` }

  const offersRendezvous = state === 'off' && !hub
  return { note, ...(offersRendezvous && { disclosure: disclosureOf('public') }) }
}

/** Advice on where an invite with these addresses works; undefined if it works from anywhere on the internet. */
export function placesOfInvite(
  addresses: readonly string[],
  { hub = false }: { hub?: boolean } = {},
): string | undefined {
  if (addresses.some(worksElsewhere)) return undefined

  const parsedAddresses = addresses.map(parseAddress)
  if (hub)
    return `a hub elsewhere cannot reach this machine by itself: when it runs, connect to it from here, once, with '${commands.connect()}' and the address that its '${commands.start()}' shows`

  if (parsedAddresses.every(isLoopbackAddress))
    return `the invite works only on this machine, because the peer has only loopback addresses. Connect to a network, or run '${commands.configListen('/ip4/0.0.0.0/tcp/4101')}' and restart the peer without ${option('listen')}; then invite again`

  const tcpPorts = parsedAddresses.flatMap((address) => tcpEndpoint(address)?.port ?? [])
  const port = tcpPorts[0] ?? defaultPort
  const announce = commands.configAnnounce(`/ip4/ADDRESS/tcp/${port}`)
  return `the invite works only in your local network. For a machine elsewhere, forward TCP port ${port} of your router to this or another member, and set the router's public address on that member: '${announce}'. Or rent a small machine as a hub: '${commands.inviteHub()}'`
}
