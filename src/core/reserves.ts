// The free space that each kind of write leaves on a disk. They are listed from the largest to the smallest, which is the order in
// which writes stop as a large disk fills. Pure.
const MiB = 1024 ** 2

/** A part of the disk, up to a number of bytes. */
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
   * Ordinary objects, out of the room that a machine has for a bucket. The map, locks and indexes of a full bucket may use it:
   * restic's index is far below 1% of its data.
   */
  bucket: { part: 0.02, bytesMax: 256 * MiB },
  /** Copies for a conversion that only save traffic, in addition to `content`. */
  optionalCopyBytes: 256 * MiB,
  /** The cache of thumbnails. */
  thumbnailBytes: 256 * MiB,
  /**
   * A file in the home that is deleted when the disk is too full for a garbage collection. A collection writes 1,000 entries at a
   * time, on as many pages of 4 KiB at worst, and pages come free again with the second commit after.
   */
  homeFileBytes: 8 * MiB,
} as const

export function reservedOf(totalBytes: number, { part, bytesMax }: Reserve): number {
  return Math.min(bytesMax, Math.ceil(totalBytes * part))
}
