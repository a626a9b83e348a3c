// Frees what a holder still keeps for one pin record: removed content (which is in *custody*, in case the removal was
// forged) and past folder states (journal.ts). Each is freed once its retention period has passed, or once an admin has
// written a *release*, a permission to free it. Periods count in *proven time*, which a clock jump cannot advance.
import { acceptPartial } from '../../../core/inconclusive.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { GroupsContext } from '../groups/group-access.ts'
import { isReleasable, type Observed, type Rank, type Release, releasePrefix, releases } from './formats.ts'
import { custodyTimes } from './limits.ts'
import { releaseCovers, valuesOf } from './rules.ts'

/** Removed content or a past folder state. `rank` says which revision of the record it belongs to. */
type KeptItem = { rank: Rank; root?: string }
/** What this machine has seen of the record over time. */
type RecordHistory = Pick<Observed, 'pinRequests' | 'pin' | 'sinceMs'>

export async function freeKept(
  deps: GroupsContext,
  key: string,
  { observed: recordHistory, periodMs }: { observed: Observed; periodMs: number },
  signal: AbortSignal,
): Promise<void> {
  const { custody, records, rights, room, clock, passed: provenTime } = deps
  // A later sweep comes back to this record.
  if (pausesDeletion(deps.membership)) return

  let adminReleases: Release[] = []
  if (isReleasable(key)) {
    const record = acceptPartial(await records.get(releasePrefix + key, { signal }))
    adminReleases = valuesOf(record, releases, rights)
  }

  const nowMs = clock.nowMs()
  const isReleasedByAdmin = (item: KeptItem, history: RecordHistory): boolean =>
    adminReleases.some((release) => releaseCovers(release, item, history, nowMs))

  // Of several removals of a block within one `bucketMs`, only the first is recorded. Custody lasts that much longer,
  // so that the last removal gets its full period too.
  const retentionMs = periodMs + custodyTimes.bucketMs
  const cutoffMs = provenTime.expiredBeforeMs(retentionMs)
  const provenNowMs = cutoffMs + retentionMs
  const isExpired = (atMs: number): boolean => atMs < cutoffMs

  await custody.journal.prune(
    key,
    provenNowMs,
    (pastState) => isExpired(pastState.untilMs) || isReleasedByAdmin(pastState, recordHistory),
  )

  const hasExpired = await custody.end(key, { kind: 'expired' }, ({ atMs }) => isExpired(atMs))
  const wasReleased = await custody.end(key, { kind: 'released' }, isReleasedByAdmin)
  if (hasExpired || wasReleased) {
    // Update the accounting of storage space, and request a garbage collection.
    room.noteReleased()
    room.collect()
  }
}
