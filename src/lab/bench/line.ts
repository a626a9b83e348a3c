// Measures fetching over a slow network link: the effects of latency, of a deep directory tree, and of several
// providers. The link is much slower than this machine, so the results show waiting rather than CPU time.

import { randomFillSync } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { FetchCommand, RoleAnswer } from './fetch-role.ts'
import { freePort } from './others/program.ts'
import { type BenchOptions, type BenchResult, figureBeside } from './report.ts'
import { Role } from './role.ts'
import { SlowLink, type SlowLinkOptions } from './slow-link.ts'
import { largeFile } from './workload.ts'

const bytesPerSecond = 12.5e6
const delayMs = 50
const levels = 10
const filesInDeep = 1_000
const fileBytes = 4_096
/** Caps the file size, so that one transfer over the link takes well under ten seconds. */
const sizeMost = 64 << 20
/** The index of each workload in the list that the peers serve. */
const served = { large: 0, flat: 1, deep: 2 }

type Fetching = Role<FetchCommand, RoleAnswer>

export async function benchLine(options: BenchOptions): Promise<BenchResult> {
  const { directory, runs, signal, say } = options
  const sizeBytes = Math.min(options.sizeBytes, sizeMost)
  const files = Math.min(options.files, filesInDeep)
  const large = await largeFile(directory, sizeBytes)
  const flat = await folder(directory, 'flat', files, 1)
  const deep = await folder(directory, 'deep', files, levels)

  const delayed = figureBeside(
    `get one file over a line of 100 Mbit/s, ${delayMs} ms there and back`,
    'MB/s',
    'no delay',
  )
  const deeper = figureBeside(`get ${files} files ${levels} levels deep over that line`, 'files/s', 'all in one folder')
  const three = figureBeside('get one file from three machines with such a line each', 'MB/s', 'from one')

  for (let run = 0; run < runs; run++) {
    say(`a link with latency: run ${run + 1} of ${runs}`)
    const link = { roundTripMs: 0, bytesPerSecond }
    using machines = new SlowLinkPeers(join(directory, `run-${run}`), link, signal)
    await machines.serve([large, flat, deep])
    const largeRate = async () => sizeBytes / 1e6 / (await machines.fetchSeconds(served.large))

    delayed.ceiling.values.push(await largeRate())
    link.roundTripMs = delayMs
    const fromOne = await largeRate()
    delayed.values.push(fromOne)

    deeper.ceiling.values.push(files / (await machines.fetchSeconds(served.flat)))
    deeper.values.push(files / (await machines.fetchSeconds(served.deep)))

    for (let more = 0; more < 2; more++) await machines.hold(served.large)
    three.ceiling.values.push(fromOne)
    three.values.push(await largeRate())
  }

  return { bench: 'line', figures: [delayed, deeper, three] }
}

/** Peers that serve content, each behind its own slow link, and one peer that fetches from them. */
class SlowLinkPeers implements Disposable {
  readonly #scope = new DisposableStack()
  readonly #place: string
  readonly #link: SlowLinkOptions
  readonly #signal: AbortSignal
  readonly #fetcher: Fetching
  #line = ''
  #cids: string[] = []
  #fetches = 0

  constructor(place: string, link: SlowLinkOptions, signal: AbortSignal) {
    this.#place = place
    this.#link = link
    this.#signal = signal
    this.#fetcher = this.#scope.use(new Role('fetch-role', signal))
  }

  async serve(paths: string[]): Promise<void> {
    await mkdir(this.#place, { recursive: true })
    const { line = '', cids = [] } = await this.#start((given) => ({ role: 'serve', paths, ...given }))
    this.#line = line
    this.#cids = cids
  }

  /** Starts another provider for the path at this index of the list given to `serve`. */
  async hold(index: number): Promise<void> {
    const line = this.#line
    const cids = [this.#cids[index]!]
    await this.#start((given) => ({ role: 'hold', line, cids, ...given }))
  }

  async fetchSeconds(index: number): Promise<number> {
    const home = join(this.#place, `home-${this.#fetches}`)
    const output = join(this.#place, `got-${this.#fetches}`)
    this.#fetches++

    const cid = this.#cids[index]!
    const { seconds } = await this.#fetcher.ask({ role: 'fetch', home, line: this.#line, rawAddress: '', cid, output })
    return seconds
  }

  async #start(command: (given: { home: string; listen: string; announce: string }) => FetchCommand) {
    const role: Fetching = this.#scope.use(new Role('fetch-role', this.#signal))
    const port = await freePort()
    const proxy = this.#scope.use(await SlowLink.open(port, this.#link))

    const at = (where: number) => `/ip4/127.0.0.1/tcp/${where}`
    const home = join(this.#place, `server-${port}`)
    return await role.ask(command({ home, listen: at(port), announce: at(proxy.port) }))
  }

  [Symbol.dispose](): void {
    this.#scope.dispose()
  }
}

async function folder(directory: string, name: string, files: number, deep: number): Promise<string> {
  const top = join(directory, name)
  const buffer = new Uint8Array(fileBytes)
  for (let level = 0, at = top; level < deep; level++, at = join(at, 'deeper')) {
    await mkdir(at, { recursive: true })
    for (let index = level; index < files; index += deep) await writeFile(join(at, `${index}`), randomFillSync(buffer))
  }
  return top
}
