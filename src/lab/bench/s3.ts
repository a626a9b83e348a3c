// `bench s3`: compares a potluck cluster of three members with three-node clusters of MinIO and Garage, run one at a
// time. It also times one page of a listing at two bucket sizes. The `rows` option selects the scenarios to run.
import { randomBytes } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { Home } from '../../peer/home/home.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { closedLoop } from './load.ts'
import { startMinio } from './others/minio.ts'
import { findProgram, secondsOf } from './others/program.ts'
import { type BenchOptions, type BenchResult, type Figure, median } from './report.ts'
import { BenchClient } from './s3-client.ts'
import { benchBucket, type S3Cluster, startGarage, startPotluck, startPotluckPeer } from './s3-clusters.ts'
import { type Measured, measureRclone } from './s3-rclone.ts'

const smallBytes = 4_096
const largeObjectCount = 4
/** The number of objects in the listing comparison's smaller bucket. If `files` is no larger, `files / 10` is used. */
const fewObjects = 10_000
const timedPageCount = 21
const fillBatch = 10_000

const usualRows = ['small', 'large', 'listing']
const allRows = [...usualRows, 'rclone']

type S3Options = BenchOptions & { durationMs?: number; rows?: string[] | undefined }

interface Contender {
  what: string
  start: (scope: Scope, directory: string) => Promise<S3Cluster>
  /** The results of each run. Every run has the same measurements in the same order. */
  runs: Measured[][]
}

export async function benchS3(options: S3Options): Promise<BenchResult> {
  const { rows = usualRows } = options
  const unknown = rows.find((row) => !allRows.includes(row))
  if (unknown !== undefined)
    throw new NodeError('REQUEST_INVALID', `unknown scenario '${unknown}' in --rows; choose from ${allRows.join(', ')}`)
  if (rows.includes('rclone') && !(await findProgram('rclone')))
    throw new NodeError('REQUEST_INVALID', "rclone is not on the PATH; install it, or remove 'rclone' from --rows")

  const figures = rows.some((row) => row !== 'listing') ? await compareClusters(options) : []
  if (rows.includes('listing')) figures.push(await measureListing(options))
  return { bench: 's3', figures }
}

async function compareClusters(options: S3Options): Promise<Figure[]> {
  const { directory, runs, signal, say } = options
  const potluckContender: Contender = { what: 'potluck', start: startPotluck, runs: [] }
  const otherContenders = new Set(await installedOthers(options))

  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)
    for (const contender of [potluckContender, ...otherContenders]) {
      try {
        await using scope = new Scope()
        const cluster = await contender.start(scope, join(directory, `${contender.what}-${run}`))
        contender.runs.push(await measure(options, cluster))
      } catch (error) {
        if (contender === potluckContender || signal.aborted) throw error
        say(`${contender.what} failed and is left out of the comparison: ${sentenceOf(error)}`)
        otherContenders.delete(contender)
      }
    }
  }

  // Turn the results by run into one figure per measurement. potluck's first run supplies the names and units.
  const valuesOfMeasurement = ({ what, runs }: Contender, at: number) => ({
    what,
    values: runs.map((run) => run[at]!.value),
  })
  const figures = potluckContender.runs[0]!.map(({ what, unit }, at) => ({
    what,
    unit,
    values: valuesOfMeasurement(potluckContender, at).values,
    others: [...otherContenders].map((other) => valuesOfMeasurement(other, at)),
  }))

  // Drop the memory figure where it is 0: it is measured only on Linux.
  return figures.filter(({ values }) => values[0]! > 0)
}

async function installedOthers({ signal, say }: S3Options): Promise<Contender[]> {
  const contenders: Contender[] = []
  for (const [what, start] of Object.entries({ Garage: startGarage, MinIO: startMinio })) {
    const name = what.toLowerCase()
    const variable = what.toUpperCase()
    const command = await findProgram(process.env[variable], name)

    if (command)
      contenders.push({ what, start: (scope, directory) => start(scope, directory, command, signal), runs: [] })
    else say(`${what} is not installed; to compare with it, put ${name} on the PATH, or set ${variable}`)
  }
  return contenders
}

/** Runs the selected measurements on one cluster. Every object has different content, so nothing is deduplicated. */
async function measure(options: S3Options, { endpoint, programs }: S3Cluster): Promise<Measured[]> {
  const { rows = usualRows, signal } = options
  using client = new BenchClient(endpoint, signal)

  const small = rows.includes('small') ? await measureSmall(client, options) : []
  const rcloneResults = rows.includes('rclone') ? await measureRclone(endpoint, options) : []
  const large = rows.includes('large') ? await measureLarge(client, options) : []

  const peaks = await Promise.all(programs.map(({ pid }) => peakMegabytes(pid)))
  const memory: Measured = {
    what: 'peak resident memory of the largest process',
    unit: 'MB',
    value: Math.max(...peaks),
  }
  return [...small, ...large, ...rcloneResults, memory]
}

