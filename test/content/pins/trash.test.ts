// The trash: unpinned or expired content can be restored with all its copies, and is evicted first when space is short.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { PinInfo } from '../../../src/api/pins.ts'
import { sleep } from '../../../src/base/clock.ts'
import { followTagOf } from '../../../src/content/pins/name-tags.ts'
import {
  copiesOf,
  decodePin,
  encodePin,
  isTrash,
  isWanted,
  mergePins,
  type Pin,
  pinKey,
} from '../../../src/content/pins/pin.ts'
import { oldestTrash, removed, restored } from '../../../src/content/pins/trash.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { World } from './world.ts'

const minuteMs = 60_000
const trashMs = 20 * minuteMs

async function inTrash(world: World): Promise<PinInfo[]> {
  return await world.run(Array.fromAsync(world.peer('A').pins.list({ removed: true })))
}

test('unpinned content stays for the trash period, and is restored as it was', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'], { trashMs })
  const dag = world.dag()
  await world.pin('A', dag, { copies: 2 })
  await world.run(world.peer('A').pins.wait(dag.root, 2))
  await world.rest()
  const holders = await world.holders(dag)
  assert.ok(await world.run(world.peer('B').pins.unpin(dag.root)))
  assert.equal(await world.run(world.peer('B').pins.unpin(dag.root)), false)
  assert.equal(await world.status(dag), undefined)
  await world.rest(trashMs / 2)
  assert.deepEqual(await world.holders(dag), holders)
  assert.deepEqual(
    (await inTrash(world)).map(({ cid }) => cid),
    [String(dag.root)],
  )
  assert.ok(await world.run(world.peer('C').pins.restore(dag.root)))
  await world.rest(trashMs)
  assert.equal((await world.status(dag))?.held, 2)
  assert.deepEqual(await inTrash(world), [])
  await world.run(world.peer('A').pins.unpin(dag.root))
  await world.rest(trashMs + 2 * minuteMs)
  assert.deepEqual(await world.holders(dag), [])
  assert.equal(await world.run(world.peer('A').pins.restore(dag.root)), false)
})

test('a search by label returns pins in the trash only if no other pin matches', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'], { trashMs })
  const [first, second, other] = [world.dag(), world.dag(), world.dag()]
  await world.pin('A', first, { label: 'photos' })
  await world.rest(minuteMs)
  await world.pin('B', second, { label: 'photos' })
  await world.pin('B', other, { label: 'music' })
  // Who pins the same without a name takes none away.
  await world.pin('C', second)
  const called = async () => (await world.run(world.peer('D').pins.findByLabel('photos'))).map(({ cid }) => cid)
  assert.deepEqual(await called(), [String(second.root), String(first.root)])
  await world.run(world.peer('A').pins.unpin(second.root))
  assert.deepEqual(await called(), [String(first.root)])
  await world.run(world.peer('A').pins.unpin(first.root))
  assert.deepEqual(await called(), [String(second.root), String(first.root)])
  const { label, by } = (await world.status(other))!
  assert.deepEqual([label, by], ['music', world.peer('B').network.self])
})

test('an expired pin goes to the trash, and a permanently removed one does not', async () => {
  await using world = await World.of(['A', 'B'], { trashMs })
  const [ends, final] = [world.dag(), world.dag()]
  await world.pin('A', ends, { expiresMs: world.clock.nowMs() + minuteMs })
  await world.pin('A', final)
  await world.rest(2 * minuteMs)
  assert.equal(await world.status(ends), undefined)
  assert.deepEqual(
    (await inTrash(world)).map(({ cid }) => cid),
    [String(ends.root)],
  )
  await world.run(world.peer('B').pins.unpin(final.root, { isFinal: true }))
  await world.run(world.peer('B').pins.unpin(ends.root, { isFinal: true }))
  await world.rest()
  assert.deepEqual([await world.holders(ends), await world.holders(final), await inTrash(world)], [[], [], []])
})

test('pins in the trash do not keep a member from leaving', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'], { trashMs })
  const dag = world.dag()
  await world.pin('A', dag, { copies: 2 })
  await world.rest()
  const holders = await world.holders(dag)
  const leavers = new Set(['A', holders.find((name) => name !== 'A')!])
  await world.run(world.peer('D').pins.unpin(dag.root))
  for (const name of leavers) world.set(name, { state: 'leaving' })
  await world.rest(5 * minuteMs)
  for (const name of leavers) {
    assert.ok(world.peer(name).pins.drained(), `${name} has nothing that others wait for`)
    assert.equal(await world.clock.until(world.peer(name).pins.proveDrained()), true)
  }
})

test('a pin that is restored while a machine is about to leave makes it wait', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'], { trashMs })
  const dags = [world.dag(), world.dag()] as const
  for (const dag of dags) await world.pin('A', dag, { copies: 1 })
  await world.rest()
  for (const dag of dags) await world.run(world.peer('D').pins.unpin(dag.root))
  world.set('A', { state: 'leaving' })
  await world.rest(5 * minuteMs)
  assert.ok(world.peer('A').pins.drained())
  // The other one takes its time.
  world.records.slowly = (key) => (key === pinKey(dags[1].root) ? sleep(world.clock, 10_000) : Promise.resolve())
  const proving = world.peer('A').pins.proveDrained()
  await world.rest(1_000)
  assert.ok(await world.run(world.peer('D').pins.restore(dags[0].root)))
  assert.equal(await world.run(proving), false)
})

