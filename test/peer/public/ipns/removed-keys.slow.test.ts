// The trash of IPNS keys, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulatedCluster } from '../../silence/cluster.ts'

const dayMs = 86_400_000

test('a removed key can be restored on another admin for seven days', async () => {
  using machines = await simulatedCluster(2)
  const { call, cluster } = machines
  const [one, other] = machines.map(({ peer }) => peer.ipns)
  const labels = async (options) => (await call(Array.fromAsync(other.list(options)))).map(({ key }) => key)

  const { name } = await call(one.create('www'))
  const secret = await call(Array.fromAsync(one.export('www')))
  await call(one.remove('www'))
  await call(one.create('www'))
  cluster.skip(6 * dayMs)
  await machines.run(60_000)

  assert.deepEqual(await labels({ removed: true }), ['www'])
  assert.equal((await call(other.restore('www'))).name, name)
  assert.deepEqual([await labels({}), await labels({ removed: true })], [['www', 'www-restored'], []])
  assert.deepEqual(await call(Array.fromAsync(other.export('www-restored'))), secret)

  await call(one.remove('www-restored'))
  cluster.skip(8 * dayMs)
  await machines.run(2 * 3_600_000)
  await assert.rejects(call(other.restore('www-restored')), { code: 'KEY_UNKNOWN' })
})
