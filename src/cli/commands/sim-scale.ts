// `potluck sim scale`: measures the cost per member as a cluster grows. This file reads the flags, refuses sizes that
// cannot be simulated, and measures CPU time and memory.
import { limits } from '../../core/limits.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Output } from '../output.ts'
import { retainedMemoryBytes } from './kept-bytes.ts'
import { wholeNumber, writeCharts } from './sim-lookup.ts'

export const scaleFlags: [flag: string, explain: string][] = [
  ['--names <count>', 'scale: number of names and pins (default 1000000)'],
]

const tokenCounts = [16, 64, 256, 1_024, 4_096]
/** The memory that one simulated member needs, including its share of the simulated network. */
const memberBytes = 3_000_000

export const gauge = {
  cpuMs(): number {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  },
  memoryBytes: retainedMemoryBytes,
}

export async function simScale(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { balanceOf, loadByTokens, spreadNames } = await import('../../lab/sim/scale/balance.ts')
  const { scaleCharts, scaleLines } = await import('../../lab/sim/scale/report.ts')
  const { startMember } = await import('../../lab/sim/records/peer.ts')
  const { simulateMembers } = await import('../../lab/sim/traffic.ts')

  const text = (flag: string, fallback: string) => (flags[flag] as string | undefined) ?? fallback
  const sizes = text('members', '10,100,1000').split(',').map(wholeNumber('members'))
  checkSizes(sizes)
  const names = wholeNumber('names')(text('names', '1000000'))
  const seed = wholeNumber('seed')(text('seed', '1'))
  if (names === 0) throw new NodeError('REQUEST_INVALID', '--names must be at least 1')

  const perPartition = spreadNames(names)
  const balances = sizes.map((members) => balanceOf(members, { perPartition, seed }))

  const say = (sentence: string) => output.say(sentence)
  const traffic = await simulateMembers(startMember, {
    sizes,
    seed,
    signal,
    say,
    gauge,
  })

  if (flags.charts !== undefined) {
    const tokens = tokenCounts.map((tokens) => ({ tokens, greatest: loadByTokens(tokens, seed) }))
    await writeCharts(output, flags.charts as string, scaleCharts(balances, { traffic, tokens, seed }))
  }
  await output.result({ balances, traffic }, scaleLines(balances, traffic).join('\n'))
}

function checkSizes(sizes: readonly number[]): void {
  const free = process.availableMemory()
  for (const size of sizes) {
    if (size < 2 || size > limits.membersMax)
      throw new NodeError(
        'REQUEST_INVALID',
        `a simulated cluster needs 2 to ${limits.membersMax} members, not ${size}: one joins and one is lost`,
      )
    if (size * memberBytes > free)
      throw new NodeError(
        'REQUEST_INVALID',
        `${size} simulated members need ${formatSize(size * memberBytes)} of memory, and only ${formatSize(free)} is available`,
      )
  }
}
