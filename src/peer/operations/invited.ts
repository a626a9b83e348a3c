// Creates invites. A role invite is a token with terms, such as a role and an expiry, which this machine checks. Only
// the invites for hubs and for servers that share a secret file contain a key instead. A hub is a reachable peer through
// which others connect.

import * as commands from '../../advice/commands.ts'
import type { Invited, InviteOptions } from '../../api/cluster.ts'
import type { Clock } from '../../base/clock.ts'
import { advise } from '../../base/suggestions.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { timeOf } from '../../core/units.ts'
import type { Host } from '../../network/p2p/host.ts'
import { furtherAddresses } from '../../network/p2p/secrets/invite-addresses.ts'
import { inviteLine } from '../../network/p2p/secrets/secrets.ts'
import { parseSetting } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { parseRole } from '../home/parse-role.ts'
import { zoneWarning } from '../home/zone-warnings.ts'
import { roleInviteLimits } from '../node/access/limits.ts'
import { requireMember } from '../node/membership.ts'
import type { Online } from '../node/online.ts'
import { adviceOn } from './invite-advice.ts'
import { foldersToGrant, requireMayGrant } from './invited-folders.ts'

type Inviter = Pick<Online, 'components' | 'access' | 'folders'> & {
  host: Pick<Host, 'secrets' | 'network' | 'status'>
}

/**
 * Throws CONFIG_INVALID in an open network, and NO_MEMBER on a forgotten machine, whose invite would lead to no other
 * member. Also REQUEST_INVALID, ROLE_REFUSED, and QUORUM_UNAVAILABLE until this machine has met its cluster.
 */
export async function invitation(inviter: Inviter, options: InviteOptions, clock: Clock): Promise<Invited> {
  const { host, components, access } = inviter
  const { members } = components
  const { hub = false } = options

  // Check that this machine can invite.
  requireMayGrant(options)
  // On a forgotten machine, `requireMember` throws the error that explains its state.
  if (members.standing === 'forgotten') requireMember(components)

  if (!host.secrets()) throw new NodeError('CONFIG_INVALID', 'an open network needs no invite: anybody may connect')

  // Gather what both kinds of invite contain.
  const { addresses, further, advice } = addressesToOffer(inviter, { hub })
  const zone = options.zone === undefined ? undefined : (parseSetting('zone', options.zone, 'invite') as string)
  const warning = zone && zoneWarning(zone, members.members())
  const notes = { ...advice, ...(zone !== undefined && { zone }), ...(warning && { warning }) }

  const hasTerms = asksForTerms(options)
  if (hub && (hasTerms || zone !== undefined))
    throw new NodeError('REQUEST_INVALID', 'an invite for a hub cannot have a role, a zone, an expiry or a single use')

  // Without `access`, as on a hub, this machine cannot issue role invites.
  const keyLine = (): string => inviteLine(host.secrets()!, { hub, addresses, further, zone })
  if (!access) return { line: keyLine(), ...notes }
  if (access.admitsBySecret() && !hasTerms) return { line: keyLine(), ...notes, ...(!hub && { secretAdmits: true }) }

  // Turn roles on first. Otherwise the next invite would replace the key before the hub has used it.
  if (hub) {
    const rotated = await access.roles.enable({ signal: options.signal })
    return { line: keyLine(), ...notes, ...(rotated && { rotated }) }
  }

  const role = parseRole(options.role ?? 'admin')
  const once = options.once ?? options.folders !== undefined
  const expiresMs = expiryOf(options, clock)
  if (expiresMs !== undefined) requireFutureExpiry(expiresMs, clock)
  requireAddress(addresses)

  const isRoleExplicit = options.role !== undefined
  const terms = { role, namesRole: isRoleExplicit, expiresMs, once, zone, further }
  const { line, ...issued } = await issueRoleInvite({ access, folders: inviter.folders }, terms, options)
  return { line, ...notes, ...issued }
}

/** Whether the caller wants a restriction that only a role invite can have. */
function asksForTerms({ role, expiresMs, once, folders }: InviteOptions): boolean {
  return role !== undefined || Number.isFinite(expiresMs) || once === true || folders !== undefined
}

/** Undefined for a lasting invite. */
function expiryOf({ expiresMs }: InviteOptions, clock: Clock): number | undefined {
  if (expiresMs === 'never' || expiresMs === Number.POSITIVE_INFINITY) return undefined

  return expiresMs ?? Math.round(clock.nowMs()) + roleInviteLimits.lifetimeMs
}

/** This machine's `addresses`, the `further` ones of other members, and advice on where they work. */
function addressesToOffer({ host, components }: Inviter, { hub }: { hub: boolean }) {
  const addresses = host.network.addresses()
  // Leave out other members' addresses for a hub, because it trusts every machine in its invite.
  const further = hub ? [] : furtherAddresses(addresses, otherLiveMembers(components.members))

  // This machine's rendezvous addresses count only if they are in `further`, so leave them out of its own.
  const directAddresses = addresses.filter((address) => !isRendezvous(address))
  const advice = adviceOn([...directAddresses, ...further], host.status().rendezvous, { hub })
  return { addresses, further, advice }
}

type Access = NonNullable<Inviter['access']>
type Terms = Parameters<Access['roleInvites']['issue']>[0]

/** Issues a role invite with these terms, and with a grant of the folders that were asked for. */
async function issueRoleInvite(
  { access, folders: localFolders }: Pick<Inviter, 'folders'> & { access: Access },
  terms: Terms,
  { folders: foldersAsked, signal }: InviteOptions,
): Promise<Invited> {
  const grantsFolders = foldersAsked && localFolders
  const granted = grantsFolders ? await foldersToGrant(localFolders, foldersAsked, { signal }) : undefined
  const folderIds = granted?.map(({ id }) => id)
  const { line, rotated } = await access.roleInvites.issue({ ...terms, folders: folderIds }, { signal })

  const grants = granted && { grants: granted.map(({ name }) => name) }
  const expiry = terms.expiresMs === undefined ? undefined : { expires: timeOf(terms.expiresMs) }
  return { line, role: terms.role, ...grants, ...expiry, ...(rotated && { rotated }) }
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
    advise`this machine has no address that an invited machine could connect to: set one with '${commands.configListen()}' first`,
  )
}
