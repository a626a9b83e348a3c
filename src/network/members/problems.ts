// Describes membership problems that the user must fix, each with the command that fixes it.
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'

/** The command that readmits a machine. The invite must not grant more rights than that machine has. */
export function inviteFor(role: string | undefined): string {
  return role !== undefined && role !== 'admin' ? `potluck invite --role ${role} --once` : 'potluck invite'
}

/**
 * The problem that `peer` has a different cluster secret. `isMet` means that this peer is connected to other members,
 * so the outdated secret is that of `peer`.
 */
export function otherSecret(peer: PeerId, { isMet, role }: { isMet: boolean; role: string | undefined }): Trouble {
  if (isMet)
    return {
      what: `${peer} was away while the secret of the cluster was replaced, for too long or too often, and cannot connect`,
      mend: `run '${inviteFor(role)}' here, and 'potluck join LINE' on that machine`,
    }
  return {
    what: 'this machine is out of its cluster: the secret was replaced while it was away, or it has been shut out, or a machine of another cluster has the address of a member',
    mend: `run '${inviteFor(role)}' on a machine that is in it, and 'potluck join LINE' here`,
  }
}

/** The problem that a copy of this home directory is running at `place`. */
export function usedTwice(place: string): Trouble {
  return {
    what: `a copy of this home runs on another machine (${place}): the cluster treats both as one peer, although they store different data`,
    mend: "stop one of the two; to keep both, move 'identity.key' out of the home of the one that you stopped, and start it again: it becomes a member of its own, which in a cluster with roles needs a new invite",
  }
}

export function forgotten(by: PeerId | undefined): Trouble {
  return {
    what: `this peer was forgotten by ${by ?? 'an admin'} and is no longer a member`,
    mend: "'potluck join LINE' brings this machine back as a new one",
  }
}

export function sentenceOfTrouble({ what, mend }: Trouble): string {
  return `${what}; ${mend}`
}
