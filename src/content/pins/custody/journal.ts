// A holder's journal of past folder states, from which an admin can restore a folder as it was at some time.
//
// A folder's blocks are replicated in groups, and each group's record names a folder state, its *subject*. A *span* is
// the period, by this machine's clock, during which a group had one subject. The present span is *open*. Ended spans
// are *thinned*: the older they are, the fewer are kept. Spans are reported as `Snapshot`s, which are unrelated to
// those that users take.
//
// The journal also records *absences*, when this machine had no contact with the cluster and may have missed states.
// To detect them, it stores the time of the last contact, in the row `presence`.

import type { Table, TableOperation } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { prefixOfSet } from '../pin.ts'
import type { Snapshot } from '../retention.ts'
import { durations, type Rank, type Span, spans } from './formats.ts'
import { custodyTimes } from './limits.ts'
import { compareRanks, spansBoundary } from './rules.ts'

/** Rows are `snapshot/<key> <start>` for ended spans, and `snapshot/<key> open` for the present one. */
const prefix = 'snapshot/'
const absencePrefix = 'absence/'
const presenceRow = 'presence'

const padded = (ms: number): string => String(ms).padStart(16, '0')
const rowPrefixOf = (key: string): string => `${prefix}${key} `
const openRow = (key: string): string => `${rowPrefixOf(key)}open`
const endedRow = (key: string, { sinceMs }: Span): string => rowPrefixOf(key) + padded(sinceMs)
const keyOfRow = (row: string): string => row.slice(prefix.length, row.lastIndexOf(' '))

/** An absence's row is named after its end, and its value is its start. */
const absenceRow = (endMs: number): string => absencePrefix + padded(endMs)

/** An ended span is kept while it contains a point of a time grid that gets coarser with the span's age. */
function survivesThinning({ sinceMs }: Pick<Span, 'sinceMs'>, untilMs: number, nowMs: number): boolean {
  return spansBoundary(sinceMs, untilMs, nowMs)
}

export class SnapshotJournal {
  readonly #table: Table
  /**
   * When this machine was last in touch with the cluster, if that time is not stored yet. After a crash, the time since
   * the stored value counts as an absence.
   */
  #unstoredContactMs: number | undefined

  constructor(table: Table) {
    this.#table = table
  }

  /** The writes that record a group's subject from now on. `isDropped`: this machine no longer follows the group. */
  changes(
    key: string,
    { subject, rank, isDropped = false }: { subject: string | undefined; rank: Rank; isDropped?: boolean },
    nowMs: number,
  ): TableOperation[] {
    const openSpan = this.#openSpan(key)
    if (openSpan?.subject === subject) return []

    const writes: TableOperation[] = []
    if (subject) {
      const next = { subject, rank, sinceMs: nowMs, untilMs: undefined, outdatedMs: undefined, isCleared: false }
      writes.push({ put: openRow(key), value: spans.encode(next) })
    } else {
      writes.push({ delete: openRow(key) })
    }

    // Store the span that ends now, unless thinning would delete it at once.
    const untilMs = nowMs
    if (openSpan && survivesThinning(openSpan, untilMs, nowMs)) {
      // If a group that is still followed has lost its subject, a rewrite has cleared it, and no later state exists.
      const isCleared = !subject && !isDropped
      const ended = { ...openSpan, untilMs, isCleared }
      writes.push({ put: endedRow(key, openSpan), value: spans.encode(ended) })
    }

    return writes
  }

  /**
   * The writes that mark the open span as outdated because a later subject exists. Even if the holder cannot fetch the
   * later state, it must no longer report the earlier one as current.
   */
  outdatedWrites(
    key: string,
    { subject, rank }: { subject: string | undefined; rank: Rank },
    nowMs: number,
  ): TableOperation[] {
    const openSpan = this.#openSpan(key)
    if (!openSpan || openSpan.outdatedMs !== undefined) return []

    const isOtherSubject = subject && subject !== openSpan.subject
    if (!isOtherSubject || compareRanks(rank, openSpan.rank) <= 0) return []

    return [{ put: openRow(key), value: spans.encode({ ...openSpan, outdatedMs: nowMs }) }]
  }

  /** For each group of a set, the last span that began at or before `atMs`, or else the first span after that time. */
  at(set: string, atMs: number): Snapshot[] {
    // The rows of a group are sorted by their start, and the open span comes last.
    const spanByKey = new Map<string, Span>()
    for (const [row, value] of this.#table.range(rowsBelow(prefix + prefixOfSet(set)))) {
      const key = keyOfRow(row)
      const span = spans.decode(value)
      if (span.sinceMs <= atMs || !spanByKey.has(key)) spanByKey.set(key, span)
    }

    const contactMs = this.#contactUpToMs(atMs)
    return Array.from(spanByKey, ([key, span]) => ({
      key,
      subject: span.subject,
      sinceMs: span.sinceMs,
      knownMs: knownCurrentUntil(span, { atMs, contactMs }),
    }))
  }

