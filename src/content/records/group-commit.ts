// A table with group commit: writes that arrive during a commit are combined into the next one. Each write is still
// atomic and resolves when it is durable. Writes that share a commit fail together.
import type { Shareable, Table, TableOperation } from '../../core/ports.ts'

export class GroupCommitTable implements Table {
  readonly #table: Table
  #waiting: TableOperation[] = []
  #isWriting = false
  #nextCommit: PromiseWithResolvers<void> | undefined

  constructor(table: Table) {
    this.#table = table
  }

  get(key: string): Uint8Array | undefined {
    return this.#table.get(key)
  }

  range(bounds: Parameters<Table['range']>[0]): ReturnType<Table['range']> {
    return this.#table.range(bounds)
  }

  write(operations: TableOperation[], { commitWith }: Shareable = {}): Promise<void> {
    // The transaction of another component must not make unrelated writes wait or fail.
    if (commitWith) return this.#table.write(operations, { commitWith })

    for (const operation of operations) this.#waiting.push(operation)
    this.#nextCommit ??= Promise.withResolvers()
    const written = this.#nextCommit.promise
    if (!this.#isWriting) void this.#commitAll()
    return written
  }

  async #commitAll(): Promise<void> {
    this.#isWriting = true
    // Yield once, so that other writes of this turn join the commit.
    await Promise.resolve()

    while (this.#nextCommit) {
      const { resolve, reject } = this.#nextCommit
      const operations = this.#waiting
      this.#nextCommit = undefined
      this.#waiting = []
      await this.#table.write(operations).then(resolve, reject)
    }
    this.#isWriting = false
  }
}
