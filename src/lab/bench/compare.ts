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

interface Contender {
  fetch: OtherFetcher['fetch']
  /** The rate of each run. */
  values: number[]
}

/** Times the fetch with potluck and with each installed program. Returns the rate, peak memory and CPU time. */
async function compareFetch(
  { directory, runs, signal, say }: BenchOptions,
  { what, unit, units, source }: Work,
  programs: Record<string, Start>,
): Promise<Figure[]> {
  await using scope = new Scope()

  const ownRate: Figure = { what, unit, values: [], others: [] }
  const cpuTime: Figure = { what: `${what}: CPU time of both sides`, unit: 's', values: [], others: [] }
  const peakMemoryFigure = (who: string): Figure => ({
    what: `${what}: peak memory of who ${who}`,
    unit: 'MB',
    values: [],
  })
  const fetcherMemory = peakMemoryFigure('fetches')
  const serverMemory = peakMemoryFigure('serves')

  const server = scope.use(new Role<FetchCommand, RoleAnswer>('fetch-role', signal))
  const fetcher = scope.use(new Role<FetchCommand, RoleAnswer>('fetch-role', signal))
  const serving = await server.ask({ role: 'serve', home: `${source}-server`, paths: [source] })
  const common = { role: 'fetch', line: serving.line ?? '', rawAddress: '', cid: serving.cids?.[0] ?? '' } as const

  const fetch = async (to: string) => {
    const request = { ...common, home: `${to}-home`, output: to, settleMs, serverPid: server.pid }
    const { seconds, peakRssBytes, cpuSeconds = 0 } = await fetcher.ask(request)

    cpuTime.values.push(cpuSeconds)
    // Record the peak memory of the first run only. Each run opens a new store in the same process, which still holds
    // the memory of earlier runs.
    if (fetcherMemory.values.length === 0) fetcherMemory.values.push(peakRssBytes / 1e6)
    return seconds
  }

  // A program that fails is replaced by undefined, so that the others keep their indexes, which name their directories.
  const contenders: (Contender | undefined)[] = [{ fetch, values: ownRate.values }]

  for (const [name, start] of Object.entries(programs)) {
    const command = await findProgram(name)
    if (command === undefined) continue

    const values: number[] = []
    const program = name === 'syncthing' ? await syncthingName(command) : name
    ownRate.others?.push({ what: program, values })

    const other = scope.use(await start(command, `${source}-${name}`, source))
    if (other.cpuSeconds) cpuTime.others?.push({ what: program, values: other.cpuSeconds })
    contenders.push({ fetch: (to) => other.fetch(to), values })
  }

  const workload = unit === 'MB/s' ? 'large' : 'small'
  for (let run = 0; run < runs; run++) {
    say(`${what}: run ${run + 1} of ${runs}`)
    for (const [at, contender] of contenders.entries()) {
      signal.throwIfAborted()
      if (!contender) continue

      const { fetch, values } = contender
      const to = join(directory, `${workload}-${run}-${at}`)
      await mkdir(to)

      // Another program may time out on a busy machine. Drop it from the comparison and keep the other results.
      const seconds = await fetch(to).catch((error: unknown) => {
        const isPotluck = values === ownRate.values
        if (isPotluck || signal.aborted) throw error
        say(`one of the other programs failed and is left out of the comparison: ${sentenceOf(error)}`)
      })

      if (seconds !== undefined) {
        values.push(units / seconds)
      } else {
        contenders[at] = undefined
        ownRate.others = ownRate.others?.filter((other) => other.values !== values) ?? []
      }
    }
  }

  // A fetch without a CID does nothing, and only reports the process's peak memory.
  const { peakRssBytes } = await server.ask({ role: 'fetch', home: '', line: '', rawAddress: '' })
  serverMemory.values.push(peakRssBytes / 1e6)
  cpuTime.others = cpuTime.others?.filter(({ values }) => values.length === runs) ?? []

  const hasCpuTimes = !cpuTime.values.includes(0)
  return hasCpuTimes ? [ownRate, fetcherMemory, serverMemory, cpuTime] : [ownRate, fetcherMemory, serverMemory]
}

export async function benchEtcd(options: BenchOptions): Promise<BenchResult> {
  return { bench: 'etcd', figures: await compareRecords(options) }
}

async function compareRecords({ directory, runs, signal, say }: BenchOptions): Promise<Figure[]> {
  const command = await findProgram('etcd')
  const figure = (what: string, unit: Figure['unit']) => {
    const beside = { what: 'etcd', values: [] as number[] }
    return { what, unit, values: [] as number[], others: command === undefined ? [] : [beside], beside }
  }

  const parallelWrites = figure(`quorum writes, ${inFlight} in flight`, 'writes/s')
  const serialWrites = figure('quorum writes, one at a time', 'writes/s')
  const swaps = figure('compare-and-set on one name, one at a time', 'writes/s')
  const creations = figure('compare-and-set on new names, one at a time', 'writes/s')
  const writeLatency = figure('quorum writes at half that load, p99', 'ms')

  for (let run = 0; run < runs; run++) {
    say(`records: run ${run + 1} of ${runs}`)
    {
      using cluster = startCluster(join(directory, `records-${run}`), signal)
      for (const name of ['a', 'b', 'c']) await cluster.join(name, capacity)
      const { role } = cluster.members[0]!
      const closedLoopRate = async (lanes: number, work: RecordsWork = 'write') =>
        (await role.ask({ do: 'closed', work, inFlight: lanes, durationMs })).perSecond!

      // The first loop warms up.
      await closedLoopRate(inFlight)
      const perSecond = await closedLoopRate(inFlight)
      parallelWrites.values.push(perSecond)
      serialWrites.values.push(await closedLoopRate(1))

      const halfLoad = { do: 'open-loop', work: 'write', perSecond: perSecond / 2, durationMs } as const
      writeLatency.values.push(p99((await role.ask(halfLoad)).tookMs!))
      swaps.values.push(await closedLoopRate(1, 'swap'))
      creations.values.push(await closedLoopRate(1, 'create'))
    }

    if (command === undefined) continue
    await using etcd = await startEtcd(command, join(directory, `etcd-${run}`))

    let writeCount = 0
    const write = () => etcd.write(`key-${writeCount++}`, new Uint8Array(100))
    // The first loop warms up.
    await closedLoop(systemClock, { inFlight, durationMs }, write)
    const perSecond = await closedLoop(systemClock, { inFlight, durationMs }, write)
    parallelWrites.beside.values.push(perSecond)
    serialWrites.beside.values.push(await closedLoop(systemClock, { inFlight: 1, durationMs }, write))
    writeLatency.beside.values.push(p99(await openLoop(systemClock, { perSecond: perSecond / 2, durationMs }, write)))

    let version = 0
    const serial = { inFlight: 1, durationMs }
    const swap = () => etcd.swap('lock', version++, new Uint8Array(100))
    const create = () => etcd.swap(`key-${writeCount++}`, 0, new Uint8Array(100))
    swaps.beside.values.push(await closedLoop(systemClock, serial, swap))
    creations.beside.values.push(await closedLoop(systemClock, serial, create))
  }

  return [parallelWrites, serialWrites, writeLatency, swaps, creations]
}
