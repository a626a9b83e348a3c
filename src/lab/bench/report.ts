// The types and formatting of benchmark results. A report names the machine, and gives each figure as the median of
// several runs, with its ratio to a baseline (`ceiling`) from the same runs. There are no pass or fail thresholds.

import { cpus, loadavg, totalmem } from 'node:os'
import { platform } from '../../base/platform.ts'
import { formatSize } from '../../core/units.ts'
import { version } from '../../peer/home/version.ts'

export interface Figure {
  what: string
  unit:
    | 'MB/s'
    | 'files/s'
    | 'writes/s'
    | 'reads/s'
    | 'MB'
    | 'ms'
    | 's'
    | '%'
    | 'round trips'
    | 'kB/h'
    | 'kB'
    | 'commits'
  /** The measured values in order, usually one per run. */
  values: number[]
  /** The baseline's result for the same work in each run. */
  ceiling?: Baseline
  /** The results of other programs for the same work, run by run. */
  others?: Baseline[]
}

interface Baseline {
  what: string
  values: number[]
}

export interface BenchResult {
  bench: string
  figures: Figure[]
}

export interface BenchOptions {
  /** The working directory. The caller creates it, and removes it at the end. */
  directory: string
  runs: number
  sizeBytes: number
  files: number
  signal: AbortSignal
  say: (sentence: string) => void
}

/** A figure that has no runs yet. */
export function figure(what: string, unit: Figure['unit']): Figure {
  return { what, unit, values: [] }
}

/** A figure with a baseline, and no runs yet. */
export function figureBeside(what: string, unit: Figure['unit'], ceiling: string): Figure & { ceiling: Baseline } {
  return { ...figure(what, unit), ceiling: { what: ceiling, values: [] } }
}

export function median(values: number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2
}

export function machine(): string {
  const processors = cpus()
  return [
    `potluck ${version}`,
    `Node.js ${process.versions.node}`,
    `${platform.name} ${process.arch}`,
    `${processors.length} x ${processors[0]?.model.trim()}`,
    formatSize(totalmem()),
    `load ${loadavg()[0]!.toFixed(1)}`,
  ].join(', ')
}

/** Formats a heading and one line per figure: its median, its range, and its median ratio to each baseline. */
export function lines({ bench, figures }: BenchResult): string[] {
  return [`bench ${bench}: ${machine()}`, ...figures.map(line)]
}

function line({ what, unit, values, ceiling, others = [] }: Figure): string {
  const range = `${show(Math.min(...values))} to ${show(Math.max(...values))}`
  const own = `${what}: ${show(median(values))} ${unit} (${range}, ${values.length} runs)`

  const baselines = ceiling ? [ceiling, ...others] : others
  return [own, ...baselines.map((baseline) => ratioTo(baseline, values, unit))].join('; ')
}

function ratioTo(beside: Baseline, values: number[], unit: string): string {
  const ratios = values.map((value, run) => value / beside.values[run]!)
  return `${beside.what}: ${show(median(beside.values))} ${unit}, ratio ${median(ratios).toFixed(2)}`
}

/** The report as a JSON document. */
export function document({ bench, figures }: BenchResult): object {
  return {
    bench,
    machine: machine(),
    figures: figures.map(({ what, unit, values, ceiling, others = [] }) => ({
      what,
      unit,
      median: median(values),
      values,
      ...(ceiling && { ceiling: { ...ceiling, median: median(ceiling.values) } }),
      ...(others.length > 0 && { others: others.map((other) => ({ ...other, median: median(other.values) })) }),
    })),
  }
}

function show(value: number): string {
  if (value >= 100) return Math.round(value).toString()

  const decimals = value > 0 && value < 1 ? 2 : 1
  return value.toFixed(decimals)
}
