// Summaries of rows (one for each name), with which a search skips the parts of a directory that cannot contain a
// result. A summary has the number of conflict copies, the earliest end of a kept version, and the latest change. Pure.
import { candidatesOf } from './shown.ts'
import type { NamedRow, Summary } from './types.ts'

export const emptySummary: Summary = { copies: 0, oldestMs: undefined, latestMs: 0 }

export function summarize(rows: Iterable<NamedRow>): Summary {
  let summary = emptySummary
  for (const named of rows) {
    const { live, past, below } = named[1]
    const copies = candidatesOf(named).filter(({ isCopy }) => isCopy).length
    // `past` is sorted by end time, the latest first.
    const latestMs = live.reduce((latest, { atMs }) => Math.max(latest, atMs), past[0]?.untilMs ?? 0)
    summary = mergeSummaries(summary, { copies, oldestMs: past.at(-1)?.untilMs, latestMs })
    if (below) summary = mergeSummaries(summary, below)
  }
  return summary
}

export function mergeSummaries(a: Summary, b: Summary): Summary {
  return {
    copies: a.copies + b.copies,
    oldestMs: a.oldestMs === undefined ? b.oldestMs : Math.min(a.oldestMs, b.oldestMs ?? a.oldestMs),
    latestMs: Math.max(a.latestMs, b.latestMs),
  }
}

/**
 * The summary after some rows were replaced. Undefined if the removed rows had the oldest or latest time, and the new
 * value can be found only by reading the other rows.
 */
export function summaryAfter(all: Summary, removed: Summary, added: Summary): Summary | undefined {
  if (removed.latestMs === all.latestMs && added.latestMs < all.latestMs) return undefined

  const { oldestMs } = removed
  const losesOldest = oldestMs !== undefined && oldestMs === all.oldestMs
  if (losesOldest && (added.oldestMs === undefined || added.oldestMs > oldestMs)) return undefined

  return mergeSummaries({ ...all, copies: all.copies - removed.copies }, added)
}
