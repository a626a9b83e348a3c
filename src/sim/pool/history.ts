// The history of a run of the pool: each operation is one line for people.
// Checkers judge from the disks, and not from these lines.
import { History, type OperationBase, spanOf } from '../history.ts'

export interface PoolOperation extends OperationBase {
  readonly what: string
}

export class PoolHistory extends History<PoolOperation> {
  begin(peer: string, what: string): PoolOperation {
    const operation = { ...this.begun(), peer, what }
    this.operations.push(operation)
    return operation
  }

  /** The first outcome counts: a call may return after its client has given up. */
  end(operation: PoolOperation, error?: string): void {
    if (operation.outcome !== 'pending') return
    Object.assign(operation, { endMs: this.nowMs, outcome: error === undefined ? 'done' : 'unknown', error })
  }
}

export function lineOf(operation: PoolOperation): string {
  const { peer, what, error } = operation
  return `${spanOf(operation)} ${peer} ${what}${error === undefined ? '' : `: ${error}`}`
}
