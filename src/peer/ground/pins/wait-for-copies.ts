// Waits until other members hold the copies of a pin. An offloaded pin is then released here, but never before they
// have proven their copies. A large pin is replicated in groups of blocks.
import type { CID } from 'multiformats/cid'
import type { LongOptions } from '../../../api/operation.ts'
import type { PinInfo } from '../../../api/pins.ts'
import { sleep } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { WaitOptions } from '../../../content/pins/types.ts'
import type { Progress } from '../../../core/progress.ts'
import { pausesDeletion } from '../../../core/release.ts'
import { times } from '../../../core/times.ts'
import { lostFilesOfPin } from './lost.ts'
import { lostText } from './lost-text.ts'
import type { PinRequestOptions } from './pin-request.ts'
import { withNotes } from './pin-results.ts'
import { canHold, clusterPins, holdersPossible, type PinningDeps } from './pinning-deps.ts'

/** The cluster's pins, if enough other members can take content while it is still being added; else undefined. */
export function streamingPins(pinning: PinningDeps, { copies }: PinRequestOptions): Pins | undefined {
  const pins = clusterPins(pinning)
  if (!pins) return undefined

  const { members } = pinning.components!
  const receivers = members
    .members()
    .filter((member) => member.peer !== members.self && canHold(member) && member.liveness !== 'dead')
  const wanted = copies ?? defaultOffloadCopies(pinning)
  if (receivers.length < wanted) return undefined

  // Streaming waits for this machine to release each group that the others have proven.
  return pausesDeletion(members) ? undefined : pins
}

/**
 * Waits for `wait` holders. With `offload`, waits until other members hold all wanted copies, and then releases the
 * local one. Throws COPIES_UNAVAILABLE.
 */
export async function waitForCopies(
  pinning: PinningDeps,
  cid: CID,
  request: PinRequestOptions,
  { signal, onProgress: report, pinned }: LongOptions & { pinned?: PinInfo | undefined },
): Promise<PinInfo | undefined> {
  const pins = clusterPins(pinning)
  const count = copiesToAwait(pinning, request)
  if (!pins || count === 0) return undefined

  // Include the CID in the progress, so that a user who cancels the wait knows what has been pinned.
  const onProgress = report && ((progress: Progress) => report({ ...progress, note: progressNote(cid, progress) }))

  const onStalled = async (info: PinInfo): Promise<void> => {
    const lost = await lostFilesOfPin(pinning.components!, info, { isStalled: true, signal })
    // Fail only if files are lost and no offline machine could still have their blocks.
    if (!lost || lost.away.length > 0) return

    throw new PinsError('COPIES_UNAVAILABLE', `no copy of ${cid} can be made: ${lostText(lost)}; add it again`)
  }

  const options = { signal, onProgress, onStalled }
  const status = request.offload
    ? await handOver(pinning, pins, { ...options, cid, count })
    : await pins.wait(cid, count, options)

  return withNotes(pinning, request, { status, pinned })
}

function copiesToAwait(pinning: PinningDeps, { wait = 0, offload, copies }: PinRequestOptions): number {
  if (!offload) return Math.max(wait, 0)

  return Math.max(wait, copies ?? defaultOffloadCopies(pinning))
}

// Waits until `count` other members have proven their copies, and then releases this peer's own. If this peer is also a
// holder because of an earlier pin, that replica is released once another holder is found.
async function handOver(
  pinning: PinningDeps,
  pins: Pins,
  { cid, count, ...options }: WaitOptions & { cid: CID; count: number },
): Promise<PinInfo> {
  const { signal } = options

  try {
    for (;;) {
      requireOtherHolders(pinning, count)

      const status = await pins.wait(cid, count, options)
      const hasEnoughCopies = heldByOthers(pinning, status) >= count
      if (hasEnoughCopies && (await pins.releaseOwnCopy(cid, { signal }))) return status

      await sleep(pinning.clock, times.pinWaitMs, signal)
    }
  } catch (error) {
    if (codeOf(error) !== 'COPIES_UNAVAILABLE') throw error

    const why = `${cid} stays on this machine: ${sentenceOf(error)}`
    throw new PinsError('COPIES_UNAVAILABLE', why, { retryable: true, cause: error })
  }
}

function requireOtherHolders(pinning: PinningDeps, count: number): void {
  const possibleHolders = holdersPossible(pinning, pinning.components?.members.self)
  if (possibleHolders >= count) return

  const why = `too few other machines can store it (${count} needed, ${possibleHolders} available)`
  throw new PinsError('COPIES_UNAVAILABLE', why, { retryable: true })
}

function heldByOthers({ components }: PinningDeps, { places, held, groups }: PinInfo): number {
  const holders = places.filter(({ state }) => state === 'held')
  const others = holders.filter(({ peerId }) => peerId !== components?.members.self)
  if (groups === undefined) return others.length

  // For a pin in groups, `held` cannot be split by member. Count it only once this machine is not among the holders.
  const isHeldHere = others.length < holders.length
  return isHeldHere ? 0 : held
}

/** The default number of copies that other members must hold before an offloaded pin is released here. */
function defaultOffloadCopies(pinning: PinningDeps): number {
  const possibleHolders = holdersPossible(pinning, pinning.components?.members.self)
  return Math.max(1, Math.min(pinning.copies, possibleHolders))
}

function progressNote(cid: CID, { note }: Progress): string {
  return note === undefined ? `${cid}` : `${cid}: ${note}`
}
