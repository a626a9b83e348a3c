// Which machines must have the blocks of a commit before it is acknowledged. Pure.
import type { View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'

export interface Majority {
  /** How many machines must have the blocks. */
  wanted: number
  /**
   * How many of the `wanted` machines receive the blocks by staging (staging.ts). Storage machines count towards the
   * majority of a private folder, but get blocks only through its groups.
   */
  staging: number
  /** The members whose staged copies count. Undefined if all members vote. */
  voters: ReadonlySet<PeerId> | undefined
}

interface Machines {
  /** The machines whose role is `admin` or `member`. */
  members: View
  /** All machines that may hold part of the folder. */
  holders: View
  voters: readonly PeerId[] | undefined
  copies: number
}

export function majorityFor({ members, holders, voters, copies }: Machines): Majority {
  const membersWithSpace = members.members.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer)
  const storageMachines = holders.members.filter(
    ({ peer, capacity, sleeps }) => capacity > 0 && !sleeps && !membersWithSpace.includes(peer),
  )

  const stagingMembers = voters ?? membersWithSpace
  const possibleCopies = Math.min(copies, stagingMembers.length + storageMachines.length)
  const wanted = Math.floor(possibleCopies / 2) + 1
  const staging = storageMachines.length > 0 ? Math.min(wanted, stagingMembers.length) : wanted

  return { wanted, staging, voters: voters && new Set(voters) }
}
