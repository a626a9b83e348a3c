// The current step of the web page's first-run guide. It is stored in the home directory, so that any browser can
// continue from it. A peer that is already in use before the guide begins never shows it.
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
    if (!setupSteps.includes(step))
      throw new NodeError('REQUEST_INVALID', `step must be one of: ${setupSteps.join(', ')}`)
    await this.#table.write([{ put: row, value: Buffer.from(step) }])
  }

  /** Marks the guide as done once the peer is in use, so that it does not appear if the peer is emptied later. */
  async noteUse(): Promise<void> {
    if (!this.#table.get(row) && this.#isInUse()) await this.set('done')
  }
}
