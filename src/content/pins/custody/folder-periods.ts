// Keeps each folder's retention period in the local table, by the ID of the folder's set of groups.
import { requireConclusive } from '../../../core/inconclusive.ts'
import { rowsBelow } from '../../../core/rows.ts'
import type { GroupsContext } from '../groups/group-access.ts'
import { claimedPeriodKey, durations, periods, statedPeriodKey } from './formats.ts'
import { custodyTimes } from './limits.ts'
import { folderPeriodMs, valuesOf } from './rules.ts'

const periodPrefix = 'period/'

/**
 * Reads a folder's retention period from two records: one that an admin has *stated*, and one that any member can
 * *claim*. A stated period takes precedence; otherwise the longest that was ever claimed counts, if it exceeds the
 * default. The values are also stored locally, because a member can delete a record.
 */
export async function readPeriod(deps: GroupsContext, set: string, signal: AbortSignal): Promise<number> {
  const { records, rights, table } = deps
  const bytes = table.get(periodPrefix + set)
  const before = bytes ? periods.decode(bytes) : { statedMs: undefined, longestMs: 0 }

  // A period that is out of reach may be longer than the known ones, so nothing expires until it can be read.
  const statement = requireConclusive(await records.get(statedPeriodKey(set), { signal }))
  const claim = requireConclusive(await records.get(claimedPeriodKey(set), { signal }))

  const stated = valuesOf(statement, durations, rights).map(({ ms }) => ms)
  const claimed = valuesOf(claim, durations).map(({ ms }) => ms)
  const after = {
    statedMs: stated.length > 0 ? Math.max(...stated) : before.statedMs,
    longestMs: Math.max(before.longestMs, ...claimed),
  }

  if (after.statedMs !== before.statedMs || after.longestMs !== before.longestMs)
    await table.write([{ put: periodPrefix + set, value: periods.encode(after) }])

  return folderPeriodMs(after)
}

/**
 * Deletes the stored retention period of each folder that is not in `sets`. Also deletes the journal's notes of this
 * machine's absences once they are older than the longest remaining period (at least `custodyTimes.folderMs`).
 */
export async function forgetFolders(deps: GroupsContext, sets: ReadonlySet<string>): Promise<void> {
  const { table, custody } = deps
  let longestMs: number = custodyTimes.folderMs
  for (const [row, value] of [...table.range(rowsBelow(periodPrefix))]) {
    const set = row.slice(periodPrefix.length)
    if (sets.has(set)) {
      const periodMs = folderPeriodMs(periods.decode(value))
      longestMs = Math.max(longestMs, periodMs)
    } else {
      await table.write([{ delete: row }])
    }
  }

  await custody.journal.forgetAbsences(deps.passed.expiredBeforeMs(longestMs))
}
