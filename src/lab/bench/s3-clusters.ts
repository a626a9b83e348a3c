// The servers of `bench s3`: potluck and Garage as processes on loopback, each with every write synced to disk.
import { randomBytes } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Scope } from '../../base/scope.ts'
import { heapFlags } from '../../peer/node/heap.ts'
import { launcher, potluck } from './launcher.ts'
import { freePort, Program, run, until } from './others/program.ts'
import { benchRegion, type S3Endpoint } from './s3-client.ts'

export const benchBucket = 'bench'
export const copies = 3
const nodeNames = ['a', 'b', 'c']

/** A running cluster of S3 servers. Its processes end with the scope that it was started in. */
export interface S3Cluster {
  endpoint: S3Endpoint
  programs: Program[]
}

/** Starts one peer that serves S3, and creates an access key for it. */
export async function startPotluckPeer(scope: Scope, home: string): Promise<S3Cluster> {
  const address = `127.0.0.1:${await freePort()}`
  const program = await startPeer(scope, home, '--s3', address)
  const { id, secret } = JSON.parse(await potluck(home, 'key', 'create', `bench-${randomBytes(4).toString('hex')}`))
  return { endpoint: { address: `http://${address}`, id, secret }, programs: [program] }
}

export async function startPeer(scope: Scope, home: string, ...flags: string[]): Promise<Program> {
  const local = ['--listen', '/ip4/127.0.0.1/tcp/0', '--gateway', '127.0.0.1:0', '--no-mdns', '--no-upnp']
  const api = `127.0.0.1:${await freePort()}`
  const args = [launcher, '--home', home, 'start', ...local, '--api', api, '--copies', String(copies), ...flags]
  const program = scope.use(new Program(process.execPath, [...heapFlags, ...args]))

  await program.until('potluck listens', () => fetch(`http://${api}/health`).then(({ ok }) => ok), 600_000)
  await until('potluck is ready', () => potluck(home, 'members').then(Boolean))
  return program
}

export async function startPotluck(scope: Scope, directory: string): Promise<S3Cluster> {
  const [first, ...others] = nodeNames.map((name) => join(directory, name)) as [string, ...string[]]
  const cluster = await startPotluckPeer(scope, first)

  const { line } = JSON.parse(await potluck(first, 'invite'))
  for (const home of others) {
    cluster.programs.push(await startPeer(scope, home))
    await potluck(home, 'join', line)
  }

  await until('all members offer space', async () => {
    const members = (await potluck(first, 'members')).trim().split('\n')
    const isReady = ({ liveness, used }: { liveness: string; used: unknown }): boolean =>
      liveness === 'alive' && used !== null
    return members.filter((member) => isReady(JSON.parse(member))).length === nodeNames.length
  })

  await potluck(first, 'folder', 'create', benchBucket)
  return cluster
}

export function startGarage(scope: Scope, directory: string, command: string): Promise<S3Cluster> {
  return startGarageNodes(scope, directory, command, nodeNames)
}

/** Starts a node for each name, in three zones with three copies. `addresses` has the S3 address of every node. */
export async function startGarageNodes(
  scope: Scope,
  directory: string,
  command: string,
  names: string[],
): Promise<S3Cluster & { addresses: string[] }> {
  const rpcSecret = randomBytes(32).toString('hex')
  const nodes = await Promise.all(names.map((name) => configureGarage(join(directory, name), rpcSecret)))
  const programs = nodes.map(({ config }) => scope.use(new Program(command, ['-c', config, 'server'])))

  const garage = async (config: string, ...args: string[]): Promise<string> =>
    (await run(command, ['-c', config, ...args])).stdout.trim()
  const { config: firstConfig, address } = nodes[0]!
  for (const { config } of nodes) await until('Garage is ready', () => garage(config, 'status').then(Boolean))

  for (const [index, { config }] of nodes.entries()) {
    const node = await garage(config, 'node', 'id', '--quiet')
    if (config !== firstConfig) await garage(firstConfig, 'node', 'connect', node)

    const zone = `zone${index % copies}`
    await garage(firstConfig, 'layout', 'assign', '--zone', zone, '--capacity', '100G', node.split('@')[0]!)
  }
  await garage(firstConfig, 'layout', 'apply', '--version', '1')

  const id = `GK${randomBytes(12).toString('hex')}`
  const secret = randomBytes(32).toString('hex')
  await until('Garage has a layout', () => garage(firstConfig, 'bucket', 'create', benchBucket).then(() => true))
  await garage(firstConfig, 'key', 'import', '--yes', id, secret)
  await garage(firstConfig, 'bucket', 'allow', '--read', '--write', benchBucket, '--key', id)

  return { endpoint: { address, id, secret }, programs, addresses: nodes.map((node) => node.address) }
}

/** Writes one Garage node's configuration. Compression is off, since it would only waste time on random data. */
async function configureGarage(directory: string, rpcSecret: string): Promise<{ config: string; address: string }> {
  const rpc = `127.0.0.1:${await freePort()}`
  const api = `127.0.0.1:${await freePort()}`
  const settings = {
    metadata_dir: join(directory, 'meta'),
    data_dir: join(directory, 'data'),
    replication_factor: copies,
    metadata_fsync: true,
    data_fsync: true,
    compression_level: 'none',
    rpc_secret: rpcSecret,
    rpc_bind_addr: rpc,
    rpc_public_addr: rpc,
    's3_api.api_bind_addr': api,
    's3_api.s3_region': benchRegion,
  }

  const config = join(directory, 'garage.toml')
  await mkdir(directory, { recursive: true })
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`)
  await writeFile(config, lines.join(''), { mode: 0o600 })
  return { config, address: `http://${api}` }
}
