// Decides whether a pin's record must be rewritten. It lists the pin's `holders`, and those among them whose copy is
// `proven`. Pure.
import type { PeerId } from '../../../core/peer.ts'
import { pinTimes } from '../limits.ts'
import type { Pin } from '../pin.ts'
import type { Plan } from './plan.ts'
import { type ClusterState, provenHolders } from './situation.ts'
import type { TrackedPin } from './tracked-pin.ts'

/**
 * Builds the record with the current holders and proofs. `write` is undefined if nothing has changed or the change can
 * wait. `unrecordedAtMs` is the time since which the recorded proofs have been out of date.
 */
export function nextRecord(
  tracked: TrackedPin,
  plan: Plan,
  input: ClusterState & { nowMs: number },
): { write: Pin | undefined; unrecordedAtMs: number | undefined } {
  const { pin, answers, released, isSplit } = tracked
  const { nowMs } = input

  // A target becomes a holder once it has accepted. An answer from before its release does not count.
  const accepted = plan.toAdd.filter((peer) => {
    const state = answers.get(peer)?.state
    return !released.has(peer) && (state === 'held' || state === 'fetching')
  })
  const staying = pin.holders.filter((peer) => !plan.toRemove.includes(peer))
  const holders = [...new Set([...staying, ...accepted])].sort()

  const proven = provenHolders(input, tracked, holders, nowMs)
  const isRecorded = proven.join() === (pin.proven ?? []).join()
  const unrecordedAtMs = isRecorded ? undefined : (tracked.unrecordedAtMs ?? nowMs)

  // New proofs are batched: they wait until all targets hold the pin, or for `unsettledMs`. A proof that has become
  // invalid is removed at once.
  const hasInvalidProof = pin.proven?.some((peer) => !proven.includes(peer))
  const isOverdue = unrecordedAtMs !== undefined && nowMs - unrecordedAtMs >= pinTimes.unsettledMs
  const mustWriteProofs = !isRecorded && (plan.isHeld || hasInvalidProof || isOverdue)

  const hasNewHolders = accepted.length > 0 && !mayDelayHolders(tracked, plan, accepted)
  const mustWriteHolders = hasNewHolders || plan.toRemove.length > 0 || isSplit

  const write = mustWriteHolders || mustWriteProofs ? { ...pin, holders, proven } : undefined
  return { write, unrecordedAtMs }
}

/** While a target has a new small pin queued, the holders are recorded later, in one write with their proofs. */
function mayDelayHolders({ pin, answers }: TrackedPin, plan: Plan, accepted: readonly PeerId[]): boolean {
  if (pin.holders.length > 0) return false

  // A small pin normally arrives all at once. A member that has only part of it is stuck, and may never prove a copy.
  const isStuck = (peer: PeerId): boolean => {
    const { state, doneBytes } = answers.get(peer)!
    return state === 'fetching' && doneBytes > 0
  }
  if (accepted.some(isStuck)) return false

  return plan.target.some((peer) => answers.get(peer)?.isQueued)
}
