// What one small write costs all members together, as the cluster grows and the number of copies stays three. Garage
// is measured too if it is on the PATH or named by GARAGE.
import { randomBytes, randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Scope } from '../../src/base/scope.ts'
import { potluck } from '../../src/lab/bench/launcher.ts'
import { cpuSecondsOf, findProgram, until } from '../../src/lab/bench/others/program.ts'
import { BenchClient, type S3Endpoint } from '../../src/lab/bench/s3-client.ts'
import { benchBucket, copies, startGarageNodes } from '../../src/lab/bench/s3-clusters.ts'
import { type Column, loopbackBytes } from '../bench-tables.ts'
import { type Member, startCluster } from './cluster.ts'

/** Makes one new write through one member. */
type Writer = () => Promise<unknown>

const itemBytes = 4096
/** A name is cheap, so more of them are needed to stand out from the background work. */
const namesPerWrite = 5
const restBeforeMs = 20_000
const restAfterMs = 10_000

export async function smallWrites(directory: string, sizes: number[], writes: number): Promise<Map<string, Column>> {
  const garage = await findProgram(process.env.GARAGE, 'garage')
  const columns = new Map<string, Column>()

  for (const size of sizes) {
    const ours = await potluckCosts(join(directory, `potluck-${size}`), size, writes)
    const theirs = garage ? await garageCosts(join(directory, `garage-${size}`), garage, size, writes) : {}
    columns.set(`${size} members`, { ...ours, ...theirs })
  }
  return columns
}

async function potluckCosts(directory: string, size: number, writes: number): Promise<Column> {
  await using scope = new Scope()
  const members = await startCluster(scope, directory, size)
  const pids = members.map(({ pid }) => pid)

  const { home } = members[0]!
  const { id, secret } = JSON.parse(await potluck(home, 'key', 'create', 'bench'))
  await potluck(home, 'folder', 'create', benchBucket)
  const putWriters = members.map(({ s3Address }) => putWriter(scope, { address: s3Address, id, secret }))

  const names = await costOf('A name', members.map(nameWriter), pids, writes * namesPerWrite)
  const adds = await costOf('An add', members.map(addWriter), pids, writes)
  const puts = await costOf('A PUT', putWriters, pids, writes)
  return { ...names, ...adds, ...puts }
}

async function garageCosts(directory: string, command: string, size: number, writes: number): Promise<Column> {
  await using scope = new Scope()
  const names = Array.from({ length: size }, (_, index) => `node-${index}`)
  const { endpoint, programs, addresses } = await startGarageNodes(scope, directory, command, names)

  const pids = programs.map(({ pid }) => pid)
  const writers = addresses.map((address) => putWriter(scope, { ...endpoint, address }))
  return await costOf('A PUT to Garage', writers, pids, writes)
}

function nameWriter(member: Member): Writer {
  return () => member.call('name/set', { name: randomUUID(), value: 'v', w: 'quorum' })
}

function addWriter(member: Member): Writer {
  return () => member.call(`add?wait=${copies}`, randomBytes(itemBytes))
}

function putWriter(scope: Scope, endpoint: S3Endpoint): Writer {
  const client = scope.use(new BenchClient(endpoint, new AbortController().signal))
  return () => client.send('PUT', `/${benchBucket}/${randomUUID()}`, randomBytes(itemBytes))
}

/** Writes one at a time, through each member in turn. The cost includes background work until after the last write. */
async function costOf(what: string, writers: Writer[], pids: (number | undefined)[], writes: number): Promise<Column> {
  // A member refuses a PUT until it has learned of the key and the bucket.
  for (const write of writers) await until('each member takes a first write', () => write().then(() => true))
  await sleep(restBeforeMs)

  const bytesBefore = loopbackBytes()
  const cpuSecondsBefore = await cpuSecondsOf(pids)
  for (let index = 0; index < writes; index++) await writers[index % writers.length]!()
  await sleep(restAfterMs)

  const bytes = loopbackBytes() - bytesBefore
  const cpuSeconds = (await cpuSecondsOf(pids)) - cpuSecondsBefore
  return { [`${what}: sent, kB`]: bytes / writes / 1000, [`${what}: CPU time, ms`]: (cpuSeconds * 1000) / writes }
}
