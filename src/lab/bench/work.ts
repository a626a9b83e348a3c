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
  const { runs, say } = options
  using scenario = new Scenario(kind, options, recordValue)
  await scenario.setUp()

  for (let run = 1; run <= runs; run++) {
    say(`${kind}: saves, run ${run} of ${runs}`)
    await scenario.measureSaves()
  }

  if (kind !== 'plain') return

  for (let run = 1; run <= runs; run++) {
    say(`${kind}: rename and restart, run ${run} of ${runs}`)
    await scenario.measureRename(`tree-${run - 1}`, `tree-${run}`)
    await scenario.measureRestart()
  }
}

/** Three machines with one folder. The first machine, the author, makes all changes. */
class Scenario {
  readonly #kind: string
  readonly #options: WorkOptions
  readonly #record: RecordValue
  readonly #stack = new DisposableStack()
  readonly #machines: Machine[]
  readonly #author: Machine
  /** The folder's directory on the author. */
  readonly #path: string

  constructor(kind: string, options: WorkOptions, record: RecordValue) {
    this.#kind = kind
    this.#options = options
    this.#record = record
    this.#machines = [this.#newMachine(), this.#newMachine(), this.#newMachine()]
    this.#author = this.#machines[0]!
    this.#path = join(options.directory, 'files-0')
  }

  async setUp(): Promise<void> {
    const { directory, files, periodMs, signal, say } = this.#options
    const kind = this.#kind

    say(`${kind}: sharing ${files} files`)
    await writeTree(join(this.#path, 'tree-0'), { files, fileBytes: 4_096, signal })
    for (const [at, machine] of this.#machines.entries()) {
      const invite = at > 0 ? await this.#author.ask({ do: 'invite' }) : undefined
      await machine.ask({ do: 'start', home: this.#homeOf(at), line: invite?.line })
    }
    await this.#waitForAll()

    await this.#author.ask({ do: 'share', path: this.#path, isPrivate: kind === 'private', lean: kind === 'lean' })
    const readers = kind === 'holder' ? [1] : [1, 2]
    for (const at of readers) await this.#machines[at]!.ask({ do: 'open', path: join(directory, `files-${at}`) })
    await this.#waitForAll()
    await sleep(systemClock, periodMs, signal)
  }

  async measureSaves(): Promise<void> {
    const { periodMs, signal } = this.#options
    const usages = await usageDuring(this.#machines, async () => {
      for (let count = 0; count < saveCount; count++) {
        await writeFile(join(this.#path, 'letter'), randomBytes(saveBytes + count))
        await sleep(systemClock, periodMs / saveCount, signal)
      }
      await this.#author.ask({ do: 'wait' })
    })

    this.#record(`CPU time of ${saveCount} saves`, 's', total(usages, 'cpuMs') / 1e3)
    this.#record('catalog commits of one save', 'commits', total(usages, 'commits') / saveCount)
    this.#record('written to files for one save', 'MB', total(usages, 'writtenBytes') / saveCount / 1e6)
    this.#record('sent for one save, without TCP headers', 'kB', total(usages, 'sentBytes') / saveCount / 1e3)
  }

  async measureRename(from: string, to: string): Promise<void> {
    // Reset the memory peaks.
    for (const machine of this.#machines) machine.takePeakBytes()

    const usages = await usageDuring(this.#machines, async () => {
      await rename(join(this.#path, from), join(this.#path, to))
      await this.#waitForAll()
    })

    this.#record('CPU time of renaming all files', 's', total(usages, 'cpuMs') / 1e3)
    const peaks = this.#machines.map((machine) => machine.takePeakBytes())
    this.#record('peak private memory meanwhile', 'MB', Math.max(...peaks) / 1e6)
  }

  /** Restarts the third machine in a new process. All that this process has used is part of the cost. */
  async measureRestart(): Promise<void> {
    await this.#machines.pop()!.ask({ do: 'stop' })

    const restarted = this.#newMachine()
    const otherUsages = await usageDuring(this.#machines, async () => {
      await restarted.ask({ do: 'start', home: this.#homeOf(2) })
      await restarted.ask({ do: 'wait' })
    })

    const usages = [...otherUsages, await restarted.usage()]
    this.#record('CPU time of a restart', 's', total(usages, 'cpuMs') / 1e3)
    this.#machines.push(restarted)
  }

  #newMachine(): Machine {
    return this.#stack.use(new Machine(this.#options.signal))
  }

  #homeOf(at: number): string {
    return join(this.#options.directory, `home-${at}`)
  }

  async #waitForAll(): Promise<void> {
    for (const machine of this.#machines) await machine.ask({ do: 'wait' })
  }

  [Symbol.dispose](): void {
    this.#stack.dispose()
  }
}

function total(usages: readonly Usage[], key: keyof Usage): number {
  return usages.reduce((sum, usage) => sum + usage[key], 0)
}
