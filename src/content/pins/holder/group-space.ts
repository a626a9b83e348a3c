// Makes room for the blocks of a group (fetch-group.ts), both on the disk and within the capacity that this machine
// gives to the cluster.
import type { CID } from 'multiformats/cid'
import type { Lease } from '../../../core/ports.ts'
import { formatSize } from '../../../core/units.ts'
import type { Context } from '../context.ts'
import { PinsError } from '../errors.ts'
import { bytesOf } from '../groups/manifest.ts'
import type { Entry } from '../ports.ts'
import type { Reservation } from '../room.ts'
import type { Attempt } from './attempt.ts'
import type { Replica } from './copy-index.ts'
import { isStrangersCopy, requireStrangerFits } from './fetch-space.ts'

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

/** Reserves disk space, waiting for other downloads if the blocks do not fit beside them. Throws NO_ROOM. */
export async function claimDisk(
  deps: Context,
  attempt: Attempt,
  absentBytes: () => number,
): Promise<Disposable | undefined> {
  const { room, pendingWrites } = deps

  // The need is computed again after each wait, since another download may have brought some of the blocks.
  for (let bytes = absentBytes(); bytes > 0; bytes = absentBytes()) {
    if (isStrangersCopy(attempt.replica)) {
      await requireStrangerFits(deps, bytes + (pendingWrites?.strangerBytes ?? 0))
      return pendingWrites?.add(bytes, 'stranger')
    }

    const diskBytes = await room.diskFreeBytes(bytes)
    if (bytes > diskBytes) {
      attempt.onDiskFull(bytes)
      throw new PinsError(
        'NO_ROOM',
        `the copy needs ${formatSize(bytes)} more, and the disk has ${formatSize(diskBytes)} free`,
      )
    }

    if (!pendingWrites || bytes + pendingWrites.bytes <= diskBytes) return pendingWrites?.add(bytes)
    await pendingWrites.nextEnd(attempt)
  }
  return undefined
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
