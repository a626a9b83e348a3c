// A real Kubo that knows nobody: loopback only, and no bootstrap peers, mDNS, AutoConf, delegated routers or telemetry.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

export const withoutKubo = spawnSync('ipfs', ['--version']).status !== 0 && "Kubo's ipfs is not on the PATH"

function isolated(config, listen, routing) {
  return {
    ...config,
    Addresses: { Swarm: [listen], API: '/ip4/127.0.0.1/tcp/0', Gateway: [] },
    Bootstrap: [],
    AutoConf: { Enabled: false },
    AutoTLS: { Enabled: false },
    Discovery: { MDNS: { Enabled: false } },
    DNS: { Resolvers: {} },
    HTTPRetrieval: { Enabled: false },
    Ipns: { DelegatedPublishers: [] },
    Plugins: { Plugins: { telemetry: { Disabled: true } } },
    Pubsub: { Enabled: true },
    Routing: { Type: routing, DelegatedRouters: [], LoopbackAddressesOnLanDHT: true },
    Swarm: { DisableNatPortMap: true },
  }
}

export async function startKubo({
  key = 'ed25519',
  listen = '/ip4/127.0.0.1/tcp/0',
  routing = 'dhtserver',
  environment = {},
} = {}) {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-kubo-'))
  const env = { ...process.env, ...environment, IPFS_PATH: join(directory, 'repo'), IPFS_TELEMETRY: 'off' }
  const run = async (...args: string[]) =>
    (await promisify(execFile)('ipfs', args, { env, timeout: 60_000 })).stdout.trim()
  await run('init', '--empty-repo', '--profile', 'test', '--algorithm', key)
  const path = join(env.IPFS_PATH, 'config')
  await writeFile(path, JSON.stringify(isolated(JSON.parse(await readFile(path, 'utf8')), listen, routing)))
  const daemon = spawn('ipfs', ['daemon'], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(daemon, 'exit')
  const stop = async () => {
    daemon.kill('SIGKILL')
    await exited
    await rm(directory, { recursive: true, force: true })
  }
  try {
    for await (const line of createInterface(daemon.stdout)) if (line.includes('Daemon is ready')) break
    const { ID: id, Addresses: addresses } = JSON.parse(await run('id'))
    const add = async (content: string | Uint8Array, ...flags: string[]) => {
      await writeFile(join(directory, 'content'), content)
      return await run('add', '--quieter', ...flags, join(directory, 'content'))
    }
    /** Returns a function that gives the text received so far. The subscription ends with the daemon. */
    const subscribe = (topic: string) => {
      let received = ''
      const { stdout } = spawn('ipfs', ['pubsub', 'sub', topic], { env, stdio: ['ignore', 'pipe', 'ignore'] })
      stdout.on('data', (piece) => (received += piece))
      return () => received
    }
    const publish = async (topic: string, text: string) => {
      await writeFile(join(directory, 'message'), text)
      await run('pubsub', 'pub', topic, join(directory, 'message'))
    }
    return {
      id: id as string,
      address: addresses[0] as string,
      repo: env.IPFS_PATH,
      url: `http://127.0.0.1:${(await readFile(join(env.IPFS_PATH, 'api'), 'utf8')).split('/').at(-1)}`,
      run,
      add,
      subscribe,
      publish,
      stop,
      [Symbol.asyncDispose]: stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
