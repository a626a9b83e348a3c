// The request and the answer with which a role invite is redeemed, each one frame. The request is signed, because
// through a relay it comes from a temporary identity.
import type { PeerId } from '../../../core/peer.ts'
import { bytes, exactBytes, list, map, maps, maybe, message, peerId, type TypeOf, word } from '../../../core/shapes.ts'
import { NetError } from '../../../network/p2p/errors.ts'
import { tokenBytes } from '../../../network/p2p/secrets/invite.ts'
import { previousSecrets } from '../../../network/p2p/secrets/secret-shapes.ts'
import { ledgerLimits } from '../../../network/rights/limits.ts'
import { roleInviteLimits } from './limits.ts'
import { refusals } from './role-invite-rules.ts'

/** Earlier releases called a role invite a ticket, and the name of the protocol keeps that word. */
export const redeemProtocol = '/potluck/ticket/1'

const refuse = (what: string) => new NetError('INVITE_INVALID', `a message about an invite has ${what}`)

export const redeemRequests = message(
  map('form', {
    token: exactBytes('token', tokenBytes),
    peer: peerId,
    signature: exactBytes('signature', 64),
    /** The forgotten identity that `peer` replaces. */
    former: maybe(peerId),
  }),
  { refuse },
)

const answer = maps('answer', 'kind', {
  admitted: {
    /** The signed message that introduced the current cluster secret. Storage machines get a reduced variant. */
    rotation: bytes('rotation', roleInviteLimits.answerBytesMax),
    statements: list('ledger', bytes('statement', ledgerLimits.statementBytesMax), ledgerLimits.statementsMax),
    /** For an admin: the earlier secrets with which awaited members will return. */
    previous: maybe(previousSecrets),
  },
  refused: { refusal: word('reason', refusals) },
})
export type RedeemAnswer = TypeOf<typeof answer>
export const redeemAnswers = message(answer, { refuse })

/** What the joining machine signs. */
export function redemptionBytes(issuer: PeerId, token: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`potluck redemption 1\n${issuer}\n`), token])
}
