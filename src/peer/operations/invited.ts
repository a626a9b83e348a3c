// Creates invites. It also advises the user if an invite will work only on this machine or in the local network.

import * as commands from '../../advice/commands.ts'
import type { Invited, InviteOptions } from '../../api/cluster.ts'
import type { Clock } from '../../base/clock.ts'
import { disclosureOf, isRendezvous } from '../../core/rendezvous.ts'
import { timeOf } from '../../core/units.ts'
import { isLoopbackAddress, parseAddress, tcpEndpoint } from '../../network/p2p/addresses.ts'
import type { Host } from '../../network/p2p/host.ts'
import type { RendezvousStatus } from '../../network/p2p/rendezvous/transport.ts'
import { furtherAddresses, worksElsewhere } from '../../network/p2p/secrets/invite-addresses.ts'
import { rotationOf } from '../../network/p2p/secrets/rotation-message.ts'
import { inviteLine } from '../../network/p2p/secrets/secrets.ts'
import { parseSetting } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { parseRole } from '../home/parse-role.ts'
import { zoneWarning } from '../home/zone-warnings.ts'
import { ticketLimits } from '../node/access/limits.ts'
import { requireMember } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import { foldersToGrant, requireMayGrant } from './invited-folders.ts'

/**
 * Throws CONFIG_INVALID in an open network, and NO_MEMBER on a forgotten machine, whose invite would lead to no other
 * member. For a ticket also REQUEST_INVALID, ROLE_REFUSED and UPGRADE_NEEDED.
 */
export async function invitation(
  {
    host,
    components,
    access,
    folders,
  }: Pick<Online, 'components' | 'access' | 'folders'> & { host: Pick<Host, 'secrets' | 'network' | 'status'> },
  options: InviteOptions,
  clock: Clock,
): Promise<Invited> {
  requireMayGrant(options)
  const { hub = false, role: given, folders: chosen, zone: place, signal } = options
  const once = chosen !== undefined || (options.once ?? false)
  const expiresMs = options.expiresMs ?? (chosen && Math.round(clock.nowMs()) + ticketLimits.grantingMs)
  if (components.members.standing === 'forgotten') requireMember(components)
  const secrets = host.secrets()
  if (!secrets) throw new NodeError('CONFIG_INVALID', 'an open network needs no invite: anybody may connect')
  const addresses = host.network.addresses()
  const { members } = components
  const others = members
    .members()
    .filter((one) => one.peer !== members.self && one.state === 'joined' && one.liveness !== 'dead')
  // Leave out other members' addresses for a hub, because it trusts every machine in its invite.
  const further = hub ? [] : furtherAddresses(addresses, others)
  const advice = adviceOn([...addresses.filter((one) => !isRendezvous(one)), ...further], host.status().rendezvous, hub)
  const zone = place === undefined ? undefined : (parseSetting('zone', place, 'invite') as string)
  const warning = zone && zoneWarning(zone, members.members())
  const noted = { ...advice, ...(zone !== undefined && { zone }), ...(warning && { warning }) }
  const hasTerms = given !== undefined || expiresMs !== undefined || once
  if (hub && (hasTerms || zone !== undefined))
    throw new NodeError('REQUEST_INVALID', 'an invite for a hub cannot have a role, a zone, an expiry or a single use')
  // Check the secret too: it still shows that roles are in use if this machine has lost its ledger.
  const usesRoles = components.ledger.hasRoles || rotationOf(secrets)?.roles !== undefined
  if (hub || !access || !(hasTerms || usesRoles))
    return { line: inviteLine(secrets, { hub, addresses, further, zone }), ...noted }
  const role = parseRole(given ?? 'admin')
  if (expiresMs !== undefined && !(Number.isSafeInteger(expiresMs) && expiresMs > clock.nowMs()))
    throw new NodeError('REQUEST_INVALID', 'the expiry of an invite must be a time in the future')
  if (addresses.length === 0)
    throw new NodeError(
      'REQUEST_INVALID',
      `this machine has no address that an invited machine could connect to: set one with '${commands.configListen()}' first`,
    )
  const granted = chosen && folders && (await foldersToGrant(folders, chosen, { signal }))
  const terms = {
    role,
    namesRole: given !== undefined,
    expiresMs,
    once,
    zone,
    further,
    folders: granted?.map(({ id }) => id),
  }
  const { line, rotated } = await access.tickets.issue(terms, { signal })
  const grants = granted && { grants: granted.map(({ name }) => name), expires: timeOf(expiresMs!) }
  return { line, ...noted, role, ...grants, ...(rotated && { rotated }) }
}

function adviceOn(
  addresses: readonly string[],
  { state }: RendezvousStatus,
  hub: boolean,
): Pick<Invited, 'note' | 'disclosure'> {
  const isBlocked = state === 'blocked' && !hub
  const note = placesOfInvite(isBlocked ? addresses.filter((one) => !isRendezvous(one)) : addresses, { hub })
  if (note === undefined) return {}
  if (isBlocked) return { note: `no node of the rendezvous answers ('${commands.doctor()}' says more), so ${note}` }
  return { note, ...(state === 'off' && !hub && { disclosure: disclosureOf('public') }) }
}

/** Advice on where an invite with these addresses works; undefined if it works from anywhere on the internet. */
export function placesOfInvite(
  addresses: readonly string[],
  { hub = false }: { hub?: boolean } = {},
): string | undefined {
  if (addresses.some(worksElsewhere)) return undefined
  const all = addresses.map(parseAddress)
  if (hub)
    return `a hub elsewhere cannot reach this machine by itself: when it runs, connect to it from here, once, with '${commands.connect()}' and the address that its '${commands.start()}' shows`
  const port = all.flatMap((address) => tcpEndpoint(address)?.port ?? [])[0] ?? 4101
  if (all.every(isLoopbackAddress))
    return `the invite works only on this machine, because the peer has only loopback addresses. Connect to a network, or run '${commands.configListen('/ip4/0.0.0.0/tcp/4101')}' and restart the peer without --listen; then invite again`
  return `the invite works only in your local network. For a machine elsewhere, forward TCP port ${port} of your router to this or another member, and set the router's public address on that member: '${commands.configAnnounce(`/ip4/ADDRESS/tcp/${port}`)}'. Or rent a small machine as a hub: '${commands.inviteHub()}'`
}
