// A full bucket in virtual time: what it still takes, and how its space comes back.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesOf, MiB } from '../../twins/cluster.ts'
import { householdOf, minuteMs, secondMs } from '../idle/household.ts'
import { client } from './buckets.ts'

test('a full bucket takes locks and an index, and has room again after the advised purge', async () => {
  using home = await householdOf({ folders: 0, capacities: [8 * MiB, 8 * MiB] })
  const { call, run } = home
  await call(home[0].peer.folders.create('backup'))
  const bucket = client(home[0], 'backup')
  let count = 0
  const put = (directory, size) => call(bucket.put(`${directory}/${++count}`, bytesOf(size, count)))
  const fill = async (directory, sizes) => {
    for (const size of sizes)
      while (count < 100 && (await put(directory, size).catch(({ code }) => assert.equal(code, 'NO_ROOM'))))
        await run(20 * secondMs)
  }
  await fill('data', [3 * MiB, MiB / 2, 100_000, 20_000, 4_000, 500])
  await put('index', 50_000)
  await fill('index', [20_000, 4_000, 500])
  await assert.rejects(put('locks', 4_000), { code: 'NO_ROOM' })
  await call(bucket.delete((await put('locks', 500)).key))

  await call(bucket.delete('data/1'))
  await assert.rejects(put('data', 2 * MiB), /'potluck folder purge BUCKET \.'/)
  await call(home[0].peer.folders.purge('backup', '.'))
  await run(5 * minuteMs)
  await put('data', 2 * MiB)
})
