// `potluck sim sweep`: simulates announcing a million CIDs to the DHT. This file reads the flags, and stores the table
// of CIDs to announce in a temporary directory that is deleted afterwards.
import { mkdtemp, rm, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { SweepOptions, SweepResult } from '../../lab/sim/sweep/run.ts'
import type { Output } from '../output.ts'
import { retainedMemoryBytes } from './kept-bytes.ts'
import { shareOf, wholeNumber, writeCharts } from './sim-lookup.ts'

export const sweepFlags: [flag: string, explain: string][] = [
  ['--cids <count>', 'sweep: number of CIDs to announce (default 1000000)'],
  ['--servers <count>', 'sweep: number of DHT servers (default 10000)'],
  ['--replaced <share>', 'sweep: share of servers replaced every 22 hours (default 50%)'],
]

const cycles = 2
/** For comparison, smaller sweeps run first, with the number of CIDs divided by each of these. */
const divisors = [1_000, 100, 10]

export async function simSweep(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { checkRoom } = await import('../../lab/sim/sweep/run.ts')
  const { sweepCharts, sweepLines } = await import('../../lab/sim/sweep/report.ts')

  const text = (flag: string, fallback: string) => (flags[flag] as string | undefined) ?? fallback
  const parseCount = wholeNumber('cids or --servers')
  const cids = parseCount(text('cids', '1000000'))
  const servers = parseCount(text('servers', '10000'))
  const replaced = shareOf('replaced', text('replaced', '50%'), 100)

  const { bavail, bsize } = await statfs(tmpdir())
  checkRoom({ cids, servers }, { freeMemoryBytes: process.availableMemory(), freeDiskBytes: bavail * bsize })

  const seed = wholeNumber('seed')(text('seed', '1'))
  const base = { servers, replaced, seed, signal, say: (sentence: string) => output.say(sentence) }
  const results: SweepResult[] = []
  for (const divisor of divisors) {
    const fewerCids = Math.floor(cids / divisor)
    if (fewerCids >= 1) results.push(await sweepOnDisk({ ...base, cids: fewerCids, cycles: 0 }))
  }
  results.push(await sweepOnDisk({ ...base, cids, cycles }))

  if (flags.charts !== undefined) await writeCharts(output, flags.charts as string, sweepCharts(results))
  await output.result({ results }, sweepLines(results).join('\n'))
}

async function sweepOnDisk(options: Omit<SweepOptions, 'table' | 'memoryBytes'>): Promise<SweepResult> {
  const { simulateSweep } = await import('../../lab/sim/sweep/run.ts')
  const { Catalog } = await import('../../content/store/catalog.ts')
  const { CatalogTable } = await import('../../content/store/table.ts')

  const folder = await mkdtemp(join(tmpdir(), 'potluck-sweep-'))
  try {
    await using catalog = await Catalog.open(folder)
    const table = new CatalogTable(catalog, 'announcements')
    return await simulateSweep({ ...options, table, memoryBytes: retainedMemoryBytes })
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
