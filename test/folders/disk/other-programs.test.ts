// Files of other programs on a disk in memory: uploaded journals, locked databases, and directories with ignored files.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { root, started, textAt } from './world.ts'

const database = (content) => `SQLite format 3\0${content}`.padEnd(512, '.')
const log = (content) => Buffer.from(`\x37\x7f\x06\x82${content}`.padEnd(600, '.'), 'latin1')
const pass = async (world, seconds = 15) => {
  for (let second = 0; second < seconds; second++) await world.clock.advance(1_000)
}
const paths = (world) => [...world.state.live.keys()].sort()

/** A world in which each of these directories has an equal database, uploaded with a log of its own. */
async function withUploads(context, directories = ['phone']) {
  const world = await started(context)
  for (const directory of directories) await world.saveElsewhere(`${directory}/x.db`, database('uploaded'))
  await pass(world)
  for (const directory of directories) await world.saveElsewhere(`${directory}/x.db-wal`, log(directory))
  await pass(world)
  assert.equal(textAt(world, `${directories[0]}/x.db-wal`), undefined)
  return [world, world.inState]
}

test('uploaded logs follow their own databases through renames', async (context) => {
  const [world, before] = await withUploads(context, ['phone', 'tablet'])
  world.files.rename(`${root}/phone`, `${root}/old`)
  world.files.rename(`${root}/tablet/x.db`, `${root}/tablet/y.db`)
  await pass(world)
  await world.kill()
  world.files.rename(`${root}/old`, `${root}/older`)
  await world.start()
  await pass(world, 90)
  assert.deepEqual(world.inState, {
    'older/x.db': before['phone/x.db'],
    'older/x.db-wal': before['phone/x.db-wal'],
    'tablet/y.db': before['tablet/x.db'],
    'tablet/y.db-wal': before['tablet/x.db-wal'],
  })
  assert.deepEqual(Object.keys(world.onDisk), ['older/x.db', 'tablet/y.db'])
  assert.deepEqual(world.files.namesIn(root).sort(), ['older', 'tablet'])
})

test('an uploaded log outlives a change of mode, and the deletion of its database or directory', async (context) => {
  const [world, before] = await withUploads(context)
  world.files.setAttributes(`${root}/phone/x.db`, { mode: 0o600 })
  await pass(world)
  assert.deepEqual(world.inState, before)
  world.delete('phone')
  await pass(world, 90)
  assert.deepEqual(world.inState, { 'phone/x.db-wal': before['phone/x.db-wal'] })
  world.save('phone/x.db', database('another'))
  await pass(world)
  const [moved, fresh] = Object.keys(world.inState)
  assert.match(moved, /^phone\/x \(with its journal, .*\)\.db-wal$/)
  assert.equal(fresh, 'phone/x.db')
})

test('an edited database leaves a copy with the uploaded log', async (context) => {
  const [world, before] = await withUploads(context)
  world.save('phone/x.db', database('edited'))
  await pass(world)
  const [copy, ...rest] = Object.keys(world.inState)
  assert.deepEqual(rest, [`${copy}-wal`, 'phone/x.db'])
  assert.deepEqual([world.inState[copy], world.inState[`${copy}-wal`]], Object.values(before))
  assert.deepEqual(Object.keys(world.onDisk), [copy, 'phone/x.db'])
})

test('an empty log that arrived before its database follows a rename', async (context) => {
  const world = await started(context)
  await world.saveElsewhere('a/x.db-wal', '')
  await pass(world)
  await world.saveElsewhere('a/x.db', database('uploaded'))
  await pass(world)
  world.files.rename(`${root}/a`, `${root}/b`)
  await pass(world, 90)
  assert.deepEqual(paths(world), ['b', 'b/x.db', 'b/x.db-wal'])
})

test('uploads with names that disks leave out survive scans and renames', async (context) => {
  const world = await started(context)
  const temporary = `.x.potluck-999-${'0'.repeat(16)}`
  const names = [temporary, `.y${temporary}/file`, `.nfs${'0'.repeat(24)}/file`, '.git/index.lock/file']
  for (const name of [...names, 'plain']) await world.saveElsewhere(`a/${name}`, name)
  await pass(world, 130)
  world.files.rename(`${root}/a`, `${root}/b`)
  await pass(world, 130)
  assert.deepEqual(Object.keys(world.inState), [...names.map((name) => `a/${name}`), 'b/plain'].sort())
})

test('a locked database is not shared until its lock is released', async (context) => {
  const world = await started(context)
  world.save('x.db', database('committed'))
  await pass(world)
  const before = world.inState
  world.files.sqliteLocks.add(`${root}/x.db`)
  world.save('x.db', database('half'))
  world.save('other.db', database('other'))
  await pass(world, 90)
  assert.deepEqual(world.inState, { ...before, 'other.db': world.onDisk['other.db'] })
  assert.match(world.disk.status().problems[0].why, /transaction/)
  world.save('x.db', database('whole'))
  await pass(world, 2)
  world.files.sqliteLocks.clear()
  await pass(world, 2)
  assert.deepEqual([world.inState, world.disk.status().problems], [world.onDisk, []])
  assert.equal(world.state.told.size, 3)
})

test('a directory that stayed for its ignored files does not return', async (context) => {
  const world = await started(context)
  world.save('.potluckignore', 'node_modules/\n')
  await pass(world)
  for (const path of ['app/main.js', 'app/web/main.js']) await world.saveElsewhere(path, path)
  await pass(world)
  for (const path of ['app/node_modules/a.js', 'app/web/node_modules/b.js']) world.save(path, path)
  await pass(world)
  world.state.elsewhereDone('app', undefined)
  await pass(world, 90)
  await world.reopen({})
  world.files.setAttributes(`${root}/app`, { mode: 0o700 })
  await pass(world, 90)
  assert.deepEqual(paths(world), ['.potluckignore'])
  assert.equal(textAt(world, 'app/web/node_modules/b.js'), 'app/web/node_modules/b.js')
  world.delete('app/web/node_modules')
  await pass(world, 90)
  assert.deepEqual(paths(world), ['.potluckignore'])
  world.save('app/web/new.js', 'new')
  await pass(world, 90)
  assert.deepEqual(paths(world), ['.potluckignore', 'app', 'app/web', 'app/web/new.js'])
})
