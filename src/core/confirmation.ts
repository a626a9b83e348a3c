// Waits for the members to confirm a change that ends an access, and names those that have not. Every operation that
// withdraws a right ends with this step, after the change has taken effect on its own machine.
import { type Abortable, withDeadline } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { Member } from './member.ts'
import type { PeerId } from './peer.ts'
import type { Membership } from './ports.ts'

/** Enough for a dial and a commit on a busy machine, and short enough for a user to wait for. */
export const confirmationMs = 3_000

interface ConfirmationDeps {
  membership: Pick<Membership, 'self' | 'member' | 'members'>
  clock: Clock
  log: Log
}

/** Sends the change to a member. Returns true if it is in effect there. */
export type Confirm = (peer: PeerId, signal: AbortSignal) => Promise<boolean>

/** Asks all other members at once. Those that are known to be offline are named without a wait. */
export async function unconfirmedMembers(
  { membership, clock, log }: ConfirmationDeps,
  confirm: Confirm,
  options: Abortable,
): Promise<PeerId[]> {
  // A machine that has left no longer knows who is online.
  const knowsLiveness = membership.member(membership.self)?.state !== 'left'

  const hasConfirmed = async ({ peer, liveness }: Member): Promise<boolean> => {
    if (knowsLiveness && liveness === 'dead') return false

    try {
      return await withDeadline(clock, confirmationMs, 'the confirmation', (signal) => confirm(peer, signal), options)
    } catch (error) {
      log.debug(`${peer} did not confirm a change of rights: ${sentenceOf(error)}`)
      return false
    }
  }

  const others = membership.members().filter(({ peer, state }) => peer !== membership.self && state !== 'left')
  const confirmations = await Promise.all(others.map(hasConfirmed))
  options.signal?.throwIfAborted()

  return others.filter((_, at) => !confirmations[at]).map(({ peer }) => peer)
}
