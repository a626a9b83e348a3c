// Another program that does the same work, started for a benchmark: on loopback alone, in a folder of its own, and ended by
// its own id.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import { sleep, systemClock } from '../../../base/clock.ts'

/** Serves the same files as potluck does, and fetches them as plain files. */
export interface OtherFetcher extends AsyncDisposable {
  /** Fetches what it serves into a new folder; gives the seconds that took. */
  fetch(to: string): Promise<number>
  /** The CPU time of both sides for each fetch so far, if that is measured. */
  readonly cpuSeconds?: number[]
}

const readyMs = 60_000
const lookMs = 10

export const run = promisify(execFile)

/** The first of these commands that there is. */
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
    // One that cannot be started never becomes ready.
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

/** Asks again and again until it is so; what fails is not so yet. Throws after `forMs`. */
export async function until(what: string, isSo: () => Promise<boolean>, forMs = readyMs): Promise<void> {
  const startedMs = systemClock.monotonicMs()
  while (!(await isSo().catch(() => false))) {
    if (systemClock.monotonicMs() - startedMs > forMs) throw new Error(`waited in vain: ${what}`)
    await sleep(systemClock, lookMs)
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
