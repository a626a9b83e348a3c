// How far the page's first-run guide has come. The step is stored in the home, so that every browser continues there. A home that
// is in use before the guide was begun never shows it.
import { type SetupStep, setupSteps } from '../../../api/overview.ts'
import type { Table } from '../../../core/ports.ts'
import { NodeError } from '../../home/errors.ts'

const row = 'step'

export class FirstRun {
  readonly #table: Table
  readonly #isInUse: () => boolean

  constructor(table: Table, isInUse: () => boolean) {
    this.#table = table
    this.#isInUse = isInUse
  }

  get step(): SetupStep {
    const stored = this.#table.get(row)
    if (!stored) return this.#isInUse() ? 'done' : 'name'
    return setupSteps.find((step) => step === Buffer.from(stored).toString()) ?? 'done'
  }

  /** Throws REQUEST_INVALID. */
  async set(step: SetupStep): Promise<void> {
    if (!setupSteps.includes(step)) throw new NodeError('REQUEST_INVALID', `step must be ${setupSteps.join(', ')}`)
    await this.#table.write([{ put: row, value: Buffer.from(step) }])
  }

  /** Keeps the guide away from a home that was used once, even if it is emptied later. */
  async noteUse(): Promise<void> {
    if (!this.#table.get(row) && this.#isInUse()) await this.set('done')
  }
}
