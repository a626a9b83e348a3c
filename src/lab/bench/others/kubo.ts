// Times a fetch between two Kubo (IPFS) nodes that connect only to each other: no bootstrap, no DHT, no mDNS.
import { mkdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { Scope } from '../../../base/scope.ts'
import { type OtherFetcher, Program, run, secondsOf, until } from './program.ts'

const settings = { 'AutoConf.Enabled': false, 'AutoTLS.Enabled': false, 'Routing.Type': 'none', Bootstrap: [] }

export async function startKubo(command: string, directory: string, source: string): Promise<OtherFetcher> {
  const scope = new Scope()
  const start = async (name: string) => {
    const env = { IPFS_PATH: join(directory, name), IPFS_TELEMETRY: 'off' }
    await mkdir(env.IPFS_PATH, { recursive: true })
    const ipfs = async (...args: string[]) =>
      (await run(command, args, { env: { ...process.env, ...env } })).stdout.trim()

    await ipfs('init', '--profile=test')
    for (const [key, value] of Object.entries(settings)) await ipfs('config', '--json', key, JSON.stringify(value))

    scope.use(new Program(command, ['daemon'], env))
    // Wait for the `api` file: an earlier command would take the repository lock that the daemon needs.
    await until('Kubo is running', async () => (await readFile(join(env.IPFS_PATH, 'api'))).length > 0)
    return ipfs
  }

  const server = await start('server')
  const fetcher = await start('fetcher')

  const cid = await server('add', '-r', '-Q', '--cid-version=1', source)
  const [address = ''] = (await server('id', '-f', '<addrs>')).split('\n')
  await fetcher('swarm', 'connect', address)

  return {
    async fetch(to) {
      const seconds = await secondsOf(() => fetcher('get', cid, '-o', join(to, basename(source))))
      await fetcher('repo', 'gc', '-q')
      return seconds
    },
    [Symbol.asyncDispose]: () => scope.close(),
  }
}
