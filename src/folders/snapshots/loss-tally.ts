// Adds up the files that were added, moved, restored, rewritten or deleted during one measurement (losses.ts), and
// finds the writer that caused most losses.
import { isSameContent, machineOf } from '../map/entries.ts'
import type { Row, Version } from '../map/types.ts'
import { isRestore } from '../state/writers.ts'
import { type FileEntry, filesOf } from './compare.ts'

export class LossTally {
  readonly #totals = { deleted: 0, rewritten: 0, added: 0, moved: 0, restored: 0 }
  readonly #lossesByWriter = new Map<string, number>()
  #firstMs: number | undefined

  /** `before` is the earlier row of the path at which the entry has appeared. */
  noteGain({ item, dot }: FileEntry, before: Row | undefined): void {
    if (filesOf(before).length === 0) this.#totals.added++
    if (isRestore(dot) && before?.past.some((version) => isSameContent(version.item, item))) this.#totals.restored++
  }

  noteMove(): void {
    this.#totals.moved++
  }

  noteLoss(kind: 'deleted' | 'rewritten', version: Version | undefined): void {
    this.#totals[kind]++
    if (!version?.by) return

    const { writer } = version.by
    this.#firstMs = Math.min(this.#firstMs ?? version.untilMs, version.untilMs)
    this.#lossesByWriter.set(writer, (this.#lossesByWriter.get(writer) ?? 0) + 1)
  }

  /** `Measured` (losses.ts) explains the fields. */
  result() {
    const mostLossesFirst = [...this.#lossesByWriter].sort(([, a], [, b]) => b - a)
    const [writer = ''] = mostLossesFirst[0] ?? []
    // A moved file was also counted as added at its new path.
    const added = Math.max(0, this.#totals.added - this.#totals.moved)
    return { ...this.#totals, added, firstMs: this.#firstMs, writer, machine: machineOf({ writer }) }
  }
}
