// How long mounting, unmounting and recovering from a crash may take, each with its reason.
export const mountTimes = {
  /** After this, a folder is mounted in the state that this machine has. */
  catchUpMs: 3_000,
  /** For a process to start, read its journal and mount, on a busy machine. */
  startMs: 60_000,
  /** `unmount` and `risk` wait this long for changes to be shared. The rest is shared in the background. */
  flushMs: 10_000,
  /** A snapshot, a drill and `leave` wait this long, which is enough for tens of gigabytes. */
  patientMs: 300_000,
  /** The same when the peer stops, which has five seconds for everything. */
  stopMs: 2_000,
  /** A process ends by itself when its socket closes. One that has not after this time is killed. */
  exitMs: 500,
  /** For a folder that is being reopened or made private, and for the process of a killed peer to end. */
  handOverMs: 5_000,
  handOverPollMs: 25,
  /** Between attempts to mount. The first is immediate, and a mount that has lasted `mostMs` starts over. */
  retry: { firstMs: 500, mostMs: 300_000 },
} as const
