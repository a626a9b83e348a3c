// `bench s3`: three members beside three Garage nodes, one cluster at a time, and the cost of a listing page at two bucket sizes.
import { randomBytes } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { systemClock } from '../base/clock.ts'
import { formatSize } from '../core/units.ts'
import { Home } from '../home/home.ts'
import { openPeer } from '../operations/open.ts'
import { closedLoop } from './load.ts'
import { findProgram, secondsOf } from './others/program.ts'
import { type BenchOptions, type BenchResult, type Figure, median } from './report.ts'
import { BenchClient } from './s3-client.ts'
import { benchBucket, type S3Cluster, startGarage, startPotluck, startPotluckPeer } from './s3-clusters.ts'

const smallBytes = 4_096
const inFlight = 32
const largeObjects = 4
/** The smaller bucket, unless the larger one is not larger. */
const fewObjects = 10_000
const pagesTimed = 21
const fillBatch = 10_000

export async function benchS3(options: BenchOptions & { durationMs?: number }): Promise<BenchResult> {
  const { directory, runs, sizeBytes, files, say } = options
  const garage = await findProgram(process.env.GARAGE, 'garage')
  if (!garage) say('Garage is not installed, so there is no comparison; put garage on the PATH, or set GARAGE')
  const own: number[][] = []
  const other: number[][] = []
  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)
    own.push(await measure(options, (scope) => startPotluck(scope, join(directory, `potluck-${run}`))))
    if (garage)
      other.push(await measure(options, (scope) => startGarage(scope, join(directory, `garage-${run}`), garage)))
  }
  const rows: [string, Figure['unit']][] = [
    [`PUT of 4 KiB, ${inFlight} in flight`, 'writes/s'],
    [`GET of 4 KiB, ${inFlight} in flight`, 'reads/s'],
    [`PUT of ${formatSize(sizeBytes)}`, 'MB/s'],
    [`GET of ${formatSize(sizeBytes)}`, 'MB/s'],
    ['peak resident memory of the largest process', 'MB'],
  ]
  const figures = rows.map(([what, unit], at): Figure => {
    const others = garage ? [{ what: 'Garage', values: other.map((run) => run[at]!) }] : []
    return { what, unit, values: own.map((run) => run[at]!), others }
  })
  const few = files > fewObjects ? fewObjects : Math.ceil(files / 10)
  const ceiling = { what: `of ${few} objects`, values: await pageMs(options, few) }
  const listing: Figure = {
    what: `a listing page of ${files} objects`,
    unit: 'ms',
    values: await pageMs(options, files),
  }
  // Memory is known only on Linux.
  return { bench: 's3', figures: [...figures.filter(({ values }) => values[0]! > 0), { ...listing, ceiling }] }
}

/** One value for each row of the report. Every object has different content, so nothing is deduplicated. */
async function measure(
  { sizeBytes, signal, durationMs = 5_000 }: BenchOptions & { durationMs?: number },
  start: (scope: AsyncDisposableStack) => Promise<S3Cluster>,
): Promise<number[]> {
  await using scope = new AsyncDisposableStack()
  const { endpoint, programs } = await start(scope)
  using client = new BenchClient(endpoint, signal)
  const get = async (key: string, expectedBytes: number): Promise<void> => {
    if ((await client.send('GET', `/${benchBucket}/${key}`)) !== expectedBytes) throw new Error(`${key} is cut off`)
  }
  const rateOf = async (work: () => Promise<unknown>): Promise<number> => {
    await closedLoop(systemClock, { inFlight, durationMs: durationMs / 2 }, work)
    return await closedLoop(systemClock, { inFlight, durationMs }, work)
  }
  let [written, read] = [0, 0]
  const puts = await rateOf(() => client.send('PUT', `/${benchBucket}/small/${written++}`, randomBytes(smallBytes)))
  const gets = await rateOf(() => get(`small/${read++ % written}`, smallBytes))
  let [putSeconds, getSeconds] = [0, 0]
  for (let index = 0; index < largeObjects; index++) {
    const body = randomBytes(sizeBytes)
    putSeconds += await secondsOf(() => client.send('PUT', `/${benchBucket}/large/${index}`, body))
  }
  for (let index = 0; index < largeObjects; index++)
    getSeconds += await secondsOf(() => get(`large/${index}`, sizeBytes))
  const megabytes = (largeObjects * sizeBytes) / 1e6
  const peaks = await Promise.all(programs.map(({ pid }) => peakMegabytes(pid)))
  return [puts, gets, megabytes / putSeconds, megabytes / getSeconds, Math.max(...peaks)]
}

async function peakMegabytes(pid: number | undefined): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
  return (Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1] ?? 0) * 1024) / 1e6
}

/** A thousand in each directory, so that filling takes linear time. The index of the keys is flat either way. */
const nameOf = (index: number): string =>
  `${String(Math.floor(index / 1_000)).padStart(6, '0')}/object-${String(index).padStart(9, '0')}`

/** For each run, the median time of a page that begins at different keys, on one peer with so many objects. */
async function pageMs({ directory, runs, files, signal, say }: BenchOptions, objects: number): Promise<number[]> {
  const home = join(directory, `listing-${objects}`)
  say(`filling a bucket with ${objects} objects`)
  await fill(home, objects, signal)
  await using scope = new AsyncDisposableStack()
  scope.defer(() => rm(home, { recursive: true, force: true, maxRetries: 3 }))
  using client = new BenchClient((await startPotluckPeer(scope, home)).endpoint, signal)
  const keys = Math.min(1_000, Math.ceil(files / 10))
  const page = async (index: number): Promise<number> => {
    const after = nameOf(Math.floor((index * (objects - keys)) / pagesTimed))
    const target = `/${benchBucket}?list-type=2&max-keys=${keys}&start-after=${encodeURIComponent(after)}`
    return 1_000 * (await secondsOf(() => client.send('GET', target)))
  }
  say(`the first page, which builds the index, took ${Math.round(await page(0))} ms`)
  const medians: number[] = []
  for (let run = 0; run <= runs; run++) {
    const times: number[] = []
    for (let index = 0; index < pagesTimed; index++) times.push(await page(index))
    medians.push(median(times))
  }
  // The first run warms up.
  return medians.slice(1)
}

async function fill(home: string, objects: number, signal: AbortSignal): Promise<void> {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  await using peer = await openPeer({ home: new Home(home), online: true, doing: 'start', flags, signal })
  await peer.folders.create(benchBucket, { signal })
  const grant = (await peer.keys.byId((await peer.keys.create('fill')).id))!
  await peer.served.change(grant, benchBucket, { signal }, async (folder) => {
    await using content = await peer.served.ingest(folder, Readable.from([randomBytes(100)]), { signal })
    const { cid, sizeBytes, dagBytes } = content
    const item = { type: 'file', cid, sizeBytes, dagBytes, mode: 0o644, mtimeMs: systemClock.nowMs() } as const
    for (let from = 0; from < objects; from += fillBatch) {
      const length = Math.min(fillBatch, objects - from)
      const puts = Array.from({ length }, (_, at) => ({ names: nameOf(from + at).split('/'), item }))
      await folder.state.put(puts, { signal })
    }
  })
}
