// Sends this machine's view of who may do what to every member: the ledger, which is the signed history of roles,
// readers and kits, and the list of members. Both have streams of their own, so they do not queue behind other work.
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type Confirm, unconfirmedMembers } from '../../core/confirmation.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import type { Components } from './assemble.ts'

interface RightsDeps {
  components: Pick<Components, 'members' | 'ledger'>
  log: Log
}

interface ConfirmOptions extends Abortable {
  clock: Clock
  /** Members that have missed another part of the change. They are named without a wait. */
  missed?: readonly PeerId[] | undefined
}

/** Returns the members that may lack a change. */
export function confirmRights(
  { components: { members, ledger }, log }: RightsDeps,
  { clock, missed = [], signal }: ConfirmOptions,
): Promise<PeerId[]> {
  const confirm: Confirm = async (peer, signal) => {
    if (missed.includes(peer)) return false

    // With roles, the ledger also says who was forgotten or has left.
    if (!ledger.hasRoles) await compareMembers(members, peer, { clock, signal })
    await ledger.syncWith(peer, { signal })
    return true
  }

  return unconfirmedMembers({ membership: members, clock, log }, confirm, { signal })
}

/** In a large cluster the first request opens the connection, and is refused until the handshake has ended. */
async function compareMembers(
  members: Components['members'],
  peer: PeerId,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  for (;;) {
    try {
      return await members.compareWith(peer, { signal })
    } catch (error) {
      if (codeOf(error) !== 'CALL_REFUSED') throw error
      await sleep(clock, times.proofPollMs, signal)
    }
  }
}
