// The traffic and disk access of idle peers, and the changes and failures that they still detect.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { times } from '../../../src/core/times.ts'
import { streamOf } from '../../../src/lab/sim/peer/program.ts'
import { hourMs, householdOf, minuteMs, secondMs } from './household.ts'

const sees = (machine, other) => machine.online.components.members.member(other.sim.peer).liveness
const write = (machine, path) => machine.disks[0].write(path, `text of ${path}`, { isPrivate: false })
const has = (machine, path) => machine.disks[0].tree.has(path)
const untilBatchMs = ({ cluster }) => times.batchEveryMs - (cluster.time.nowMs % times.batchEveryMs)

for (const isPrivate of [false, true])
  test(`idle peers leave their disks alone, whatever the number of ${isPrivate ? 'private' : 'plain'} folders`, async () => {
    const costs = []
    for (const folders of [1, 10]) {
      using house = await householdOf({ folders, isPrivate })
      costs.push(await house.costOf(1.5 * hourMs))
    }
    for (const { commits, accesses, sentBytes, events } of costs) {
      assert.deepEqual({ commits, accesses }, { commits: 0, accesses: 0 })
      assert.ok(sentBytes < 200_000 && sentBytes < 1.1 * costs[0].sentBytes, `${sentBytes} bytes`)
      assert.ok(events < 1.1 * costs[0].events, `${events} events`)
    }
  })

test('an edit is synchronized at once, and wakes no other folder', async () => {
  using house = await householdOf()
  const others = () => house.map(({ disks }) => disks[1].accesses)
  const before = others()
  write(house[0], 'letter')
  assert.ok(await house.run(2 * secondMs, () => house.every((machine) => has(machine, 'letter'))))
  await house.run(10 * secondMs)
  const [{ replication }] = await house.call(Array.fromAsync(house[1].peer.folders.status('f0')))
  assert.deepEqual([replication.state, replication.copies], ['safe', 3])
  await house.run(3 * minuteMs)
  assert.deepEqual(others(), before)
})

for (const [what, power, withinMs] of [
  ['a closed connection', false, 10 * secondMs],
  ['silence', true, minuteMs],
])
  test(`${what} reveals a lost machine`, async () => {
    using house = await householdOf({ folders: 0 })
    house.cluster.crash(house[2].sim, { power })
    assert.ok(await house.run(withinMs, () => [0, 1].every((at) => sees(house[at], house[2]) === 'dead')))
  })

test('a failed request reveals a silent machine before the next probe', async () => {
  using house = await householdOf({ folders: 0, capacities: [1e9, 1e9] })
  const latency = () => house[0].online.components.members.member(house[1].sim.peer).latencyMs
  const before = latency()
  assert.ok(await house.run(minuteMs, () => latency() !== before))
  house.cluster.sleep(house[1].sim)
  await house.call(Array.fromAsync(house[0].peer.members()))
  assert.ok(await house.run(2 * secondMs, () => sees(house[0], house[1]) !== 'alive'))
})

test('the others stay idle while a laptop sleeps, and it catches up when it wakes', async () => {
  using house = await householdOf()
  house.cluster.sleep(house[2].sim)
  await house.run(5 * minuteMs)
  write(house[0], 'letter')
  await house.run(5 * minuteMs)
  const { sentBytes, accesses } = await house.costOf(hourMs)
  assert.ok(sentBytes < 100_000 && accesses === 0, `${sentBytes} bytes, ${accesses} accesses`)
  house.cluster.wake(house[2].sim)
  assert.ok(await house.run(15 * secondMs, () => has(house[2], 'letter')))
})

test('a machine that owns no records finds a change whose broadcast it missed', async () => {
  using house = await householdOf({ folders: 1, capacities: [1e9, 1e9, 0] })
  await house.run(5 * minuteMs)
  assert.ok(house[2].online.folders.get('f0').activity.isIdle)
  house[2].isDeaf = true
  write(house[0], 'letter')
  assert.ok(await house.run(70 * secondMs, () => has(house[2], 'letter')))
})

test('a batch finds a change that the watcher missed, and scans then continue', async () => {
  using house = await householdOf({ folders: 1, capacities: [1e9, 1e9] })
  house[0].disks[0].files.losesEvent = () => true
  write(house[0], 'unseen')
  await house.run(untilBatchMs(house) + 10 * minuteMs)
  assert.ok(has(house[1], 'unseen'))
  write(house[0], 'unseen too')
  assert.ok(await house.run(minuteMs, () => has(house[1], 'unseen too')))
})

test('every batch audits every copy, so that proofs never lapse', async () => {
  using house = await householdOf({ folders: 0, capacities: [1e9, 1e9] })
  const pins = 80
  for (let at = 0; at < pins; at++) await house.call(house[0].peer.add(streamOf(Buffer.from(`${at}`)), { copies: 2 }))
  const audits = () =>
    house
      .map(({ online }) => online.loops.map((loop) => loop.status()).find(({ name }) => name === 'auditing holders'))
      .reduce((sum, { status }) => sum + Number(/\d+/.exec(status)[0]), 0)
  await house.run(10 * minuteMs)
  for (let batch = 0; batch < 2; batch++) {
    const before = audits()
    await house.run(untilBatchMs(house) - minuteMs)
    assert.equal(audits(), before)
    await house.run(3 * minuteMs)
    assert.ok(audits() >= before + 2 * pins)
  }
  await house.run(hourMs)
  const listed = await house.call(Array.fromAsync(house[1].peer.pinList()))
  assert.deepEqual(
    listed.map(({ held }) => held),
    Array(pins).fill(2),
  )
})

test('a day later a lost head is published again, and no other', async () => {
  using house = await householdOf({ folders: 1, capacities: [1e9, 1e9] })
  const { records } = house[0].online.components
  const heads = async () => (await house.call(records.list('folder-head/'))).entries
  const [lost, kept] = (await heads()).sort((a) => (a.key.endsWith(house[0].sim.peer) ? -1 : 1))
  await house.call(records.remove(lost.key))
  house.cluster.skip(24 * hourMs)
  await house.run(3 * minuteMs)
  const after = new Map((await heads()).map((head) => [head.key, head]))
  assert.ok(after.get(lost.key).siblings[0].value)
  assert.equal(after.get(kept.key).context, kept.context)
})
