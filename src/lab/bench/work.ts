// `bench work`: measures what ordinary use of one folder costs three machines: saves, the rename of a large directory,
// and a restart. Each figure includes the work until `potluck wait` returns. Peak memory is reported for the largest
// process; the other figures are sums over the machines.
import { randomBytes } from 'node:crypto'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../../base/clock.ts'
import { platform } from '../../base/platform.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { Machine, type Usage, usageDuring } from './growth/machine.ts'
import { writeTree } from './growth/rows.ts'
import { type BenchOptions, type BenchResult, type Figure, figure } from './report.ts'

const saveCount = 20
const saveBytes = 20_000
/**
 * The setups to measure. In `lean` the writing machine keeps the folder only as files, without a second copy in its
 * store. In `holder` the third machine does not open the folder.
 */
const kinds = ['plain', 'private', 'lean', 'holder']

export interface WorkOptions extends BenchOptions {
  rows?: string[] | undefined
  /** The duration of the pause after the initial sync, and the time over which a run's saves are spread. */
  periodMs: number
}

type RecordValue = (what: string, unit: Figure['unit'], value: number) => void

/** Throws REQUEST_INVALID for invalid options, and on systems other than Linux. */
export async function benchWork({ rows = kinds, ...options }: WorkOptions): Promise<BenchResult> {
  if (!platform.hasLinuxCalls)
    throw new NodeError('REQUEST_INVALID', 'bench work needs Linux, which counts the bytes that a process writes')
  if (!(options.periodMs > 0)) throw new NodeError('REQUEST_INVALID', '--period must be longer than zero')
  if (rows.some((row) => !kinds.includes(row)))
    throw new NodeError('REQUEST_INVALID', `unknown scenario in --rows; choose from ${kinds.join(', ')}`)

  const figures = new Map<string, Figure>()
  for (const kind of new Set(rows)) {
    const recordValue: RecordValue = (what, unit, value) => {
      const name = `${kind}: ${what}`
      if (!figures.has(name)) figures.set(name, figure(name, unit))
      figures.get(name)!.values.push(value)
    }
    await measure(kind, { ...options, directory: join(options.directory, kind) }, recordValue)
  }

  return { bench: 'work', figures: [...figures.values()] }
}

async function measure(kind: string, options: WorkOptions, recordValue: RecordValue): Promise<void> {
  const { directory, files, runs, periodMs, signal, say } = options
  using stack = new DisposableStack()
  const machines = [0, 1, 2].map(() => stack.use(new Machine(signal)))
  const homes = machines.map((_, at) => join(directory, `home-${at}`))
  const author = machines[0]!
  const path = join(directory, 'files-0')
  const waitForAll = async (): Promise<void> => {
    for (const machine of machines) await machine.ask({ do: 'wait' })
  }

  say(`${kind}: sharing ${files} files`)
  await writeTree(join(path, 'tree-0'), { files, fileBytes: 4_096, signal })
  for (const [at, home] of homes.entries()) {
    const invite = at > 0 ? await author.ask({ do: 'invite' }) : undefined
    await machines[at]!.ask({ do: 'start', home, line: invite?.line })
  }
  await waitForAll()

  await author.ask({ do: 'share', path, isPrivate: kind === 'private', lean: kind === 'lean' })
  const readers = kind === 'holder' ? [1] : [1, 2]
  for (const at of readers) await machines[at]!.ask({ do: 'open', path: join(directory, `files-${at}`) })
  await waitForAll()
  await sleep(systemClock, periodMs, signal)

  for (let run = 1; run <= runs; run++) {
    say(`${kind}: saves, run ${run} of ${runs}`)
    const usages = await usageDuring(machines, async () => {
      for (let count = 0; count < saveCount; count++) {
        await writeFile(join(path, 'letter'), randomBytes(saveBytes + count))
        await sleep(systemClock, periodMs / saveCount, signal)
      }
      await author.ask({ do: 'wait' })
    })

    recordValue(`CPU time of ${saveCount} saves`, 's', total(usages, 'cpuMs') / 1e3)
    recordValue('catalog commits of one save', 'commits', total(usages, 'commits') / saveCount)
    recordValue('written to files for one save', 'MB', total(usages, 'writtenBytes') / saveCount / 1e6)
    recordValue('sent for one save, without TCP headers', 'kB', total(usages, 'sentBytes') / saveCount / 1e3)
  }

  if (kind !== 'plain') return

  for (let run = 1; run <= runs; run++) {
    say(`${kind}: rename and restart, run ${run} of ${runs}`)
    // Reset the memory peaks.
    for (const machine of machines) machine.takePeakBytes()
    const move = (): Promise<void> => rename(join(path, `tree-${run - 1}`), join(path, `tree-${run}`)).then(waitForAll)
    const renaming = await usageDuring(machines, move)
    recordValue('CPU time of renaming all files', 's', total(renaming, 'cpuMs') / 1e3)
    const peaks = machines.map((machine) => machine.takePeakBytes())
    recordValue('peak private memory meanwhile', 'MB', Math.max(...peaks) / 1e6)

    await machines.pop()!.ask({ do: 'stop' })
    const restarted = stack.use(new Machine(signal))
    const usages = await usageDuring(machines, async () => {
      await restarted.ask({ do: 'start', home: homes[2]! })
      await restarted.ask({ do: 'wait' })
    })

    recordValue('CPU time of a restart', 's', total([...usages, await restarted.usage()], 'cpuMs') / 1e3)
    machines.push(restarted)
  }
}

function total(usages: readonly Usage[], key: keyof Usage): number {
  return usages.reduce((sum, usage) => sum + usage[key], 0)
}
