// Finds, starts, polls and times the programs that benchmarks compare potluck with. Each listens only on loopback, has
// its own directory, and is killed by its process ID.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import { sleep, systemClock } from '../../../base/clock.ts'

/** Serves the same files as potluck does, and fetches them as plain files. */
export interface OtherFetcher extends AsyncDisposable {
  /** Fetches the served files into the new directory `to`, and returns the duration in seconds. */
  fetch(to: string): Promise<number>
  /** The CPU time of both sides for each fetch so far, if that is measured. */
  readonly cpuSeconds?: number[]
}

const readyMs = 60_000
const pollMs = 10

export const run = promisify(execFile)

/** The first of these commands that is installed. */
export async function findProgram(...commands: (string | undefined)[]): Promise<string | undefined> {
  for (const command of commands) if (command && (await succeeds(command, ['--version']))) return command
  return undefined
}

export function succeeds(command: string, args: string[]): Promise<boolean> {
  return run(command, args).then(
    () => true,
    () => false,
  )
}

export class Program implements AsyncDisposable {
  readonly #child: ReturnType<typeof spawn>

  constructor(command: string, args: string[], env: Record<string, string> = {}) {
    this.#child = spawn(command, args, { stdio: 'ignore', env: { ...process.env, ...env } })
    // A failure to spawn shows later, as a timeout while the caller waits for the program to be ready.
    this.#child.on('error', () => {})
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { pid, exitCode, signalCode } = this.#child
    if (pid === undefined || exitCode !== null || signalCode !== null) return
    const ended = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await ended
  }
}

/** A port on loopback that nobody uses now. */
export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  server.close()
  return port
}

/** Polls until the condition is true; a rejection counts as false. Throws after `forMs`. */
export async function until(what: string, condition: () => Promise<boolean>, forMs = readyMs): Promise<void> {
  const startedMs = systemClock.monotonicMs()
  while (!(await condition().catch(() => false))) {
    if (systemClock.monotonicMs() - startedMs > forMs) throw new Error(`waited in vain: ${what}`)
    await sleep(systemClock, pollMs)
  }
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedMs = systemClock.monotonicMs()
  await work()
  return (systemClock.monotonicMs() - startedMs) / 1_000
}

/** The CPU time that these processes have used so far. Zero except on Linux. */
export async function cpuSecondsOf(pids: readonly (number | undefined)[]): Promise<number> {
  const stats = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '')))
  const ticks = stats.flatMap((stat) => stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 14))
  return ticks.reduce((sum, count) => sum + Number(count), 0) / 100
}
