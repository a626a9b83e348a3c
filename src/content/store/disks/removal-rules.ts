// Works out what a disk's removal means for the other disks: whether they have room for its blocks, and what the
// registry lists afterwards. Nothing here changes the store.
import * as diskAdvice from '../../../advice/disks.ts'
import { advise } from '../../../base/suggestions.ts'
import { spareOf } from '../../../core/reserves.ts'
import { formatSize } from '../../../core/units.ts'
import { StoreError } from '../errors.ts'
import { withOffers, withoutRemoval } from './adding.ts'
import type { StoreDisk } from './disk.ts'
import type { Disks } from './disks.ts'
import type { Registry } from './host.ts'
import { totalOf } from './shares.ts'

/**
 * True if the disk's blocks stay in place although it is being removed. That happens when it is the home directory
 * and no other disk is left.
 */
export function isStaying(disks: Disks, disk: StoreDisk): boolean {
  const removedTag = disk.place.tag
  const disksAfterRemoval = disks.assigned(removedTag)
  return disksAfterRemoval.includes(disk)
}

/** Throws STORE_FULL if the other disks cannot take this disk's blocks. */
export function requireRoom(disks: Disks, disk: StoreDisk): void {
  const removedTag = disk.place.tag
  const writableAfterRemoval = disks.writable(removedTag)
  const remainingSpace = totalOf(disks.shares(writableAfterRemoval))
  const spareBytes = spareOf(remainingSpace)
  const needBytes = disks.usedBytes(disk)
  if (needBytes <= spareBytes || isStaying(disks, disk)) return

  throw new StoreError(
    'STORE_FULL',
    advise`${disk.place.path} was not removed: its blocks need ${formatSize(needBytes)}, and the remaining disks have room for ${formatSize(spareBytes)}; ${diskAdvice.makeRoomForRemoval}`,
  )
}

/** The registry after a disk's removal, with the space that the other disks offer computed again. */
export function registryWithout(disks: Disks, { place: { tag } }: StoreDisk, registry: Registry): Registry {
  const otherRecords = registry.disks.filter((record) => record.tag !== tag)
  const remaining = withoutRemoval({ ...registry, disks: otherRecords }, tag)
  return withOffers(disks, remaining)
}
