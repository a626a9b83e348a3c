// The potluck command as users run it, for benchmarks that measure whole processes. The `quiet` flags keep a peer on
// loopback.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { heapFlags } from '../../peer/node/heap.ts'
import { run } from './others/program.ts'

export const launcher = fileURLToPath(new URL('../../../src/cli/launch.js', import.meta.url))
export const quiet = ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0', '--no-mdns', '--no-upnp']
/** Linux counts CPU time in hundredths of a second. */
const msPerTick = 10

export async function potluck(home: string, ...args: string[]): Promise<string> {
  return (await run(process.execPath, [launcher, '--home', home, '--json', ...args])).stdout
}

/** Starts potluck. Disposing of the result sends SIGTERM and waits for the process to exit. */
export function launch(...args: string[]): AsyncDisposable & { pid: number; stdout: Readable } {
  const child = spawn(process.execPath, [...heapFlags, launcher, ...args], { stdio: ['ignore', 'pipe', 'ignore'] })
  const stop = async () => {
    const ended = once(child, 'exit')
    if (child.exitCode === null && child.kill()) await ended
  }
  return { pid: child.pid!, stdout: child.stdout, [Symbol.asyncDispose]: stop }
}

/** The CPU time that a process has used so far. Linux only. */
export async function cpuMsOf(pid: number): Promise<number> {
  // Skip past the program's name, which is in parentheses and may contain spaces.
  const fields = (await readFile(`/proc/${pid}/stat`, 'utf8')).split(') ').at(-1)!.split(' ')
  const userTicks = Number(fields[11])
  const systemTicks = Number(fields[12])
  return (userTicks + systemTicks) * msPerTick
}
