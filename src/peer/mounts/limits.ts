// How long mounting, unmounting and recovering from a crash may take, each with its reason.
export const mountTimes = {
  /**
   * How long to wait for other machines' changes before the folder is mounted as this machine has it. A machine that
   * has no state of the folder yet keeps waiting.
   */
  catchUpMs: 3_000,
  /**
   * The timeout for a mount's process to start and read its journal. Mounting has the same timeout again. It is long
   * enough for a busy machine.
   */
  startMs: 60_000,
  /**
   * `unmount` and `risk` wait this long for changes to be shared. The rest is shared in the background. This is also
   * the timeout for the system's unmount command.
   */
  flushMs: 10_000,
  /** Snapshots, kit drills and `leave` wait this long for changes to be shared: enough for tens of gigabytes. */
  patientMs: 300_000,
  /** A stopping peer waits this long for changes to be shared. Its whole shutdown has five seconds. */
  stopMs: 2_000,
  /** A mount's process should exit when its socket closes. It is killed if it still runs after this time. */
  exitMs: 500,
  /** How long to wait for a folder that is being reopened or made private, or for a leftover mount process to exit. */
  handOverMs: 5_000,
  handOverPollMs: 25,
  /**
   * The backoff between attempts to mount. The first retry is immediate. The backoff starts over once a mount has
   * lasted for `mostMs`.
   */
  retry: { firstMs: 500, mostMs: 300_000 },
} as const
