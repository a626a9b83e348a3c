// The thresholds above which `doctor` warns about this machine's clock and about late DHT announcements.

export const healthLimits = {
  /**
   * `doctor` reports a larger difference from other peers' clocks. The measurement includes some seconds of network
   * delay, and a clock that was set by hand is no more accurate than this.
   */
  clockSkewMs: 30_000,
} as const

export const healthTimes = {
  /**
   * `doctor` warns when announcements are this overdue. It is half of the time between a provider record's scheduled
   * renewal and its expiry.
   */
  announceLateMs: 13 * 3_600_000,
} as const
