// Questions about the membership of a cluster: whether this machine is a member, which member a name or ID means, and
// whether an invite may be followed. The ledger is the signed history of roles.

import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import { advise } from '../../base/suggestions.ts'
import { isSameMachineName } from '../../core/input/names.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from './assemble.ts'
import type { MachineNames } from './machines.ts'

/** A shorter suffix of a peer ID could match by chance. */
export const idSuffixMin = 6

/** Throws NO_MEMBER unless this machine is a member of a cluster. */
export function requireMember<T extends Pick<Components, 'members'> & { isAlone?: boolean }>(components: T): T {
  const { standing } = components.members
  if (components.isAlone)
    throw new NodeError(
      'NO_MEMBER',
      'only a member of a cluster can do this; in the open network, all pins are public and have one copy, and there are no folders or members',
    )
  if (standing === 'none')
    throw new NodeError(
      'NO_MEMBER',
      'only a member of a cluster can do this; this peer is a hub, which only relays, or is in the open network, which has no members',
    )
  if (standing === 'forgotten') throw new NodeError('NO_MEMBER', components.members.status())

  return components
}

/** Whether this peer has names and access keys: as a member, or for itself alone in the open network. */
export function hasRecords({ members, isAlone }: Pick<Components, 'members' | 'isAlone'>): boolean {
  return isAlone || members.standing === 'member'
}

/** Throws NO_MEMBER unless this peer has names and access keys. */
export function requireRecords<T extends Pick<Components, 'members' | 'isAlone'>>(components: T): T {
  return components.isAlone ? components : requireMember(components)
}

/** Like `memberNamed`, but a PeerId also finds a machine that is admitted and has never connected. */
export function admittedNamed({ members, ledger }: Components, names: MachineNames, given: string): PeerId {
  const [peer, ...others] = ledger.admitted().filter((admitted) => isIdSuffix(given, admitted))
  const isOnlyMatch = peer !== undefined && others.length === 0
  if (isOnlyMatch && !members.member(peer)) return peer

  return memberNamed(members, names, given).peer
}

function isIdSuffix(given: string, peer: PeerId): boolean {
  return given.length >= idSuffixMin && peer.endsWith(given)
}

/** Finds a member by PeerId, PeerId suffix or name. Throws REF_NOT_FOUND, or REQUEST_INVALID if several match. */
export function memberNamed(members: Components['members'], names: MachineNames, given: string): Member {
  const matches = membersMatching(members.members(), names, given)
  if (matches.length === 1) return matches[0]!

  if (matches.length > 1) {
    const peers = matches.map(({ peer }) => peer).join(' and ')
    throw new NodeError(
      'REQUEST_INVALID',
      `${matches.length} machines are called '${given}': use one of their IDs, ${peers}`,
    )
  }

  // Mention a member without a known name: it may be the one meant, since names arrive a little after joining.
  const unnamed = members.members().find(({ peer, state }) => state !== 'left' && !names.has(peer))
  const caveat = unnamed ? `, unless it is ${unnamed.peer}, whose name is not known here` : ''
  throw new NodeError(
    'REF_NOT_FOUND',
    advise`'${given}' is not a member${caveat}; '${commands.members()}' shows all of them`,
  )
}

/** The members that match exactly or, failing that, those with a similar name. */
function membersMatching(members: readonly Member[], names: MachineNames, given: string): Member[] {
  const exact = members.filter(({ peer }) => peer === given || isIdSuffix(given, peer) || names.get(peer) === given)

  // The exact name of a former member must not select a current one with a similar name.
  const isKnownName = [...names.values()].includes(given)
  if (exact.length > 0 || isKnownName) return exact

  return members.filter(({ peer }) => names.has(peer) && isSameMachineName(names.get(peer)!, given))
}

/**
 * Checks whether this peer may follow an invite with these addresses.
 * - Returns true if one belongs to a known member. The invite is then from this cluster, and only renews the secret.
 * - Returns false if the invite is from another cluster, and this peer is free to join it.
 * - Throws IN_CLUSTER if other members rely on this peer's copies, so that it must leave first.
 */
export function isRenewal({ members }: Components, addresses: readonly string[]): boolean {
  const others = members.members().filter(({ peer, state }) => peer !== members.self && state !== 'left')
  const isInviter = ({ peer }: Member): boolean => addresses.some((address) => address.endsWith(`/p2p/${peer}`))

  if (others.some(isInviter)) return true
  if (members.standing !== 'member' || others.length === 0) return false

  const noun = others.length === 1 ? 'member' : 'members'
  throw new NodeError(
    'IN_CLUSTER',
    advise`this peer is in a cluster with ${others.length} other ${noun}: run '${commands.leave()}' first, or use another ${option('home')}`,
  )
}

/** The machines that have left a cluster with roles. Its list of members omits them. */
export function leftMachines({ members, ledger }: Pick<Components, 'members' | 'ledger'>): PeerId[] {
  const hasLeft = (peer: PeerId): boolean => ledger.standingOf(peer) === 'left' && !members.isForgotten(peer)
  const named = [...(ledger.state.machines?.keys() ?? [])]

  return named.filter((peer) => hasLeft(peer) && !members.member(peer))
}

/** True for a machine that was invited, and has not reached any other yet, or fewer than it expects. */
export function hasMetNobody({ members, records }: Pick<Components, 'members' | 'records'>): boolean {
  if (records.formation.isWaiting) return true

  return members.members().length < 2 && records.status().hasMetNobody
}

/** True also for a home directory that withholds a cluster's content there. */
export function isInOpenNetwork({ servedContent }: Pick<Components, 'servedContent'>): boolean {
  return servedContent.isOpen
}

/** Both are false for a member, also after its cluster has forgotten it. */
export function kindOfPeer(components: Components): { isOpen: boolean; isHub: boolean } {
  const isOpen = isInOpenNetwork(components)
  return { isOpen, isHub: !isOpen && components.members.standing === 'none' }
}
