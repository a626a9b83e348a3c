// Completes this machine's copy (replica) of a pin. Blocks that were verified for another replica since the last damage
// are not read again (src/content/store/whole-dags.ts).
//
// `replica.isHeld` means that the replica is complete now, and `wasHeld` that it was complete once. `isHeld` becomes
// false during the fetch if a block turns out to be missing.

import { linkedController } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import type { Context } from '../context.ts'
import { PinsError } from '../errors.ts'
import { randomDescent } from '../sampling.ts'
import { type Attempt, largerThanStated } from './attempt.ts'
import { noRoom } from './decide.ts'
import { isStrangersCopy, meterOf, requireStrangerFits } from './fetch-space.ts'
import { FreshSkips } from './fresh-skips.ts'
import { newBytesOf } from './pin-space.ts'

export async function fetchPin(deps: Context, attempt: Attempt): Promise<void> {
  const { store, fetcher, holdings, room } = deps
  const { replica, signal } = attempt
  const { cid } = replica
  if (isStrangersCopy(replica) && !store.has(cid)) await requireStrangerFits(deps, replica.sizeBytes)

  // The blocks under this lease count against the space that this machine gives to the cluster.
  using lease = store.lease(`hold ${cid}`, { isHeld: true, beforeWrite: meterOf(deps, replica) })
  // A damaged replica is repaired however full this machine is, since the other copies may be damaged too.
  using reservation = replica.wasHeld
    ? room.reserve(0, lease)
    : await attempt.reserve(await newBytesOf(deps, attempt, lease), lease)
  if (!reservation) return

  const { controller, detach } = linkedController(signal)
  using _detaching = { [Symbol.dispose]: detach }
  const onProgress = ({ phase, done }: { phase: string; done: number }): void => {
    // Progress is reported only when a block must be fetched, so the replica is incomplete.
    void attempt.onIncomplete()
    if (phase !== 'fetching') return

    attempt.onProgress(Math.min(done, replica.sizeBytes))
    const receivedBytes = session.report().bytes
    if (receivedBytes > replica.sizeBytes) {
      controller.abort(largerThanStated(replica))
      return
    }

    const hasRoom = reservation.noteReceived(receivedBytes)
    if (!hasRoom && !replica.wasHeld) controller.abort(new PinsError('NO_ROOM', noRoom(replica.sizeBytes, room)))
  }

  await using session = fetcher.session(cid, lease, { hints: attempt.sources(), background: true, signal, onProgress })
  const options = { signal: controller.signal }

  // The local blocks of an incomplete replica may be corrupt, so they are reread and verified.
  const wasIncompleteAtStart = !replica.isHeld
  // `shortcuts` lets the fetch skip DAGs that were recently found complete. With `isHeld`, they must be verified too.
  const skipsOnlyVerified = wasIncompleteAtStart
  using shortcuts = store.whole?.shortcuts({ isHeld: skipsOnlyVerified })
  const fresh = new FreshSkips(store, attempt)

  try {
    // Check one random block: that reveals widespread corruption, and reading every replica in full would take too
    // long.
    if (replica.isHeld) await randomDescent(deps, cid, (block) => session.get(block, options))

    // Received blocks are verified on arrival. `rereads` also verifies the blocks that were already here.
    await session.fetchDag(cid, { ...options, rereads: wasIncompleteAtStart, isVerified: fresh.isVerified, shortcuts })

    // If a block of a complete replica turned out to be missing, others may be corrupt, so verify them all.
    const hasBecomeIncomplete = !wasIncompleteAtStart && !replica.isHeld
    if (hasBecomeIncomplete) await session.fetchDag(cid, { ...options, rereads: true })
    controller.signal.throwIfAborted()
  } catch (error) {
    if (!controller.signal.aborted && !replica.wasHeld) {
      await holdings.keepPartial(replica, cid).catch(logged(deps.log, 'keep a partial copy'))
    }
    throw error
  }

  // A replica that was incomplete at any point is still marked so, and one of the two fetches above has reread it.
  const wasEverIncomplete = !replica.isHeld
  const hasRereadSkippedParts = wasIncompleteAtStart && (shortcuts?.wereTaken || fresh.wereTaken)
  const wasReadInFull = wasEverIncomplete && !hasRereadSkippedParts

  await holdings.complete(replica)
  if (replica.isHeld) reservation.keep()
  attempt.onComplete(wasReadInFull)
}
