// The protocol by which an admin learns that a change of the rules is in force on a member. Storing the record is not
// enough: the member may have a list to fetch, and must search its content. A member on 0.7.0 never confirms.
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type Confirm, unconfirmedMembers } from '../../../core/confirmation.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { AnswerCall, Calls, Membership } from '../../../core/ports.ts'
import { type Rights, requireRight } from '../../../core/rights.ts'
import { flag, list, message, text } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { denyLimits, denyTimes } from './limits.ts'
import { denyPrefix } from './record.ts'
import type { Takedowns } from './takedowns.ts'

export const takedownProtocol = '/potluck/takedowns/1'

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
// A REF can give two rules.
const changedIds = message(list('IDs', text('ID', limits.refCharactersMax), 2 * denyLimits.refsMax), { refuse })
/** False while the member is still at work. */
const answers = message(flag, { refuse })

export function answerTakedowns(deps: { rights: Rights; takedowns: Takedowns; clock: Clock }): AnswerCall {
  return async (request, from, options) => {
    requireRight(deps.rights, from, 'deny')
    const keys = changedIds.decode(request).map((id) => denyPrefix + id)

    try {
      const apply = (signal: AbortSignal) => deps.takedowns.apply(keys, { signal })
      await withDeadline(deps.clock, denyTimes.answerMs, 'the takedown', apply, options)
      return answers.encode(true)
    } catch (error) {
      if (codeOf(error) === 'TIMED_OUT') return answers.encode(false)
      throw error
    }
  }
}

/** Returns the members that have not confirmed. It waits for those that say that they are at work. */
export async function confirmTakedowns(
  deps: { calls: Calls; membership: Membership; clock: Clock; log: Log },
  ids: readonly string[],
  options: Abortable,
): Promise<PeerId[]> {
  const untilMs = deps.clock.monotonicMs() + denyTimes.applyingMs
  const confirmed = new Set<PeerId>()

  for (;;) {
    let isAnyAtWork = false
    const confirm: Confirm = async (peer, signal) => {
      if (confirmed.has(peer)) return true

      const isInForce = answers.decode(await deps.calls.call(peer, changedIds.encode(ids), { signal }))
      if (isInForce) confirmed.add(peer)
      else isAnyAtWork = true
      return isInForce
    }

    const unconfirmed = await unconfirmedMembers(deps, confirm, options)
    if (!isAnyAtWork || deps.clock.monotonicMs() >= untilMs) return unconfirmed
  }
}
