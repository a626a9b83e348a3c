// The limits and times of custody and snapshots, each with its reason.
// They apply only in a cluster that has restricted roles.
import { times } from '../../../core/times.ts'

const minuteMs = 60_000
const hourMs = 60 * minuteMs
const dayMs = 24 * hourMs

export const custodyLimits = {
  /** Wishes that a holder remembers by ID for one record. Further ones are remembered by their time alone. */
  wishesMax: 32,
  /** Snapshots, and manifests, in one answer. */
  answeredMax: 2_048,
  /** Removed blocks that are remembered, so that removing them again adds no entry. About 20 MB. */
  recentBlocks: 262_144,
  /** Copies that other machines must prove before a move needs no custody, unless all of them are admins. One may lie. */
  provenCopiesMin: 2,
} as const

export const custodyTimes = {
  /** The shortest period for a folder whose retention no admin has stated. */
  folderMs: times.folderKeepMs,
  /** Removals of the same block within this time share an entry, which therefore lasts this much longer. */
  bucketMs: hourMs,
  /** How far the clocks of an admin and a holder may differ. */
  skewMs: hourMs,
  /** How often a holder notes that it is in touch with the cluster, and the silence that counts as an absence. */
  presenceMs: 2 * minuteMs,
  absenceMs: 5 * minuteMs,
  /** How often all entries are compared with their releases and periods, in case a notification was missed. */
  sweepMs: hourMs,
  /** How long a machine may take to say what it has in custody. */
  askMs: 10_000,
  /** The resolution of the journal by the age of an entry. Each step divides the next, so thinning is final. */
  resolutions: [
    { ageMs: 10 * minuteMs, stepMs: 1_000 },
    { ageMs: 2 * dayMs, stepMs: minuteMs },
    { ageMs: Number.POSITIVE_INFINITY, stepMs: hourMs },
  ],
} as const
