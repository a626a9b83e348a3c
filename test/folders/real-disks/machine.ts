// A peer process of the ordinary user, asked over HTTP. With POTLUCK_TEST_RELEASE=COMMIT it runs that release, which shows
// whether a scenario detects the fault that it is about.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type RemotePeer, remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { openRelease } from '../../twins/last-release.ts'
import { asUser, env, rootShell, run, scratch } from './sandbox.ts'

export const release = process.env.POTLUCK_TEST_RELEASE
const installed = `${scratch}/program`
export const node = `${scratch}/node`

/** Puts the program where the user can read it, whatever the permissions of the checkout and the directories above it. */
export async function install(): Promise<void> {
  const checkout = join(import.meta.dirname, '../../..')
  await rootShell(
    `mkdir -p ${installed}/node_modules; cp -a src package.json ${installed}; [ ! -d dist ] || cp -a dist ${installed}
     [ -z "$(find -H node_modules -maxdepth 2 ! -perm -o=r ! -path '*/.cache*')" ] || cp -a node_modules/. ${installed}/node_modules
     chmod -R a+rX ${installed}
     [ -n "$(ls ${installed}/node_modules)" ] || mount --bind -o ro node_modules ${installed}/node_modules`,
    checkout,
  )
  await run(['install', process.execPath, node])
  if (!release) return
  await using old = await openRelease(release)
  await rootShell('rm -rf src dist', installed)
  await cp(join(old.source, 'src'), `${installed}/src`, { recursive: true })
}

let nextPort = 4101

export class Machine {
  readonly home: string
  readonly port = nextPort++
  readonly #wrapper: string[]
  #child: ChildProcess | undefined
  api: RemotePeer
  pid: number
  log = ''

  /** `wrapper` is a command that runs the peer under some restriction. */
  constructor(home: string, wrapper: string[] = []) {
    this.home = home
    this.#wrapper = wrapper
  }

  #command(args: string[]): string[] {
    return [...asUser, ...this.#wrapper, node, `${installed}/src/cli/launch.js`, '--home', this.home, ...args]
  }

  cli(...args: string[]): Promise<string> {
    return run(this.#command(args))
  }

  async start(): Promise<void> {
    const local = `--listen /ip4/127.0.0.1/tcp/${this.port} --api 127.0.0.1:0 --gateway 127.0.0.1:0 --no-mdns --no-upnp`
    const [command, ...args] = this.#command(['--json', 'start', ...local.split(' ')])
    const child = spawn(command, args, { cwd: '/', env })
    child.stderr.on('data', (text) => {
      this.log += text
    })
    const failed = once(child, 'close').then(() => Promise.reject(new Error(`the peer did not start: ${this.log}`)))
    await Promise.race([once(child.stdout, 'data'), failed])
    const api = JSON.parse(await readFile(join(this.home, 'api.json'), 'utf8'))
    this.api = remotePeer(api)
    this.pid = api.pid
    this.#child = child
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (!this.#child || this.#child.exitCode !== null || this.#child.signalCode !== null) return
    process.kill(this.pid, signal)
    await once(this.#child, 'exit')
  }
}
