// `bench idle`: what three machines with open folders cost while nothing changes. Each figure is the mean of the three,
// measured in consecutive periods after an initial pause. Peers also run their periodic checks together, in a batch
// every `times.batchEveryMs`. To include a day's batches, the benchmark advances the clocks to each in turn.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../../base/clock.ts'
import { platform } from '../../base/platform.ts'
import { dayMs, hourMs } from '../../base/quantities.ts'
import { times } from '../../core/times.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { Machine, type Usage, usageDuring, waitFor } from './growth/machine.ts'
import { setUpMs, writeTree } from './growth/rows.ts'
import type { BenchOptions, BenchResult, Figure } from './report.ts'

const batchesPerDay = dayMs / times.batchEveryMs

export interface IdleOptions extends BenchOptions {
  folders: number
  /** The duration of the initial pause, of each run, and of the measurement of each batch. */
  periodMs: number
}

/** Throws REQUEST_INVALID if the period is not positive, and on systems other than Linux. */
export async function benchIdle(options: IdleOptions): Promise<BenchResult> {
  const { runs, periodMs, signal, say } = options
  if (!platform.hasLinuxCalls)
    throw new NodeError('REQUEST_INVALID', 'bench idle needs Linux, which counts the bytes that a process writes')
  if (!(periodMs > 0)) throw new NodeError('REQUEST_INVALID', '--period must be longer than zero')

  using stack = new DisposableStack()
  const machines = Array.from({ length: 3 }, () => stack.use(new Machine(signal)))
  await setUp(machines, options)

  const sleepOnePeriod = (): Promise<void> => sleep(systemClock, periodMs, signal)
  say('waiting one period for the peers to become idle')
  await sleepOnePeriod()

  const periods: Usage[][] = []
  while (periods.length < runs) {
    say(`idle: run ${periods.length + 1} of ${runs}`)
    periods.push(await usageDuring(machines, sleepOnePeriod))
  }

  const batchUsages = await usageDuring(machines, async () => {
    for (let batch = 1; batch <= batchesPerDay; batch++) {
      say(`idle: measuring a day's periodic checks, batch ${batch} of ${batchesPerDay}`)
      await Promise.all(machines.map((machine) => machine.ask({ do: 'skipToBatch' })))
      await sleepOnePeriod()
    }
  })

  return { bench: 'idle', figures: figuresOf(periods, batchUsages, periodMs) }
}

/** The reported costs. `factor` converts the usage `key` per millisecond to `unit`. */
const costs = [
  { what: 'processor time', unit: '%', key: 'cpuMs', factor: 100 },
  { what: 'sent, without TCP headers', unit: 'kB/h', key: 'sentBytes', factor: hourMs / 1e3 },
  { what: 'written to files', unit: 'kB/h', key: 'writtenBytes', factor: hourMs / 1e3 },
] as const

/** `periods` has each machine's usage in each idle period, and `batchUsages` its usage in all batches of a day. */
function figuresOf(periods: Usage[][], batchUsages: Usage[], periodMs: number): Figure[] {
  // A day consists of the measured batches, and the time between them, which costs as much as an idle period.
  const betweenMs = Math.max(0, dayMs - batchesPerDay * periodMs)
  const perMachine: Figure[] = []
  const overDay: Figure[] = []

  for (const { what, unit, key, factor } of costs) {
    const meanCost = (usages: Usage[]): number => {
      const total = usages.reduce((sum, usage) => sum + usage[key], 0)
      return (factor * total) / usages.length
    }
    const idleRates = periods.map((usages) => meanCost(usages) / periodMs)
    const dayRates = idleRates.map((rate) => (rate * betweenMs + meanCost(batchUsages)) / dayMs)

    perMachine.push({ what: `${what}, per machine`, unit, values: idleRates })
    overDay.push({ what: `${what}, over a day with its batches`, unit, values: dayRates })
  }
  return [...perMachine, ...overDay]
}

async function setUp(machines: Machine[], { directory, folders, files, signal, say }: IdleOptions): Promise<void> {
  let line: string | undefined
  const zeroMs = systemClock.nowMs()
  for (const [at, machine] of machines.entries()) {
    await machine.ask({ do: 'useSkippingClock', zeroMs })
    await machine.ask({ do: 'start', home: join(directory, `home-${at}`), line })
    line ??= (await machine.ask({ do: 'invite' })).line
  }

  const waiting = { everyMs: 500, forMs: setUpMs, signal }
  for (let index = 0; index < folders; index++) {
    const name = `folder-${index}`
    say(`sharing folder ${index + 1} of ${folders}`)
    for (const [at, machine] of machines.entries()) {
      const path = join(directory, `${at}`, name)
      await mkdir(path, { recursive: true })
      if (at === 0) await writeTree(path, { files: Math.ceil(files / folders), fileBytes: 4_096, signal })

      // Repeat the command until it succeeds, since the other machines learn of a new folder only after a moment.
      const command = { do: at === 0 ? 'share' : 'open', name, path } as const
      const obstacle = (): Promise<string | undefined> => machine.ask(command).then(() => undefined, String)
      await waitFor('the folder to open', obstacle, waiting)
    }
  }

  for (const machine of machines) await machine.ask({ do: 'wait' })
}
