// A disk that is older than its index is held, not shared. What users do with old files stays an ordinary edit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { root, started } from './world.ts'

const heldIn = (world) => (world.disk.status().held?.paths ?? []).map(({ path }) => path).sort()

const changes = {
  edited: (world) => world.save('d/edited', 'newer'),
  added: (world) => world.save('added', 'added'),
  deleted: (world) => world.delete('d/deleted'),
  'new directory': (world) => world.files.makeFolder(`${root}/d/new`),
  'received edit': (world) => world.saveElsewhere('d/edited', 'received'),
  'received edit with an old date': (world) => world.saveElsewhere('d/edited', 'received', { mtimeMs: 1 }),
  'received deletion': (world) => world.state.elsewhereDone('d/deleted', undefined),
}

/** A stopped world whose disk has gone back to before the changes. */
async function rolledBack(context, made) {
  const world = await started(context)
  for (const path of ['same', 'd/edited', 'd/deleted']) world.save(path, `old ${path}`)
  await world.rest()
  const [restore, nodes] = [world.files.snapshot(), world.files.nodes]
  // Files that were set aside would let the program repeat its own writes.
  world.state.isSafeNow = true
  for (const change of made) await change(world)
  await world.clock.advance(700_000)
  await world.kill()
  restore()
  return { world, nodes }
}

async function start(world) {
  await world.start()
  await world.clock.advance(20_000)
}

for (const [name, change] of Object.entries(changes))
  test(`a snapshot from before one change is held: ${name}`, async (context) => {
    const { world } = await rolledBack(context, [change])
    const [onDisk, inState] = [world.onDisk, world.inState]
    await start(world)
    assert.deepEqual([world.onDisk, world.inState, heldIn(world).length], [onDisk, inState, 1])
  })

test('a snapshot from before a received deletion is held although no scan has followed the deletion', async (context) => {
  const world = await started(context)
  // A deleted file would be set aside, which lets the program repeat its deletion.
  world.save('d/same', 'same')
  world.files.makeFolder(`${root}/d/empty`)
  await world.rest(60_000)
  assert.ok(world.state.live.has('d/empty'))
  const restore = world.files.snapshot()
  world.state.elsewhereDone('d/empty', undefined)
  await world.clock.advance(500)
  await world.kill()
  restore()
  await start(world)
  assert.deepEqual([world.state.live.has('d/empty'), heldIn(world)], [false, ['d/empty']])
})

const all = [changes.edited, changes.added, changes.deleted]

for (const decision of ['accept', 'revert'])
  test(`${decision} ends the hold, and a new file is shared meanwhile`, async (context) => {
    const { world } = await rolledBack(context, all)
    world.save('fresh', 'fresh')
    await start(world)
    assert.deepEqual([heldIn(world), 'fresh' in world.inState], [['added', 'd/deleted', 'd/edited'], true])
    const expected = decision === 'accept' ? world.onDisk : world.inState
    await world.clock.until(world.disk[decision]())
    await world.rest(60_000)
    await world.kill()
    world.delete('same')
    delete expected.same
    await start(world)
    assert.deepEqual([world.onDisk, world.inState, heldIn(world)], [expected, expected, []])
  })

function copyBack(world, nodes) {
  const entries = [...nodes].filter(([path]) => path.startsWith(root))
  world.files.delete(root)
  for (const [path, { kind, bytes }] of entries)
    kind === 'folder' ? world.files.makeFolder(path) : world.files.put(path, bytes)
  for (const [path, { mtimeMs }] of entries) world.files.setAttributes(path, { mtimeMs })
}

test('a backup that is copied back with its times is held', async (context) => {
  const { world, nodes } = await rolledBack(context, all)
  copyBack(world, nodes)
  await start(world)
  assert.deepEqual(heldIn(world), ['added', 'd/deleted', 'd/edited'])
})

test('an old file that is copied back, a deletion and a directory that is moved into place are edits', async (context) => {
  const world = await started(context)
  for (const path of ['/photos/file', '/elsewhere/d/a']) world.files.put(path, Buffer.from(`old ${path}`))
  const { bytes, mtimeMs } = world.files.nodeAt('/photos/file')
  await world.rest()
  for (const path of ['file', 'gone', 'd/a', 'd/b']) world.save(path, `new ${path}`)
  await world.rest()
  await world.kill()
  for (const path of ['file', 'gone', 'd']) world.delete(path)
  world.files.put('/photos/file', bytes)
  world.files.setAttributes('/photos/file', { mtimeMs })
  world.files.rename('/elsewhere/d', '/photos/d')
  await start(world)
  assert.deepEqual([heldIn(world), world.isInStep], [[], true])
})

