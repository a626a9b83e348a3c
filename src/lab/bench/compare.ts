// Compares potluck with similar programs that are installed. In each run they take turns to fetch the same files from a
// second process on this machine. Only potluck and Kubo verify the hash of every block, and only potluck and Syncthing
// sync files to disk before they report success. Writes of records are compared with etcd.

import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import type { FetchCommand, RoleAnswer } from './fetch-role.ts'
import { closedLoop, openLoop, p99 } from './load.ts'
import { startEtcd } from './others/etcd.ts'
import { startKubo } from './others/kubo.ts'
import { findProgram, type OtherFetcher } from './others/program.ts'
import { startRsync } from './others/rsync.ts'
import { startSyncthing, syncthingName } from './others/syncthing.ts'
import { startCluster } from './records.ts'
import type { Work as RecordsWork } from './records-role.ts'
import type { BenchOptions, BenchResult, Figure } from './report.ts'
import { Role } from './role.ts'
import { largeFile, smallFiles } from './workload.ts'

const capacity = 100e9
const inFlight = 64
/** An untimed pause after joining. The connection setup of the other programs is not timed either. */
const settleMs = 1_000
const durationMs = 2_000

type Start = (command: string, directory: string, source: string) => Promise<OtherFetcher>

export async function benchCompare(options: BenchOptions): Promise<BenchResult> {
  const { directory, sizeBytes, files } = options

  const largeAt = join(directory, 'of-large')
  const smallAt = join(directory, 'of-small')
  for (const path of [largeAt, smallAt]) await mkdir(path)
  await largeFile(largeAt, sizeBytes)
  await smallFiles(smallAt, files)

  const large = { what: 'get a folder with one file', unit: 'MB/s', units: sizeBytes / 1e6, source: largeAt } as const
  const small = { what: 'get a folder of 4 KiB files', unit: 'files/s', units: files, source: smallAt } as const

  return {
    bench: 'compare',
    figures: [
      ...(await compareFetch(options, large, { rsync: startRsync, syncthing: startSyncthing, ipfs: startKubo })),
      // Kubo is left out because it takes minutes for the small files.
      ...(await compareFetch(options, small, { rsync: startRsync, syncthing: startSyncthing })),
      ...(await compareRecords(options)),
    ],
  }
}

interface Work {
  what: string
  unit: Figure['unit']
  /** The number of megabytes or files that are fetched. */
  units: number
  source: string
}

/** A program that takes part in a comparison. */
interface Contender {
  name: string
  fetch: OtherFetcher['fetch']
  /** The rate of each run. */
  rates: number[]
  /** The CPU time of each run, if it can be measured for this program. */
  cpuSeconds: number[] | undefined
  /** Once a program has failed, it is left out of the comparison. */
  hasFailed: boolean
}

/** Times the fetch with potluck and with each installed program. Returns the rate, peak memory and CPU time. */
async function compareFetch(options: BenchOptions, work: Work, programs: Record<string, Start>): Promise<Figure[]> {
  const { directory, runs, signal, say } = options
  await using scope = new Scope()

  const potluck = scope.use(new PotluckContender(signal))
  await potluck.serve(work.source)
  const others = await startOthers(programs, work.source, scope)
  const contenders: Contender[] = [potluck, ...others]

  const workload = work.unit === 'MB/s' ? 'large' : 'small'
  for (let run = 0; run < runs; run++) {
    say(`${work.what}: run ${run + 1} of ${runs}`)
    for (const [at, contender] of contenders.entries()) {
      signal.throwIfAborted()
      if (contender.hasFailed) continue

      const to = join(directory, `${workload}-${run}-${at}`)
      await mkdir(to)
      try {
        contender.rates.push(work.units / (await contender.fetch(to)))
      } catch (error) {
        if (contender === potluck || signal.aborted) throw error
        // Another program may time out on a busy machine. Keep the results of the rest.
        say(`one of the other programs failed and is left out of the comparison: ${sentenceOf(error)}`)
        contender.hasFailed = true
      }
    }
  }

  return fetchFigures(work, { potluck, others, runs, serverPeakBytes: await potluck.serverPeakBytes() })
}

