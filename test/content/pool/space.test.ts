// A home whose disk fills with versions, and the budget for them. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { overBudget } from '../../../src/folders/space/history-size.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { fileOf, hourMs, worldOf } from './world.ts'

const { name } = poolFolder
const saves = Array.from({ length: 14 }, (_, at) => fileOf(`save ${at}`, 200_000))
const write = ({ disk }, path, { text }) => disk.write(path, text, { isPrivate: false })
const statusOf = async (world, { program }, options) =>
  (await world.call(Array.fromAsync(program.peer.folders.status(name, options))))[0]

async function saveAll(world, machine) {
  for (const save of saves) {
    write(machine, 'mail', save)
    await world.cluster.time.run(8_000)
  }
  await world.cluster.time.run(120_000)
}

test('a machine whose disk fills with versions leaves them to one that proves them, and takes them back when there is room', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }], { copies: 2 })
  const [anna, ben] = world
  ben.limitDisk(1_500_000)
  await saveAll(world, anna)
  const { state, shortage, history } = await statusOf(world, ben)
  assert.deepEqual([state, shortage.state, history.largest[0].path], ['in step', 'lean', 'mail'])
  assert.match(shortage.mend, /--history-max/)
  assert.ok(saves.every(({ cid }) => anna.holds(cid)))
  assert.ok(!saves.some(({ cid }) => ben.holds(cid)))
  ben.limitDisk(10_000_000)
  await world.pass(hourMs, 2)
  assert.equal((await statusOf(world, ben)).shortage, undefined)
  assert.ok(saves.every(({ cid }) => ben.holds(cid)))
})

test('a private folder leaves its versions to a holder too', async () => {
  using world = await worldOf([{}, {}])
  const [anna] = world
  await world.call(anna.program.share({ ...poolFolder, isPrivate: true }, 'whole', 1_000 * hourMs))
  anna.limitDisk(1_500_000)
  await saveAll(world, anna)
  const { state, shortage } = await statusOf(world, anna)
  assert.deepEqual([state, shortage.state], ['in step', 'lean'])
})

test('a machine that alone has the versions keeps them and its reserve, says why it waits, and goes on when there is room', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }], { copies: 2 })
  const [anna, ben] = world
  ben.cutOff()
  anna.limitDisk(1_500_000)
  await saveAll(world, anna)
  const { state, lean, shortage } = await statusOf(world, anna)
  assert.deepEqual([state, lean, shortage.state], ['paused', false, 'waiting'])
  assert.ok(saves.slice(0, 6).every(({ cid }) => anna.holds(cid)))
  assert.ok((await anna.program.folder.headroom.space()).freeBytes > 50_000)
  anna.limitDisk(10_000_000)
  await world.cluster.time.run(10_000)
  assert.ok(anna.holds(saves.at(-1).cid))
  assert.equal((await statusOf(world, anna)).shortage, undefined)
})

test('a budget deletes the oldest versions of the largest history everywhere, and neither small histories nor renamed files', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }], { copies: 2 })
  const [anna, ben] = world
  const { folders } = anna.program.peer
  const [note, film] = [fileOf('note', 1_000), fileOf('film', 250_000)]
  await world.call(anna.program.put('note', note.bytes))
  await world.call(anna.program.put('film', film.bytes))
  await world.call(anna.program.delete('note'))
  await world.call(folders.move(name, 'film', 'moved'))
  await assert.rejects(world.call(folders.set(name, { historyMax: 20 })), /at least 1 MB/)
  await world.call(folders.set(name, { historyMax: 1_100_000 }))
  assert.equal((await world.call(folders.set(name, { keepMs: 1000 * hourMs }))).historyMax, 1_100_000)
  await saveAll(world, ben)
  await world.pass(hourMs, 2)
  assert.equal((await statusOf(world, ben, { disk: true })).history.size, 1_001_000)
  assert.deepEqual(
    saves.map(({ cid }) => world.holders(cid)),
    [...Array(8).fill(0), ...Array(6).fill(2)],
  )
  assert.equal(world.holders(note.cid), 2)
})

test('what a budget drops is enough, no more than one version too much, and the oldest of each file', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = seededRandom(seed)
    const pick = (most) => Math.floor(random.unit() * most)
    const sum = (some) => some.reduce((total, { bytes }) => total + bytes, 0)
    const files = Array.from({ length: 1 + pick(8) }, (_, path) => {
      const versions = Array.from({ length: pick(6) }, (_, at) => ({ key: `${path}.${at}`, bytes: 1 + pick(100) }))
      return { path, versions, bytes: sum(versions) }
    }).sort((a, b) => b.bytes - a.bytes)
    const budget = pick(sum(files) + 50)
    const going = overBudget({ bytes: sum(files), files }, budget)
    const left = files.map(({ versions }) => versions.filter(({ key }) => !going.has(key)))
    assert.ok(sum(left.flat()) <= budget && (going.size === 0 || sum(left.flat()) > budget - 100), `seed ${seed}`)
    for (const [at, kept] of left.entries()) assert.deepEqual(kept, files[at].versions.slice(0, kept.length))
  }
})
