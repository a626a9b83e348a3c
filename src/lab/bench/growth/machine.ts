// Sends commands to a peer process of `bench growth`, and measures its resource usage. File traffic is the bytes that
// Linux counts for its read and write calls, minus socket traffic. Reads of the memory-mapped catalog show only in CPU
// time.
import { readFileSync } from 'node:fs'
import { sleep, systemClock } from '../../../base/clock.ts'
import { formatTime } from '../../../core/units.ts'
import type { FolderSummary, GrowthAnswer, GrowthCommand } from '../growth-role.ts'
import { Role } from '../role.ts'

export interface Usage {
  readBytes: number
  writtenBytes: number
  sentBytes: number
  cpuMs: number
  collections: number
  commits: number
}

const sampleEveryMs = 50

export class Machine implements Disposable {
  readonly #role: Role<GrowthCommand, GrowthAnswer>
  #peakBytes = 0
  #cancelSample = () => {}

  constructor(signal: AbortSignal) {
    this.#role = new Role('growth-role', signal)
    this.#sample()
  }

  ask(command: GrowthCommand): Promise<GrowthAnswer> {
    return this.#role.ask(command)
  }

  async folder(): Promise<FolderSummary> {
    return (await this.ask({ do: 'status' })).folder!
  }

  /** The highest sample of the process's private memory (`RssAnon`) since the last call. */
  takePeakBytes(): number {
    const bytes = Math.max(this.#peakBytes, this.#privateBytes())
    this.#peakBytes = 0
    return bytes
  }

  /** The resources that the process has used since it started. */
  async usage(): Promise<Usage> {
    const { receivedBytes, ...counters } = (await this.ask({ do: 'counters' })).counters!
    const readBytes = this.#procField('io', 'rchar') - receivedBytes
    return { ...counters, readBytes, writtenBytes: this.#procField('io', 'wchar') - counters.sentBytes }
  }

  [Symbol.dispose](): void {
    this.#cancelSample()
    this.#role[Symbol.dispose]()
  }

  #privateBytes(): number {
    return this.#procField('status', 'RssAnon') * 1024
  }

  #procField(file: string, field: string): number {
    const text = readFileSync(`/proc/${this.#role.pid}/${file}`, 'utf8')
    return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(text)?.[1] ?? 0)
  }

  #sample(): void {
    this.#cancelSample = systemClock.timer(sampleEveryMs, () => {
      try {
        this.#peakBytes = Math.max(this.#peakBytes, this.#privateBytes())
        this.#sample()
      } catch {
        // The process has ended, so stop sampling. The next command will report the failure.
      }
    })
  }
}

/** What each machine used during some work. */
export async function usageDuring(machines: Machine[], work: () => Promise<unknown>): Promise<Usage[]> {
  const before = await Promise.all(machines.map((machine) => machine.usage()))
  await work()
  const after = await Promise.all(machines.map((machine) => machine.usage()))

  return after.map((usage, at) => {
    const keys = Object.keys(usage) as (keyof Usage)[]
    const increases = keys.map((key) => [key, Math.max(0, usage[key] - before[at]![key])])
    return Object.fromEntries(increases) as Usage
  })
}

export interface Waiting {
  everyMs: number
  forMs: number
  signal: AbortSignal
}

/** Polls until `obstacle` returns undefined. After `forMs`, throws an error with the last obstacle. */
export async function waitFor(what: string, obstacle: () => Promise<string | undefined>, options: Waiting) {
  const { everyMs, forMs, signal } = options
  const untilMs = systemClock.monotonicMs() + forMs
  for (let why = await obstacle(); why !== undefined; why = await obstacle()) {
    if (systemClock.monotonicMs() > untilMs) throw new Error(`waited ${formatTime(forMs)} for ${what}: ${why}`)
    await sleep(systemClock, everyMs, signal)
  }
}
