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
    const seconds = await timeRun({ file, folder, hasOpenssl, signal }, (name) => join(directory, `${name}-${run}`))

    largeFileRate.ceiling.values.push(megabytes / seconds.copyLarge)
    largeFileRate.values.push(megabytes / seconds.addLarge)
    smallFilesRate.ceiling.values.push(files / seconds.copySmall)
    smallFilesRate.values.push(files / seconds.addSmall)
    runningPeerRate.values.push(files / seconds.addSmallOnline)
    if (seconds.hash !== undefined) hashingRate.values.push(megabytes / seconds.hash)
    byReferenceRate.values.push(megabytes / seconds.addByReference)
  }

  const peak: Figure = {
    what: 'peak memory of this process',
    unit: 'MB',
    values: [process.resourceUsage().maxRSS / 1024],
  }
  return { bench: 'add', figures: [largeFileRate, smallFilesRate, runningPeerRate, byReferenceRate, peak] }
}

/** Returns the seconds that each operation took. They run one after another, each with its own output directory. */
async function timeRun(
  { file, folder, hasOpenssl, signal }: { file: string; folder: string; hasOpenssl: boolean; signal: AbortSignal },
  outputPath: (name: string) => string,
) {
  const hashFile = () => runProgram('openssl', ['dgst', '-sha256', file])
  return {
    copyLarge: await copySeconds(file, outputPath('copied-large')),
    addLarge: await addSeconds(file, outputPath('home-large'), signal),
    copySmall: await copySeconds(folder, outputPath('copied-small')),
    addSmall: await addSeconds(folder, outputPath('home-small'), signal),
    addSmallOnline: await addSeconds(folder, outputPath('home-running'), signal, { online: true }),
    hash: hasOpenssl ? await secondsOf(hashFile) : undefined,
    addByReference: await addSeconds(file, outputPath('home-by'), signal, { reference: true }),
  }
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
