// Reads that could wait for silent members must say so, or give up soon.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contentOf, simulatedCluster } from './cluster.ts'

const names = Array.from({ length: 10 }, (_, at) => `item${at}`)

test('a watch marks its present values if some may be missing', async () => {
  using machines = await simulatedCluster(4)
  const { peer } = machines[0]
  for (const name of names) await machines.call(peer.names.set(name, 'value', { w: 'all' }))
  const firstValue = async () => {
    for await (const info of peer.names.watch('', { initial: true })) return info
  }

  assert.equal((await machines.call(firstValue())).stale, undefined)

  machines.freeze(1, 2, 3)
  assert.equal((await machines.call(firstValue())).stale, true)
})

test('a folder whose list is only on silent members is refused promptly', async () => {
  using machines = await simulatedCluster(5)
  const { call, cluster } = machines
  const { folders } = machines[4].peer
  for (const name of names) {
    await call(folders.create(name))
    await call(folders.put(name, 'a', contentOf(name)))
  }
  await machines.run(30_000)
  machines.freeze(1, 2, 3, 4)
  await machines.run(30_000)

  const startedMs = cluster.time.nowMs
  const listings = names.map((name) => Array.fromAsync(machines[0].peer.folders.files(name)))
  await call(Promise.all(listings.map((listing) => assert.rejects(listing, { code: 'QUORUM_UNAVAILABLE' }))))

  const tookMs = cluster.time.nowMs - startedMs
  assert.ok(tookMs < 15_000, `${tookMs} ms`)
})
