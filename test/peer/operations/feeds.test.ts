// A new head of a feed costs what is new in it, on the writer and on its holders, with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../../src/core/block.ts'
import { encodeCbor } from '../../../src/core/cbor.ts'
import { simulatedCluster } from '../silence/cluster.ts'

const length = 600

async function withFeed({ recordBytes = 200, settings = undefined } = {}) {
  const machines = await simulatedCluster(5, settings)
  const [{ peer, store }] = machines
  const reads = { count: 0 }
  for (const machine of machines) {
    const get = machine.store.get.bind(machine.store)
    machine.store.get = (...given) => {
      reads.count++
      return get(...given)
    }
  }

  let head = null
  const record = () => ({ before: head, data: new Uint8Array(recordBytes) })
  using lease = store.lease('test')
  await using writer = store.writer(lease)
  for (let at = 0; at < length; at++) {
    const block = Block.of(codecs.dagCbor, encodeCbor(record()))
    await machines.call(writer.put(block))
    head = block.cid
  }
  await machines.call(writer.flush())
  await machines.call(peer.pinAdd(`${head}`, { wait: 3 }))

  const append = async (options = {}, by = peer) => {
    const before = reads.count
    const { cid } = await machines.call(by.dag.putValue(record(), { wait: 3, replaces: `${head}`, ...options }))
    const cost = reads.count - before
    head = CID.parse(cid)
    return { cost, ...(await machines.call(machines[0].online.components.pins.status(head))) }
  }
  return Object.assign(machines, { append })
}

test('appends stay with the same holders and read few blocks, also after collections and with maxSize', async () => {
  using machines = await withFeed()
  const first = await machines.append()

  for (let at = 0; at < 6; at++) {
    if (at % 2 === 1) for (const { peer } of machines) await machines.call(peer.gc())
    const { cost, holders, size, open } = await machines.append({ maxSize: 1e9 })

    assert.deepEqual(holders, first.holders)
    assert.ok(cost < length / 10, `${cost} blocks were read`)
    assert.ok(size > first.size && size < 1.02 * first.size)
    assert.equal(open, undefined, 'it is not taken for a folder')
  }

  await assert.rejects(machines.append({ maxSize: first.size }), { code: 'DAG_TOO_LARGE' })
})

test('another member continues the feed with the same holders', async () => {
  using machines = await withFeed()
  const { holders } = await machines.append()

  assert.deepEqual((await machines.append({ replaces: undefined }, machines[3].peer)).holders, holders)
})

test('appends do not wait for a holder that has just gone, and the reason names it', async () => {
  using machines = await withFeed()
  const { holders, cid } = await machines.append()
  const [writer, ...others] = machines
  const idOf = ({ online }) => online.components.members.self
  const lost = others.find((machine) => holders.includes(idOf(machine)))
  const isKnownGone = () =>
    machines.every((one) => one === lost || one.online.components.members.member(idOf(lost)).liveness === 'dead')

  machines.cluster.crash(lost.sim, { power: true })
  await machines.run(120_000, isKnownGone)
  const next = await machines.call(writer.peer.dag.putValue({ before: CID.parse(cid) }, { replaces: cid }))
  assert.match(next.note, /stays pinned for now.*waits for a member that is offline/)

  const { why } = await machines.call(writer.online.components.pins.status(CID.parse(next.cid)))
  assert.match(why, new RegExp(`${idOf(lost)} is offline; if it stays offline, another machine gets a copy`))

  await machines.run(15 * 60_000)
  const pins = await machines.call(Array.fromAsync(writer.online.components.pins.list()))
  assert.deepEqual(
    pins.map(({ cid, held }) => [cid, held]),
    [[next.cid, 3]],
  )
})

test('appends do not wait for a holder that is only suspected', async () => {
  using machines = await withFeed()
  const { holders, cid } = await machines.append()
  const [writer, ...others] = machines
  const lost = others.find(({ online }) => holders.includes(online.components.members.self))
  const { self } = lost.online.components.members

  machines.cluster.crash(lost.sim, { power: true })
  await machines.run(120_000, () => writer.online.components.members.member(self).liveness === 'suspect')
  const next = await machines.call(writer.peer.dag.putValue({ before: CID.parse(cid) }, { replaces: cid }))
  assert.match(next.note, /stays pinned for now.*a member does not answer/)
})

test('a feed that is larger than a group is extended without new groups', async () => {
  using machines = await withFeed({ recordBytes: 4_000, settings: () => ({ capacity: 32_000_000 }) })
  await machines.append()
  const { cost, groups, held, size } = await machines.append()

  assert.ok(size > 2 * 2 ** 20)
  assert.deepEqual({ groups, held }, { groups: undefined, held: 3 })
  assert.ok(cost < length / 10, `${cost} blocks were read`)
})
