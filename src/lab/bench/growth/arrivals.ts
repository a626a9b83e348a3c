// Measures the cost of a new entry in an open folder: the bytes sent for a large file, and the CPU time for a deep
// path. The file's size and the path's depth depend only on the scale.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sleep, systemClock } from '../../../base/clock.ts'
import { median } from '../report.ts'
import { type Cluster, share, waitUntilSafe } from './edit.ts'
import { Machine, usageDuring, waitFor } from './machine.ts'
import { type Measurement, type RowOptions, setUpMs, writeTree } from './rows.ts'

/** The file size and the path depth at scale 100. */
const largeBytes = 40 * 1024 * 1024
const levelsMax = 400
/** Measuring continues for this long, to include follow-up work such as scans and replication. */
const afterMs = 3_000

async function startCluster(size: number, stack: DisposableStack, options: RowOptions): Promise<Cluster> {
  const machines = Array.from({ length: size }, () => stack.use(new Machine(options.signal)))
  const cluster = { machines, roots: machines.map((_, at) => join(options.directory, `folder-${at}`)) }
  await writeTree(cluster.roots[0]!, { ...options, files: 1, fileBytes: 100 })
  await share(cluster, options)
  await waitUntilSafe(cluster, 1, options.signal)
  return cluster
}

export async function measureNewFile(options: RowOptions): Promise<Measurement[]> {
  return [await measureBytesSent(1, options), await measureBytesSent(2, options)]
}

async function measureBytesSent(receivers: number, options: RowOptions): Promise<Measurement> {
  const { scale, edits, signal } = options
  using stack = new DisposableStack()
  const directory = join(options.directory, `${receivers}`)
  const cluster = await startCluster(receivers + 1, stack, { ...options, directory })

  const sizeBytes = Math.round((largeBytes * scale) / 100)
  const ratios: number[] = []
  // `files` is the number of files in the folder once the new one has arrived. The folder starts with one.
  for (let files = 2; ratios.length < edits; files++) {
    await writeFile(join(directory, 'new'), randomBytes(sizeBytes))
    const usages = await usageDuring(cluster.machines, async () => {
      await rename(join(directory, 'new'), join(cluster.roots[0]!, `large-${files}`))
      await waitUntilSafe(cluster, files, signal)
      await sleep(systemClock, afterMs, signal)
    })
    const sentBytes = usages.reduce((sum, usage) => sum + usage.sentBytes, 0)
    ratios.push(sentBytes / sizeBytes / receivers)
  }

  const what = `new file, ${receivers + 1} peers: most sent per receiver, in percent of its size`
  return { what, unit: '', value: 100 * Math.max(...ratios) }
}

export async function measureDeepPath(options: RowOptions): Promise<Measurement[]> {
  const { scale, edits, signal } = options
  using stack = new DisposableStack()
  const { machines, roots } = await startCluster(1, stack, options)

  const levels = (levelsMax * scale) / 100
  const cpuTimesMs: number[] = []
  while (cpuTimesMs.length < edits) {
    const file = `${cpuTimesMs.length}/${'d/'.repeat(levels - 1)}file`
    const obstacle = async (): Promise<string | undefined> =>
      existsSync(join(roots[0]!, file)) ? undefined : 'its file has not been written to the disk'
    const [usage] = await usageDuring(machines, async () => {
      await machines[0]!.ask({ do: 'put', file })
      await waitFor('the deep path', obstacle, { everyMs: 100, forMs: setUpMs, signal })
      await sleep(systemClock, afterMs, signal)
    })
    cpuTimesMs.push(usage!.cpuMs)
  }

  return [
    { what: 'deep path: levels', unit: '', value: levels },
    { what: 'deep path: CPU time', unit: 'ms', value: median(cpuTimesMs) },
  ]
}
