// Finds, starts, polls and times the programs that benchmarks compare potluck with. Each listens on loopback (but see
// MINIO_HOST in minio.ts), has its own directory, and is killed by its process ID.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import { sleep, systemClock } from '../../../base/clock.ts'

/** Another program's server and client, which transfer the same files as potluck does in the benchmark. */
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
  #lastErrors = ''

  constructor(command: string, args: string[], env: Record<string, string> = {}) {
    this.#child = spawn(command, args, { stdio: ['ignore', 'ignore', 'pipe'], env: { ...process.env, ...env } })
    this.#child.stderr?.on('data', (text) => {
      this.#lastErrors = (this.#lastErrors + text).slice(-2_000)
    })
    // A failure to spawn shows later, as a timeout while the caller waits for the program to be ready.
    this.#child.on('error', () => {})
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  /** Like `until`, but throws with the end of the program's error output if the program exits first. */
  async until(what: string, condition: () => Promise<boolean>, forMs?: number): Promise<void> {
    const hasExited = (): boolean => (this.#child.exitCode ?? this.#child.signalCode) !== null
    await until(what, async () => hasExited() || (await condition()), forMs)
    if (hasExited()) throw new Error(`the program exited while the benchmark waited until ${what}: ${this.#lastErrors}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.stderr?.destroy()
    const { pid, exitCode, signalCode } = this.#child
    if (pid === undefined || exitCode !== null || signalCode !== null) return

    const ended = once(this.#child, 'exit')
    this.#child.kill('SIGKILL')
    await ended
  }
}

/**
 * The TCP ports that `freePort` tries. They are below the ephemeral range, in which the system could give the chosen
 * port to another process before the program binds it.
 */
const ports = { first: 10_100, count: 1_900 }
/** The start depends on the process ID, so that concurrent benchmarks try different ports. */
let nextPort = process.pid * 97

/** A port on loopback that is not in use now. */
export async function freePort(): Promise<number> {
  for (let tried = 0; tried < ports.count; tried++) {
    const port = ports.first + (nextPort++ % ports.count)
    const server = createServer().listen(port, '127.0.0.1')
    const isFree = await once(server, 'listening').catch(() => false)
    if (!isFree) continue

    await once(server.close(), 'close')
    return port
  }
  throw new Error(`no TCP port is available from ${ports.first} to ${ports.first + ports.count - 1}`)
}

/** Polls until the condition is true; a rejection counts as false. Throws after `forMs`. */
export async function until(what: string, condition: () => Promise<boolean>, forMs = readyMs): Promise<void> {
  const startedMs = systemClock.monotonicMs()
  while (!(await condition().catch(() => false))) {
    if (systemClock.monotonicMs() - startedMs > forMs) throw new Error(`timed out waiting until ${what}`)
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
  const totalTicks = stats.reduce((sum, stat) => sum + cpuTicksIn(stat), 0)
  return totalTicks / 100
}

/** The user and system time in the text of `/proc/PID/stat`, in hundredths of a second. 0 for an empty text. */
function cpuTicksIn(stat: string): number {
  // Count the fields from the parenthesis that ends the program's name, since the name may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(')')).split(' ')
  const [userTicks = 0, systemTicks = 0] = fields.slice(12, 14).map(Number)
  return userTicks + systemTicks
}
