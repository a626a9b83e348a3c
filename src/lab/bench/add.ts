// Measures how fast one large file and many small ones are added durably to a new store, compared with `cp` and `sync`
// of the same bytes. Output is deleted only at the end, because large deletions slow the file system down for minutes.
import { join } from 'node:path'
import { Home } from '../../peer/home/home.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { run as runProgram, secondsOf, succeeds } from './others/program.ts'
import { type BenchOptions, type BenchResult, type Figure, figure, figureBeside } from './report.ts'
import { copySeconds, largeFile, smallFiles } from './workload.ts'

export async function benchAdd({ directory, runs, sizeBytes, files, signal, say }: BenchOptions): Promise<BenchResult> {
  const large = figureBeside('add one file, durable', 'MB/s', 'cp + sync')
  const small = figureBeside('add 4 KiB files, durable', 'files/s', 'cp + sync')
  const running = figure('add 4 KiB files by a running peer, durable', 'files/s')
  const hasOpenssl = await succeeds('openssl', ['version'])
  const hashed = { what: 'openssl dgst -sha256', values: [] as number[] }
  const referenced: Figure = {
    what: 'add one file by reference',
    unit: 'MB/s',
    values: [],
    others: hasOpenssl ? [hashed] : [],
  }

  const file = await largeFile(directory, sizeBytes)
  const folder = await smallFiles(directory, files)

  const megabytes = sizeBytes / 1e6
  for (let run = 0; run < runs; run++) {
    signal.throwIfAborted()
    say(`run ${run + 1} of ${runs}`)
    const at = (name: string) => join(directory, `${name}-${run}`)

    large.ceiling.values.push(megabytes / (await copySeconds(file, at('copied-large'))))
    large.values.push(megabytes / (await addSeconds(file, at('home-large'), signal)))

    small.ceiling.values.push(files / (await copySeconds(folder, at('copied-small'))))
    small.values.push(files / (await addSeconds(folder, at('home-small'), signal)))
    running.values.push(files / (await addSeconds(folder, at('home-running'), signal, { online: true })))

    if (hasOpenssl) {
      const seconds = await secondsOf(() => runProgram('openssl', ['dgst', '-sha256', file]))
      hashed.values.push(megabytes / seconds)
    }
    referenced.values.push(megabytes / (await addSeconds(file, at('home-by'), signal, { reference: true })))
  }

  const peak: Figure = {
    what: 'peak memory of this process',
    unit: 'MB',
    values: [process.resourceUsage().maxRSS / 1024],
  }
  return { bench: 'add', figures: [large, small, running, referenced, peak] }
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
