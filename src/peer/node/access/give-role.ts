// The operation behind `potluck role`: finds the machine, checks that nothing would be lost, and assigns the role.
// It also builds the problem that a machine reports when it has no role.
import * as commands from '../../../advice/commands.ts'
import type { RoleChanged } from '../../../api/cluster.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Trouble } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Role } from '../../../core/rights.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRole } from '../../home/parse-role.ts'
import type { Components } from '../assemble.ts'
import { confirmRights } from '../confirm-rights.ts'
import { admittedNamed, requireMember } from '../membership.ts'
import type { Online } from '../online.ts'
import { requireMayBecome } from './role-checks.ts'

/** Throws REF_NOT_FOUND, REQUEST_INVALID, ROLE_REFUSED. */
export async function giveRole(
  { components, machines, access, folders, log }: Online,
  asked: { machine: string; role: string; copies: number },
  { clock, ...options }: Abortable & { clock: Clock },
): Promise<RoleChanged> {
  const role = parseRole(asked.role)
  const { members, ledger, records, pins } = requireMember(components)
  if (!access) throw new NodeError('CONFIG_INVALID', 'an open network has no roles')

  const peer = admittedNamed(components, machines.names, asked.machine)
  const previous = requireCurrentRole(components, peer)
  await requireMayBecome({ members, ledger, records, pins, folders }, { peer, role, copies: asked.copies }, options)

  const decide = (): Role => {
    // The machine may have left while the checks ran.
    requireCurrentRole(components, peer)
    return role
  }
  const rotated = await access.roles.assign(peer, decide, options)
  const unconfirmed = await confirmRights({ components, log }, { ...options, clock, missed: rotated?.missed })

  return { peerId: peer, role, previous, ...(rotated && { rotated }), unconfirmed }
}

function requireCurrentRole({ members, ledger }: Components, peer: PeerId): Role {
  const hasLeft = members.member(peer)?.state === 'left'
  const role = hasLeft ? undefined : ledger.roleOf(peer)
  if (!role) throw new NodeError('REQUEST_INVALID', `${peer} has left the cluster, and needs a new invite`)

  return role
}

/** Why the others do not count this machine as a member; undefined if they do. */
export function missingAdmission({ members, ledger }: Components): Trouble | undefined {
  if (members.standing !== 'member' || ledger.roleOf(members.self)) return undefined

  const what =
    ledger.standingOf(members.self) === 'left'
      ? 'this machine has left its cluster, and is not admitted any more'
      : 'this machine is not admitted to its cluster: no admin has signed its admission, or the admission was overruled'

  return { what, mend: `ask an admin for a new invite, and run '${commands.join('INVITE')}'` }
}
