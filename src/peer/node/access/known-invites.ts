// The protocol by which an admin asks the others which of their lasting invites a machine has used. Each invite is
// stored only by its issuer. The request is the machine's peer ID.
import type { KnownInvite } from '../../../api/cluster.ts'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { confirmationMs } from '../../../core/confirmation.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { AnswerCall, Calls } from '../../../core/ports.ts'
import { may, requireRight, roles } from '../../../core/rights.ts'
import { count, list, message, peerId, row, word } from '../../../core/shapes.ts'
import { timeOf } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import type { Components } from '../assemble.ts'
import { roleInviteLimits } from './limits.ts'
import type { RoleInviteIssuer } from './role-invite-issuer.ts'

export const knownInvitesProtocol = '/potluck/known-invites/1'

interface KnownInvitesDeps extends Pick<Components, 'ledger' | 'members'> {
  roleInvites: Pick<RoleInviteIssuer, 'lastingKnownBy'>
  log: Log
}

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
const requests = message(peerId, { refuse })
const invite = row('invite', { role: word('role', roles), issuedMs: count('time') })
const answers = message(list('list of invites', invite, roleInviteLimits.storedMax), { refuse })

export function answerKnownInvites({ ledger, roleInvites }: KnownInvitesDeps): AnswerCall {
  return async (request, from) => {
    requireRight(ledger, from, 'forgetMachine')
    return answers.encode(roleInvites.lastingKnownBy(requests.decode(request)))
  }
}

/** The lasting invites that `peer` knows, among those of this machine and of the admins that answer. */
export async function invitesKnownBy(
  { ledger, members, roleInvites, log, calls }: KnownInvitesDeps & { calls: Calls },
  peer: PeerId,
  { signal }: Abortable,
): Promise<KnownInvite[]> {
  const ask = async (issuer: PeerId): Promise<ReturnType<typeof answers.decode>> => {
    if (issuer === members.self) return roleInvites.lastingKnownBy(peer)
    return answers.decode(await calls.call(issuer, requests.encode(peer), { signal, timeoutMs: confirmationMs }))
  }
  const issuedBy = async (issuer: PeerId): Promise<KnownInvite[]> => {
    const invites = (await ask(issuer).catch(logged(log, 'ask an admin about its invites', signal))) ?? []
    return invites.map(({ role, issuedMs }) => ({ issuer, role, made: timeOf(issuedMs) }))
  }

  const admins = members.members().filter((member) => member.liveness === 'alive' && may(ledger, member.peer, 'invite'))
  const lists = await Promise.all(admins.map((admin) => issuedBy(admin.peer)))
  return lists.flat()
}