test('the trash is evicted for wanted pins, oldest first', async () => {
  await using world = new World({ trashMs })
  await world.join('A', { capacity: 0 })
  const pins = Array.from({ length: 4 }, () => world.dag())
  await world.join('B', { capacity: 3.5 * pins[0]!.bytes })
  for (const dag of pins.slice(0, 3)) {
    await world.pin('A', dag, { copies: 1, offload: true })
    await world.run(world.peer('A').pins.wait(dag.root, 1))
    await world.run(world.peer('A').pins.releaseOwnCopy(dag.root))
  }
  for (const dag of pins.slice(0, 2)) {
    await world.run(world.peer('A').pins.unpin(dag.root))
    await world.rest()
  }
  await world.pin('A', pins[3]!, { copies: 1 })
  await world.rest(5 * minuteMs)
  const there = await Promise.all(pins.map(async (dag) => (await world.holders(dag)).includes('B')))
  assert.deepEqual(there, [false, true, true, true])
})

test("a followed name's version evicts earlier versions, and none of the user's trash", async () => {
  await using world = new World({ trashMs })
  const [own, first, second, large] = [world.dag(), world.dag(), world.dag(), world.dag(6)]
  await world.join('A', { capacity: 0 })
  await world.join('B', { capacity: 2.5 * own.bytes })
  const tag = followTagOf('any')
  const pinAndRemove = async (dag, options) => {
    await world.pin('A', dag, { copies: 1, ...options })
    await world.rest(3 * minuteMs)
    assert.ok((await world.holders(dag)).includes('B'))
    await world.run(world.peer('A').pins.unpin(dag.root, options))
    await world.rest()
  }

  await pinAndRemove(own, {})
  await pinAndRemove(first, { tag })
  await pinAndRemove(second, { tag })
  await world.pin('A', large, { copies: 1, tag })
  await world.rest(3 * minuteMs)
  const there = await Promise.all([own, first, large].map(async (dag) => (await world.holders(dag)).includes('B')))
  assert.deepEqual(there, [true, false, false])
})

test("a holder refuses a followed name's version that would leave less than twice its reserve", async () => {
  await using world = new World({ trashMs })
  await world.join('A', { capacity: 0 })
  await world.join('B')
  world.peer('B').store.room.space = async () => ({ totalBytes: 1e9, freeBytes: 3e6, reserveBytes: 2e6 })

  const [own, version] = [world.dag(), world.dag()]
  await world.pin('A', version, { copies: 1, tag: followTagOf('any') })
  await world.rest()
  await world.pin('A', own, { copies: 1 })
  await world.rest()
  const there = await Promise.all([own, version].map(async (dag) => (await world.holders(dag)).includes('B')))
  assert.deepEqual(there, [true, false])
})

test('a restored pin is not evicted, even by a holder that has not been notified yet', async () => {
  await using world = new World({ trashMs })
  await world.join('A', { capacity: 0 })
  const [restored, other] = [world.dag(), world.dag()]
  await world.join('B', { capacity: 1.5 * restored.bytes })
  await world.pin('A', restored, { copies: 1, offload: true })
  await world.run(world.peer('A').pins.wait(restored.root, 1))
  await world.run(world.peer('A').pins.releaseOwnCopy(restored.root))
  await world.run(world.peer('A').pins.unpin(restored.root))
  await world.rest()
  world.records.isQuiet = true
  assert.ok(await world.run(world.peer('A').pins.restore(restored.root)))
  world.records.isQuiet = false
  await world.pin('A', other, { copies: 1 })
  await world.rest(5 * minuteMs)
  assert.deepEqual(await world.holders(restored), ['B'])
})

test('trash is not evicted while its record cannot be read', async () => {
  const replica = { key: 'pin/any', pin: { pinRequests: [{ id: 'a.1', expiresMs: 1 }] }, wasHeld: true, sizeBytes: 7 }
  const evictedWith = (value) => {
    const records = { get: async (key) => ({ key, siblings: [{ value }] }) }
    return oldestTrash({ holdings: { all: () => [replica], dormantTrash: () => [].values() }, records }, 1, {})
  }
  assert.deepEqual(await evictedWith(undefined), [replica])
  assert.deepEqual(await evictedWith(Uint8Array.of(1)), [])
})

test('concurrent removals and restores merge to the same value in any order, also through the previous release', async () => {
  const pinRequest = fc.record({
    id: fc.constantFrom('a', 'b'),
    by: fc.constantFrom('A' as PeerId),
    copies: fc.integer({ min: 1, max: 4 }),
  })
  const acts = fc.array(fc.constantFrom('remove', 'restore'), { maxLength: 4 })
  await fc.assert(
    fc.property(
      fc.uniqueArray(pinRequest, { minLength: 1, selector: ({ id }) => id }),
      acts,
      acts,
      (pinRequests, one, other) => {
        const cid = 'bafkqaaa'
        const start: Pin = {
          cid,
          sizeBytes: 1,
          ended: [],
          holders: [],
          pinRequests: pinRequests.map((w) => ({ ...w, expiresMs: undefined, offload: false })),
        }
        const after = (acts: string[], nowMs: number) =>
          acts.reduce((pin, act) => {
            if (act === 'restore') return isTrash(pin) ? restored(pin, nowMs) : pin
            return isTrash(pin) ? pin : removed(pin, nowMs, trashMs)
          }, start)
        const [a, b] = [after(one, 10), after(other, 20)]
        assert.deepEqual(decodePin(encodePin(mergePins(a, b))), decodePin(encodePin(mergePins(b, a))))
        assert.equal(
          isWanted(a),
          one.filter((act, at) => act !== one[at - 1]).length % 2 === (one[0] === 'restore' ? 1 : 0),
        )
        assert.equal(copiesOf(a), copiesOf(start))
      },
    ),
  )
})
