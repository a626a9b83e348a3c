// Formats the results of `sim scale`, without I/O: tables with one row per cluster size, and SVG charts of data
// movement, load balance, quorums and traffic.
import { table } from '../../../base/columns.ts'
import { formatSize } from '../../../core/units.ts'
import { lineChart } from '../charts/lines.ts'
import type { TrafficPoint } from '../traffic.ts'
import { type Balance, movedByModulo } from './balance.ts'
import { type Quorum, tryQuorum } from './quorums.ts'

const percent = (part: number) => `${Number((part * 100).toPrecision(2))} %`

export function scaleLines(balances: readonly Balance[], traffic: readonly TrafficPoint[]): string[] {
  const ring = balances.map(({ members, records, greatest, movedByJoin, movedByLoss }) => [
    `${members}`,
    Math.round(records).toLocaleString('en'),
    `${greatest.toFixed(2)} x`,
    percent(movedByJoin),
    percent(movedByLoss),
  ])

  const rest = traffic.map((point) => [
    `${point.members}`,
    `${Math.round(point.bytesPerSecond)} B/s`,
    `${Math.round(point.pingBytesPerSecond)} B/s`,
    Math.round(point.lines).toFixed(0),
    `${(point.corePerMember * 100).toFixed(2)} %`,
    formatSize(point.bytesPerMember),
    `${point.lastJoinedSeconds.toFixed(1)} s`,
    `${point.noticedByAllSeconds.toFixed(1)} s`,
  ])

  return [
    ...table([['members', 'records each', 'fullest', 'moved by a join', 'by a loss'], ...ring]),
    '',
    ...table([['members', 'sent', 'pings', 'connections', 'CPU', 'memory', 'join known', 'loss known'], ...rest]),
    'figures are for one idle member, including its part of the simulated network; known: time until all members know',
  ]
}

export interface Tokens {
  tokens: number
  greatest: number
}

/** SVG files by name. */
export function scaleCharts(
  balances: readonly Balance[],
  { traffic, tokens, seed }: { traffic: readonly TrafficPoint[]; tokens: readonly Tokens[]; seed: number },
): Map<string, string> {
  return new Map([
    ['scale-moved.svg', movedChart(balances)],
    ['scale-tokens.svg', tokensChart(tokens)],
    ['scale-quorums.svg', quorumsChart(seed)],
    ['scale-traffic.svg', trafficChart(traffic)],
  ])
}

function movedChart(balances: readonly Balance[]): string {
  const points = (of: (balance: Balance) => number) =>
    balances.map((balance) => [balance.members, of(balance)] as const)
  return lineChart({
    title: 'Data moved when one machine joins',
    explain:
      'Share of copies that move to another machine. Dots: the ring that potluck uses. Line: the theoretical minimum, which is the share of the new machine.',
    x: { name: 'machines', isLogarithmic: true },
    y: { name: '% of copies', isLogarithmic: true },
    series: [
      { name: 'hash modulo machines', colour: 4, points: points(({ members }) => 100 * movedByModulo(members)) },
      {
        name: 'consistent hashing',
        colour: 0,
        points: points(({ movedByJoin }) => 100 * movedByJoin),
        theory: points(({ members }) => 100 / members),
      },
    ],
  })
}

function tokensChart(tokens: readonly Tokens[]): string {
  return lineChart({
    title: 'More virtual nodes balance the load',
    explain:
      'Load of the fullest of 100 equal machines relative to the mean, by the number of virtual nodes per machine. A machine with 100 GB has 256.',
    x: { name: 'virtual nodes per machine', isLogarithmic: true, from: 10 },
    y: { name: 'times the mean', from: 1 },
    series: [{ name: 'fullest machine', colour: 0, points: tokens.map(({ tokens, greatest }) => [tokens, greatest]) }],
  })
}

const quorums: readonly (Quorum & { name: string; colour: number })[] = [
  { write: 1, read: 1, name: '1 written, 1 read', colour: 1 },
  { write: 2, read: 1, name: '2 written, 1 read', colour: 3 },
  { write: 2, read: 2, name: '2 written, 2 read', colour: 0 },
]

function quorumsChart(seed: number): string {
  const shares = Array.from({ length: 11 }, (_, index) => index / 20)
  return lineChart({
    title: 'Read and write quorums of two out of three always overlap',
    explain:
      'Share of reads that see the preceding write, when three machines store a record and each may be offline. This is the worst case: the write has not propagated beyond its quorum.',
    x: { name: 'probability that a machine is offline', write: (value) => `${Math.round(value * 100)} %` },
    y: { name: '% of reads', from: 0, to: 100 },
    series: quorums.map(({ name, colour, ...quorum }) => ({
      name,
      colour,
      points: shares.map((away) => [away, 100 * tryQuorum(quorum, { away, seed }).fresh] as const),
    })),
  })
}

function trafficChart(traffic: readonly TrafficPoint[]): string {
  const points = (of: (point: TrafficPoint) => number) => traffic.map((point) => [point.members, of(point)] as const)
  return lineChart({
    title: 'Membership traffic per member',
    explain: 'Bytes per second sent by one idle member, by cluster size. Pings keep its connections alive.',
    x: { name: 'members', isLogarithmic: true },
    y: { name: 'bytes per second', from: 0 },
    series: [
      { name: 'membership', colour: 0, points: points(({ bytesPerSecond }) => bytesPerSecond) },
      { name: 'pings', colour: 4, points: points(({ pingBytesPerSecond }) => pingBytesPerSecond) },
    ],
  })
}
