// Kubo's mutable file tree in a cluster: several writers, and a member that is off.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { clusterOf, eventually, settle } from '../../twins/cluster.ts'
import { serve, treeOf } from './client.ts'

const cluster = await clusterOf([{}, {}, {}])
const apis = await Promise.all(cluster.map(serve))
const trees = apis.map(treeOf)
after(async () => {
  for (const api of apis) await api[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const pins = (options = {}) => Array.fromAsync(cluster[0].peer.pinList(options))

test('members that write at the same time share one tree, and leave one pin', async () => {
  const writeSome = async ({ write }, member) => {
    for (const turn of [0, 1, 2]) await write(`/${member}-${turn}`, `from ${member}`)
  }
  await Promise.all(trees.map(writeSome))

  for (const { names } of trees) assert.equal((await names('/')).length, 9)
  await eventually('the superseded roots have ended', async () => (await pins()).length === 1)
  assert.deepEqual(await pins({ removed: true }), [])
})

test('the tree outlasts the member that wrote it, and its versions do not pile up meanwhile', async () => {
  await trees[2].write('/last', 'from the lost member')
  await settle(cluster)
  await cluster[2].stop()

  for (const text of ['first', 'second', 'without it']) await trees[0].write('/after', text)
  // The last root that had three copies may wait for the member.
  await eventually('the versions in between have ended', async () => (await pins()).length <= 2)
  await cluster[1].peer.gc()
  assert.equal(await trees[1].read('/last'), 'from the lost member')
  assert.equal(await trees[1].read('/after'), 'without it')
})

test('a holder that was off during a removal keeps the item too, in one root in the trash', async () => {
  const item = CID.parse((await trees[0].stat('/last')).Hash)
  await trees[0].files('rm?arg=/last')

  await cluster[2].start()
  await eventually('the old roots have ended', async () => (await pins()).length === 1)
  await settle(cluster)
  assert.equal((await pins({ removed: true })).length, 1)

  const { store } = cluster[2].peer.rpc.deps
  await store.gc({})
  assert.ok(store.has(item))
})
