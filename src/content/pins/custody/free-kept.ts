// Frees the content in custody and the past folder states (journal.ts) of one record, once their retention period has
// passed or an admin has released them. Periods count in *proven time*, which a jump of one clock cannot advance.
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { GroupsContext } from '../groups/groups.ts'
import { isReleasable, type Observed, type Rank, type Release, releasePrefix, releases } from './formats.ts'
import { custodyTimes } from './limits.ts'
import { isReleased, valuesOf } from './rules.ts'

/** A root in custody, or a past state in the journal. */
type Kept = { rank: Rank; root?: string }
type History = Pick<Observed, 'pinRequests' | 'pin' | 'sinceMs'>

export async function freeKept(
  deps: GroupsContext,
  key: string,
  { observed, periodMs }: { observed: Observed; periodMs: number },
  signal: AbortSignal,
): Promise<void> {
  const { custody, records, rights, room, clock, passed } = deps

  let grantedReleases: Release[] = []
  if (isReleasable(key)) {
    const record = acceptPartial(await records.get(releasePrefix + key, { signal }))
    grantedReleases = valuesOf(record, releases, rights)
  }

  const nowMs = clock.nowMs()
  const hasRelease = (kept: Kept, history: History): boolean =>
    grantedReleases.some((release) => isReleased(release, kept, history, nowMs))

  // Of several removals of a block within one `bucketMs`, only the first is recorded. Custody lasts that much longer,
  // so that the last removal gets its full period too.
  const cutoffMs = passed.expiredBeforeMs(periodMs + custodyTimes.bucketMs)
  const isExpired = (atMs: number): boolean => atMs < cutoffMs
  // The cutoff is the proven present time minus that duration.
  const provenNowMs = cutoffMs + periodMs + custodyTimes.bucketMs

  await custody.journal.prune(key, provenNowMs, (span) => isExpired(span.untilMs) || hasRelease(span, observed))

  const hasExpired = await custody.end(key, { kind: 'expired' }, ({ atMs }) => isExpired(atMs))
  const wasReleased = await custody.end(key, { kind: 'released' }, hasRelease)
  if (hasExpired || wasReleased) {
    room.noteReleased()
    room.collect()
  }
}
