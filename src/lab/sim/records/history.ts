// The history of record operations from the clients' side: when each began and ended, the value that it wrote, the
// values that its writer had read, and its result. It uses no internal state of the peers.
import { type OperationBase, type Outcome, RunHistory, spanOf } from '../history.ts'

/** The unique name of a write, which is also the value that it writes. */
export type WriteName = string

export interface Operation extends OperationBase {
  readonly kind: 'put' | 'remove' | 'get' | 'quorum get' | 'cas'
  readonly key: string
  /** True if the operation is linearizable, and so needs a majority of the key's voters. */
  readonly strict: boolean
  /** The name of the write, for a put, a compare-and-set (`cas`) or a remove. */
  readonly write: WriteName | undefined
  /** The values that the writer had read and meant to replace. If `isGuess`, all values that it may have replaced. */
  saw: readonly WriteName[]
  /**
   * True for a put that replaces whichever values the peer finds, without a read first. Its `saw` is only an upper
   * bound.
   */
  readonly isGuess: boolean
  /** The siblings that a get returned, or that a write left. */
  values: readonly WriteName[]
  /** For a write, the names of the peers that acknowledged it. */
  acknowledgedBy: readonly string[]
  /** True for a write that requires a quorum. */
  readonly isQuorum: boolean
  /** For such a write, true if stand-ins made the quorum. */
  hadStandIns: boolean
}

export interface Begun {
  peer: string
  kind: Operation['kind']
  key: string
  strict: boolean
  write?: WriteName
  saw?: readonly WriteName[]
  /** True for a write without a context, which replaces whichever values the peer finds. */
  isGuess?: boolean
  isQuorum?: boolean
}

export interface Ended {
  outcome: Exclude<Outcome, 'pending'>
  values?: readonly WriteName[]
  acknowledgedBy?: readonly string[]
  error?: string
  /** The siblings after a write. */
  left?: readonly WriteName[]
  hadStandIns?: boolean
}

export class RecordHistory extends RunHistory<Operation> {
  begin(begun: Begun): Operation {
    const operation: Operation = {
      ...this.begun(),
      peer: begun.peer,
      kind: begun.kind,
      key: begun.key,
      strict: begun.strict,
      write: begun.write,
      saw: begun.saw ?? [],
      isGuess: begun.isGuess ?? false,
      values: [],
      acknowledgedBy: [],
      isQuorum: begun.isQuorum ?? false,
      hadStandIns: false,
    }
    this.operations.push(operation)
    return operation
  }

  /**
   * Records an operation's outcome. Only the first outcome counts, since a client that gave up ignores a late response.
   * For a write without a context, a late response still updates `saw`, because a sleeping peer may have applied the
   * write much later and replaced more values.
   */
  end(operation: Operation, ended: Ended): void {
    if (operation.isGuess) operation.saw = this.#replaceable(operation, ended.left ?? [])
    if (operation.outcome !== 'pending') return

    operation.endMs = this.nowMs
    operation.outcome = ended.outcome
    operation.values = ended.values ?? ended.left ?? []
    operation.hadStandIns = ended.hadStandIns ?? false
    operation.acknowledgedBy = ended.acknowledgedBy ?? []
    operation.error = ended.error
  }

  /**
   * The writes that this one may have replaced: all other writes to its key that have begun so far, except the siblings
   * in `left`.
   */
  #replaceable({ key, write }: Operation, left: readonly WriteName[]): WriteName[] {
    return this.operations
      .filter(isWrite)
      .filter((other) => other.key === key && other.write !== write && !left.includes(other.write))
      .map((other) => other.write)
  }
}

export function isWrite(operation: Operation): operation is Operation & { write: WriteName } {
  return operation.write !== undefined
}

/** Formats an operation as one line of a failure report. */
export function lineOf(operation: Operation): string {
  const { id, peer, kind, key, strict, write, outcome, values, acknowledgedBy, error } = operation

  let request = strict ? `strict ${kind} ${key}` : `${kind} ${key}`
  if (write !== undefined) request += ` ${write}${replacedBy(operation)}`

  let result: string = outcome
  if (write === undefined && outcome === 'done') result += `: ${values.join(' ') || 'nothing'}`
  if (acknowledgedBy.length > 0) result += ` by ${acknowledgedBy.join(' ')}`
  if (operation.hadStandIns) result += ' with stand-ins'
  if (error !== undefined) result += ` (${error})`

  return `#${id} ${spanOf(operation)} ${peer} ${request} -> ${result}`
}

function replacedBy({ saw, isGuess }: Operation): string {
  if (isGuess) return ''
  return saw.length > 0 ? ` over ${saw.join(' ')}` : ' blind'
}