/** Two potluck processes: one serves the files, and the other fetches them. */
class PotluckContender implements Contender {
  readonly name = 'potluck'
  readonly rates: number[] = []
  readonly cpuSeconds: number[] = []
  /** The fetching process's peak memory after each run. */
  readonly fetcherPeakBytes: number[] = []
  hasFailed = false
  readonly #server: Role<FetchCommand, RoleAnswer>
  readonly #fetcher: Role<FetchCommand, RoleAnswer>
  /** The server's invite, and the CID of the served files. */
  #served = { line: '', cid: '' }

  constructor(signal: AbortSignal) {
    this.#server = new Role('fetch-role', signal)
    this.#fetcher = new Role('fetch-role', signal)
  }

  async serve(source: string): Promise<void> {
    const { line, cids } = await this.#server.ask({ role: 'serve', home: `${source}-server`, paths: [source] })
    this.#served = { line: line ?? '', cid: cids?.[0] ?? '' }
  }

  async fetch(to: string): Promise<number> {
    const answer = await this.#fetcher.ask({
      role: 'fetch',
      ...this.#served,
      rawAddress: '',
      home: `${to}-home`,
      output: to,
      settleMs,
      serverPid: this.#server.pid,
    })

    this.cpuSeconds.push(answer.cpuSeconds ?? 0)
    this.fetcherPeakBytes.push(answer.peakRssBytes)
    return answer.seconds
  }

  async serverPeakBytes(): Promise<number> {
    // A fetch without a CID does nothing, and only reports the process's peak memory.
    const { peakRssBytes } = await this.#server.ask({ role: 'fetch', home: '', line: '', rawAddress: '' })
    return peakRssBytes
  }

  [Symbol.dispose](): void {
    this.#fetcher[Symbol.dispose]()
    this.#server[Symbol.dispose]()
  }
}

/** Starts those of the programs that are installed. */
async function startOthers(programs: Record<string, Start>, source: string, scope: Scope): Promise<Contender[]> {
  const others: Contender[] = []
  for (const [program, start] of Object.entries(programs)) {
    const command = await findProgram(program)
    if (command === undefined) continue

    const name = program === 'syncthing' ? await syncthingName(command) : program
    const other = scope.use(await start(command, `${source}-${program}`, source))
    others.push({ name, fetch: (to) => other.fetch(to), rates: [], cpuSeconds: other.cpuSeconds, hasFailed: false })
  }
  return others
}

interface FetchResults {
  potluck: PotluckContender
  others: readonly Contender[]
  runs: number
  serverPeakBytes: number
}

function fetchFigures({ what, unit }: Work, { potluck, others, runs, serverPeakBytes }: FetchResults): Figure[] {
  const otherRates = others
    .filter(({ hasFailed }) => !hasFailed)
    .map(({ name, rates }) => ({ what: name, values: rates }))
  // Report the peak memory of the first run only. Each run opens a new store in the same process, which still holds
  // the memory of earlier runs.
  const fetcherMegabytes = potluck.fetcherPeakBytes.slice(0, 1).map((bytes) => bytes / 1e6)

  const figures: Figure[] = [
    { what, unit, values: potluck.rates, others: otherRates },
    { what: `${what}: peak memory of who fetches`, unit: 'MB', values: fetcherMegabytes },
    { what: `${what}: peak memory of who serves`, unit: 'MB', values: [serverPeakBytes / 1e6] },
  ]

  const hasCpuTimes = !potluck.cpuSeconds.includes(0)
  if (!hasCpuTimes) return figures

  const otherCpuTimes = []
  for (const { name, cpuSeconds } of others) {
    if (cpuSeconds?.length === runs) otherCpuTimes.push({ what: name, values: cpuSeconds })
  }
  figures.push({
    what: `${what}: CPU time of both sides`,
    unit: 's',
    values: potluck.cpuSeconds,
    others: otherCpuTimes,
  })
  return figures
}

