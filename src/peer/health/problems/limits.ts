// The times and limits of problems and alerts. `soon` shortens the delays for a user who has set `alerts.after` to less.
const minuteMs = 60_000
const hourMs = 60 * minuteMs
const dayMs = 24 * hourMs

export const problemLimits = {
  /** Between two looks at this machine's own state while no event asks for one. */
  lookMs: 15 * minuteMs,
  /** The same while a folder here has paused itself. No event tells of a fault that passes within seconds. */
  pausedLookMs: minuteMs,
  /** The same while a machine that should be on is gone, since an interval that ends in sleep is not counted. */
  watchMs: minuteMs,
  /** A busy folder causes at most one look in this time. */
  folderLookMs: 3_000,
  /** The same as a multiple of the time that the last look took. */
  folderLookFactor: 20,
  /** A look waits this long for one folder's mass changes and history. */
  measureMs: 60_000,
  /** After a start or sleep, connections get this long to come back before anybody counts as gone. */
  settleMs: 30_000,
  /** Until then a member may be taken for alive without having answered. */
  assumedAliveMs: minuteMs,
  /** After a start, folders and disks get this long to report their faults again before a problem counts as over. */
  startMs: 10_000,
  /** The members are asked about copies this long after one has come or gone, and then at doubling intervals, */
  copiesFirstMs: 15_000,
  /** up to this one. */
  copiesMostMs: hourMs,
  /** Content may lack copies for this long. */
  lackingMs: dayMs,
  /** Content that no absent machine may have is a problem after this: its copies may be on their way. */
  lostMs: minuteMs,
  /** Rot is reported until this much time has passed without more. */
  rotMs: 7 * dayMs,
  /** `status` shows a notice for this long. */
  noticeMs: 7 * dayMs,
  /** A disk will soon be full if it would be within this time. */
  fullSoonMs: 14 * dayMs,
  /** How much counted time a crash may lose: while a machine that should be on is gone, and otherwise. */
  saveWatchedMs: 5 * minuteMs,
  saveMs: hourMs,
  /** Problems that one member tells another, and that are counted for content. */
  problemsMax: 100,
  sentenceCharactersMax: 1_000,
  /** After failures, a member is asked for its problems at intervals between these. */
  askAgain: { firstMs: 2_000, mostMs: hourMs },
} as const

export const alertLimits = {
  /** A problem must last this long to be announced, and be over this long to be called resolved. */
  holdMs: 10_000,
  /** The second time is multiplied by this whenever the problem returns within `rememberedMs`, up to `holdMostMs`. */
  holdFactor: 4,
  holdMostMs: 6 * hourMs,
  rememberedMs: dayMs,
  heartbeatMs: 5 * minuteMs,
  requestMs: 15_000,
  /** For each address of a server but the last. Node.js would give up after half a second, which a full uplink exceeds. */
  connectMs: 4_000,
  /** An alert is shown again at this interval while nobody is at the desktop. */
  unseenMs: 2 * minuteMs,
  retry: { firstMs: 1_000, mostMs: 10 * minuteMs },
  /** For each channel: how often an alert is tried (for the URL three days), and how many may wait before the oldest is dropped. */
  url: { triesMax: 440, waitingMax: 200 },
  desktop: { triesMax: 8, waitingMax: 5 },
} as const

export function soon(delayMs: number, settings: { 'alerts.after': number }): number {
  return Math.min(delayMs, settings['alerts.after'])
}
