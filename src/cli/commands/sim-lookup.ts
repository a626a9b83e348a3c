// `potluck sim lookup`: simulates record lookups in networks of up to ten million nodes. This file reads its flags and
// writes its charts.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NodeError } from '../../peer/home/errors.ts'
import type { Output } from '../output.ts'

export const lookupFlags: [flag: string, explain: string][] = [
  ['--gone <share>', 'lookup: share of nodes that are offline but still in routing tables (default 25%)'],
  ['--charts <folder>', 'lookup, sweep, scale: write SVG charts to this directory'],
]

const defaultSizes = '200,10000,1000000,10000000'

export async function simLookup(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { closingIn, simulateLookups } = await import('../../lab/sim/lookup/run.ts')
  const { lookupLines } = await import('../../lab/sim/lookup/report.ts')

  const text = (flag: string, fallback: string) => (flags[flag] as string | undefined) ?? fallback
  const sizes = text('nodes', defaultSizes).split(',').map(wholeNumber('nodes'))
  const seed = wholeNumber('seed')(text('seed', '1'))

  const rows = await simulateLookups({
    sizes,
    seed,
    gone: shareOf('gone', text('gone', '25%'), 90),
    freeBytes: process.availableMemory(),
    signal,
    say: (sentence) => output.say(sentence),
  })

  if (flags.charts !== undefined) {
    const { lookupCharts } = await import('../../lab/sim/lookup/charts.ts')
    const paths = closingIn(rows, { nodes: Math.max(...sizes), seed })
    await writeCharts(output, flags.charts as string, lookupCharts(rows, paths))
  }

  await output.result({ seed, rows }, lookupLines(rows).join('\n'))
}

export async function writeCharts(output: Output, folder: string, charts: ReadonlyMap<string, string>): Promise<void> {
  await mkdir(folder, { recursive: true })
  for (const [name, svg] of charts) await writeFile(join(folder, name), svg)
  output.say(`wrote ${[...charts.keys()].join(', ')} to ${folder}`)
}

/** Returns a parser for a flag whose value is a non-negative integer. */
export function wholeNumber(flag: string): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (/^\s*\d+\s*$/.test(text) && Number.isSafeInteger(value)) return value
    throw new NodeError('REQUEST_INVALID', `--${flag} takes whole numbers, not '${text}'`)
  }
}

/** Parses a percentage of at most `most` into a fraction: '25%' gives 0.25. */
export function shareOf(flag: string, text: string, most: number): number {
  const percent = Number(/^(\d+(?:\.\d+)?)%$/.exec(text.trim())?.[1])
  if (percent >= 0 && percent <= most) return percent / 100
  throw new NodeError('REQUEST_INVALID', `--${flag} takes a share, 0% to ${most}%, not '${text}'`)
}
