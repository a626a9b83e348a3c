// The times and limits of problems and alerts. `soon` caps a delay at the setting `alerts.after`.

import { dayMs, hourMs, minuteMs } from '../../../base/quantities.ts'

export const problemLimits = {
  /** The interval between the monitor's checks of this machine's state, unless an event triggers one sooner. */
  lookMs: 15 * minuteMs,
  /**
   * The check interval while a folder here has paused itself. It is short because no event signals the end of a fault
   * that clears within seconds.
   */
  pausedLookMs: minuteMs,
  /**
   * The check interval while an always-on machine is absent. It is short because an interval during which this machine
   * falls asleep does not count toward the absence.
   */
  watchMs: minuteMs,
  /** Changes in a busy folder trigger at most one check in this time. */
  folderLookMs: 3_000,
  /** Checks triggered by folder changes are also spaced by at least this multiple of the last check's duration. */
  folderLookFactor: 20,
  /** The time limit for reading one folder's mass changes and history during a check. */
  measureMs: 60_000,
  /** How long a list of problems waits for the check of local pins after a loss. `status` waits for that list. */
  pinCheckMs: 2_000,
  /** After a start or sleep, connections get this long to come back before a member counts as absent. */
  settleMs: 30_000,
  /**
   * For this long after a start or sleep, a member's `alive` state may be an assumption, so it counts as online only if
   * it has also proven its membership.
   */
  assumedAliveMs: minuteMs,
  /** After a start, folders and disks get this long to report their faults again before a problem counts as over. */
  startMs: 10_000,
  /** Copies are checked this long after a member connects or disconnects, and then at doubling intervals. */
  copiesFirstMs: 15_000,
  /** The longest interval between two checks of copies. */
  copiesMostMs: hourMs,
  /** Content may have too few copies for this long before that is a problem. */
  lackingMs: dayMs,
  /**
   * Unreadable content that no absent machine could have is a problem after this long. The delay allows for copies in
   * transit.
   */
  lostMs: minuteMs,
  /** A background job may fail for this long, with all members online, if the network could be the cause. */
  jobMs: 5 * minuteMs,
  /** The interval at which hints and web links are checked for progress, unless this machine is idle. */
  stallLookMs: 15_000,
  /** Damaged blocks are reported until no further damage has been found for this long. */
  rotMs: 7 * dayMs,
  /** `status` shows a one-time event, such as a revoked kit, for this long. */
  noticeMs: 7 * dayMs,
  /** How long the alert about a new machine waits for its name, and how often it checks. */
  joinNameMs: 10_000,
  joinNamePollMs: 500,
  /** A disk is reported if, at the recent rate, it will be full within this time. */
  fullSoonMs: 14 * dayMs,
  /**
   * How often the monitor saves its counters, and so how much counted time a crash can lose: `saveWatchedMs` while an
   * always-on machine is absent, and `saveMs` otherwise.
   */
  saveWatchedMs: 5 * minuteMs,
  saveMs: hourMs,
  /** The most problems in a report to another member, and the most content problems that are tracked. */
  problemsMax: 100,
  sentenceCharactersMax: 1_000,
  /** The shortest and longest delay before a failed exchange of problem reports is retried. */
  askAgain: { firstMs: 2_000, mostMs: hourMs },
} as const

export const alertLimits = {
  /** A problem must last this long to be announced, and be over this long to be called resolved. */
  holdMs: 10_000,
  /**
   * The delay before "resolved" is multiplied by this each time a problem recurs within `rememberedMs`, up to
   * `holdMostMs`.
   */
  holdFactor: 4,
  holdMostMs: 6 * hourMs,
  rememberedMs: dayMs,
  heartbeatMs: 5 * minuteMs,
  requestMs: 15_000,
  /** An alert is shown again at this interval while nobody is at the desktop. */
  unseenMs: 2 * minuteMs,
  retry: { firstMs: 1_000, mostMs: 10 * minuteMs },
  /**
   * For each channel: how often an alert is tried (which for the URL takes three days), and how many alerts may wait
   * before the oldest is dropped.
   */
  url: { triesMax: 440, waitingMax: 200 },
  desktop: { triesMax: 8, waitingMax: 5 },
} as const

export function soon(delayMs: number, settings: { 'alerts.after': number }): number {
  return Math.min(delayMs, settings['alerts.after'])
}
