// What commands say when the cluster has got a new secret, and about the members that have missed it.
import type { Rotated } from '../../api/cluster.ts'
import { times } from '../../core/times.ts'
import type { Output } from '../output.ts'

/** Reports a rotation that was a part of another command. */
export function sayRotated(output: Pick<Output, 'say'>, { missed }: Rotated): void {
  output.say("the cluster has a new secret; earlier invites that start with 'potluck1-' no longer work")
  if (missed.length > 0) output.say(missedHint(missed))
}

/** `invite`: the command that readmits them, if they are shut out. */
export function missedHint(missed: string[], invite?: string): string {
  const days = times.rotationOverlapMs / 86_400_000
  const how = invite ? `each needs a new line of '${invite}'` : `they get it if they come back within ${days} days`
  return `did not answer: ${missed.join(' ')}; ${how}`
}
