// Limits of snapshots and of the detection of mass changes, each with its reason.
// Those that belong to the format are in src/folders/map/limits.ts.

import { dayMs, hourMs } from '../../base/quantities.ts'

export const snapshotLimits = {
  /** The most snapshots of each kind. Each adds about 170 bytes to the state's block, which every change rewrites. */
  namedMax: 200,
  monthlyMax: 120,
  yearlyMax: 100,
  /**
   * The most scheduled snapshots in total. It exceeds `monthlyMax` plus `yearlyMax`, since a wrong clock or a partition
   * can add some.
   */
  scheduledMax: 400,
  /**
   * The most IDs of removed snapshots that fit into a record. If a machine misses more removals than this, the
   * snapshots that were removed first come back from its state.
   */
  removalsMax: 2_500,
  /** The longest month and year, so that no snapshot expires early. */
  monthMs: 31 * dayMs,
  yearMs: 366 * dayMs,
  /**
   * A snapshot dated more than this far in the future was taken under a wrong clock, and does not count as the snapshot
   * of its month or year.
   */
  futureMs: dayMs,
  /** How often the schedule is checked. */
  upkeepMs: hourMs,
  /**
   * Before it takes a scheduled snapshot, a machine waits this long, plus this long for each machine with a lower peer
   * ID. Usually only one machine therefore takes it.
   */
  turnMs: 30_000,
} as const

export const massLimits = {
  /**
   * A change counts as a mass change if it destroys this share of a folder's files, clamped to between `filesLeast` and
   * `filesMost` files.
   */
  share: 1 / 5,
  filesLeast: 20,
  filesMost: 500,
  /** In a small folder, losing half of the files is a mass change if they are at least this many. */
  smallFilesLeast: 10,
  /** Losses within this time are added up. */
  windowMs: hourMs,
  /**
   * The most checkpoints: recent states, kept in case a mass change turns out to have begun after one of them. Up to
   * `lossesMax` losses are remembered for each.
   */
  checkpointsMax: 12,
  lossesMax: 1_000,
  /** Losses less than `pauseMs` apart share a checkpoint (the state before them), for up to `checkpointMs`. */
  pauseMs: 2_000,
  checkpointMs: 60_000,
  /** The pause between two examinations of a folder that changes continuously. */
  examineMs: 500,
  /**
   * How long the folder must be quiet before another machine's deletions count as losses. A move arrives as deletions
   * first and additions later.
   */
  remoteQuietMs: 15_000,
  /** How often suspected losses are measured in a folder that never stops changing. */
  measureMs: 20_000,
  /** The pause before a large difference is measured again: this long for each file beyond the first `cheapFiles`. */
  msPerFile: 2,
  cheapFiles: 2_000,
  /** A deleted file is no loss if a copy of it was written within this time, as by a client that moves by copying. */
  copiedMs: dayMs,
  /**
   * A mass change has ended when no file was lost for `endPauses` times the mean interval between its losses, and for
   * at least `endPauseLeastMs`.
   */
  endPauses: 10,
  endPauseLeastMs: 15_000,
  /** For this long at most, further losses count towards a mass change that has been reported. */
  continuesMs: dayMs,
  /**
   * A mass change may be starting if `buildingFiles` files were lost, the last within `buildingMs`. The history budget
   * then postpones its purges, for at most `delayMs`.
   */
  buildingFiles: 3,
  buildingMs: 10_000,
  delayMs: 300_000,
  /**
   * How long the snapshot from before a mass change is kept. A folder shares at most `keptMax` such snapshots, and each
   * machine can keep another `keptMax` locally.
   */
  keptMs: 180 * dayMs,
  keptMax: 10,
} as const
