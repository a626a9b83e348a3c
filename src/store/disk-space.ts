// How much room the disk has on which a store lies: what is free for this user, and what there is in all. A figure of the
// moment; others write to the disk as well.
import type { StatsFs } from 'node:fs'
import { statfs } from 'node:fs/promises'

export interface DiskSpace {
  freeBytes: number
  totalBytes: number
}

export async function diskSpace(directory: string): Promise<DiskSpace> {
  return spaceOf(await statfs(directory))
}

/** Counts are in units of `frsize`, which older versions of Node.js lack. `bsize` is larger on Docker Desktop's bind mounts. */
export function spaceOf({ bavail, blocks, bsize, frsize }: StatsFs): DiskSpace {
  const unitBytes = frsize || bsize
  return { freeBytes: bavail * unitBytes, totalBytes: blocks * unitBytes }
}
