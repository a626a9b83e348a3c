// How long mounting, unmounting and recovering from a crash may take, each with its reason.
export const mountTimes = {
  /**
   * How long to wait for other machines' changes before mounting the folder in its local state. A machine that has no
   * state of the folder yet keeps waiting.
   */
  catchUpMs: 3_000,
  /** The timeout for a mount's process to start and read its journal, and again to mount. Allows for a busy machine. */
  startMs: 60_000,
  /**
   * `unmount` and `risk` wait this long for changes to be shared. The rest is shared in the background. Also the
   * timeout for the system's unmount command.
   */
  flushMs: 10_000,
  /** Snapshots, kit drills and `leave` wait this long for changes to be shared: enough for tens of gigabytes. */
  patientMs: 300_000,
  /** A stopping peer waits this long for changes to be shared. Its whole shutdown has five seconds. */
  stopMs: 2_000,
  /** A mount's process should exit when its socket closes. It is killed if it still runs after this time. */
  exitMs: 500,
  /** How long to wait for a folder that is being reopened or made private, or for an orphaned mount process to exit. */
  handOverMs: 5_000,
  handOverPollMs: 25,
  /** The backoff between attempts to mount. The first retry is immediate. It resets once a mount lasts `mostMs`. */
  retry: { firstMs: 500, mostMs: 300_000 },
} as const
