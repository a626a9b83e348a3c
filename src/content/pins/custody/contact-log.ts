// Records when this machine was in touch with the cluster. During an *absence* it had no contact, so its journal
// (journal.ts) may have missed folder states.
import type { Table, TableOperation } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { durations } from './formats.ts'
import { custodyTimes } from './limits.ts'

/** The row with the time of the last contact. */
const presenceRow = 'presence'
const absencePrefix = 'absence/'

/** Pads a time, so that rows sort by it. */
export const sortableTime = (ms: number): string => String(ms).padStart(16, '0')
/** An absence's row is named after its end, and its value is its start. */
const absenceRow = (endMs: number): string => absencePrefix + sortableTime(endMs)

// A time is stored as the duration since 1970.
const encodeTime = (ms: number): Uint8Array => durations.encode({ ms })
const decodeTime = (bytes: Uint8Array): number => durations.decode(bytes).ms

export class ContactLog {
  readonly #table: Table
  /**
   * When this machine was last in touch with the cluster, if that time is not stored yet. After a crash, the time since
   * the stored value counts as an absence.
   */
  #unstoredContactMs: number | undefined

  constructor(table: Table) {
    this.#table = table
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

    // Skip the write if the last contact is stored and recent. The gap is negative if the clock was set back.
    const isLastContactStored = this.#unstoredContactMs === undefined
    if (isLastContactStored && Math.abs(gapMs) < custodyTimes.presenceMs) return

    const writes: TableOperation[] = [{ put: presenceRow, value: encodeTime(nowMs) }]
    if (wasAbsent) writes.push({ put: absenceRow(nowMs), value: encodeTime(lastMs) })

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

  #latestContactMs(): number {
    const bytes = this.#table.get(presenceRow)
    return this.#unstoredContactMs ?? (bytes ? decodeTime(bytes) : 0)
  }

  /** The last time, up to `atMs`, at which this machine was in touch with the cluster. */
  lastContactUpToMs(atMs: number): number {
    // The first absence that ended at or after `atMs`. If it began earlier, `atMs` lies within it.
    const [nextAbsence] = this.#table.range({ ...rowsBelow(absencePrefix), from: absenceRow(atMs), limit: 1 })
    if (nextAbsence) {
      const [, value] = nextAbsence
      const absentSinceMs = decodeTime(value)
      return Math.min(atMs, absentSinceMs)
    }

    const contactMs = this.#latestContactMs()
    const isStillAbsent = atMs - contactMs > custodyTimes.absenceMs
    return isStillAbsent ? contactMs : atMs
  }
}
