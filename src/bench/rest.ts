// What a peer costs while it does nothing: how soon it is ready, what it takes of memory and processor then, and how soon
// `potluck status` has answered. Memory and processor are told on Linux alone.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { sleep, systemClock } from '../base/clock.ts'
import { platform } from '../base/platform.ts'
import { heapFlags } from '../node/heap.ts'
import { run, secondsOf } from './others/program.ts'
import { type BenchOptions, type BenchResult, figure } from './report.ts'

const launcher = fileURLToPath(new URL('../../src/cli/launch.js', import.meta.url))
const quiet = ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0', '--no-mdns', '--no-upnp']
const settleMs = 5_000
const restMs = 5_000
/** Linux counts the time of a process in these, a hundred a second. */
const tickSeconds = 0.01

export async function benchRest({ directory, runs, signal, say }: BenchOptions): Promise<BenchResult> {
  const ready = figure('from the command to a ready peer', 's')
  const memory = figure('memory of a peer at rest', 'MB')
  const processor = figure('processor time of a peer at rest', '%')
  const status = figure("'potluck status'", 's')
  for (let at = 0; at < runs; at++) {
    signal.throwIfAborted()
    say(`a peer at rest: run ${at + 1} of ${runs}`)
    const home = ['--home', join(directory, 'at-rest')]
    const child = spawn(process.execPath, [...heapFlags, launcher, ...home, 'start', ...quiet], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    try {
      ready.values.push(await secondsOf(() => once(child.stdout, 'data', { signal })))
      await sleep(systemClock, settleMs, signal)
      status.values.push(await secondsOf(() => run(process.execPath, [...heapFlags, launcher, ...home, 'status'])))
      if (!platform.hasLinuxCalls) continue
      const before = await usageOf(child.pid!)
      await sleep(systemClock, restMs, signal)
      const after = await usageOf(child.pid!)
      memory.values.push(after.memoryBytes / 1e6)
      processor.values.push(((after.seconds - before.seconds) / (restMs / 1_000)) * 100)
    } finally {
      const ended = once(child, 'exit')
      if (child.exitCode === null && child.kill()) await ended
    }
  }
  return { bench: 'rest', figures: [ready, status, memory, processor].filter(({ values }) => values.length > 0) }
}

async function usageOf(pid: number): Promise<{ memoryBytes: number; seconds: number }> {
  const memory = /VmRSS:\s+(\d+)/.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1]
  // The name of the program comes first, in brackets, and may have spaces.
  const counted = (await readFile(`/proc/${pid}/stat`, 'utf8')).split(') ').at(-1)!.split(' ')
  return { memoryBytes: Number(memory) * 1024, seconds: (Number(counted[11]) + Number(counted[12])) * tickSeconds }
}