/** Runs `act` once, just before the first call of the next process that `isDue` accepts. */
function interrupt(world, name, isDue, act) {
  const process = world.files.process.bind(world.files)
  const interruption = { isDone: false }
  world.files.process = (gate) => {
    const files = process(gate)
    const call = async (...given) => {
      if (!interruption.isDone && isDue(given.flat())) {
        interruption.isDone = true
        await act()
      }
      return await files[name](...given)
    }
    return { ...files, [name]: call }
  }
  return interruption
}

const replace = (world, path) => {
  world.save('saving', `replaced ${path}`)
  world.files.rename(`${root}/saving`, `${root}/${path}`)
}
const swapDirectories = (world) => {
  world.files.losesEvent = () => true
  world.files.exchange(`${root}/d`, `${root}/e`)
}

for (const [name, call, place, act] of [
  ['an atomic save in the top directory', 'list', root, (world) => replace(world, 'file')],
  ['a deletion before the top directory is listed', 'list', root, (world) => world.delete('file')],
  ['a deletion before its stat', 'statAll', `${root}/file`, (world) => world.delete('file')],
  ['an unwatched swap of two directories', 'list', `${root}/d`, swapDirectories],
])
  test(`an edit between the steps of the first scan is no rollback: ${name}`, async (context) => {
    const world = await started(context)
    for (const path of ['file', 'd/file', 'e/file']) world.save(path, `old ${path}`)
    await world.rest()
    for (const path of ['file', 'd/file']) world.save(path, `new ${path}`)
    await world.rest()
    await world.kill()

    const interruption = interrupt(
      world,
      call,
      (given) => given.includes(place),
      () => act(world),
    )
    await start(world)
    assert.deepEqual([interruption.isDone, heldIn(world), world.isInStep], [true, [], true])
  })

test('a save beside a lost file, while its batch is being read, does not hide the rollback', async (context) => {
  const { world } = await rolledBack(context, [(world) => world.save('d/lost', 'lost')])
  world.save('fresh', 'fresh')
  const interruption = interrupt(world, 'add', Boolean, () => world.save('d/later', 'later'))
  await start(world)
  assert.deepEqual([interruption.isDone, heldIn(world)], [true, ['d/lost']])
})

test('a save beside a directory that was copied back, while its batch is being read, does not hide the rollback', async (context) => {
  const world = await started(context)
  for (const path of ['same', 'd/e/file']) world.save(path, `old ${path}`)
  await world.rest()
  const { nodes } = world.files
  world.save('d/e/file', 'newer')
  await world.rest()
  await world.kill()
  copyBack(world, nodes)

  const interruption = interrupt(world, 'addAll', Boolean, () => world.save('d/later', 'later'))
  await start(world)
  assert.deepEqual([interruption.isDone, heldIn(world)], [true, ['d/e/file']])
})

test('a kill between indexing swapped directories and their files is no rollback', async (context) => {
  const world = await started(context)
  for (const path of ['d/file', 'e/file']) world.save(path, `old ${path}`)
  await world.rest()
  world.save('d/file', 'newer')
  await world.rest()
  await world.kill()
  world.files.exchange(`${root}/d`, `${root}/e`)
  world.save('d/file', 'edited')

  // The file changes while it is read, so the scan leaves it for later.
  const interruption = interrupt(world, 'add', Boolean, () => world.save('d/file', 'newest'))
  const { index } = world
  const [directory, file] = [index.get('d'), index.get('d/file')]
  await world.start()
  for (let ms = 0; ms < 1_000 && index.get('d').stat.fingerprint === directory.stat.fingerprint; ms++)
    await world.clock.advance(1)
  await world.kill()
  assert.deepEqual([interruption.isDone, index.get('d/file').tag], [true, file.tag])

  await start(world)
  assert.deepEqual([heldIn(world), world.isInStep], [[], true])
})

test('an edit of a received file before a busy program has indexed it is no rollback after a kill', async (context) => {
  const world = await started(context)
  world.save('d/other', 'other')
  await world.rest()
  await world.kill()

  const process = world.files.process.bind(world.files)
  world.files.process = (gate) => {
    const files = process(gate)
    const moveAll = async (moves) => {
      const stats = await files.moveAll(moves)
      await sleep(world.clock, 100)
      world.save('d/file', 'edited')
      await sleep(world.clock, 1_000)
      // The process ends after it has indexed the file, and before it has scanned the edit.
      world.state.gate = () => Promise.reject(new Error('killed'))
      return stats
    }
    return { ...files, moveAll }
  }
  await start(world)
  await world.saveElsewhere('d/file', 'received')
  await world.clock.advance(3_000)
  await world.kill()
  assert.ok(world.index.get('d/file').receivedAtMs)

  await start(world)
  assert.deepEqual([heldIn(world), world.isInStep], [[], true])
})
