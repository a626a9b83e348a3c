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
export async function invitation(inviter: Inviter, options: InviteOptions, clock: Clock): Promise<Invited> {
  const { host, components, access } = inviter
  const { members, ledger } = components
  const { hub = false } = options

  // Check that this machine can invite.
  requireMayGrant(options)
  const { once, expiresMs } = validityOf(options, clock)
  // On a forgotten machine, `requireMember` throws the error that explains its state.
  if (members.standing === 'forgotten') requireMember(components)

  const secrets = host.secrets()
  if (!secrets) throw new NodeError('CONFIG_INVALID', 'an open network needs no invite: anybody may connect')

  // Gather what both kinds of invite contain.
  const { addresses, further, advice } = addressesToOffer(inviter, { hub })
  const zone = options.zone === undefined ? undefined : (parseSetting('zone', options.zone, 'invite') as string)
  const warning = zone && zoneWarning(zone, members.members())
  const notes = { ...advice, ...(zone !== undefined && { zone }), ...(warning && { warning }) }

  const hasTerms = options.role !== undefined || expiresMs !== undefined || once
  if (hub && (hasTerms || zone !== undefined))
    throw new NodeError('REQUEST_INVALID', 'an invite for a hub cannot have a role, a zone, an expiry or a single use')

  // The secret still shows that roles are in use if this machine has lost its ledger.
  const usesRoles = ledger.hasRoles || rotationOf(secrets)?.roles !== undefined
  const needsTicket = !hub && (hasTerms || usesRoles)

  // Without `access`, as on a hub, this machine cannot issue tickets.
  if (!needsTicket || !access) return { line: inviteLine(secrets, { hub, addresses, further, zone }), ...notes }

  const role = parseRole(options.role ?? 'admin')
  if (expiresMs !== undefined) requireFutureExpiry(expiresMs, clock)
  requireAddress(addresses)

  const terms = { role, namesRole: options.role !== undefined, expiresMs, once, zone, further }
  const { line, ...ticket } = await issueTicket({ access, folders: inviter.folders }, terms, options)
  return { line, ...notes, ...ticket }
}

/** An invite that grants folders can be used only once, and expires soon unless an expiry is given. */
function validityOf(options: InviteOptions, clock: Clock): { once: boolean; expiresMs: number | undefined } {
  const { folders, once } = options
  // A request in JSON may have null here.
  const expiresMs = options.expiresMs ?? undefined
  if (folders === undefined) return { once: once ?? false, expiresMs }

  return { once: true, expiresMs: expiresMs ?? Math.round(clock.nowMs()) + ticketLimits.grantingMs }
}

/** This machine's `addresses`, the `further` ones of other members, and advice on where they work. */
function addressesToOffer({ host, components }: Inviter, { hub }: { hub: boolean }) {
  const addresses = host.network.addresses()
  // Leave out other members' addresses for a hub, because it trusts every machine in its invite.
  const further = hub ? [] : furtherAddresses(addresses, otherLiveMembers(components.members))

  // Judge by what the invite will contain: its rendezvous addresses are only those in `further`.
  const directAddresses = addresses.filter((address) => !isRendezvous(address))
  const advice = adviceOn([...directAddresses, ...further], host.status().rendezvous, { hub })
  return { addresses, further, advice }
}

type Access = NonNullable<Inviter['access']>
type Terms = Parameters<Access['tickets']['issue']>[0]

/** Issues a ticket with these terms, and with a grant of the folders that were asked for. */
async function issueTicket(
  { access, folders }: Pick<Inviter, 'folders'> & { access: Access },
  terms: Terms,
  { folders: foldersAsked, signal }: InviteOptions,
): Promise<Invited> {
  const grantsFolders = foldersAsked && folders
  const granted = grantsFolders ? await foldersToGrant(folders, foldersAsked, { signal }) : undefined
  const folderIds = granted?.map(({ id }) => id)
  const { line, rotated } = await access.tickets.issue({ ...terms, folders: folderIds }, { signal })

  const grants = granted && { grants: granted.map(({ name }) => name), expires: timeOf(terms.expiresMs!) }
  return { line, role: terms.role, ...grants, ...(rotated && { rotated }) }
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

/** Advice for an invite that will not work from everywhere. Rendezvous addresses are useless while that is blocked. */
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
