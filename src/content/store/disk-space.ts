// How much room the disk has on which a store lies: what is free for this user, and what there is in all. A figure of the
// moment; others write to the disk as well.
import type { StatsFs } from 'node:fs'
import { stat, statfs } from 'node:fs/promises'
import { reservedOf, reserves } from '../../core/reserves.ts'

export interface DiskSpace {
  freeBytes: number
  totalBytes: number
  /** Of several disks together: the free bytes that are in their reserves. */
  reserveBytes?: number
}

export function reserveOf({ totalBytes, reserveBytes }: DiskSpace): number {
  return reserveBytes ?? reservedOf(totalBytes, reserves.content)
}

/** What may be used without touching the reserve. */
export function spareOf(space: DiskSpace): number {
  return Math.max(0, space.freeBytes - reserveOf(space))
}

/** The room for new blocks: that of the added disks, or else that of the home's disk. */
export async function blockSpace(peer: {
  home: { space(): Promise<DiskSpace> }
  store: { disks: { space(): Promise<DiskSpace | undefined> } }
}): Promise<DiskSpace> {
  return (await peer.store.disks.space()) ?? (await peer.home.space())
}

export async function diskSpace(directory: string): Promise<DiskSpace> {
  return spaceOf(await statfs(directory))
}

/** False if either path cannot be examined. */
export async function isSameDisk(one: string, other: string): Promise<boolean> {
  const both = await Promise.all([stat(one), stat(other)]).catch(() => undefined)
  return both !== undefined && both[0].dev === both[1].dev
}

/** Counts are in units of `frsize`, which older versions of Node.js lack. `bsize` is larger on Docker Desktop's bind mounts. */
export function spaceOf({ bavail, blocks, bsize, frsize }: StatsFs): DiskSpace {
  const unitBytes = frsize || bsize
  return { freeBytes: bavail * unitBytes, totalBytes: blocks * unitBytes }
}
