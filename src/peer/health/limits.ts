// The thresholds above which `doctor` warns about this machine's clock, its TCP buffers and late DHT announcements.
import { MiB } from '../../base/quantities.ts'

export const healthLimits = {
  /**
   * `doctor` reports a larger difference from other peers' clocks. The measurement includes some seconds of network
   * delay, and a clock that was set by hand is no more accurate than this.
   */
  clockSkewMs: 30_000,
  /** The size that `doctor` advises for a TCP buffer. It holds the widest window of a fetch, and the kernel's overhead. */
  tcpBufferBytes: 32 * MiB,
  /** A send buffer counts as a limit once a connection has waited for it this long. Every start waits a little. */
  bufferWaitRoundTrips: 10,
} as const

export const healthTimes = {
  /**
   * `doctor` warns when announcements are this overdue. It is half of the time between a provider record's scheduled
   * renewal and its expiry.
   */
  announceLateMs: 13 * 3_600_000,
} as const
