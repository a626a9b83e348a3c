// Measures how fast one peer process fetches from another over loopback, until every byte is verified and durable. The
// baseline is a bare libp2p stream between the same two processes, which stores nothing.
import { join } from 'node:path'
import type { FetchCommand, RoleAnswer } from './fetch-role.ts'
import { type BenchOptions, type BenchResult, type Figure, figure, figureBeside } from './report.ts'
import { Role } from './role.ts'
import { largeFile, smallFiles } from './workload.ts'

export async function benchFetch({
  directory,
  runs,
  sizeBytes,
  files,
  signal,
  say,
}: BenchOptions): Promise<BenchResult> {
  const large = figureBeside('fetch one file, verified and durable', 'MB/s', 'bare libp2p stream, nothing stored')
  const small = figure('fetch 4 KiB files, verified and durable', 'files/s')
  const paths = [await largeFile(directory, sizeBytes), await smallFiles(directory, files)]

  using server = new Role<FetchCommand, RoleAnswer>('fetch-role', signal)
  using fetcher = new Role<FetchCommand, RoleAnswer>('fetch-role', signal)
  const { line, rawAddress, cids } = await server.ask({ role: 'serve', home: join(directory, 'server'), paths })
  const [largeCid = '', smallCid = ''] = cids ?? []
  const common = { role: 'fetch', line: line ?? '', rawAddress: rawAddress ?? '' } as const

  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)
    const home = (name: string) => join(directory, `fetcher-${name}-${run}`)

    const rawRun = await fetcher.ask({ ...common, home: home('raw'), rawBytes: sizeBytes })
    large.ceiling.values.push(sizeBytes / 1e6 / rawRun.seconds)

    const largeRun = await fetcher.ask({ ...common, home: home('large'), cid: largeCid })
    large.values.push(sizeBytes / 1e6 / largeRun.seconds)

    const smallRun = await fetcher.ask({ ...common, home: home('small'), cid: smallCid })
    small.values.push(files / smallRun.seconds)
  }

  // A fetch without a CID does nothing, and only reports the process's peak memory.
  const { peakRssBytes } = await fetcher.ask({ ...common, home: '' })
  const peak: Figure = { what: 'peak memory of the fetcher', unit: 'MB', values: [peakRssBytes / 1e6] }
  return { bench: 'fetch', figures: [large, small, peak] }
}
