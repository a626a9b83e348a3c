// Runs a simulation for consecutive seeds, and totals the results. Each failed run is reported with the command that
// replays it, and the first also with the relevant part of its history.
import { systemClock } from '../../base/clock.ts'
import type { Finding } from './history.ts'

/** The result of one seed, common to all simulations. */
export interface Outcome {
  seed: number
  findings: Finding[]
  judged: Record<string, number>
  history: { operations: readonly { outcome: string }[]; events: readonly unknown[] }
  events: number
  simulatedMs: number
  log: string[]
}

export interface SeedsOptions<R extends Outcome> {
  run: (seed: number, options: { isVerbose: boolean }) => Promise<R>
  /** Formats the report of a failed run. */
  storyOf: (result: R) => string[]
  /** The command that runs one seed again. */
  replayOf: (seed: number) => string
  /** The first seed. */
  seed: number
  seeds: number
  signal: AbortSignal
  /** Prints progress and failures. */
  say: (sentence: string) => void
  /** Called after every run. */
  onResult?: (result: R) => void
}

/** Totals of all runs. */
export interface SeedsReport {
  seeds: number
  operations: number
  acknowledged: number
  faults: number
  /** By checker, the number of cases that it has evaluated. */
  judged: Record<string, number>
  /** The number of simulator events, such as timers and deliveries, that have fired. */
  events: number
  simulatedHours: number
  /** The real time that the runs took. */
  seconds: number
  failures: { seed: number; findings: Finding[]; replay: string }[]
}

const progressEveryMs = 5_000

export async function runSeeds<R extends Outcome>(options: SeedsOptions<R>): Promise<SeedsReport> {
  const { run, seed, seeds, say, signal, onResult } = options
  const startMs = systemClock.monotonicMs()
  let lastProgressMs = startMs
  const report: SeedsReport = {
    seeds: 0,
    operations: 0,
    acknowledged: 0,
    faults: 0,
    judged: {},
    events: 0,
    simulatedHours: 0,
    seconds: 0,
    failures: [],
  }

  for (let at = seed; at < seed + seeds; at++) {
    signal.throwIfAborted()
    const result = await run(at, { isVerbose: seeds === 1 })
    addToTotals(report, result)
    onResult?.(result)

    const nowMs = systemClock.monotonicMs()
    report.seconds = (nowMs - startMs) / 1000
    if (result.findings.length > 0) reportFailure(report, result, options)

    if (nowMs - lastProgressMs >= progressEveryMs) {
      lastProgressMs = nowMs
      say(`ran ${report.seeds} of ${seeds} seeds, ${report.failures.length} failed`)
    }
  }
  return report
}

function addToTotals(report: SeedsReport, { history, events, simulatedMs, judged }: Outcome): void {
  for (const [checker, cases] of Object.entries(judged)) report.judged[checker] = (report.judged[checker] ?? 0) + cases
  report.seeds++
  report.operations += history.operations.length
  report.acknowledged += history.operations.filter(({ outcome }) => outcome === 'done').length
  report.faults += history.events.length
  report.events += events
  report.simulatedHours += simulatedMs / 3_600_000
}

/** Only the first failure is reported in full, since later ones often have the same cause. */
function reportFailure<R extends Outcome>(
  report: SeedsReport,
  result: R,
  { storyOf, replayOf, say, seeds }: SeedsOptions<R>,
): void {
  const replay = replayOf(result.seed)
  report.failures.push({ seed: result.seed, findings: result.findings, replay })

  const isFirst = report.failures.length === 1
  const log = seeds === 1 ? result.log : []
  const lines = isFirst ? [...storyOf(result), ...log] : firstFindingLineOf(result)
  for (const line of lines) say(line)
  say(`seed ${result.seed} failed; run it again with: ${replay}`)
}

function firstFindingLineOf({ findings }: Outcome): string[] {
  return findings.slice(0, 1).map(({ checker, sentence }) => `${checker}: ${sentence}`)
}
