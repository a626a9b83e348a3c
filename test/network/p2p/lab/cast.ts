// Controls the peers of the NAT lab: starts them in their namespaces as members of one cluster, and sends them commands
// through standard input.
import { once } from 'node:events'
import { copyFile, mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { build } from 'esbuild'
import type { CreatePeerOptions } from '../../../../src/index.ts'
import { common, root } from '../../../../tools/bundle-options.js'
import type { Place } from './lab.ts'
import type { LabCalls } from './peer.ts'

export interface Actor {
  place: Place
  peerId: string
  /** Where it listens, at its own address. */
  address: string
  ask<Name extends keyof LabCalls>(call: Name, ...asks: LabCalls[Name]['asks']): Promise<LabCalls[Name]['gets']>
  /** As a power cut would. */
  kill(): Promise<void>
}

/** What the bundled CommonJS packages expect to be defined. */
const commonJsNames = `import { createRequire as requireOfBundle } from 'node:module'
import { fileURLToPath as pathOfBundle } from 'node:url'
const require = requireOfBundle(import.meta.url)
const [__filename, __dirname] = [import.meta.url, new URL('.', import.meta.url)].map((url) => pathOfBundle(url))`

let bundled: Promise<string> | undefined

/** From the source, each peer would spend more time on loading modules than on its test. */
async function bundlePeer(): Promise<string> {
  const path = join(root, 'node_modules/.cache/lab-peer.mjs')
  // Peers of another test file may be reading it.
  const outfile = `${path}.${process.pid}`
  const entryPoints = [join(import.meta.dirname, 'peer.ts')]
  await build({ ...common, entryPoints, outfile, format: 'esm', banner: { js: commonJsNames } })
  await rename(outfile, path)
  return path
}

export class Cast implements AsyncDisposable {
  readonly #folder: string
  #homes = 0
  #key: string | undefined

  private constructor(folder: string) {
    this.#folder = folder
  }

  static async open(): Promise<Cast> {
    return new Cast(await mkdtemp(join(tmpdir(), 'potluck-lab-')))
  }

  /** For files of the test, which go with the peers' homes. */
  at(...path: string[]): string {
    return join(this.#folder, 'files', ...path)
  }

  /** The first makes the cluster, and the others are members of it, unless they are alone or of the open network. */
  async start(place: Place, settings: CreatePeerOptions = {}, { isAlone = false } = {}): Promise<Actor> {
    const home = join(this.#folder, `${this.#homes++}`)
    await mkdir(home, { mode: 0o700 })
    if (this.#key && !isAlone && settings.network !== 'open') await copyFile(this.#key, join(home, 'cluster.key'))
    const options = {
      home,
      listen: ['/ip4/0.0.0.0/tcp/4101'],
      mdns: false,
      zone: place.kind,
      ...settings,
    }
    bundled ??= bundlePeer()
    const child = place.run([await bundled, JSON.stringify(options)])
    const answers = createInterface({ input: child.stdout! })
    const waiting = new Map<number, PromiseWithResolvers<never>>()
    const ready = Promise.withResolvers<{ peerId: string }>()
    answers.on('line', (line) => {
      const { id, gets, error, ...first } = JSON.parse(line)
      if (id === undefined) return ready.resolve(first)
      if (error === undefined) waiting.get(id)?.resolve(gets as never)
      else waiting.get(id)?.reject(new Error(error))
      waiting.delete(id)
    })
    child.once('exit', () => {
      const gone = new Error(`the peer behind ${place.kind} has ended`)
      ready.reject(gone)
      for (const { reject } of waiting.values()) reject(gone)
    })
    const { peerId } = await ready.promise
    this.#key ??= join(home, 'cluster.key')
    let last = 0
    return {
      place,
      peerId,
      address: `/ip4/${place.address}/tcp/4101/p2p/${peerId}`,
      ask: (call, ...asks) => {
        const answer = Promise.withResolvers<never>()
        waiting.set(++last, answer)
        child.stdin?.write(`${JSON.stringify({ id: last, call, asks })}\n`)
        return answer.promise
      },
      kill: async () => {
        child.kill('SIGKILL')
        if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
      },
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 3 })
  }
}
