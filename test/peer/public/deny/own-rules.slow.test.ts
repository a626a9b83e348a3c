// A machine keeps its rules when it joins or leaves a cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../../../twins/cluster.ts'
import { listOf, statusAt } from './site.ts'

const listed = ({ peer }) => Array.fromAsync(peer.deny.list(), ({ ref, local }) => [ref, local])

test("rules survive a join and a leave as the machine's own, and never lift the cluster's", async () => {
  await using cluster = new Cluster()
  const anna = await cluster.start('anna')
  const ben = await cluster.start('ben', { gateway: '127.0.0.1:0' })

  const cids = {}
  const paths = {}
  for (const name of ['single', 'listed', 'excepted']) {
    cids[name] = (await ben.peer.add(Buffer.from(name))).cid
    paths[name] = new URL((await ben.peer.links.create(cids[name])).url).pathname
  }
  const statuses = async () => {
    const { gateway } = await ben.peer.status()
    return await Promise.all(Object.values(paths).map((path) => statusAt(gateway + path)))
  }

  await ben.peer.deny.add([cids.single, `!/ipfs/${cids.excepted}`])
  await ben.peer.deny.import(listOf(`/ipfs/${cids.listed}`), { name: 'list' })
  await anna.peer.deny.import(listOf(`/ipfs/${cids.excepted}`), { name: 'list' })
  await anna.peer.deny.add(`!/ipfs/${cids.single}`)

  await ben.peer.join((await anna.peer.invite({ role: 'member' })).line)
  assert.deepEqual(await statuses(), [410, 410, 410])
  assert.equal((await listed(anna)).length, 2)
  assert.deepEqual(
    (await listed(ben)).map(([, local]) => local),
    [undefined, undefined, true, true, true],
  )

  await ben.peer.gc()
  await ben.stop()
  await ben.start()
  assert.deepEqual(await statuses(), [410, 410, 410])

  await ben.peer.deny.remove('list')
  assert.deepEqual(await statuses(), [410, 200, 410])
  await assert.rejects(ben.peer.deny.remove('list'), { code: 'ROLE_REFUSED' })

  await ben.peer.leave()
  assert.deepEqual(await statuses(), [410, 200, 410])
  assert.ok((await listed(ben)).every(([, local]) => local))

  await ben.peer.deny.add(`!/ipfs/${cids.excepted}`)
  await ben.peer.deny.remove(cids.single)
  assert.deepEqual(await statuses(), [200, 200, 200])
})
