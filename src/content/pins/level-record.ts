// A member on 0.7.0 asks the others for their *level*, and refuses most features while that of one is unknown or low.
// It reads the level of an offline member from a record, which this worker writes once.
import { abortable } from '../../base/abort.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { PinsDeps } from './ports.ts'

export const ownLevel = 7
const retryMs = 10_000

type Deps = Pick<PinsDeps, 'membership' | 'records' | 'table'>

const isCurrent = (value: Uint8Array | undefined): boolean => (value?.[0] ?? 0) >= ownLevel

export class LevelRecord implements Worker {
  readonly name = 'level of this member'
  readonly #deps: Deps
  /** The key of the record, and of the local row that says that it is written. */
  readonly #key: string

  constructor(deps: Deps) {
    this.#deps = deps
    this.#key = `level/${deps.membership.self}`
  }

  get #isWritten(): boolean {
    return isCurrent(this.#deps.table.get(this.#key))
  }

  status(): string {
    return this.#isWritten ? 'recorded' : 'not recorded yet'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { records, membership, table } = this.#deps
    const key = this.#key
    if (this.#isWritten) return { next: 'never' }

    // Wait while no member could store the record. A storage machine sees no such member for unencrypted records.
    const canBeStored = membership.view().members.some(({ capacity }) => capacity > 0)
    if (!canBeStored || !membership.member(membership.self)) return whileActive(retryMs)

    const { siblings, context } = acceptPartial(await abortable(records.get(key, { signal }), signal))
    const level = Uint8Array.of(ownLevel)
    if (!siblings.some(({ value }) => isCurrent(value))) await records.put(key, level, { context, signal })
    await table.write([{ put: key, value: level }])
    return { next: 'never' }
  }
}
