// Creates invites. It also advises the user if an invite will work only on this machine or in the local network.
// A plain invite contains a secret of the cluster. A ticket is an invite with terms, such as a role or an expiry, which
// this machine issues and checks. A hub is a reachable peer through which others connect.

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

type Inviter = Pick<Online, 'components' | 'access' | 'folders'> & {
  host: Pick<Host, 'secrets' | 'network' | 'status'>
}

const defaultPort = 4101

/**
 * Throws CONFIG_INVALID in an open network, and NO_MEMBER on a forgotten machine, whose invite would lead to no other
 * member. For a ticket also REQUEST_INVALID, ROLE_REFUSED and UPGRADE_NEEDED.
 */
export async function invitation(
  { host, components, access, folders }: Inviter,
  options: InviteOptions,
  clock: Clock,
): Promise<Invited> {
  requireMayGrant(options)

  // An invite that grants folders can be used once, and expires soon.
  const { hub = false, role: givenRole, folders: foldersAsked, signal } = options
  const once = foldersAsked !== undefined || (options.once ?? false)
  const expiresMs = options.expiresMs ?? (foldersAsked && Math.round(clock.nowMs()) + ticketLimits.grantingMs)

  const { members, ledger } = components
  // On a forgotten machine, `requireMember` throws the error that explains its state.
  if (members.standing === 'forgotten') requireMember(components)

  const secrets = host.secrets()
  if (!secrets) throw new NodeError('CONFIG_INVALID', 'an open network needs no invite: anybody may connect')

  const addresses = host.network.addresses()
  // Leave out other members' addresses for a hub, because it trusts every machine in its invite.
  const memberAddresses = hub ? [] : furtherAddresses(addresses, otherLiveMembers(members))
  const directAddresses = addresses.filter((address) => !isRendezvous(address))
  const advice = adviceOn([...directAddresses, ...memberAddresses], host.status().rendezvous, { hub })

  const zone = options.zone === undefined ? undefined : (parseSetting('zone', options.zone, 'invite') as string)
  const warning = zone && zoneWarning(zone, members.members())
  const notes = { ...advice, ...(zone !== undefined && { zone }), ...(warning && { warning }) }

  const hasTerms = givenRole !== undefined || expiresMs !== undefined || once
  if (hub && (hasTerms || zone !== undefined))
    throw new NodeError('REQUEST_INVALID', 'an invite for a hub cannot have a role, a zone, an expiry or a single use')

  // Check the secret too: it still shows that roles are in use if this machine has lost its ledger.
  const usesRoles = ledger.hasRoles || rotationOf(secrets)?.roles !== undefined
  const needsTicket = !hub && (hasTerms || usesRoles)
  if (!needsTicket || !access)
    return { line: inviteLine(secrets, { hub, addresses, further: memberAddresses, zone }), ...notes }

  const role = parseRole(givenRole ?? 'admin')
  if (expiresMs !== undefined) requireFutureExpiry(expiresMs, clock)
  requireAddress(addresses)

  const granted = foldersAsked && folders && (await foldersToGrant(folders, foldersAsked, { signal }))
  const namesRole = givenRole !== undefined
  const terms = {
    role,
    namesRole,
    expiresMs,
    once,
    zone,
    further: memberAddresses,
    folders: granted?.map(({ id }) => id),
  }
  const { line, rotated } = await access.tickets.issue(terms, { signal })

  const grants = granted && { grants: granted.map(({ name }) => name), expires: timeOf(expiresMs!) }
  return { line, ...notes, role, ...grants, ...(rotated && { rotated }) }
}

function otherLiveMembers(members: Inviter['components']['members']) {
  return members
    .members()
    .filter(({ peer, state, liveness }) => peer !== members.self && state === 'joined' && liveness !== 'dead')
}

function requireFutureExpiry(expiresMs: number, clock: Clock): void {
  if (Number.isSafeInteger(expiresMs) && expiresMs > clock.nowMs()) return

  throw new NodeError('REQUEST_INVALID', 'the expiry of an invite must be a time in the future')
}

function requireAddress(addresses: readonly string[]): void {
  if (addresses.length > 0) return

  throw new NodeError(
    'REQUEST_INVALID',
    `this machine has no address that an invited machine could connect to: set one with '${commands.configListen()}' first`,
  )
}

function adviceOn(
  addresses: readonly string[],
  { state }: RendezvousStatus,
  { hub }: { hub: boolean },
): Pick<Invited, 'note' | 'disclosure'> {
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
    return `the invite works only on this machine, because the peer has only loopback addresses. Connect to a network, or run '${commands.configListen('/ip4/0.0.0.0/tcp/4101')}' and restart the peer without --listen; then invite again`

  const tcpPorts = parsedAddresses.flatMap((address) => tcpEndpoint(address)?.port ?? [])
  const port = tcpPorts[0] ?? defaultPort
  const announce = commands.configAnnounce(`/ip4/ADDRESS/tcp/${port}`)
  return `the invite works only in your local network. For a machine elsewhere, forward TCP port ${port} of your router to this or another member, and set the router's public address on that member: '${announce}'. Or rent a small machine as a hub: '${commands.inviteHub()}'`
}
