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
const workloadIndexes = { large: 0, flat: 1, deep: 2 }

type Fetching = Role<FetchCommand, RoleAnswer>

export async function benchLine(options: BenchOptions): Promise<BenchResult> {
  const { directory, runs, signal, say } = options
  const sizeBytes = Math.min(options.sizeBytes, sizeMost)
  const files = Math.min(options.files, filesInDeep)
  const large = await largeFile(directory, sizeBytes)
  const flat = await writeFolder(directory, 'flat', files, 1)
  const deep = await writeFolder(directory, 'deep', files, levels)

  const delayed = figureBeside(
    `get one file over a line of 100 Mbit/s, ${delayMs} ms there and back`,
    'MB/s',
    'no delay',
  )
  const deeper = figureBeside(`get ${files} files ${levels} levels deep over that line`, 'files/s', 'all in one folder')
  const fromThree = figureBeside('get one file from three machines with such a line each', 'MB/s', 'from one')

  for (let run = 0; run < runs; run++) {
    say(`a link with latency: run ${run + 1} of ${runs}`)
    const link = { roundTripMs: 0, bytesPerSecond }
    using machines = new SlowLinkPeers(join(directory, `run-${run}`), link, signal)
    await machines.serve([large, flat, deep])
    const largeRate = async () => sizeBytes / 1e6 / (await machines.fetchSeconds(workloadIndexes.large))

    delayed.ceiling.values.push(await largeRate())
    // The proxies read `link` for every piece of data, so this takes effect at once.
    link.roundTripMs = delayMs
    const fromOne = await largeRate()
    delayed.values.push(fromOne)

    deeper.ceiling.values.push(files / (await machines.fetchSeconds(workloadIndexes.flat)))
    deeper.values.push(files / (await machines.fetchSeconds(workloadIndexes.deep)))

    for (let more = 0; more < 2; more++) await machines.hold(workloadIndexes.large)
    fromThree.ceiling.values.push(fromOne)
    fromThree.values.push(await largeRate())
  }

  return { bench: 'line', figures: [delayed, deeper, fromThree] }
}

/** Peers that serve content, each behind its own slow link, and one peer that fetches from them. */
class SlowLinkPeers implements Disposable {
  readonly #scope = new DisposableStack()
  readonly #directory: string
  readonly #link: SlowLinkOptions
  readonly #signal: AbortSignal
  readonly #fetcher: Fetching
  #inviteLine = ''
  #cids: string[] = []
  #fetchCount = 0

  constructor(place: string, link: SlowLinkOptions, signal: AbortSignal) {
    this.#directory = place
    this.#link = link
    this.#signal = signal
    this.#fetcher = this.#scope.use(new Role('fetch-role', signal))
  }

  async serve(paths: string[]): Promise<void> {
    await mkdir(this.#directory, { recursive: true })
    const { line = '', cids = [] } = await this.#start((given) => ({ role: 'serve', paths, ...given }))
    this.#inviteLine = line
    this.#cids = cids
  }

  /** Starts another provider for the path at this index of the list given to `serve`. */
  async hold(index: number): Promise<void> {
    const line = this.#inviteLine
    const cids = [this.#cids[index]!]
    await this.#start((given) => ({ role: 'hold', line, cids, ...given }))
  }

  async fetchSeconds(index: number): Promise<number> {
    const home = join(this.#directory, `home-${this.#fetchCount}`)
    const output = join(this.#directory, `got-${this.#fetchCount}`)
    this.#fetchCount++

    const cid = this.#cids[index]!
    const { seconds } = await this.#fetcher.ask({
      role: 'fetch',
      home,
      line: this.#inviteLine,
      rawAddress: '',
      cid,
      output,
    })
    return seconds
  }

  async #start(command: (given: { home: string; listen: string; announce: string }) => FetchCommand) {
    const role: Fetching = this.#scope.use(new Role('fetch-role', this.#signal))
    const port = await freePort()
    const proxy = this.#scope.use(await SlowLink.open(port, this.#link))

    const at = (where: number) => `/ip4/127.0.0.1/tcp/${where}`
    const home = join(this.#directory, `server-${port}`)
    return await role.ask(command({ home, listen: at(port), announce: at(proxy.port) }))
  }

  [Symbol.dispose](): void {
    this.#scope.dispose()
  }
}

/** Writes `files` small files, spread evenly over a chain of `levelCount` nested directories. */
async function writeFolder(directory: string, name: string, files: number, levelCount: number): Promise<string> {
  const top = join(directory, name)
  const buffer = new Uint8Array(fileBytes)

  let levelPath = top
  for (let level = 0; level < levelCount; level++) {
    await mkdir(levelPath, { recursive: true })
    for (let index = level; index < files; index += levelCount) {
      await writeFile(join(levelPath, `${index}`), randomFillSync(buffer))
    }
    levelPath = join(levelPath, 'deeper')
  }
  return top
}
