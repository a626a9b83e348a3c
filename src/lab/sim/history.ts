// What happened in a simulated run: what clients asked for and were told, and what was done to the cluster. Each simulation
// adds what its operations are; checkers judge from it, and people read it when a run has failed.

/**
 * `failed`: it certainly did nothing. `unknown`: it may have been carried out, or may yet be, since its answer was lost, its
 * peer crashed, or too few answered.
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
  /** Why it did not work. */
  error: string | undefined
}

/** A promise that was broken. */
export interface Finding {
  checker: string
  sentence: string
  /** The record or the content whose history tells more. */
  key?: string
}

export class History<O extends OperationBase> {
  readonly operations: O[] = []
  /** What was done to the cluster. */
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

  /** What every operation begins with. */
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

/** What a person needs to see of a run that failed: the findings, and between the faults the lines that concern them. */
export function storyOf(
  findings: readonly Finding[],
  events: History<OperationBase>['events'],
  lines: readonly { atMs: number; line: string }[],
): string[] {
  const told = [...events.map(({ atMs, sentence }) => ({ atMs, line: `      ${seconds(atMs)} ${sentence}` })), ...lines]
  told.sort((a, b) => a.atMs - b.atMs)
  const most = 20
  return [
    ...findings.slice(0, most).map(({ checker, sentence }) => `${checker}: ${sentence}`),
    ...(findings.length > most ? [`and ${findings.length - most} more`] : []),
    ...told.map(({ line }) => line),
  ]
}

/** When an operation began and ended. */
export function spanOf({ startMs, endMs }: OperationBase): string {
  return `${seconds(startMs)}-${Number.isFinite(endMs) ? seconds(endMs) : '…'}`
}

export function seconds(timeMs: number): string {
  return (timeMs / 1000).toFixed(3)
}
