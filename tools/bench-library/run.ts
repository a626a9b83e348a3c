// Measures the library: beside Helia, with many pins, with batches, with new roots over old DAGs, and with a site.
// Run it after `npm run build`:
//   npm run bench:library -- [helia] [records] [batches] [roots] [sites]
//     [--records 0,2000,20000] [--batches 1,1000] [--chain 100,3000] [--tree 100,5000] [--files 300,30000]
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { median } from '../../src/lab/bench/report.ts'
import { type Column, printTables, sizesOf } from '../bench-tables.ts'
import { Cluster, startMember, type Usage } from './cluster.ts'
import { installHelia, requireBuild } from './programs.ts'
import type { Layout } from './site.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    records: { type: 'string', default: '0,2000,20000' },
    batches: { type: 'string', default: '1,1000' },
    chain: { type: 'string', default: '100,3000' },
    tree: { type: 'string', default: '100,5000' },
    files: { type: 'string', default: '300,30000' },
  },
})

const runs = 3
const addsPerRun = 1000
const batchedRecords = { warmUp: 1000, measured: 4000 }
const rootsPerShape = 50
const versionsPerSite = 30
const inFlight = 64

const interrupted = new AbortController()
process.once('SIGINT', () => interrupted.abort())
const signal = AbortSignal.any([interrupted.signal, AbortSignal.timeout(6 * 3_600_000)])

async function ratesOf(program: 'potluck' | 'Helia', home: string): Promise<Column> {
  using member = startMember(signal)
  await member.ask({ do: 'open', program, home, port: 0 })

  const single = await member.ask({ do: 'add', from: 0, to: addsPerRun, inFlight: 1 })
  const parallel = await member.ask({ do: 'add', from: addsPerRun, to: 2 * addsPerRun, inFlight })
  const reads = await member.ask({ do: 'read' })

  return {
    'Pinned adds per second, in sequence': (addsPerRun * 1000) / single.ms,
    [`Pinned adds per second, ${inFlight} in flight`]: (addsPerRun * 1000) / parallel.ms,
    'Reads per second, in sequence': (2 * addsPerRun * 1000) / reads.ms,
  }
}

async function besideHelia(directory: string): Promise<Map<string, Column>> {
  installHelia()
  const rates = { potluck: [] as Column[], Helia: [] as Column[] }

  for (let run = 0; run < runs; run++)
    for (const program of ['potluck', 'Helia'] as const)
      rates[program].push(await ratesOf(program, join(directory, `${program}-${run}`)))

  const medians = (figureOf: (row: string, run: number) => number): Column => {
    const rows = Object.keys(rates.potluck[0]!)
    return Object.fromEntries(rows.map((row) => [row, median(rates.potluck.map((_, run) => figureOf(row, run)))]))
  }
  return new Map([
    ['potluck', medians((row, run) => rates.potluck[run]![row]!)],
    ['Helia', medians((row, run) => rates.Helia[run]![row]!)],
    ['Ratio', medians((row, run) => rates.potluck[run]![row]! / rates.Helia[run]![row]!)],
  ])
}

async function growTo(cluster: Cluster, from: number, to: number): Promise<Column> {
  const added = await cluster.costOf(() => cluster.first.ask({ do: 'add', from, to, inFlight }))
  await cluster.first.ask({ do: 'read' })

  const statusMs = []
  for (let run = 0; run < 5; run++) statusMs.push((await cluster.first.ask({ do: 'status' })).cpuMs)

  const { heapBytes = 0 } = await cluster.first.ask({ do: 'heap' })
  const homeBytes = cluster.spaceBytes(0)

  const openMs: number[] = []
  const restart = async (crashes: boolean): Promise<number> =>
    openMs.push((await cluster.restartFirst({ crashes })).cpuMs)
  const restarted = await cluster.costOf(() => restart(false))
  await cluster.costOf(() => restart(true))

  return {
    'Opening the home, CPU ms': openMs[0],
    'The same after `kill -9`': openMs[1],
    'Heap after adding, MB': heapBytes / 1e6,
    '`status`, CPU ms': median(statusMs),
    'Sent when it restarts, MB': restarted.sentBytes / 1e6,
    'CPU time of all members for each record, ms': to > from ? added.cpuMs / (to - from) : undefined,
    'Space for each record, kB': to > 0 ? homeBytes / to / 1000 : undefined,
  }
}

