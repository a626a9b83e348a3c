// Three MinIO nodes on this machine with one drive each. They store two data shards and one parity shard: 1.5 times the
// size of the data.
import { randomBytes } from 'node:crypto'
import { access, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Scope } from '../../../base/scope.ts'
import { BenchClient } from '../s3-client.ts'
import { benchBucket, type S3Cluster } from '../s3-clusters.ts'
import { freePort, Program, until } from './program.ts'

const names = ['a', 'b', 'c']

/** In a container MinIO refuses loopback addresses; set MINIO_HOST there to another address of this machine. */
export async function startMinio(
  scope: Scope,
  directory: string,
  command: string,
  signal: AbortSignal,
): Promise<S3Cluster> {
  const host = process.env.MINIO_HOST ?? '127.0.0.1'
  const addresses = await Promise.all(names.map(async () => `${host}:${await freePort()}`))
  const endpoint = { address: `http://${addresses[0]}`, id: 'benchmark', secret: randomBytes(16).toString('hex') }

  for (const name of names) await mkdir(join(directory, name), { recursive: true })
  const drives = names.map((name, at) => `http://${addresses[at]}${join(directory, name)}`)

  const env = {
    HOME: directory,
    // Allows drives on the system disk.
    MINIO_CI_CD: '1',
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
    MINIO_ROOT_USER: endpoint.id,
    MINIO_ROOT_PASSWORD: endpoint.secret,
  }
  const programs = addresses.map((address) =>
    scope.use(new Program(command, ['server', '--quiet', '--address', address, ...drives], env)),
  )

  for (const address of addresses)
    await until('MinIO is ready (in a container, set MINIO_HOST to a local address outside 127.0.0.0/8)', () =>
      fetch(`http://${address}/minio/health/cluster`).then(({ ok }) => ok),
    )

  using client = new BenchClient(endpoint, signal)
  await until('MinIO has a bucket', () => client.send('PUT', `/${benchBucket}`).then(() => true))

  // Wait for all drives: MinIO reports healthy with two, and then refuses writes while the third joins.
  for (const [at, address] of addresses.entries()) {
    using node = new BenchClient({ ...endpoint, address: `http://${address}` }, signal)
    await until('MinIO writes to every drive', async () => {
      await node.send('PUT', `/${benchBucket}/ready-${at}`, randomBytes(16))
      for (const name of names) await access(join(directory, name, benchBucket, `ready-${at}`))
      return true
    })
  }

  return { endpoint, programs }
}
