// Measures a disk's total size and the space available to this user. The result can be outdated at once, because other
// programs write to the disk too.
import { stat, statfs } from 'node:fs/promises'
import { type DiskSpace, spaceOf } from '../../core/reserves.ts'

/** The room for new blocks: on the added disks if there are any, otherwise on the disk of the home directory. */
export async function blockSpace(peer: {
  home: { space(): Promise<DiskSpace> }
  store: { disks: { space(): Promise<DiskSpace | undefined> } }
}): Promise<DiskSpace> {
  return (await peer.store.disks.space()) ?? (await peer.home.space())
}

interface WithRoom {
  store: { room: { yieldingBytes: number; make(neededBytes: number): Promise<unknown> } }
}

/**
 * `blockSpace` for a decision whether content fits. Blocks in a grace period are first deleted if `neededBytes` do not
 * fit otherwise. Without `neededBytes`, they count as free.
 */
export async function spaceFor(
  peer: Parameters<typeof blockSpace>[0] & WithRoom,
  neededBytes?: number,
): Promise<DiskSpace> {
  const { room } = peer.store
  if (neededBytes !== undefined) await room.make(neededBytes)

  const space = await blockSpace(peer)
  return neededBytes === undefined ? { ...space, freeBytes: space.freeBytes + room.yieldingBytes } : space
}

export async function diskSpace(directory: string): Promise<DiskSpace> {
  return spaceOf(await statfs(directory))
}

export async function isSameDisk(one: string, other: string): Promise<boolean> {
  // A path that cannot be examined, as on a missing disk, shares no space with the other.
  const both = await Promise.all([stat(one), stat(other)]).catch(() => undefined)
  return both !== undefined && both[0].dev === both[1].dev
}
