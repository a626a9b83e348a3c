// `potluck sim network`: unlike the other simulations, it runs real peers in real processes with real sockets, all on
// this machine. src/lab/bench runs them; this file validates the flags and prints the result.
import { parseTime } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Output } from '../output.ts'
import { shareOf } from './sim-lookup.ts'

export const networkFlags: [flag: string, explain: string][] = [
  [
    '--nodes <counts>',
    'network: number of peers (default 200); lookup: network sizes (default 200,10000,1000000,10000000)',
  ],
  ['--processes <count>', 'network: number of processes (default 4)'],
  ['--churn <share>', 'network: share of peers killed and replaced per minute (default 10%/min)'],
  ['--minutes <count>', 'network: duration of the churn (default 1)'],
]

const nodesMax = 1_000
const processesMax = 64
const minutesMax = 24 * 60

export async function simNetwork(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { runSwarm } = await import('../../lab/bench/swarm.ts')
  const { swarmLines } = await import('../../lab/bench/swarm-report.ts')

  const text = (flag: string, fallback: string) => (flags[flag] as string | undefined) ?? fallback
  const nodes = within('nodes', text('nodes', '200'), { least: 4, most: nodesMax })
  const result = await runSwarm({
    nodes,
    processes: within('processes', text('processes', '4'), { least: 1, most: Math.min(processesMax, nodes) }),
    seed: within('seed', text('seed', '1'), { least: 0, most: 2 ** 32 - 1 }),
    churnPerMinute: shareOf('churn', text('churn', '10%/min').replace(/\/min\s*$/, ''), 100),
    churnMs: within('minutes', text('minutes', '1'), { least: 0, most: minutesMax, whole: false }) * parseTime('1m'),
    restMs: parseTime('15s'),
    settleMs: parseTime('10s'),
    // Keep the rate low: an announcement takes 0.5 s of CPU, and lookup times must reflect the network, not CPU load.
    asksPerSecond: 2,
    signal,
    say: (sentence) => output.say(sentence),
  })

  await output.result(result, swarmLines(result.phases, [result.simulated]).join('\n'))
}

function within(
  flag: string,
  text: string,
  { least, most, whole = true }: { least: number; most: number; whole?: boolean },
): number {
  const value = Number(text)
  const isInRange = value >= least && value <= most
  const isValid = text.trim() !== '' && isInRange && (!whole || Number.isInteger(value))
  if (!isValid)
    throw new NodeError('REQUEST_INVALID', `--${flag} takes a number from ${least} to ${most}, not '${text}'`)
  return value
}
