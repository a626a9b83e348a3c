// Invite lines, from where a machine can use one, and what to do if that is not from everywhere.
import type { InviteOptions } from '../api/cluster.ts'
import { NodeError } from '../home/errors.ts'
import { isLocalAddress, isLoopbackAddress, parseAddress, tcpEndpoint } from '../net/addresses.ts'
import type { Host } from '../net/host.ts'
import { inviteLine } from '../net/secrets/secrets.ts'
import { requireMember } from '../node/membership.ts'
import type { Online } from '../node/online.ts'

/** Throws CONFIG_INVALID in an open network, and NO_MEMBER on a machine that was forgotten: whoever joined by its line would meet nobody. */
export function invitation(
  { host, components }: Pick<Online, 'components'> & { host: Pick<Host, 'secrets' | 'network'> },
  { hub = false }: InviteOptions = {},
): { line: string; note?: string } {
  if (components.members.standing === 'forgotten') requireMember(components)
  const secrets = host.secrets()
  if (!secrets) throw new NodeError('CONFIG_INVALID', 'an open network needs no invitation: anybody may connect')
  const addresses = host.network.addresses()
  const note = placesOfInvite(addresses, { hub })
  return { line: inviteLine(secrets, { hub, addresses }), ...(note !== undefined && { note }) }
}

/** A sentence for whoever made a line with these addresses; undefined if it works wherever there is an internet. */
export function placesOfInvite(
  addresses: readonly string[],
  { hub = false }: { hub?: boolean } = {},
): string | undefined {
  const all = addresses.map(parseAddress)
  if (all.some((address) => !isLocalAddress(address))) return undefined
  if (hub)
    return "a hub elsewhere cannot reach this machine by itself: when it runs, connect to it from here, once, with 'potluck connect' and the address that its 'potluck start' shows"
  const port = all.flatMap((address) => tcpEndpoint(address)?.port ?? [])[0] ?? 4101
  if (all.every(isLoopbackAddress))
    return "the line works on this machine alone, since its peer listens nowhere else: 'potluck config listen' says where"
  return `the line works in your own network alone. For a machine elsewhere forward TCP port ${port} of your router to this one, and say where that is: 'potluck config announce /ip4/ADDRESS/tcp/${port}'. Or rent a small machine as a hub: 'potluck invite --hub'`
}