async function manyRecords(directory: string): Promise<Map<string, Column>> {
  const sizes = sizesOf('records', values.records)
  using cluster = new Cluster(directory, signal)
  await cluster.form()

  const columns = new Map<string, Column>()
  for (const [index, size] of sizes.entries())
    columns.set(size.toLocaleString('en'), await growTo(cluster, sizes[index - 1] ?? 0, size))
  return columns
}

async function batchCost(directory: string, batchSize: number): Promise<Column> {
  const { warmUp, measured } = batchedRecords
  using cluster = new Cluster(directory, signal)
  await cluster.form(4)

  const put = (from: number, to: number): Promise<Usage> =>
    cluster.costOf(() => cluster.first.ask({ do: 'put', from, to, batchSize, inFlight }))
  await put(0, warmUp)

  const bytesBefore = cluster.spaceBytes()
  const { cpuMs } = await put(warmUp, warmUp + measured)

  return {
    'CPU time of four members for each record, ms': cpuMs / measured,
    'Their space for each record, kB': (cluster.spaceBytes() - bytesBefore) / measured / 1000,
  }
}

/** Each size gets new members, since a database would reuse the pages that an earlier size has freed. */
async function batches(directory: string): Promise<Map<string, Column>> {
  const columns = new Map<string, Column>()
  for (const size of sizesOf('batches', values.batches, 1))
    columns.set(`${size.toLocaleString('en')} in a pin`, await batchCost(join(directory, `${size}`), size))
  return columns
}

async function newRoots(directory: string): Promise<Map<string, Column>> {
  const shapes = ['chain', 'tree'] as const
  const dags = shapes.flatMap((shape) => sizesOf(shape, values[shape]).map((size) => ({ shape, size })))
  using cluster = new Cluster(directory, signal)
  await cluster.form()

  const extend = async (): Promise<void> => {
    for (let root = 0; root < rootsPerShape; root++) await cluster.first.ask({ do: 'extend' })
  }
  // Without a first round, compiling the code would be counted against the smallest DAG.
  await cluster.first.ask({ do: 'build', shape: 'chain', size: 100 })
  await extend()

  const columns = new Map<string, Column>()
  for (const { shape, size } of dags) {
    await cluster.costOf(() => cluster.first.ask({ do: 'build', shape, size: Math.max(1, size) }))
    const { cpuMs } = await cluster.costOf(extend)
    columns.set(`${shape} of ${size.toLocaleString('en')}`, {
      'CPU time of all members for a new root, ms': cpuMs / rootsPerShape,
    })
  }
  return columns
}

async function siteCost(cluster: Cluster, site: { layout: Layout; files: number; mirror: string }): Promise<Column> {
  await cluster.costOf(() => cluster.first.ask({ do: 'publish', ...site }))

  const edits = await cluster.costOf(async () => {
    for (let version = 0; version < versionsPerSite; version++) await cluster.first.ask({ do: 'edit' })
  })
  const diffs = await cluster.first.ask({ do: 'diff' })
  const updates = await cluster.first.ask({ do: 'update' })

  return {
    'Changing one file and naming the result, CPU ms of four members': edits.cpuMs / versionsPerSite,
    '`diff`, CPU ms': diffs.cpuMs / versionsPerSite,
    '`get --since`, CPU ms': updates.cpuMs / versionsPerSite,
  }
}

async function sites(directory: string): Promise<Map<string, Column>> {
  using cluster = new Cluster(directory, signal)
  await cluster.form(4)
  const measure = (layout: Layout, files: number): Promise<Column> =>
    siteCost(cluster, { layout, files, mirror: join(directory, `mirror-${layout}-${files}`) })

  // Without a first round, compiling the code would be counted against the smallest site.
  await measure('nested', 99)

  const columns = new Map<string, Column>()
  for (const files of sizesOf('files', values.files, 100))
    for (const layout of ['nested', 'flat'] as const)
      columns.set(`${files.toLocaleString('en')} ${layout}`, await measure(layout, files))
  return columns
}

requireBuild()
await printTables({ helia: besideHelia, records: manyRecords, batches, roots: newRoots, sites }, positionals)