  has(key: string): boolean {
    const rows = [...this.#table.range({ ...rowsBelow(rowPrefixOf(key)), limit: 1 })]
    return rows.length > 0
  }

  /** Thins the ended spans of a group, and deletes those for which `isOver` is true. */
  async prune(key: string, nowMs: number, isOver: (span: Span & { untilMs: number }) => boolean): Promise<void> {
    const writes: TableOperation[] = []
    for (const [row, value] of this.#table.range(rowsBelow(rowPrefixOf(key)))) {
      const { untilMs, ...span } = spans.decode(value)
      if (untilMs === undefined) continue

      const isThinnedOut = !survivesThinning(span, untilMs, nowMs)
      if (isThinnedOut || isOver({ ...span, untilMs })) writes.push({ delete: row })
    }

    if (writes.length > 0) await this.#table.write(writes)
  }

  /**
   * Records that this machine is in touch with the cluster, and any absence since the last call. Call it regularly
   * while custody is active. With `isIdle`, it writes to the disk only after an absence.
   */
  async notePresence(nowMs: number, { isIdle = false }: { isIdle?: boolean } = {}): Promise<void> {
    const lastMs = this.#latestContactMs()
    const gapMs = nowMs - lastMs
    const wasAbsent = gapMs > custodyTimes.absenceMs
    if (isIdle && !wasAbsent) {
      this.#unstoredContactMs = nowMs
      return
    }

    // Skip the write if the table has the last contact, and that was only a moment ago.
    const isLastContactStored = this.#unstoredContactMs === undefined
    if (isLastContactStored && Math.abs(gapMs) < custodyTimes.presenceMs) return

    const writes: TableOperation[] = [{ put: presenceRow, value: durations.encode({ ms: nowMs }) }]
    if (wasAbsent) writes.push({ put: absenceRow(nowMs), value: durations.encode({ ms: lastMs }) })

    await this.#table.write(writes)
    this.#unstoredContactMs = undefined
  }

  /** Writes the time of the last contact, if `notePresence` has kept it only in memory. */
  async storePresence(): Promise<void> {
    if (this.#unstoredContactMs !== undefined) await this.notePresence(this.#unstoredContactMs)
  }

  async forgetAbsences(beforeMs: number): Promise<void> {
    const old = [...this.#table.range({ from: absencePrefix, to: absenceRow(Math.max(0, beforeMs)) })]
    if (old.length > 0) await this.#table.write(old.map(([row]) => ({ delete: row })))
  }

  #openSpan(key: string): Span | undefined {
    const bytes = this.#table.get(openRow(key))
    return bytes && spans.decode(bytes)
  }

  #latestContactMs(): number {
    const bytes = this.#table.get(presenceRow)
    return this.#unstoredContactMs ?? (bytes ? durations.decode(bytes).ms : 0)
  }

  /** The last time, up to `atMs`, at which this machine was in touch with the cluster. */
  #contactUpToMs(atMs: number): number {
    // The first absence that ended at or after `atMs`. If it began earlier, `atMs` lies within it.
    const [nextAbsence] = this.#table.range({ ...rowsBelow(absencePrefix), from: absenceRow(atMs), limit: 1 })
    if (nextAbsence) {
      const [, value] = nextAbsence
      const absentSinceMs = durations.decode(value).ms
      return Math.min(atMs, absentSinceMs)
    }

    const contactMs = this.#latestContactMs()
    const isStillAbsent = atMs - contactMs > custodyTimes.absenceMs
    return isStillAbsent ? contactMs : atMs
  }
}

/**
 * The latest time, up to `atMs`, at which this machine knew of no later subject than the span's. `contactMs` is when it
 * was last in touch with the cluster.
 */
function knownCurrentUntil(span: Span, { atMs, contactMs }: { atMs: number; contactMs: number }): number {
  const { sinceMs, untilMs = atMs, outdatedMs = atMs, isCleared } = span

  // A span is cleared when a rewrite of the group removes its subject. No later state ended it, so it is still current.
  const replacedMs = isCleared ? atMs : untilMs

  // Doubt begins when the machine loses contact, hears of a later subject, or stores that subject.
  const firstDoubtMs = Math.min(contactMs, outdatedMs, replacedMs)

  // The subject was current at least when its span began.
  const knownMs = Math.max(sinceMs, firstDoubtMs)
  return Math.min(knownMs, atMs)
}
