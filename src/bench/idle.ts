// `bench idle`: what three machines with open folders cost while nothing changes.
// Each figure is the mean of the three, over consecutive periods after a rest.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../base/clock.ts'
import { platform } from '../base/platform.ts'
import { NodeError } from '../home/errors.ts'
import { Machine, type Usage, usageDuring, waitFor } from './growth/machine.ts'
import { setUpMs, writeTree } from './growth/rows.ts'
import type { BenchOptions, BenchResult, Figure } from './report.ts'

const hourMs = 3_600_000

export interface IdleOptions extends BenchOptions {
  folders: number
  /** Of the rest, and of each run. */
  periodMs: number
}

/** Throws REQUEST_INVALID. */
export async function benchIdle(options: IdleOptions): Promise<BenchResult> {
  const { runs, periodMs, signal, say } = options
  if (!platform.hasLinuxCalls)
    throw new NodeError('REQUEST_INVALID', 'bench idle needs Linux, which counts the bytes that a process writes')
  if (!(periodMs > 0)) throw new NodeError('REQUEST_INVALID', 'the period must be longer than zero')
  using stack = new DisposableStack()
  const machines = Array.from({ length: 3 }, () => stack.use(new Machine(signal)))
  await setUp(machines, options)
  say('resting')
  await sleep(systemClock, periodMs, signal)
  const periods: Usage[][] = []
  while (periods.length < runs) {
    say(`idle: run ${periods.length + 1} of ${runs}`)
    periods.push(await usageDuring(machines, () => sleep(systemClock, periodMs, signal)))
  }
  const figure = (what: string, unit: Figure['unit'], key: keyof Usage, factor: number): Figure => ({
    ...{ what: `${what}, per machine`, unit },
    values: periods.map((all) => (factor * all.reduce((sum, usage) => sum + usage[key], 0)) / all.length / periodMs),
  })
  const figures = [
    figure('processor time', '%', 'cpuMs', 100),
    figure('sent, without TCP headers', 'kB/h', 'sentBytes', hourMs / 1e3),
    figure('written to files', 'kB/h', 'writtenBytes', hourMs / 1e3),
  ]
  return { bench: 'idle', figures }
}

async function setUp(machines: Machine[], { directory, folders, files, signal, say }: IdleOptions): Promise<void> {
  let line: string | undefined
  for (const [at, machine] of machines.entries()) {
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
      const open = (): Promise<string | undefined> =>
        machine.ask({ do: at === 0 ? 'share' : 'open', name, path }).then(() => undefined, String)
      await waitFor('the folder to open', open, waiting)
    }
  }
  for (const machine of machines) await machine.ask({ do: 'wait' })
}
