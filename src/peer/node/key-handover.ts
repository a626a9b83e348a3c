// The protocol by which a leaving admin asks another admin to take over an access key. The request is the key's ID.
import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnswerCall, Calls } from '../../core/ports.ts'
import { may, requireRight } from '../../core/rights.ts'
import { flag, message, text } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from './assemble.ts'

export const keyHandoverProtocol = '/potluck/key-handover/1'

/** Takes over a key from the admin `from`. Returns false if the key would not work here as it does there. */
export type InheritKey = (id: string, from: PeerId, options: Abortable) => Promise<boolean>

type Cluster = Pick<Components, 'ledger' | 'members'>

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
const idCodec = message(text('key ID', 32), { refuse })
const verdictCodec = message(flag, { refuse })

export function answerKeyHandover({ ledger, members }: Cluster, inherit: InheritKey | undefined): AnswerCall {
  return async (request, from, options) => {
    for (const peer of [from, members.self]) requireRight(ledger, peer, 'keepOthersKey')

    const mayInherit = members.proven(from) && members.member(members.self)?.state === 'joined'
    const hasInherited = mayInherit && (await inherit?.(idCodec.decode(request), from, options)) === true
    return verdictCodec.encode(hasInherited)
  }
}

/** Asks the online admins in turn. Throws NO_HEIR if none takes the key. */
export async function handOverKey(
  { ledger, members }: Cluster,
  calls: Calls,
  { id, name }: { id: string; name: string },
  { signal }: Abortable,
): Promise<void> {
  const admins = members
    .members()
    .filter(({ peer, state, liveness }) => peer !== members.self && state === 'joined' && liveness === 'alive')
    .filter(({ peer }) => may(ledger, peer, 'keepOthersKey'))

  let failure = ''
  for (const { peer } of admins) {
    try {
      const answer = await calls.call(peer, idCodec.encode(id), { signal })
      if (verdictCodec.decode(answer)) return
    } catch (error) {
      signal?.throwIfAborted()
      failure = ` (${sentenceOf(error)})`
    }
  }

  throw new NodeError(
    'NO_HEIR',
    `this machine has not left, because no other took over the access key '${name}'${failure}; that needs an online admin with the same access to the key's folders`,
    { retryable: true },
  )
}
