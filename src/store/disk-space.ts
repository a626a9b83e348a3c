// How much room the disk has on which a store lies: what is free for this user, and what there is in all. A figure of the
// moment; others write to the disk as well.
import type { StatsFs } from 'node:fs'
import { stat, statfs } from 'node:fs/promises'

export interface DiskSpace {
  freeBytes: number
  totalBytes: number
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
