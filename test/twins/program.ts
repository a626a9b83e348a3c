// The program as a user runs it: processes with homes of their own, on loopback, ended when the test ends.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { heapFlags } from '../../src/peer/node/heap.ts'
import { canReuseProcess, runInReusedProcess } from './command-runner.ts'
import { reservedPort } from './ports.ts'

/** What starts the program that is tested. */
const present = fileURLToPath(new URL('../../src/cli/launch.js', import.meta.url))

/** The processes of the running peers, by their homes. */
const peers = new Map<string, Pick<ChildProcess, 'killed'>>()

export interface Ran {
  code: number | null
  stdout: string
  stderr: string
  /** The JSON lines of stdout. */
  lines: Record<string, unknown>[]
}

export interface RunningPeer {
  home: string
  peerId: string
  addresses: string[]
  api: string
  /** Where a hub answers over HTTP. */
  routing: string | null
  gateway: string | null
  s3?: string
  /** All that it has written there, once it has ended. */
  stderr: Promise<string>
  process: ChildProcess
  /** Runs a command for this peer. */
  run(...args: string[]): Promise<Ran>
  /** Ends it with a signal and waits for its exit code. */
  end(signal: 'SIGTERM' | 'SIGINT' | 'SIGKILL'): Promise<number | null>
}

export class Program implements AsyncDisposable {
  readonly #children = new Set<ChildProcess>()
  readonly directory: string
  readonly #launch: string
  /** The top directory of the release. */
  readonly #root: string

  private constructor(directory: string, launch: string) {
    this.directory = directory
    this.#launch = launch
    this.#root = launch.replace(/[\\/](src[\\/]cli[\\/])?launch\.js$/, '')
  }

  /** The present program, or another version that `launch` starts. */
  static async open(launch = present): Promise<Program> {
    return new Program(await mkdtemp(join(tmpdir(), 'potluck-test-')), launch)
  }

  /** Where a peer of this name has its home; what is a path already stays as it is. */
  path(name: string): string {
    return resolve(this.directory, name)
  }

  /** Tells `run` that a peer runs on this home in the test's own process. */
  noteRunning(home: string): void {
    peers.set(home, { killed: false })
  }

  /** Runs a command with `--json`; `input` goes to its stdin. */
  async run(home: string, args: string[], input?: Uint8Array): Promise<Ran> {
    const all = ['--home', home, '--json', ...args]
    const ran =
      !input && canReuseProcess(this.#root, args, peers.get(home)?.killed === false)
        ? await runInReusedProcess(this.#root, all, this.#children)
        : await this.#runInNewProcess(all, input)
    // The random bytes that `cat` prints may begin with a brace too.
    const documents = /^\s*\{(".+":|\}\n)/.test(ran.stdout) ? ran.stdout.split('\n').filter(Boolean) : []
    return { ...ran, lines: documents.map((line) => JSON.parse(line)) }
  }

  async #runInNewProcess(args: string[], input?: Uint8Array): Promise<Omit<Ran, 'lines'>> {
    const child = this.spawn(args)
    child.stdin?.on('error', () => {})
    child.stdin?.end(input)
    const [stdout, stderr] = [collect(child, 'stdout'), collect(child, 'stderr')]
    const [code] = (await once(child, 'close')) as [number | null]
    return { code, stdout: await stdout, stderr: await stderr }
  }

  async start(name: string, ...flags: string[]): Promise<RunningPeer> {
    const home = this.path(name)
    const listen = flags.includes('--listen') ? [] : ['--listen', `/ip4/127.0.0.1/tcp/${await reservedPort()}`]
    const local = [...listen, '--api', '127.0.0.1:0', '--no-mdns', '--no-upnp']
    const child = this.spawn(['--home', home, '--json', 'start', ...local, ...flags])
    const stderr = collect(child, 'stderr')
    const ended = once(child, 'exit').then(async () => {
      throw new Error(`the peer did not start: ${await stderr}`)
    })
    ended.catch(() => {})
    const first = once(createInterface({ input: child.stdout as NodeJS.ReadableStream }), 'line')
    const [line] = (await Promise.race([first, ended])) as [string]
    const ready = JSON.parse(line) as Pick<RunningPeer, 'peerId' | 'addresses' | 'api' | 'routing' | 'gateway'>
    peers.set(home, child)
    child.on('exit', () => peers.get(home) === child && peers.delete(home))
    return {
      ...ready,
      home,
      stderr,
      process: child,
      run: (...args) => this.run(home, args),
      async end(signal) {
        const exit = once(child, 'exit')
        child.kill(signal)
        return ((await exit) as [number | null])[0]
      },
    }
  }

  /** Starts a peer again where others know it from before. */
  again(name: string, { addresses: [address = ''] }: RunningPeer): Promise<RunningPeer> {
    return this.start(name, '--listen', address.replace(/\/p2p\/.*/, ''))
  }

  /** A cluster: the first peer makes it, the others join by its invite line, and start with these flags. */
  async cluster(names: string[], ...flags: string[]): Promise<RunningPeer[]> {
    const [first = '', ...rest] = names
    const maker = await this.start(first)
    const line = String((await maker.run('invite')).lines[0]?.line)
    const others = rest.map(async (name) => {
      const joined = await this.run(this.path(name), ['join', line])
      if (joined.code !== 0) throw new Error(joined.stderr)
      return await this.start(name, ...flags)
    })
    return [maker, ...(await Promise.all(others))]
  }

  spawn(args: string[], { stdout = 'pipe' }: { stdout?: 'pipe' | number } = {}): ChildProcess {
    // Without these settings the launcher would start Node.js a second time.
    const flags = args.includes('start') ? heapFlags : []
    const env = args.includes('start') ? { UV_THREADPOOL_SIZE: '16', ...process.env } : process.env
    const child = spawn(process.execPath, [...flags, this.#launch, ...args], { env, stdio: ['pipe', stdout, 'pipe'] })
    this.#children.add(child)
    child.on('exit', () => this.#children.delete(child))
    return child
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exits = [...this.#children].map((child) => once(child, 'exit'))
    for (const child of this.#children) child.kill('SIGKILL')
    await Promise.all(exits)
    await rm(this.directory, { recursive: true, force: true, maxRetries: 3 })
  }
}

async function collect(child: ChildProcess, name: 'stdout' | 'stderr'): Promise<string> {
  const chunks: Uint8Array[] = []
  for await (const chunk of child[name] as AsyncIterable<Uint8Array>) chunks.push(chunk)
  return Buffer.concat(chunks).toString()
}
