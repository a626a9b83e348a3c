// The history of a simulated run: the clients' operations with their outcomes, and the injected faults. Each simulation
// defines its own operations. Checkers evaluate the history, and it is printed when a run fails.

/**
 * `failed`: the operation certainly had no effect. `unknown`: it may have taken effect, or may still do so, because its
 * response was lost, its peer crashed, or too few peers responded.
 */
export type Outcome = 'pending' | 'done' | 'failed' | 'unknown'

/** What the operations of clients have in common. */
export interface OperationBase {
  readonly id: number
  /** The peer that the client talked to. */
  readonly peer: string
  readonly startMs: number
  endMs: number
  outcome: Outcome
  /** The reason for a `failed` or `unknown` outcome. */
  error: string | undefined
}

/** A violated guarantee. */
export interface Finding {
  checker: string
  sentence: string
  /** The affected record or content. A failure report includes the operations on it. */
  key?: string
}

export class RunHistory<O extends OperationBase> {
  readonly operations: O[] = []
  /** Injected faults and other changes to the cluster. */
  readonly events: { atMs: number; sentence: string }[] = []
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  get nowMs(): number {
    return this.#nowMs()
  }

  event(sentence: string): void {
    this.events.push({ atMs: this.#nowMs(), sentence })
  }

  /** The initial fields of a new operation. */
  protected begun(): Omit<OperationBase, 'peer'> {
    return {
      id: this.operations.length,
      startMs: this.#nowMs(),
      endMs: Number.POSITIVE_INFINITY,
      outcome: 'pending',
      error: undefined,
    }
  }
}

const findingsShownMax = 20

/**
 * Formats a failed run: the findings, then a timeline that merges the faults with the relevant operations in `lines`.
 */
export function failureReportOf(
  findings: readonly Finding[],
  events: RunHistory<OperationBase>['events'],
  lines: readonly { atMs: number; line: string }[],
): string[] {
  const timeline = [
    ...events.map(({ atMs, sentence }) => ({ atMs, line: `      ${seconds(atMs)} ${sentence}` })),
    ...lines,
  ]
  timeline.sort((a, b) => a.atMs - b.atMs)

  const shown = findings.slice(0, findingsShownMax).map(({ checker, sentence }) => `${checker}: ${sentence}`)
  if (findings.length > findingsShownMax) shown.push(`and ${findings.length - findingsShownMax} more`)
  return [...shown, ...timeline.map(({ line }) => line)]
}

/** When an operation began and ended. */
export function spanOf({ startMs, endMs }: OperationBase): string {
  const end = Number.isFinite(endMs) ? seconds(endMs) : '…'
  return `${seconds(startMs)}-${end}`
}

export function seconds(timeMs: number): string {
  return (timeMs / 1000).toFixed(3)
}
