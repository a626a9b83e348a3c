// A coordinator skips a failing holder for ten minutes, so the holder must report when its obstacle is gone.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Coordinator } from '../../../src/content/pins/coordinator/coordinator.ts'
import { Holder } from '../../../src/content/pins/holder/holder.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { fileOf, hourMs, worldOf } from './world.ts'

const { name } = poolFolder
const pair = () => worldOf([{ role: 'whole' }, { role: 'whole' }], { copies: 2 })

async function assertSafe(world) {
  const { peer, folder } = world[0].program
  await world.call(peer.wait({ folder: name }))
  assert.partialDeepStrictEqual(await world.call(folder.replication.status()), { state: 'safe', copies: 2 })
}

test('a resumed folder gets its copies at once, whichever message the resume overtakes', async ({ mock }) => {
  using world = await pair()
  const [{ program: writer }, { program: paused }] = world
  const asked = mock.method(Holder.prototype, 'hold').mock
  for (const afterMs of [...Array.from({ length: 20 }, (_, at) => 2 * at), 5_000, 90_000]) {
    await world.call(paused.peer.folders.pause(name))
    await world.cluster.time.run(5_000)
    await world.call(writer.put(`after ${afterMs}`, fileOf(`${afterMs}`, 100).bytes))
    asked.resetCalls()
    assert.ok(await world.cluster.time.run(60_000, () => asked.callCount() > 0))
    await world.cluster.time.run(afterMs)
    await world.call(paused.peer.folders.resume(name))
    await assertSafe(world)
  }
})

test('a late answer from the time of the pause does not undo the resume', async ({ mock }) => {
  using world = await pair()
  const [{ program: writer }, { program: paused }] = world
  const { hold } = Holder.prototype
  const [refused, late] = [Promise.withResolvers(), Promise.withResolvers()]
  let isDelayed = false
  const asked = mock.method(Holder.prototype, 'hold', async function (request) {
    // The first answer precedes the fetch that the pause refuses.
    await hold.call(this, request)
    await refused.promise
    const answer = await hold.call(this, request)
    isDelayed ||= answer.state === 'failing'
    if (answer.state === 'failing') await late.promise
    return answer
  })
  await world.call(paused.peer.folders.pause(name))
  await world.call(writer.put('later', fileOf('later').bytes))
  assert.ok(await world.cluster.time.run(60_000, () => asked.mock.callCount() > 0))
  await world.cluster.time.run(1_000)
  refused.resolve()
  assert.ok(await world.cluster.time.run(60_000, () => isDelayed))
  await world.call(paused.peer.folders.resume(name))
  await world.cluster.time.run(1_500)
  late.resolve()
  await world.cluster.time.run(1_000)
  await assertSafe(world)
})

test('a folder that is closed while paused gets its copies at once', async () => {
  using world = await pair()
  const [{ program: writer }, { program: paused }] = world
  await world.call(paused.peer.folders.pause(name))
  await world.call(writer.put('later', fileOf('later').bytes))
  await world.pass()
  await world.call(paused.peer.folders.close(name))
  await assertSafe(world)
})

test('a paused machine keeps the files and versions that no third machine can take over', async () => {
  using world = await pair()
  const [{ program: writer }, { program: paused }] = world
  const versions = [fileOf('first'), fileOf('second')]
  for (const { bytes } of versions) {
    await world.call(writer.put('file', bytes))
    await world.pass()
  }
  await world.call(paused.peer.folders.pause(name))
  await world.call(writer.put('later', fileOf('later').bytes))
  await world.pass(hourMs, 3)
  for (const { cid } of versions) assert.equal(world.holders(cid), 2)
})

test('a report that crosses the release of a lean machine does not keep the folder copying', async ({ mock }) => {
  const steps = mock.method(Coordinator.prototype, 'step').mock
  using world = await worldOf([{ role: 'whole' }, { role: 'lean' }], { copies: 2 })
  const [{ program: writer }, lean] = world
  const wait = () => world.call(writer.peer.wait({ folder: name, timeoutMs: 100_000 }))
  await world.call(writer.put('file', fileOf('file', 5_000).bytes))
  await wait()
  const { peerId: id } = await world.call(lean.program.peer.status())
  let reports = 0
  for (const coordinator of new Set(steps.calls.map((call) => call.this)))
    for (const driven of coordinator.coordinated().filter(({ pin }) => pin.group)) {
      driven.released = new Set([id])
      coordinator.reported(id, [{ key: driven.key, state: 'fetching', doneBytes: 0 }])
      reports++
    }
  assert.ok(reports > 0)
  await wait()
})
