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

async function compareFetch(
  { directory, runs, signal, say }: BenchOptions,
  { what, unit, units, source }: Work,
  programs: Record<string, Start>,
): Promise<Figure[]> {
  await using scope = new Scope()

  const own: Figure = { what, unit, values: [], others: [] }
  const cpu: Figure = { what: `${what}: CPU time of both sides`, unit: 's', values: [], others: [] }
  const peak = (who: string): Figure => ({ what: `${what}: peak memory of who ${who}`, unit: 'MB', values: [] })
  const memory = peak('fetches')
  const served = peak('serves')

  const server = scope.use(new Role<FetchCommand, RoleAnswer>('fetch-role', signal))
  const fetcher = scope.use(new Role<FetchCommand, RoleAnswer>('fetch-role', signal))
  const serving = await server.ask({ role: 'serve', home: `${source}-server`, paths: [source] })
  const common = { role: 'fetch', line: serving.line ?? '', rawAddress: '', cid: serving.cids?.[0] ?? '' } as const

  const fetch = async (to: string) => {
    const request = { ...common, home: `${to}-home`, output: to, settleMs, serverPid: server.pid }
    const { seconds, peakRssBytes, cpuSeconds = 0 } = await fetcher.ask(request)

    cpu.values.push(cpuSeconds)
    // Record the peak memory of the first run only. Each run opens a new store in the same process, which still holds
    // the memory of earlier runs.
    if (memory.values.length === 0) memory.values.push(peakRssBytes / 1e6)
    return seconds
  }

  // A program that fails leaves a gap, so that the others keep their directories.
  const contenders: (Contender | undefined)[] = [{ fetch, values: own.values }]

  for (const [name, start] of Object.entries(programs)) {
    const command = await findProgram(name)
    if (command === undefined) continue

    const values: number[] = []
    const program = name === 'syncthing' ? await syncthingName(command) : name
    own.others?.push({ what: program, values })

    const other = scope.use(await start(command, `${source}-${name}`, source))
    if (other.cpuSeconds) cpu.others?.push({ what: program, values: other.cpuSeconds })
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
        if (values === own.values || signal.aborted) throw error
        say(`one of the other programs failed and is left out of the comparison: ${sentenceOf(error)}`)
      })

      if (seconds !== undefined) {
        values.push(units / seconds)
      } else {
        contenders[at] = undefined
        own.others = own.others?.filter((other) => other.values !== values) ?? []
      }
    }
  }

  const { peakRssBytes } = await server.ask({ role: 'fetch', home: '', line: '', rawAddress: '' })
  served.values.push(peakRssBytes / 1e6)
  cpu.others = cpu.others?.filter(({ values }) => values.length === runs) ?? []

  const hasCpuTimes = !cpu.values.includes(0)
  return hasCpuTimes ? [own, memory, served, cpu] : [own, memory, served]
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

  const many = figure(`quorum writes, ${inFlight} in flight`, 'writes/s')
  const alone = figure('quorum writes, one at a time', 'writes/s')
  const swaps = figure('compare-and-set on one name, one at a time', 'writes/s')
  const creations = figure('compare-and-set on new names, one at a time', 'writes/s')
  const slowest = figure('quorum writes at half that load, p99', 'ms')

  for (let run = 0; run < runs; run++) {
    say(`records: run ${run + 1} of ${runs}`)
    {
      using cluster = startCluster(join(directory, `records-${run}`), signal)
      for (const name of ['a', 'b', 'c']) await cluster.join(name, capacity)
      const { role } = cluster.members[0]!
      const closed = async (lanes: number, work: RecordsWork = 'write') =>
        (await role.ask({ do: 'closed', work, inFlight: lanes, durationMs })).perSecond!

      await closed(inFlight)
      const perSecond = await closed(inFlight)
      many.values.push(perSecond)
      alone.values.push(await closed(1))

      const half = { do: 'open-loop', work: 'write', perSecond: perSecond / 2, durationMs } as const
      slowest.values.push(p99((await role.ask(half)).tookMs!))
      swaps.values.push(await closed(1, 'swap'))
      creations.values.push(await closed(1, 'create'))
    }

    if (command === undefined) continue
    await using etcd = await startEtcd(command, join(directory, `etcd-${run}`))

    let written = 0
    const write = () => etcd.write(`key-${written++}`, new Uint8Array(100))
    await closedLoop(systemClock, { inFlight, durationMs }, write)
    const perSecond = await closedLoop(systemClock, { inFlight, durationMs }, write)
    many.beside.values.push(perSecond)
    alone.beside.values.push(await closedLoop(systemClock, { inFlight: 1, durationMs }, write))
    slowest.beside.values.push(p99(await openLoop(systemClock, { perSecond: perSecond / 2, durationMs }, write)))

    let version = 0
    const serial = { inFlight: 1, durationMs }
    const swap = () => etcd.swap('lock', version++, new Uint8Array(100))
    const create = () => etcd.swap(`key-${written++}`, 0, new Uint8Array(100))
    swaps.beside.values.push(await closedLoop(systemClock, serial, swap))
    creations.beside.values.push(await closedLoop(systemClock, serial, create))
  }

  return [many, alone, slowest, swaps, creations]
}
