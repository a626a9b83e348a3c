// Remembers, on an admin's machine, that versions of a folder were removed on purpose.
//
// When blocks are dropped from a folder, the machines that hold copies keep them for the retention period, in case a
// member has forged the removal. After an admin has purged versions or shortened the period, they should free the space
// at once. The *intent* tells the next compaction (rewrite) of the folder's block lists to let them do so.
//
// The intent has two table rows. For example, when an admin shortens the period:
// 1. `awaitExpiry` writes the *waiting* row, with the new period.
// 2. Once the older versions are removed, `setDue` replaces it with the *due* row. A purge begins at this step.
// 3. After the compaction, `fulfil` deletes the due row.
import type { Clock } from '../../base/clock.ts'
import type { Table } from '../../core/ports.ts'
import { count, maybe, message, row, type TypeOf } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'

const intent = row('intent', {
  atMs: count('time'),
  /** The shortened retention period. Set only in the row that waits for older versions to be removed. */
  keepMs: maybe(count('time')),
})
type Intent = TypeOf<typeof intent>
const intentFormat = message(intent, { refuse: invalid })

export const releaseIntentKeys = (id: string): [due: string, waiting: string] => [`release/${id}`, `shortened/${id}`]

export class ReleaseIntent {
  readonly #deps: { table: Table; clock: Clock }
  readonly #dueKey: string
  readonly #waitingKey: string

  constructor(deps: { table: Table; clock: Clock }, id: string) {
    const [dueKey, waitingKey] = releaseIntentKeys(id)
    this.#deps = deps
    this.#dueKey = dueKey
    this.#waitingKey = waitingKey
  }

  /**
   * The time of the removal for which a release is due. Undefined if there is none, or after `releaseIntentMs`: blocks
   * that are dropped later may stem from a malicious deletion, and must not be released early.
   */
  get dueMs(): number | undefined {
    return this.#read(this.#dueKey, folderLimits.releaseIntentMs)?.atMs
  }

  /** The shorter period that is still to be applied. Its row is valid for twice as long as the due row. */
  get awaitedKeepMs(): number | undefined {
    return this.#read(this.#waitingKey, 2 * folderLimits.releaseIntentMs)?.keepMs
  }

  /** Records that the period was shortened to `keepMs`, and that the older versions have yet to expire. */
  async awaitExpiry(keepMs: number): Promise<void> {
    await this.#deps.table.write([
      { put: this.#waitingKey, value: intentFormat.encode({ atMs: this.#nowMs(), keepMs }) },
    ])
  }

  /** Records that versions were just removed. `isExpiry`: a shortened retention period removed them. */
  async setDue({ isExpiry = false } = {}): Promise<void> {
    // The time must differ from that of an earlier intent, so that `fulfil` can tell them apart.
    const atMs = Math.max(this.#nowMs(), (this.dueMs ?? 0) + 1)
    const put = { put: this.#dueKey, value: intentFormat.encode({ atMs, keepMs: undefined }) }
    await this.#deps.table.write(isExpiry ? [put, { delete: this.#waitingKey }] : [put])
  }

  /** Clears the intent, unless there has been another purge since `dueMs`. */
  async fulfil(dueMs: number): Promise<void> {
    if (this.dueMs === dueMs) await this.#deps.table.write([{ delete: this.#dueKey }])
  }

  #read(key: string, lifetimeMs: number): Intent | undefined {
    const bytes = this.#deps.table.get(key)
    if (!bytes) return undefined

    // The age is negative if the clock has been set back.
    const found = intentFormat.decode(bytes)
    const ageMs = this.#nowMs() - found.atMs
    return Math.abs(ageMs) < lifetimeMs ? found : undefined
  }

  #nowMs(): number {
    return Math.max(0, Math.round(this.#deps.clock.nowMs()))
  }
}
