// The messages that commands print after the cluster secret was replaced, including which members did not receive it.
import * as inviteAdvice from '../../advice/invites.ts'
import type { Rotated } from '../../api/cluster.ts'
import { times } from '../../core/times.ts'
import type { Output } from '../output.ts'

/** Reports a rotation that was a part of another command. */
export function sayRotated(output: Pick<Output, 'say'>, rotated: Rotated): void {
  const { changedOver, reached, missed, doubtfulHubs = [] } = rotated
  if (!changedOver) {
    output.say('the cluster has a new secret')
    if (missed.length > 0) output.say(missedHint(missed))
    return
  }

  // A machine that is alone has most likely never printed an invite.
  const isAlone = reached.length + missed.length === 0
  const ended = isAlone
    ? 'earlier invites, if an older potluck has printed any here, no longer work'
    : 'the cluster has a new secret, and its earlier invites no longer work'
  output.say(ended)

  const promise = inviteAdvice.returnDependsOn(doubtfulHubs) ?? 'they get the new secret whenever they return'
  if (missed.length > 0) output.say(`did not answer: ${missed.join(' ')}; ${promise}`)
}

/** `invite` is the command that readmits the `missed` members. Pass it only if the old secret no longer works. */
export function missedHint(missed: string[], invite?: string): string {
  const days = times.rotationOverlapMs / 86_400_000
  const how = invite
    ? `each needs a new invite from '${invite}'`
    : `they get the new secret if they come online within ${days} days`
  return `did not answer: ${missed.join(' ')}; ${how}`
}