export async function benchEtcd(options: BenchOptions): Promise<BenchResult> {
  return { bench: 'etcd', figures: await compareRecords(options) }
}

/** One run's measurements of record writes. The rates are in writes per second. */
interface WriteResults {
  parallelRate: number
  serialRate: number
  /** The 99th percentile of the latency, at half of `parallelRate`. */
  latencyMs: number
  swapRate: number
  creationRate: number
}

async function compareRecords({ directory, runs, signal, say }: BenchOptions): Promise<Figure[]> {
  const command = await findProgram('etcd')
  const ownResults: WriteResults[] = []
  const etcdResults: WriteResults[] = []

  for (let run = 0; run < runs; run++) {
    say(`records: run ${run + 1} of ${runs}`)
    ownResults.push(await measureOwnWrites(join(directory, `records-${run}`), signal))
    if (command !== undefined) etcdResults.push(await measureEtcdWrites(command, join(directory, `etcd-${run}`)))
  }

  const figure = (what: string, unit: Figure['unit'], key: keyof WriteResults) => {
    const values = ownResults.map((results) => results[key])
    const beside = { what: 'etcd', values: etcdResults.map((results) => results[key]) }
    return { what, unit, values, others: command === undefined ? [] : [beside], beside }
  }
  return [
    figure(`quorum writes, ${inFlight} in flight`, 'writes/s', 'parallelRate'),
    figure('quorum writes, one at a time', 'writes/s', 'serialRate'),
    figure('quorum writes at half that load, p99', 'ms', 'latencyMs'),
    figure('compare-and-set on one name, one at a time', 'writes/s', 'swapRate'),
    figure('compare-and-set on new names, one at a time', 'writes/s', 'creationRate'),
  ]
}

async function measureOwnWrites(directory: string, signal: AbortSignal): Promise<WriteResults> {
  using cluster = startCluster(directory, signal)
  for (const name of ['a', 'b', 'c']) await cluster.join(name, capacity)
  const { role } = cluster.members[0]!
  const closedLoopRate = async (lanes: number, work: RecordsWork = 'write') =>
    (await role.ask({ do: 'closed', work, inFlight: lanes, durationMs })).perSecond!

  // The first loop warms up.
  await closedLoopRate(inFlight)
  const parallelRate = await closedLoopRate(inFlight)
  const serialRate = await closedLoopRate(1)

  const halfLoad = await role.ask({ do: 'open-loop', work: 'write', perSecond: parallelRate / 2, durationMs })
  const latencyMs = p99(halfLoad.tookMs!)

  const swapRate = await closedLoopRate(1, 'swap')
  const creationRate = await closedLoopRate(1, 'create')
  return { parallelRate, serialRate, latencyMs, swapRate, creationRate }
}

async function measureEtcdWrites(command: string, directory: string): Promise<WriteResults> {
  await using etcd = await startEtcd(command, directory)
  let writeCount = 0
  let version = 0
  const write = () => etcd.write(`key-${writeCount++}`, new Uint8Array(100))
  const swap = () => etcd.swap('lock', version++, new Uint8Array(100))
  const create = () => etcd.swap(`key-${writeCount++}`, 0, new Uint8Array(100))
  const parallel = { inFlight, durationMs }
  const serial = { inFlight: 1, durationMs }

  // The first loop warms up.
  await closedLoop(systemClock, parallel, write)
  const parallelRate = await closedLoop(systemClock, parallel, write)
  const serialRate = await closedLoop(systemClock, serial, write)

  const latencyMs = p99(await openLoop(systemClock, { perSecond: parallelRate / 2, durationMs }, write))

  const swapRate = await closedLoop(systemClock, serial, swap)
  const creationRate = await closedLoop(systemClock, serial, create)
  return { parallelRate, serialRate, latencyMs, swapRate, creationRate }
}
