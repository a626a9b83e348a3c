// What a mount commits, and what it keeps when sharing fails, the disk is full or its journal is damaged.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { encodeLine } from '../../../src/peer/fuse/journal-format.ts'
import { World } from './world.ts'

const withFile = (name, work) =>
  test(name, { skip: process.platform === 'win32' && 'Windows has no mounts' }, async (t) => {
    using world = await new World(t).start()
    await world.write('f', 'first')
    await world.fs.committer.flush()
    await work(world, world.fs)
  })

withFile('both ways of saving by rename change only the file itself', async (world, { names, committer }) => {
  await world.write('f.tmp', 'second', { syncs: true })
  await names.rename('f.tmp', 'f')
  await committer.flush()
  await names.rename('f', 'f~')
  await world.write('f', 'third', { syncs: true })
  await names.remove('f~')
  await committer.flush()
  const changes = world.commits.flat().map(({ path, from }) => [path, from])
  assert.deepEqual([changes, world.shared], [Array(3).fill(['f', undefined]), { f: 'third' }])
})

withFile('a file that is still open is not shared half written', async (world, { committer }) => {
  await world.write('f', 'half', { syncs: true, closes: false })
  assert.deepEqual([await committer.flush(), world.shared], [{ paths: 1, open: 1, why: undefined }, { f: 'first' }])
})

withFile('an edit that needs a sleeping machine delays no other, and keeps its old name', async (world, { names }) => {
  world.isOffline = true
  await world.write('f', '!', { offset: 5 })
  await names.rename('f', 'g')
  await world.write('other', 'new')
  assert.equal((await world.fs.committer.flush()).why, "'g': asleep")
  assert.deepEqual(world.shared, { f: 'first', other: 'new' })
  await world.start()
  world.isOffline = false
  await world.fs.committer.flush()
  assert.deepEqual(world.shared, { g: 'first!', other: 'new' })
})

for (const powerCut of [false, true])
  withFile(`a write during a commit does not conflict with it after a crash, power cut: ${powerCut}`, async (world) => {
    await world.write('f', 'second')
    const crashed = Promise.withResolvers()
    world.meanwhile = async (stage) => {
      if (stage !== 'commit') return
      world.meanwhile = async () => {}
      await world.write('f', 'third', { syncs: true })
      await new Promise(() => crashed.resolve())
    }
    void world.fs.committer.flush()
    await crashed.promise
    await (await world.start({ powerCut })).fs.committer.flush()
    assert.deepEqual(world.shared, { f: 'third' })
  })

withFile('a full disk refuses writes, and still deletes', async (world, { staging, names, files, committer }) => {
  world.mock.method(staging, 'space', () => ({ freeBytes: 0 }))
  const handle = await names.open('f', { isWriter: true })
  await assert.rejects(world.clock.until(files.write(handle, Buffer.alloc(9 << 20), 0)), { code: 'ENOSPC' })
  for (const path of ['f', 'new']) await assert.rejects(world.write(path, ''), { code: 'ENOSPC' })
  assert.equal(await world.read(handle), 'first')
  await names.remove('f')
  await committer.flush()
  assert.deepEqual(world.shared, {})
})

withFile('a damaged record affects no other, and its bytes are set aside', async (world) => {
  await world.write('rots', 'precious', { syncs: true })
  await world.write('sound', 'kept', { syncs: true })
  const journal = join(world.directory, 'journal')
  writeFileSync(journal, readFileSync(journal, 'utf8').replaceAll('rots', 'rats'))
  await (await world.start()).fs.committer.flush()
  assert.deepEqual(world.shared, { f: 'first', sound: 'kept' })
  const copy = world.warnings[0].split('kept in ')[1]
  assert.ok(readdirSync(copy).some((name) => readFileSync(join(copy, name), 'utf8') === 'precious'))
})

withFile('the journal of a newer release is refused and stays', async (world) => {
  await world.write('g', 'staged')
  writeFileSync(join(world.directory, 'journal'), encodeLine({ version: 2 }))
  await assert.rejects(world.start(), /newer potluck/)
  assert.equal(readdirSync(world.directory).length, 2)
})
