// Makes room for the blocks of a group (fetch-group.ts), both on the disk and within the capacity that this machine
// gives to the cluster.

import type { CID } from 'multiformats/cid'
import { isShortage } from '../../../core/claims.ts'
import type { Lease } from '../../../core/ports.ts'
import type { Context } from '../context.ts'
import { bytesOf } from '../groups/manifest.ts'
import type { Entry } from '../ports.ts'
import type { Reservation } from '../room.ts'
import type { Attempt } from './attempt.ts'
import type { Replica } from './copy-index.ts'
import { isStrangersCopy, noRoomForStranger } from './fetch-space.ts'

/**
 * Releases the blocks that the revision `root` has dropped, since the new blocks may not fit otherwise. The dropped
 * blocks are thus freed even if the fetch never succeeds.
 */
export async function releaseDroppedBlocks({ holdings, room }: Context, replica: Replica, root: CID): Promise<void> {
  const hasReleased = await holdings.keepPartial(replica, root, { alone: true })
  if (!hasReleased) return

  room.noteReleased()
  room.collect()
}

/** Throws NO_ROOM. */
export async function claimDisk(
  { room, claims }: Context,
  attempt: Attempt,
  absentBytes: () => number,
): Promise<Disposable | undefined> {
  const { replica, signal } = attempt
  const onDiskFull = (neededBytes: number): void => attempt.onDiskFull(neededBytes)
  if (!isStrangersCopy(replica)) return await room.claimDisk(absentBytes, { onDiskFull, signal })

  const answer = await claims?.claim('stranger', { exactBytes: absentBytes })
  if (answer && isShortage(answer)) throw noRoomForStranger()
  return answer
}

/** Reserves capacity. A repair needs none, nor does a preferred replica, whose content this machine keeps anyway. */
export async function reserveForGroup(
  { store, room }: Context,
  attempt: Attempt,
  { added, lease }: { added: readonly Entry[]; lease: Lease },
): Promise<Reservation | undefined> {
  const { isPreferred, wasHeld, verified } = attempt.replica
  const needBytes = bytesOf(added.filter(({ cid }) => store.heldSizeOf(cid) === 0))
  // The replica was complete once, but none of its manifests counts as verified any more.
  const isRepair = wasHeld && !verified
  if (!isPreferred && !isRepair && needBytes > 0) return await attempt.reserve(needBytes, lease)

  attempt.onExempt()
  return room.reserve(0, lease)
}
