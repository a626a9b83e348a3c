// Test machines for running shell commands. Each has a user's home directory, potluck on its PATH, and free loopback
// ports. Commands that would change the host (services, containers, a browser) are mocked.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { shellWord } from '../../src/base/shell-word.ts'
import { giveToUser, installForUser, ordinaryUser, reachableDirectory } from './ordinary-user.ts'

const launch = fileURLToPath(new URL('../../src/cli/launch.js', import.meta.url))

const starter = (command: string[]) => `#!/bin/sh\nexec ${command.map(shellWord).join(' ')} "$@"\n`

/** `docker exec NAME COMMAND` runs the command; everything else that docker does is believed. */
const docker = `#!/bin/sh
[ "$1" = compose ] && shift
[ "$1" = exec ] || exit 0
shift 2
exec "$@"
`

export interface Typed {
  code: number | null
  stdout: string
  stderr: string
}

export class Shell implements AsyncDisposable {
  readonly #running = new Set<ChildProcess>()
  readonly #gateways = new Map<string, string>()
  /** Machines where root is somebody else. */
  readonly #ordinary = new Set<string>()
  readonly folder: string

  private constructor(folder: string) {
    this.folder = folder
  }

  static async open(): Promise<Shell> {
    const shell = new Shell(await reachableDirectory('potluck-shell-'))
    await shell.#program('potluck', starter([process.execPath, launch]))
    await shell.#program('docker', docker)
    await shell.#program('systemctl', '#!/bin/sh\necho running\n')
    for (const name of ['loginctl', 'xdg-open', 'open']) await shell.#program(name, '#!/bin/sh\n')
    return shell
  }

  /** What a person calls `~`. */
  home(machine: string): string {
    return join(this.folder, machine)
  }

  /** Makes a machine with these files in its home folder. `ordinary`: whoever sits there is not root, even if the test is. */
  async machine(
    name: string,
    files: Record<string, string | Uint8Array> = {},
    { ordinary = false } = {},
  ): Promise<void> {
    const local = {
      listen: ['/ip4/127.0.0.1/tcp/0'],
      api: '127.0.0.1:0',
      gateway: '127.0.0.1:0',
      routing: '127.0.0.1:0',
    }
    const config = JSON.stringify({ version: 1, name, ...local, mdns: false, upnp: false })
    for (const [path, content] of Object.entries({ 'tmp/made': '', '.potluck/config.json': config, ...files })) {
      await mkdir(dirname(join(this.home(name), path)), { recursive: true })
      await writeFile(join(this.home(name), path), content)
    }
    if (!ordinary || !ordinaryUser) return
    if (this.#ordinary.size === 0)
      await this.#program('potluck', starter(await installForUser(join(this.folder, 'program'))), 'program')
    this.#ordinary.add(name)
    await giveToUser(this.home(name))
  }

  /** Types a line and waits until it has ended. */
  async type(machine: string, line: string): Promise<Typed> {
    const child = this.#spawn(machine, line)
    const [stdout, stderr] = [textOf(child.stdout!), textOf(child.stderr!)]
    const [code] = (await once(child, 'close')) as [number | null]
    return { code, stdout: await stdout, stderr: await stderr }
  }

  /** Types a line that goes on, and waits until it has said this. Gives the way to end it with Ctrl-C, and its exit code. */
  async leaveRunning(machine: string, line: string, until: RegExp): Promise<() => Promise<number | null>> {
    const child = this.#spawn(machine, `exec ${line}`)
    const stderr = textOf(child.stderr!)
    const ended = once(child, 'exit')
    let said = ''
    for await (const each of createInterface({ input: child.stdout! })) {
      said += `${each}\n`
      const [, gateway] = /content for browsers: (.*)\/ipfs/.exec(each) ?? []
      if (gateway) this.#gateways.set(machine, gateway)
      if (until.test(said) && (gateway || !/is ready/.test(said))) break
    }
    if (!until.test(said)) throw new Error(`'${line}' ended: ${said}${await stderr}`)
    child.stdout!.resume()
    return async () => {
      child.kill('SIGINT')
      return ((await ended) as [number | null])[0]
    }
  }

  /** Where the peer of a machine answers. */
  async addresses(machine: string): Promise<{ api: string; gateway: string }> {
    const { address } = JSON.parse(await readFile(join(this.home(machine), '.potluck/api.json'), 'utf8'))
    return { api: address, gateway: this.#gateways.get(machine) ?? '' }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exits = [...this.#running].map((child) => once(child, 'exit'))
    for (const child of this.#running) child.kill('SIGKILL')
    await Promise.all(exits)
    await rm(this.folder, { recursive: true, force: true, maxRetries: 3 })
  }

  #spawn(machine: string, line: string): ChildProcess {
    const { POTLUCK_HOME: _, ...env } = process.env
    const own = { HOME: this.home(machine), PATH: `${join(this.folder, 'bin')}:${env.PATH}` }
    const options = { cwd: this.home(machine), env: { ...env, ...own } }
    const readable = {
      PATH: `${join(this.folder, 'program')}:${own.PATH}`,
      TMPDIR: join(own.HOME, 'tmp'),
      NODE_COMPILE_CACHE: join(own.HOME, 'tmp/compiled'),
    }
    const user = this.#ordinary.has(machine) ? { ...ordinaryUser, env: { ...options.env, ...readable } } : {}
    const child = spawn('/bin/sh', ['-c', line], { ...options, ...user, stdio: ['ignore', 'pipe', 'pipe'] })
    this.#running.add(child)
    child.on('exit', () => this.#running.delete(child))
    return child
  }

  async #program(name: string, text: string, directory = 'bin'): Promise<void> {
    const path = join(this.folder, directory, name)
    await mkdir(dirname(path), { recursive: true })
    await writeFile(path, text)
    for (const each of [dirname(path), path]) await chmod(each, 0o755)
  }
}

async function textOf(stream: AsyncIterable<Uint8Array>): Promise<string> {
  return Buffer.concat(await Array.fromAsync(stream)).toString()
}
