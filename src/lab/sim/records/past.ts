// The causal order of the writes in a simulation, taken from the clients' own log and not from the cluster.
import { isWrite, type Operation, type RecordHistory, type WriteName } from './history.ts'

/** A write comes after the values that its client had read before it wrote (`saw`). */
export class Past {
  readonly operations: readonly Operation[]
  readonly writes: readonly (Operation & { write: WriteName })[]
  readonly #byName: Map<WriteName, Operation & { write: WriteName }>

  constructor({ operations }: Pick<RecordHistory, 'operations'>) {
    this.operations = operations
    this.writes = operations.filter(isWrite)
    this.#byName = new Map(this.writes.map((operation) => [operation.write, operation]))
  }

  operation(write: WriteName): Operation | undefined {
    return this.#byName.get(write)
  }

  /** These writes and all their causal predecessors. */
  closure(writes: Iterable<WriteName>): Set<WriteName> {
    const all = new Set(writes)
    // The loop also visits the writes that it adds to the set.
    for (const write of all) {
      for (const earlier of this.#byName.get(write)?.saw ?? []) all.add(earlier)
    }
    return all
  }

  /** The causal predecessors of a write. Empty if its client wrote without reading first (`isGuess`). */
  before(write: WriteName): Set<WriteName> {
    const operation = this.#byName.get(write)
    return this.closure(operation && !operation.isGuess ? operation.saw : [])
  }
}

/** True if every peer that acknowledged the write has lost its disk. */
export function isWiped({ acknowledgedBy }: Operation, wiped: ReadonlySet<string>): boolean {
  return acknowledgedBy.length > 0 && acknowledgedBy.every((peer) => wiped.has(peer))
}