async function measureSmall(client: BenchClient, { durationMs = 5_000 }: S3Options): Promise<Measured[]> {
  const rateOf = async (inFlight: number, work: () => Promise<unknown>): Promise<number> => {
    // The first loop warms up.
    await closedLoop(systemClock, { inFlight, durationMs: durationMs / 2 }, work)
    return await closedLoop(systemClock, { inFlight, durationMs }, work)
  }

  let writtenCount = 0
  let readCount = 0
  const putNext = () => client.send('PUT', `/${benchBucket}/small/${writtenCount++}`, randomBytes(smallBytes))
  const getNext = () => get(client, `small/${readCount++ % writtenCount}`, smallBytes)

  return [
    { what: 'PUT of 4 KiB, 32 in flight', unit: 'writes/s', value: await rateOf(32, putNext) },
    { what: 'GET of 4 KiB, 32 in flight', unit: 'reads/s', value: await rateOf(32, getNext) },
    { what: 'PUT of 4 KiB, 16 in flight', unit: 'writes/s', value: await rateOf(16, putNext) },
    { what: 'PUT of 4 KiB, one at a time', unit: 'writes/s', value: await rateOf(1, putNext) },
  ]
}

async function measureLarge(client: BenchClient, { sizeBytes }: S3Options): Promise<Measured[]> {
  let putSeconds = 0
  for (let index = 0; index < largeObjectCount; index++) {
    const body = randomBytes(sizeBytes)
    putSeconds += await secondsOf(() => client.send('PUT', `/${benchBucket}/large/${index}`, body))
  }

  let getSeconds = 0
  for (let index = 0; index < largeObjectCount; index++)
    getSeconds += await secondsOf(() => get(client, `large/${index}`, sizeBytes))

  const megabytes = (largeObjectCount * sizeBytes) / 1e6
  return [
    { what: `PUT of ${formatSize(sizeBytes)}`, unit: 'MB/s', value: megabytes / putSeconds },
    { what: `GET of ${formatSize(sizeBytes)}`, unit: 'MB/s', value: megabytes / getSeconds },
  ]
}

async function get(client: BenchClient, key: string, expectedBytes: number): Promise<void> {
  if ((await client.send('GET', `/${benchBucket}/${key}`)) !== expectedBytes)
    throw new Error(`the download of ${key} has the wrong size`)
}

/** Times a listing page in a bucket of `files` objects. The baseline (`ceiling`) is the same in a smaller bucket. */
async function measureListing(options: BenchOptions): Promise<Figure> {
  const { files } = options
  const smallerObjectCount = files > fewObjects ? fewObjects : Math.ceil(files / 10)
  const ceiling = { what: `of ${smallerObjectCount} objects`, values: await measurePageMs(options, smallerObjectCount) }
  return {
    what: `a listing page of ${files} objects`,
    unit: 'ms',
    values: await measurePageMs(options, files),
    ceiling,
  }
}

async function peakMegabytes(pid: number | undefined): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
  const kibibytes = Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1] ?? 0)
  return (kibibytes * 1024) / 1e6
}

/**
 * The key of an object. Each directory gets a thousand objects, so that filling takes linear time. Listings use a flat
 * index of the keys, which directories do not affect.
 */
function objectKeyOf(index: number): string {
  const directory = String(Math.floor(index / 1_000)).padStart(6, '0')
  const number = String(index).padStart(9, '0')
  return `${directory}/object-${number}`
}

/** For each run, the median time to list one page, over several start keys in a bucket of `objects` objects. */
async function measurePageMs(
  { directory, runs, files, signal, say }: BenchOptions,
  objects: number,
): Promise<number[]> {
  const home = join(directory, `listing-${objects}`)
  say(`filling a bucket with ${objects} objects`)
  await fill(home, objects, signal)

  await using scope = new Scope()
  scope.defer(() => rm(home, { recursive: true, force: true, maxRetries: 3 }))
  using client = new BenchClient((await startPotluckPeer(scope, home)).endpoint, signal)

  const keysPerPage = Math.min(1_000, Math.ceil(files / 10))
  // The start keys are spread evenly over the bucket, and each leaves room for a full page.
  const timePageMs = async (index: number): Promise<number> => {
    const after = objectKeyOf(Math.floor((index * (objects - keysPerPage)) / timedPageCount))
    const target = `/${benchBucket}?list-type=2&max-keys=${keysPerPage}&start-after=${encodeURIComponent(after)}`
    return 1_000 * (await secondsOf(() => client.send('GET', target)))
  }

  const firstMs = await timePageMs(0)
  say(`the first page of the bucket listing, which builds the index, took ${Math.round(firstMs)} ms`)

  const medians: number[] = []
  for (let run = 0; run <= runs; run++) {
    const times: number[] = []
    for (let index = 0; index < timedPageCount; index++) times.push(await timePageMs(index))
    medians.push(median(times))
  }

  // Drop the extra first run, which warms up.
  return medians.slice(1)
}

/** Creates a home directory with a bucket of `objects` identical objects. */
export async function fill(home: string, objects: number, signal: AbortSignal, keyOf = objectKeyOf): Promise<void> {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  await using peer = await openPeer({ home: new Home(home), online: true, doing: 'start', flags, signal })
  await peer.folders.create(benchBucket, { signal })
  const key = await peer.keys.create('fill')
  const grant = (await peer.keys.byId(key.id))!

  // Store the content once, and write its entries straight into the folder's state, which is much faster than PUTs.
  await peer.served.change(grant, benchBucket, { signal }, async (folder) => {
    await using content = await peer.served.ingest(folder, Readable.from([randomBytes(100)]), { signal })
    const { cid, sizeBytes, dagBytes } = content
    const item = { type: 'file', cid, sizeBytes, dagBytes, mode: 0o644, mtimeMs: systemClock.nowMs() } as const
    for (let from = 0; from < objects; from += fillBatch) {
      const length = Math.min(fillBatch, objects - from)
      const puts = Array.from({ length }, (_, at) => ({ names: keyOf(from + at).split('/'), item }))
      await folder.state.put(puts, { signal })
    }
  })
}
