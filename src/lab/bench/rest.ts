// Measures a single idle peer: its startup time, its memory and CPU use, and the latency of `potluck status`. Memory
// and CPU use are reported only on Linux.

import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../../base/clock.ts'
import { platform } from '../../base/platform.ts'
import { heapFlags } from '../../peer/node/heap.ts'
import { cpuMsOf, launch, launcher, quiet } from './launcher.ts'
import { run, secondsOf } from './others/program.ts'
import { type BenchOptions, type BenchResult, figure } from './report.ts'

const settleMs = 5_000
const restMs = 5_000

export async function benchRest({ directory, runs, signal, say }: BenchOptions): Promise<BenchResult> {
  const ready = figure('from the command to a ready peer', 's')
  const memory = figure('memory of a peer at rest', 'MB')
  const processor = figure('processor time of a peer at rest', '%')
  const status = figure("'potluck status'", 's')

  for (let at = 0; at < runs; at++) {
    signal.throwIfAborted()
    say(`a peer at rest: run ${at + 1} of ${runs}`)

    const home = ['--home', join(directory, 'at-rest')]
    await using peer = launch(...home, 'start', ...quiet)
    ready.values.push(await secondsOf(() => once(peer.stdout, 'data', { signal })))

    await sleep(systemClock, settleMs, signal)
    status.values.push(await secondsOf(() => run(process.execPath, [...heapFlags, launcher, ...home, 'status'])))
    if (!platform.hasLinuxCalls) continue

    const beforeMs = await cpuMsOf(peer.pid)
    await sleep(systemClock, restMs, signal)
    const kibibytes = /VmRSS:\s+(\d+)/.exec(await readFile(`/proc/${peer.pid}/status`, 'utf8'))?.[1]
    memory.values.push((Number(kibibytes) * 1024) / 1e6)
    const cpuMs = (await cpuMsOf(peer.pid)) - beforeMs
    processor.values.push((cpuMs / restMs) * 100)
  }

  return { bench: 'rest', figures: [ready, status, memory, processor].filter(({ values }) => values.length > 0) }
}
