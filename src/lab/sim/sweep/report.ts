// Formats the results of `sim sweep` as text and SVG charts, without I/O. They show the cost of announcing by the
// number of CIDs, and how often searches find the records.
import { table } from '../../../base/columns.ts'
import { limits } from '../../../core/limits.ts'
import { formatTime } from '../../../core/units.ts'
import { numeral } from '../charts/frame.ts'
import { lineChart } from '../charts/lines.ts'
import type { SweepResult } from './run.ts'

/**
 * Formats a table of all results, and a summary of the last result. Only the last run goes on after its first sweep (a
 * pass that announces all CIDs).
 */
export function sweepLines(results: readonly SweepResult[]): string[] {
  const last = results.at(-1)!
  const header = ['CIDs', 'servers', 'lookups', 'max/cycle', 'streams', 'max/cycle', 'first sweep']

  const lines = [
    ...table([header, ...results.map(rowOf)]),
    `memory: ${last.memoryBytesPerCid.toFixed(0)} bytes per CID`,
    newRootsLine(last),
  ]
  if (last.searches > 0) lines.push(searchesLine(last))
  return lines
}

function rowOf({ cids, servers, lookups, streams, firstSweepMs }: SweepResult): string[] {
  const counts = [cids, servers, lookups[0]!, Math.max(...lookups), streams[0]!, Math.max(...streams)]
  return [...counts.map(formatCount), formatTime(firstSweepMs)]
}

function newRootsLine({ newRoots }: SweepResult): string {
  const first = newRoots.map(({ firstMs }) => firstMs)
  const all = newRoots.map(({ lastMs }) => lastMs)
  const toFirst = `to the first server after ${formatTime(medianOf(first))} (${formatTime(Math.max(...first))} at most)`
  const toAll = `to all ${limits.dhtReplicas} after ${formatTime(medianOf(all))}`
  return `a root added during a sweep: announced ${toFirst}, ${toAll}`
}

function searchesLine({ replaced, found, searches }: SweepResult): string {
  const outcome = `${formatCount(found)} of ${formatCount(searches)} searches found the record (${percent(found / searches)})`
  return `with ${percent(replaced)} of the servers replaced in a cycle: ${outcome}`
}

/** SVG files by name. */
export function sweepCharts(results: readonly SweepResult[]): Map<string, string> {
  return new Map([
    ['sweep-lookups.svg', lookupsChart(results)],
    ['sweep-holders.svg', holdersChart(results.at(-1)!)],
  ])
}

function lookupsChart(results: readonly SweepResult[]): string {
  const { servers } = results.at(-1)!
  return lineChart({
    title: 'Lookups needed to announce CIDs',
    explain: `Lookups to announce all CIDs of one machine to ${numeral(servers)} servers. The sweep works region by region.`,
    x: { name: 'CIDs', isLogarithmic: true },
    y: { name: 'lookups', isLogarithmic: true },
    series: [
      { name: 'one by one', colour: 4, points: results.map(({ cids }) => [cids, cids] as const) },
      { name: 'by regions', colour: 0, points: results.map(({ cids, lookups }) => [cids, lookups[0]!] as const) },
    ],
  })
}

function holdersChart({ servers, replaced, holders }: SweepResult): string {
  const churn = `${percent(replaced)} of ${numeral(servers)} servers are replaced in 22 hours`
  const perHour = replaced / 22
  // Each dot is the mean of a whole hour.
  const expectedAfter = (hours: number): number => limits.dhtReplicas * Math.exp(-perHour * (hours + 0.5))

  return lineChart({
    title: 'Records outlive the servers that keep them',
    explain: `How many of the 20 servers nearest to a key have its record, while ${churn}. Dots: simulated; line: theoretical values. One is enough to find it.`,
    x: { name: 'hours since it was announced', from: 0 },
    y: { name: 'servers', from: 0, to: limits.dhtReplicas },
    series: [
      {
        name: 'on average',
        colour: 0,
        points: holders.map(({ hours, mean }) => [hours, mean] as const),
        theory: holders.map(({ hours }) => [hours, expectedAfter(hours)] as const),
      },
      { name: 'worst key', colour: 1, points: holders.map(({ hours, least }) => [hours, least] as const) },
    ],
  })
}

function formatCount(count: number): string {
  return count.toLocaleString('en')
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN
}

function percent(part: number): string {
  return `${Number((part * 100).toFixed(2))} %`
}
