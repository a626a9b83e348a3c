// Limits for generating thumbnails: the time and memory per picture, the length of the queue, and the cache sizes.

import { MiB } from '../../base/quantities.ts'
import { reserves } from '../../core/reserves.ts'

export const thumbnailLimits = {
  /** The largest file that gets a thumbnail. The whole file is held in memory while it is decoded. */
  inputBytesMax: 64 * MiB,
  /** Phone cameras reach 200 megapixels. */
  pixelsMax: 210_000_000,
  /** The memory limit of the decoder process. A progressive JPEG of 50 megapixels needs 300 MB. */
  memoryBytesMax: 512 * MiB,
  /** The timeout for starting the decoder process, and for decoding one picture. Allows for a slow, busy machine. */
  decodeMs: 20_000,
  /** The timeout for reading one picture, which may come from another machine. */
  readMs: 60_000,
  /** The decoder process ends after this long without work. */
  idleMs: 30_000,
  /** Pictures that are read or decoded at a time. One is decoded while the others are fetched. */
  runningMax: 3,
  /** The most pictures in the queue: twice the 128 concurrent requests that the gateway accepts. */
  waitingMax: 256,
  /** Pictures whose failure is remembered. */
  failuresMax: 10_000,
  /** A crash, a timeout or a missing decoder may be the machine's fault, so it is remembered only this long. */
  retryMs: 600_000,
  /** The cache on disk: the small thumbnails of about 30,000 photos. */
  diskBytesMax: 512 * MiB,
  diskFreeBytesMin: reserves.thumbnailBytes,
  /** The size of the cache for thumbnails of private folders, which are kept in memory only. */
  privateBytesMax: 32 * MiB,
  /** How often thumbnails of revoked private folders are dropped from memory. Lookups refuse them immediately. */
  privateSweepMs: 60_000,
  /** How often thumbnails whose original has left the store are deleted. */
  pruneEveryMs: 6 * 3_600_000,
}
