// `dag.putAll`: many values under one pin.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { blockOfValue } from '../../../src/content/files/unixfs/values.ts'
import { limits } from '../../../src/core/limits.ts'
import { invited, link, temporary } from './peers.ts'

test('a batch is one pin, replicated with what its values link to', async () => {
  await using first = await temporary()
  await using second = await invited(first)
  const file = await second.add(Buffer.from('only on the second'), { pin: false })
  const numbered = Array.from({ length: 1_100 }, (_, number) => ({ number }))
  const values = [{ file: link(file), later: blockOfValue({ number: 5 }).cid }, ...numbered, { number: 0 }]
  const expected = values.map((value) => `${blockOfValue(value).cid}`)

  const putting = first.dag.putAll(values, { wait: 2 })
  numbered[7]!.number = -1
  const { cid, cids, held } = await putting
  assert.deepEqual([cids, held], [expected, 2])
  assert.deepEqual(await Array.fromAsync(first.pinList(), (pin) => pin.cid), [cid])

  await first.close()
  await second.gc()
  assert.deepEqual(await second.dag.get(cids[8]!), { number: 7 })
  assert.equal(await second.dag.get(`${cid}/parts/1/values/0/number`), 1_023)
  assert.equal(await text(second.cat(`${cids[0]}/file`)), 'only on the second')
})

test('a batch may be empty, unpinned, or come from a generator that reuses its object', async () => {
  await using peer = await temporary()
  async function* counted() {
    for (const value = { number: 0 }; value.number < 3; value.number++) yield value
  }

  const { cid, cids } = await peer.dag.putAll(counted(), { pin: false })
  assert.deepEqual(await Promise.all(cids.map((each) => peer.dag.get(`${each}/number`))), [0, 1, 2])
  assert.deepEqual(
    (await Array.fromAsync(peer.blockstore.getAll(), (pair) => `${pair.cid}`)).sort(),
    [cid, ...cids].sort(),
  )
  assert.deepEqual(await peer.dag.get((await peer.dag.putAll([])).cid), { values: [] })
})

test('a refused batch stores nothing, and the error names the value and the property', async () => {
  await using peer = await temporary()
  await peer.folders.create('diary', { private: true })
  const secret = link(await peer.folders.put('diary', 'page', 'secret'))
  const cycle = { list: [] as unknown[] }
  cycle.list.push(cycle)

  for (const wrong of [undefined, Number.NaN, 2n ** 64n, new Date(), () => {}, '\ud800', { '/': 'x' }])
    await assert.rejects(peer.dag.putAll(['good', { list: [1, { wrong }] }]), {
      code: 'VALUE_INVALID',
      message: /^values\[1\]: .*"list\/1\/wrong"/,
    })
  await assert.rejects(peer.dag.put(cycle), { code: 'VALUE_INVALID', message: /"list\/0" contains itself/ })
  for (const pin of [true, false])
    await assert.rejects(peer.dag.putAll(['good', [secret]], { pin }), /is in a private folder/)

  const large = new Uint8Array(2 ** 20)
  await assert.rejects(peer.dag.putAll(Array(limits.batchBytesMax / large.length).fill(large)), {
    code: 'DAG_TOO_LARGE',
  })
  await assert.rejects(peer.dag.putAll('good'), { code: 'REQUEST_INVALID' })

  assert.deepEqual(await Array.fromAsync(peer.pinList()), [])
  assert.equal(await peer.blockstore.has(blockOfValue('good').cid), false)
})
