// How much a seeder with a slow uplink sends when several members fetch one file from it at once.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { Scope } from '../../src/base/scope.ts'
import { potluck } from '../../src/lab/bench/launcher.ts'
import { run, secondsOf } from '../../src/lab/bench/others/program.ts'
import { largeFile } from '../../src/lab/bench/workload.ts'
import type { Column } from '../bench-tables.ts'
import { startCluster, statusOf } from './cluster.ts'

const uplinkMb = 5

export async function crowds(directory: string, sizes: number[], fileBytes: number): Promise<Map<string, Column>> {
  const file = await largeFile(directory, fileBytes)

  const columns = new Map<string, Column>()
  for (const size of sizes) {
    const { sentBytes, seconds } = await fetchTogether(join(directory, `crowd-${size}`), size, file)
    columns.set(`${size} fetchers`, {
      'Copies that the seeder sent': sentBytes / fileBytes,
      'Time until all have the file, s': seconds,
      'Time that the uplink needs for one copy, s': fileBytes / (uplinkMb * 1e6),
    })
  }
  return columns
}

async function fetchTogether(
  directory: string,
  size: number,
  file: string,
): Promise<{ sentBytes: number; seconds: number }> {
  await mkdir(directory)
  await using scope = new Scope()
  const members = await startCluster(scope, directory, size + 1)
  const seeder = members[0]!
  const homes = members.slice(1).map(({ home }) => home)

  // Without a pin, nothing is replicated in advance.
  const { cid } = JSON.parse(await potluck(seeder.home, 'add', '--no-pin', file))
  await potluck(seeder.home, 'config', 'limit.upload', `${uplinkMb}MB`)

  const before = await statusOf(seeder)
  const seconds = await secondsOf(() =>
    Promise.all(homes.map((home) => potluck(home, 'get', cid, '-o', `${home}.out`))),
  )
  const after = await statusOf(seeder)

  for (const home of homes) await run('cmp', [file, `${home}.out`])
  return { sentBytes: after.bytesSent - before.bytesSent, seconds }
}
