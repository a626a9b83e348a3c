// A local change that cannot be shared at once is shared soon after, or the status says why not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { root, started, World } from './world.ts'

test('the status reports a failure for as long as changes cannot be recorded', async () => {
  const world = await World.open()
  await world.start()
  const { gate } = world.state
  world.state.gate = () => Promise.reject(new Error('the home is full'))
  world.save('photo', 'new')
  await world.clock.advance(10_000)
  assert.match(world.disk.status().failure ?? '', /cannot be recorded: the home is full/)
  world.state.gate = gate
  await world.rest()
  assert.deepEqual([world.isInStep, world.disk.status().failure], [true, undefined])
  await world.kill()
})

test('a growing file is read once a minute, and as soon as it stops changing', async () => {
  const world = await World.open()
  await world.start()
  for (let lines = 1; lines <= 450; lines++) {
    world.save('log', 'line '.repeat(lines))
    await world.clock.advance(200)
  }
  assert.equal(world.state.told.size, 2)
  await world.clock.advance(1_000)
  assert.ok(world.isInStep)
  await world.kill()
})

test('a large file that is filled in any order is not read again for each piece', async (t) => {
  const world = await started(t)
  const bytes = Buffer.alloc(2 ** 20 + 1)
  for (let piece = 0; piece < 40; piece++) {
    bytes[(piece * 389_017) % bytes.length] = 1
    world.files.put(`${root}/film.part`, Buffer.from(bytes))
    await world.clock.advance(1_200)
  }
  assert.ok(world.state.told.size <= 4, `${world.state.told.size} versions`)
  await world.clock.advance(20_000)
  assert.ok(world.state.live.has('film.part'))
  assert.deepEqual(world.disk.status().problems, [])
})

test('a folder whose disk hangs is paused, and not reported as in sync', async (t) => {
  const world = await World.open()
  const [process, disk] = [world.files.process.bind(world.files), { silentMs: 30_000 }]
  t.mock.method(world.files, 'process', (gate) => Object.assign(process(gate), { silentMs: () => disk.silentMs }))
  await world.start()
  t.after(() => world.kill())
  await world.rest()
  assert.equal(world.disk.status().state, 'watching')
  disk.silentMs = 60_000
  assert.partialDeepStrictEqual(world.disk.status(), { state: 'paused', why: `the disk of '${root}' does not answer` })
})
