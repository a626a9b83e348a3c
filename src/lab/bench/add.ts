// Measures how fast one large file and many small ones are added durably to a new store, compared with `cp` and `sync`
// of the same bytes. Output is deleted only at the end, because large deletions slow the file system down for minutes.
import { join } from 'node:path'
import { Home } from '../../peer/home/home.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { run as runProgram, secondsOf, succeeds } from './others/program.ts'
import { type BenchOptions, type BenchResult, type Figure, figure, figureBeside } from './report.ts'
import { copySeconds, largeFile, smallFiles } from './workload.ts'

export async function benchAdd({ directory, runs, sizeBytes, files, signal, say }: BenchOptions): Promise<BenchResult> {
  const largeFileRate = figureBeside('add one file, durable', 'MB/s', 'cp + sync')
  const smallFilesRate = figureBeside('add 4 KiB files, durable', 'files/s', 'cp + sync')
  const runningPeerRate = figure('add 4 KiB files by a running peer, durable', 'files/s')
  const hasOpenssl = await succeeds('openssl', ['version'])
  const hashingRate = { what: 'openssl dgst -sha256', values: [] as number[] }
  const byReferenceRate: Figure = {
    what: 'add one file by reference',
    unit: 'MB/s',
    values: [],
    others: hasOpenssl ? [hashingRate] : [],
  }

  const file = await largeFile(directory, sizeBytes)
  const folder = await smallFiles(directory, files)

  const megabytes = sizeBytes / 1e6
  for (let run = 0; run < runs; run++) {
    signal.throwIfAborted()
    say(`run ${run + 1} of ${runs}`)
    const outputPath = (name: string) => join(directory, `${name}-${run}`)

    largeFileRate.ceiling.values.push(megabytes / (await copySeconds(file, outputPath('copied-large'))))
    largeFileRate.values.push(megabytes / (await addSeconds(file, outputPath('home-large'), signal)))

    smallFilesRate.ceiling.values.push(files / (await copySeconds(folder, outputPath('copied-small'))))
    smallFilesRate.values.push(files / (await addSeconds(folder, outputPath('home-small'), signal)))
    runningPeerRate.values.push(
      files / (await addSeconds(folder, outputPath('home-running'), signal, { online: true })),
    )

    if (hasOpenssl) {
      const seconds = await secondsOf(() => runProgram('openssl', ['dgst', '-sha256', file]))
      hashingRate.values.push(megabytes / seconds)
    }
    byReferenceRate.values.push(
      megabytes / (await addSeconds(file, outputPath('home-by'), signal, { reference: true })),
    )
  }

  const peak: Figure = {
    what: 'peak memory of this process',
    unit: 'MB',
    values: [process.resourceUsage().maxRSS / 1024],
  }
  return { bench: 'add', figures: [largeFileRate, smallFilesRate, runningPeerRate, byReferenceRate, peak] }
}

async function addSeconds(
  path: string,
  home: string,
  signal: AbortSignal,
  { online = false, reference = false } = {},
): Promise<number> {
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  await using peer = await openPeer({ home: new Home(home), online, doing: 'bench', flags, signal })
  return await secondsOf(() => peer.add(path, { reference, signal }))
}
