// The snapshots of a holder: which state of a folder each of its groups named at which time, by this machine's clock.
// It also records when the machine was out of touch, because it cannot vouch for those times.
import type { Table, TableOperation } from '../../../core/ports.ts'
import { prefixOfSet } from '../group-keys.ts'
import { durations, type Rank, rowsBelow, type Snapshot, type Span, spans } from './formats.ts'
import { custodyTimes } from './limits.ts'
import { compareRanks, spansBoundary } from './rules.ts'

/** Rows are `snapshot/<key> <start>` for ended spans, and `snapshot/<key> open` for the present one. */
const prefix = 'snapshot/'
const absencePrefix = 'absence/'
const presenceRow = 'presence'
const padded = (ms: number): string => String(ms).padStart(16, '0')
const openRow = (key: string): string => `${prefix}${key} open`
const keyOfRow = (row: string): string => row.slice(prefix.length, row.lastIndexOf(' '))

export class Journal {
  readonly #table: Table
  /** A later presence than the stored one. A crash loses it, and the time since that one then counts as an absence. */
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

  /** The writes that record that a later subject exists. A holder that cannot fetch it must not vouch for the present one. */
  heard(key: string, { subject, rank }: { subject: string | undefined; rank: Rank }, nowMs: number): TableOperation[] {
    const bytes = this.#table.get(openRow(key))
    const open = bytes && spans.decode(bytes)
    if (!open || open.outdatedMs !== undefined || !subject || subject === open.subject) return []
    if (compareRanks(rank, open.rank) <= 0) return []
    return [{ put: openRow(key), value: spans.encode({ ...open, outdatedMs: nowMs }) }]
  }

  /** For each group of a set, the last snapshot at or before a time, or else the first one after it. */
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

  /** Called regularly while this machine is in touch with a cluster that has restricted roles. */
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

  /** The time itself, or the start of the absence that includes it. */
  #lastPresentMs(atMs: number): number {
    const [next] = this.#table.range({ ...rowsBelow(absencePrefix), from: absencePrefix + padded(atMs), limit: 1 })
    if (next) return Math.min(atMs, durations.decode(next[1]).ms)
    return atMs - this.#presentMs() > custodyTimes.absenceMs ? this.#presentMs() : atMs
  }
}
