// Saves received entries of the member list in the background. They can be fetched again, so a crash may lose some.
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import type { Entry } from './claim.ts'

/** An entry's key in the table is this prefix and its PeerId. */
export const entryPrefix = 'entry/'

export class EntrySaver {
  readonly #deps: { table: Table }
  readonly #onFailure: (error: unknown) => void
  readonly #unsaved = new Map<PeerId, Entry>()
  #saving: Promise<void> | undefined

  constructor(deps: { table: Table }, onFailure: (error: unknown) => void) {
    this.#deps = deps
    this.#onFailure = onFailure
  }

  add(entry: Entry): void {
    this.#unsaved.set(entry.peer, entry)
  }

  /** Writes the added entries. If that fails, the next save retries them. */
  save(): Promise<void> {
    this.#saving ??= this.#saveAll().finally(() => {
      this.#saving = undefined
    })
    return this.#saving
  }

  async #saveAll(): Promise<void> {
    // Yield, so that entries that arrive in the same tick share one write.
    await Promise.resolve()
    while (this.#unsaved.size > 0) {
      const batch = [...this.#unsaved.values()]
      this.#unsaved.clear()

      try {
        await this.#deps.table.write(batch.map(({ peer, bytes }) => ({ put: entryPrefix + peer, value: bytes })))
      } catch (error) {
        for (const entry of batch) {
          if (!this.#unsaved.has(entry.peer)) this.#unsaved.set(entry.peer, entry)
        }
        this.#onFailure(error)
        return
      }
    }
  }
}
