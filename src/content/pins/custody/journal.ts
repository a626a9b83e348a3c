// A holder's journal of past folder states. Each group's record names a state, its *subject*. A *span* is the period,
// by this machine's clock, during which a group had one subject. Spans are reported as `Snapshot`s, which are unrelated
// to those that users take. The journal also records *absences*, when this machine was out of touch and may have missed
// states.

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
const openRow = (key: string): string => `${prefix}${key} open`
const keyOfRow = (row: string): string => row.slice(prefix.length, row.lastIndexOf(' '))

export class SnapshotJournal {
  readonly #table: Table
  /**
   * When this machine was last in touch with the cluster, if that time is not stored yet. After a crash, the time since
   * the stored value counts as an absence.
   */
  #unstoredMs: number | undefined

  constructor(table: Table) {
    this.#table = table
  }

  /** The writes that record a group's subject from now on. `isDropped`: this machine no longer follows the group. */
  changes(
    key: string,
    { subject, rank, isDropped = false }: { subject: string | undefined; rank: Rank; isDropped?: boolean },
    nowMs: number,
  ): TableOperation[] {
    const bytes = this.#table.get(openRow(key))
    const open = bytes && spans.decode(bytes)
    if (open?.subject === subject) return []
    const next =
      subject &&
      spans.encode({ subject, rank, sinceMs: nowMs, untilMs: undefined, outdatedMs: undefined, isCleared: false })
    const writes: TableOperation[] = [next ? { put: openRow(key), value: next } : { delete: openRow(key) }]
    if (!open || !spansBoundary(open.sinceMs, nowMs, nowMs)) return writes
    const value = spans.encode({ ...open, untilMs: nowMs, isCleared: !subject && !isDropped })
    return [...writes, { put: `${prefix}${key} ${padded(open.sinceMs)}`, value }]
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
    const bytes = this.#table.get(openRow(key))
    const open = bytes && spans.decode(bytes)
    if (!open || open.outdatedMs !== undefined || !subject || subject === open.subject) return []
    if (compareRanks(rank, open.rank) <= 0) return []
    return [{ put: openRow(key), value: spans.encode({ ...open, outdatedMs: nowMs }) }]
  }

  /** For each group of a set, the last span that began at or before `atMs`, or else the first span after that time. */
  at(set: string, atMs: number): Snapshot[] {
    const best = new Map<string, Span>()
    for (const [row, value] of this.#table.range(rowsBelow(prefix + prefixOfSet(set)))) {
      const span = spans.decode(value)
      if (span.sinceMs <= atMs || !best.has(keyOfRow(row))) best.set(keyOfRow(row), span)
    }
    const presentMs = this.#lastPresentMs(atMs)
    return Array.from(best, ([key, { subject, sinceMs, untilMs = atMs, outdatedMs = atMs, isCleared }]) => {
      const knownMs = Math.max(sinceMs, Math.min(presentMs, outdatedMs, isCleared ? atMs : untilMs))
      return { key, subject, sinceMs, knownMs: Math.min(knownMs, atMs) }
    })
  }

  has(key: string): boolean {
    return [...this.#table.range({ ...rowsBelow(`${prefix}${key} `), limit: 1 })].length > 0
  }

  /** Thins the ended spans of a group, and deletes those for which `isOver` is true. */
  async prune(key: string, nowMs: number, isOver: (span: Span & { untilMs: number }) => boolean): Promise<void> {
    const writes: TableOperation[] = []
    for (const [row, value] of this.#table.range(rowsBelow(`${prefix}${key} `))) {
      const { untilMs, ...span } = spans.decode(value)
      if (untilMs === undefined) continue
      if (!spansBoundary(span.sinceMs, untilMs, nowMs) || isOver({ ...span, untilMs })) writes.push({ delete: row })
    }
    if (writes.length > 0) await this.#table.write(writes)
  }

  /**
   * Records that this machine is in touch with the cluster, and any absence since the last call. Call it regularly
   * while custody is active. With `isIdle`, it writes to the disk only after an absence.
   */
  async notePresence(nowMs: number, { isIdle = false }: { isIdle?: boolean } = {}): Promise<void> {
    const lastMs = this.#presentMs()
    if (isIdle && nowMs - lastMs <= custodyTimes.absenceMs) {
      this.#unstoredMs = nowMs
      return
    }
    if (this.#unstoredMs === undefined && Math.abs(nowMs - lastMs) < custodyTimes.presenceMs) return
    const writes: TableOperation[] = [{ put: presenceRow, value: durations.encode({ ms: nowMs }) }]
    if (nowMs - lastMs > custodyTimes.absenceMs)
      writes.push({ put: absencePrefix + padded(nowMs), value: durations.encode({ ms: lastMs }) })
    await this.#table.write(writes)
    this.#unstoredMs = undefined
  }

  async storePresence(): Promise<void> {
    if (this.#unstoredMs !== undefined) await this.notePresence(this.#unstoredMs)
  }

  async forgetAbsences(beforeMs: number): Promise<void> {
    const old = [...this.#table.range({ from: absencePrefix, to: absencePrefix + padded(Math.max(0, beforeMs)) })]
    if (old.length > 0) await this.#table.write(old.map(([row]) => ({ delete: row })))
  }

  #presentMs(): number {
    const bytes = this.#table.get(presenceRow)
    return this.#unstoredMs ?? (bytes ? durations.decode(bytes).ms : 0)
  }

  /** The last time, up to `atMs`, at which this machine was in touch with the cluster. */
  #lastPresentMs(atMs: number): number {
    const [next] = this.#table.range({ ...rowsBelow(absencePrefix), from: absencePrefix + padded(atMs), limit: 1 })
    if (next) return Math.min(atMs, durations.decode(next[1]).ms)
    return atMs - this.#presentMs() > custodyTimes.absenceMs ? this.#presentMs() : atMs
  }
}
