// A holder's journal of past folder states, from which an admin can restore a folder as it was at some time.
//
// A folder's blocks are replicated in groups. Each group has a record, which is stored under `key` and names a folder
// state as its `subject`. The journal stores *spans*: "this group had this subject from then until then", by this
// machine's clock. The present span is *open*. The older the ended spans are, the fewer of them are kept.
//
// `at` reports spans as `Snapshot`s, which are unrelated to those that users take.

import type { Table, TableOperation } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { prefixOfSet } from '../pin.ts'
import type { Snapshot } from '../retention.ts'
import { ContactLog, sortableTime } from './contact-log.ts'
import { type Rank, type Span, spans } from './formats.ts'
import { compareRanks, spansBoundary } from './rules.ts'

/** Rows are `snapshot/<key> <start>` for ended spans, and `snapshot/<key> open` for the present one. */
const prefix = 'snapshot/'

const rowPrefixOf = (key: string): string => `${prefix}${key} `
const openRow = (key: string): string => `${rowPrefixOf(key)}open`
const endedRow = (key: string, { sinceMs }: Span): string => rowPrefixOf(key) + sortableTime(sinceMs)
const keyOfRow = (row: string): string => row.slice(prefix.length, row.lastIndexOf(' '))

export class SnapshotJournal {
  readonly #table: Table
  readonly #contacts: ContactLog

  constructor(table: Table) {
    this.#table = table
    this.#contacts = new ContactLog(table)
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

    // Store the span that ends now, unless `prune` would delete it at once.
    const untilMs = nowMs
    if (openSpan && spansBoundary(openSpan.sinceMs, untilMs, nowMs)) {
      // If a group that is still followed has lost its subject, a rewrite has cleared it, and no later state exists.
      const isCleared = !subject && !isDropped
      const ended = { ...openSpan, untilMs, isCleared }
      writes.push({ put: endedRow(key, openSpan), value: spans.encode(ended) })
    }

    return writes
  }

  /**
   * The writes that mark the open span as outdated if the given subject is later, as its higher `rank` shows. Even if
   * the holder cannot fetch the later state, it must no longer report the earlier one as current.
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

  /** For each of a folder's groups (its `set`), the last span that began by `atMs`, or else the first one after it. */
  at(set: string, atMs: number): Snapshot[] {
    // The rows of a group are sorted by their start, and the open span comes last.
    const spanByKey = new Map<string, Span>()
    for (const [row, value] of this.#table.range(rowsBelow(prefix + prefixOfSet(set)))) {
      const key = keyOfRow(row)
      const span = spans.decode(value)
      if (span.sinceMs <= atMs || !spanByKey.has(key)) spanByKey.set(key, span)
    }

    const contactMs = this.#contacts.lastContactUpToMs(atMs)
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

  /**
   * Deletes the ended spans of a group for which `isOver` is true, and thins out the others. A span is kept while it
   * contains a boundary of a time grid, such as a full hour. The grid gets coarser as the span gets older.
   */
  async prune(key: string, nowMs: number, isOver: (span: Span & { untilMs: number }) => boolean): Promise<void> {
    const writes: TableOperation[] = []
    for (const [row, value] of this.#table.range(rowsBelow(rowPrefixOf(key)))) {
      const { untilMs, ...span } = spans.decode(value)
      if (untilMs === undefined) continue

      const isThinnedOut = !spansBoundary(span.sinceMs, untilMs, nowMs)
      if (isThinnedOut || isOver({ ...span, untilMs })) writes.push({ delete: row })
    }

    if (writes.length > 0) await this.#table.write(writes)
  }

  notePresence(nowMs: number, options?: { isIdle?: boolean }): Promise<void> {
    return this.#contacts.notePresence(nowMs, options)
  }

  storePresence(): Promise<void> {
    return this.#contacts.storePresence()
  }

  forgetAbsences(beforeMs: number): Promise<void> {
    return this.#contacts.forgetAbsences(beforeMs)
  }

  #openSpan(key: string): Span | undefined {
    const bytes = this.#table.get(openRow(key))
    return bytes && spans.decode(bytes)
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
