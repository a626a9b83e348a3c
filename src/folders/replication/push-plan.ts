// Chooses the machines to which a small edit is pushed (sent directly), and decides whether adding it to the groups may
// then wait for the next checkpoint, which adds many edits together. *Groups* are the lists of blocks by which a folder
// is normally replicated, and a *head* announces a machine's state. Pure.
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { folderLimits } from '../limits.ts'

export interface PushSituation {
  self: PeerId
  /** All members, including this machine. */
  members: readonly Pick<Member, 'peer' | 'state' | 'liveness' | 'capacity'>[]
  /** The other machines whose heads say that they accept pushes. */
  accepting: ReadonlySet<PeerId>
  /**
   * The other machines that have the folder open, if it is private. Unless an edit is pushed to them, they can read it
   * only once it is in the groups.
   */
  dependent: ReadonlySet<PeerId>
  /** The machines that hold any group of the folder. */
  holders: ReadonlySet<PeerId>
  copies: number
}

export interface PushPlan {
  targets: PeerId[]
  /** True if all other members are targets, so that none needs the head to learn of the edit. */
  reachesAll: boolean
}

/**
 * Plans a push. Undefined if the edit must be added to the groups without delay instead, for example because the groups
 * could then copy it to a machine that a push would not reach.
 */
export function planPush({
  self,
  members,
  accepting,
  dependent,
  holders,
  copies,
}: PushSituation): PushPlan | undefined {
  // Do not push unless this machine offers space. Others request a checkpoint by listing the folder's heads, and a
  // listing reaches only members that offer space.
  if (!members.some(({ peer, capacity }) => peer === self && capacity > 0)) return undefined
  if (members.some(({ state }) => state === 'leaving')) return undefined

  const others = members.filter(({ peer, state }) => peer !== self && state !== 'left')
  const targets = others
    .filter(({ peer, liveness }) => liveness === 'alive' && accepting.has(peer))
    .map(({ peer }) => peer)
  if (targets.length === 0 || targets.length > folderLimits.pushTargetsMax) return undefined

  const unreachedMembers = others.filter(({ peer }) => !targets.includes(peer))
  const hasAllHolders = holders.size >= copies && holders.isSubsetOf(new Set([self, ...targets]))
  const mayNeedGroups = (peer: PeerId): boolean => !hasAllHolders || dependent.has(peer)
  if (unreachedMembers.some(({ peer, liveness }) => liveness !== 'dead' && mayNeedGroups(peer))) return undefined

  return { targets, reachesAll: unreachedMembers.length === 0 }
}
