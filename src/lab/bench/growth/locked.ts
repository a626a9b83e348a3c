// Measures the cost of a write to a bucket on three peers that already has `files` locked versions. Measuring lasts
// until the copies are proven, both for a single write and for a series.
import { join } from 'node:path'
import { sleep, systemClock } from '../../../base/clock.ts'
import { median } from '../report.ts'
import { untilIdle } from './edit.ts'
import { Machine, type Usage, usageDuring } from './machine.ts'
import type { Measurement, RowOptions } from './rows.ts'

const seriesLength = 100
const afterMs = 3_000
const costs = [
  { what: 'sent', unit: 'kB', of: ({ sentBytes }: Usage): number => sentBytes / 1e3 },
  { what: 'written to files', unit: 'kB', of: ({ writtenBytes }: Usage): number => writtenBytes / 1e3 },
  { what: 'CPU time', unit: 'ms', of: ({ cpuMs }: Usage): number => cpuMs },
] as const
const workloads = [
  { name: 'locked write', count: 1 },
  { name: 'locked write in a series', count: seriesLength },
]

export async function measureLocked(options: RowOptions): Promise<Measurement[]> {
  const { directory, files, edits, signal, say } = options
  using stack = new DisposableStack()
  const machines = Array.from({ length: 3 }, () => stack.use(new Machine(signal)))
  const writer = machines[0]!

  let line: string | undefined
  for (const [at, machine] of machines.entries()) {
    await machine.ask({ do: 'start', home: join(directory, `home-${at}`), line })
    line ??= (await machine.ask({ do: 'invite' })).line
  }

  say(`storing ${files} locked versions`)
  await writer.ask({ do: 'fillLocked', count: files })

  say('measuring writes to the bucket with the locked versions')
  for (const machine of machines) await machine.ask({ do: 'gc' })
  const write = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++) await writer.ask({ do: 'putLocked' })
    await writer.ask({ do: 'wait' })
    await sleep(systemClock, afterMs, signal)
  }

  const measurements: Measurement[] = []
  for (const { name, count } of workloads) {
    const runs: Usage[][] = []
    while (runs.length < edits) {
      await untilIdle(machines, options)
      runs.push(await usageDuring(machines, () => write(count)))
    }

    for (const { what, unit, of } of costs) {
      const totals = runs.map((usages) => usages.reduce((sum, usage) => sum + of(usage), 0))
      const value = median(totals) / count
      measurements.push({ what: `${name}: ${what}`, unit, value })
    }
  }

  return measurements
}
