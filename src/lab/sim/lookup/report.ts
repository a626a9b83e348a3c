// Formats the results of `sim lookup` as a table with a legend. It has one row for each network size, method and share
// of offline nodes.
import { table } from '../../../base/columns.ts'
import { formatTime } from '../../../core/units.ts'
import type { LookupRow } from './run.ts'

export function lookupLines(rows: readonly LookupRow[]): string[] {
  const heads = [
    'nodes',
    'method',
    'gone',
    'found',
    'steps',
    '99 %',
    'most',
    'theory',
    'messages',
    'time',
    '99 %',
    'knows',
  ]
  return [
    ...table([heads, ...rows.map(cellsOf)]),
    'gone: offline nodes that are still in routing tables; steps: hops to a node that has the record (median, 99th percentile, maximum); time: with simulated internet latency; knows: routing table entries per node',
  ]
}

function cellsOf({ nodes, method, gone, found, hops, expectedHops, messages, tookMs, knows }: LookupRow): string[] {
  return [
    nodes.toLocaleString('en'),
    method,
    `${Math.round(gone * 100)} %`,
    `${Number((found * 100).toFixed(2))} %`,
    ...[hops.median, hops.p99, hops.most].map((steps) => steps.toLocaleString('en')),
    expectedHops < 100 ? expectedHops.toFixed(1) : Math.round(expectedHops).toLocaleString('en'),
    Math.round(messages).toLocaleString('en'),
    formatTime(tookMs.median),
    formatTime(tookMs.p99),
    knows.toFixed(0),
  ]
}
