// The charts of `sim lookup`: simulated and theoretical steps by network size, the distribution of steps, and how a
// single lookup approaches its key.
import { numeral } from '../charts/frame.ts'
import { type LineChart, lineChart } from '../charts/lines.ts'
import type { ClosingIn, LookupRow } from './run.ts'
import { chordSteps, floodSteps, kademliaSteps, ringSteps } from './theory.ts'

/** SVG files by name. */
export function lookupCharts(rows: readonly LookupRow[], paths: readonly ClosingIn[]): Map<string, string> {
  const nodes = Math.max(...rows.map((row) => row.nodes))
  const largest = rows.filter((row) => row.nodes === nodes && row.gone === 0)
  const withSpread = largest.filter((row) => row.byHops.length > 0 && !/Flooding/.test(row.method))

  return new Map([
    ['lookup-steps.svg', lineChart(stepsChart(rows))],
    ['lookup-spread.svg', lineChart(spreadChart(withSpread))],
    ['lookup-closing-in.svg', lineChart(closingInChart(paths))],
  ])
}

const theories: [method: RegExp, steps: (nodes: number) => number][] = [
  [/^Kademlia/, kademliaSteps],
  [/^Flooding/, floodSteps],
  [/^Chord without/, ringSteps],
  [/^Chord/, chordSteps],
]

function stepsChart(rows: readonly LookupRow[]): LineChart {
  const allOnline = rows.filter(({ gone }) => gone === 0)
  const sizes = [...new Set(allOnline.map(({ nodes }) => nodes))].sort((a, b) => a - b)
  const methods = [...new Set(allOnline.map(({ method }) => method))]

  return {
    title: `Steps to find one record among up to ${numeral(sizes.at(-1)!)} nodes`,
    explain: 'Each node knows a few others. Dots: the mean of simulated lookups. Lines: theoretical values.',
    x: { name: 'nodes in the network', isLogarithmic: true },
    y: { name: 'steps', isLogarithmic: true },
    series: methods.map((method) => {
      const [, steps] = theories.find(([pattern]) => pattern.test(method))!
      return {
        name: method,
        colour: colourOf(method),
        points: allOnline.filter((row) => row.method === method).map(({ nodes, hops }) => [nodes, hops.mean] as const),
        theory: sizes.map((nodes) => [nodes, steps(nodes)] as const),
      }
    }),
  }
}

/** The distribution of steps per lookup, for rows of one network size. */
function spreadChart(rows: readonly LookupRow[]): LineChart {
  const nodes = rows[0]?.nodes ?? 0
  const most = Math.max(...rows.map(({ hops }) => hops.most))
  const total = rows.reduce((sum, { lookups }) => sum + lookups, 0)

  return {
    title: `Distribution of lookup steps among ${numeral(nodes)} nodes`,
    explain: `Share of lookups by number of steps. The longest of ${numeral(total)} took ${most}.`,
    x: { name: 'steps', from: 0, to: 20 },
    y: { name: '% of lookups', from: 0 },
    series: rows.map(({ method, byHops, lookups }) => ({
      name: method,
      colour: colourOf(method),
      isNamedOnTop: true,
      points: [...byHops, 0].map((count, steps) => [steps, (100 * count) / lookups] as const),
    })),
  }
}

/** How much closer to the key each step brings a lookup. */
function closingInChart(paths: readonly ClosingIn[]): LineChart {
  const nodes = numeral(paths[0]?.nodes ?? 0)
  return {
    title: `How a lookup closes in on one record among ${nodes} nodes`,
    explain:
      'Nodes that are still closer to the key after each step. Kademlia uses XOR distance and chooses among 20 nodes per bucket; Chord halves the remaining distance on a ring.',
    x: { name: 'steps', from: 0 },
    y: { name: 'closer nodes', isLogarithmic: true },
    series: paths.map(({ method, left }) => ({
      name: method,
      colour: colourOf(method),
      // Draw a count of 0 as 1, since a logarithmic axis cannot show 0.
      points: left.map((count, step) => [step, Math.max(1, count)] as const),
    })),
  }
}

const colours = [/^Kademlia, 3/, /^Kademlia/, /^Chord$/, /^Flooding/, /^Chord/]

/** A method's index in the palette, so that it has the same colour in all charts. */
function colourOf(method: string): number {
  return colours.findIndex((pattern) => pattern.test(method))
}
