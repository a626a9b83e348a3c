// The reserves: the free space that each kind of write must leave on a disk. As a disk fills, the writes with the
// largest reserve stop first. No other file compares them with the free space. Pure.

import { MiB } from '../base/quantities.ts'

/** The fraction `part` of the disk's size, but at most `bytesMax`. */
export interface Reserve {
  part: number
  bytesMax: number
}

export const reserves = {
  /** Folders, replicas and the parts of uploads. */
  content: { part: 0.05, bytesMax: 1024 * MiB },
  /** Writes to a mount, so that a user can still save while the replicas are being moved away. */
  mount: { part: 0.025, bytesMax: 512 * MiB },
  /**
   * Writes of ordinary S3 objects, measured against the space that a machine has for a bucket. When a bucket is full,
   * its own list of objects and a backup program's locks and indexes may still use this reserve. That is enough,
   * because restic's index is far below 1% of its data.
   */
  bucket: { part: 0.02, bytesMax: 256 * MiB },
  /** Optional copies that save traffic while a folder is made private. They leave this in addition to `content`. */
  optionalCopyBytes: 256 * MiB,
  /** The cache of thumbnails. */
  thumbnailBytes: 256 * MiB,
  /**
   * The size of a placeholder file in the home directory, deleted when the disk is too full for a garbage collection.
   * Each transaction of a collection writes up to 1,000 pages of 4 KiB, and the replaced pages are reusable only two
   * transactions later.
   */
  homeFileBytes: 8 * MiB,
} as const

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
export function lackingBesideTwoReserves(space: DiskSpace, neededBytes: number): number {
  return neededBytes + reserveOf(space) - spareOf(space)
}

/**
 * Converts a `statfs` result to bytes. Its unit is `frsize`. `bsize` is only a fallback for a file system that gives
 * none, because it is too large on Docker Desktop's bind mounts.
 */
export function spaceOf({
  bavail,
  blocks,
  bsize,
  frsize,
}: Record<'bavail' | 'blocks' | 'bsize' | 'frsize', number>): DiskSpace {
  const unitBytes = frsize || bsize
  return { freeBytes: bavail * unitBytes, totalBytes: blocks * unitBytes }
}
