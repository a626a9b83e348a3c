// Decides which peers may use an application's topics and protocols: all peers in the open network, and only admins and
// members in a private one.
import { CoreError } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { refuseOnStorage } from '../../peer/ground/role-guard.ts'
import { requireMember } from '../../peer/node/membership.ts'
import type { Online } from '../../peer/node/online.ts'

export function isPrivate({ host }: Online): boolean {
  return host.secrets() !== undefined
}

/** Throws NO_MEMBER on a hub, and ROLE_REFUSED on a storage machine. */
export function requireParticipant(online: Online): Online {
  if (isPrivate(online)) requireMember(online.components)
  refuseOnStorage(online)
  return online
}

/** Whether this peer may exchange application data with `peer`. Checked for every message, since roles can change. */
export function mayTalkTo(online: Online, peer: PeerId): boolean {
  if (!isPrivate(online)) return true

  const { members, circles } = online.components
  const member = circles.readable.membership.member(peer)
  return members.standing === 'member' && member !== undefined && member.state !== 'left'
}

export function requireMayTalkTo(online: Online, peer: PeerId): void {
  if (!mayTalkTo(online, peer))
    throw new CoreError(
      'NOT_ADMITTED',
      `${peer.slice(0, 80)} and this peer are not both admins or members of one cluster`,
    )
}
