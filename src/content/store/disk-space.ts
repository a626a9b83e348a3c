// Measures a disk's total size and the space available to this user. The result can be outdated at once, because other
// programs write to the disk too.
import type { StatsFs } from 'node:fs'
import { stat, statfs } from 'node:fs/promises'
import { type Reserve, reserves } from '../../core/reserves.ts'

export interface DiskSpace {
  freeBytes: number
  totalBytes: number
  /**
   * For a sum over several disks: how many of the free bytes belong to their reserves, the space meant to stay free.
   */
  reserveBytes?: number
}

/** The space that content leaves free, unless it has a `reserve` of its own kind. */
export function reserveOf(
  { totalBytes, reserveBytes }: DiskSpace,
  { part, bytesMax }: Reserve = reserves.content,
): number {
  return reserveBytes ?? Math.min(bytesMax, Math.ceil(totalBytes * part))
}

/** The free bytes beyond the reserve. */
export function spareOf(space: DiskSpace, reserve?: Reserve): number {
  return Math.max(0, space.freeBytes - reserveOf(space, reserve))
}

/** Also false for no bytes, if the reserve has been touched. */
export function fitsBesideReserve(space: DiskSpace, neededBytes: number): boolean {
  return space.freeBytes - neededBytes >= reserveOf(space)
}

/** What is lacking if this much is to leave twice the reserve; zero or less if nothing. */
export function lackingForStranger(space: DiskSpace, neededBytes: number): number {
  return neededBytes + reserveOf(space) - spareOf(space)
}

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

/**
 * Converts a `statfs` result to bytes. Its unit is `frsize`. `bsize` is only a fallback for a file system that gives
 * none, because it is too large on Docker Desktop's bind mounts.
 */
export function spaceOf({ bavail, blocks, bsize, frsize }: StatsFs): DiskSpace {
  const unitBytes = frsize || bsize
  return { freeBytes: bavail * unitBytes, totalBytes: blocks * unitBytes }
}
