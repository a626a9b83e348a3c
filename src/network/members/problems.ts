// Describes membership problems that the user must fix, each with the advice on how to fix it.
// In a `Trouble`, `what` is the problem and `mend` is that advice.
import * as inviteAdvice from '../../advice/invites.ts'
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'

/**
 * The problem that `peer` has a different cluster secret. `isMet` means that this machine is connected to other
 * members, so it is `peer` that must rejoin.
 */
export function otherSecret(peer: PeerId, { isMet, role }: { isMet: boolean; role: string | undefined }): Trouble {
  if (isMet)
    return {
      what: `${peer} cannot connect because its cluster secret differs from this machine's, or a machine of another cluster has its address`,
      mend: inviteAdvice.readmitOther(role),
    }
  return {
    what: 'this machine cannot connect to its cluster: the cluster secret was replaced while this machine was offline, or this machine was excluded, or a machine of another cluster has the address of a member',
    mend: inviteAdvice.readmitSelf(role),
  }
}

/**
 * The problem that this machine reaches no member, and `peer` keeps hanging up. Members treat an excluded machine that
 * way, but an overloaded member or a faulty link looks the same.
 */
export function hangsUp(peer: PeerId, role: string | undefined): Trouble {
  return {
    what: `this machine cannot connect to its cluster: ${peer} closes each connection without giving a reason`,
    mend: inviteAdvice.readmitIfUnlisted(role),
  }
}

/** The problem that a copy of this home directory is running at `place`. */
export function usedTwice(place: string): Trouble {
  return {
    what: `a copy of this peer's home directory is in use on another machine (${place}): the cluster treats both as one peer, although they store different data`,
    mend: "stop potluck on one of the two machines; to keep both, move 'identity.key' out of potluck's home directory on that machine and start potluck again: the machine becomes a separate member, which in a cluster with roles needs a new invite",
  }
}

export function forgotten(by: PeerId | undefined): Trouble {
  return {
    what: `this peer was forgotten by ${by ?? 'an admin'} and is no longer a member`,
    mend: inviteAdvice.rejoin,
  }
}

export function sentenceOfTrouble({ what, mend }: Trouble): string {
  return `${what}; ${mend}`
}
