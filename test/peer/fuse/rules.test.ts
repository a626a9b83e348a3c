// What stays out of the folder when programs write through a mount: ignored files, the journals of databases, and fragments.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { World } from './world.ts'

const withFile = (name, work) =>
  test(name, { skip: process.platform === 'win32' && 'Windows has no mounts' }, async (t) => {
    using world = await new World(t).start()
    await world.write('f', 'first')
    await world.fs.committer.flush()
    await work(world, world.fs)
  })
const flush = (world) => world.fs.committer.flush()
const fragmentsOf = (texts) => Object.entries(texts).flatMap(([name, text]) => (/incomplete/.test(name) ? text : []))

withFile(
  'an ignored file stays readable here across restarts, and is shared when its rule is removed',
  async (world) => {
    await world.write('.env', 'secret')
    await world.write('.potluckignore', '.env')
    await world.fs.names.make('.Trash-1000', { type: 'folder', mode: 0o700 })
    await world.fs.names.rename('f', '.Trash-1000/f')
    assert.deepEqual(await flush(world), { paths: 0, open: 0, why: undefined, local: { stranded: [] } })
    assert.deepEqual(world.shared, { '.potluckignore': '.env' })
    assert.equal(readFileSync(join(world.directory, 'local/.Trash-1000/f'), 'utf8'), 'first')
    world.rules = ['.env']
    await world.start()
    await world.write('.env', '!', { offset: 6 })
    await flush(world)
    assert.deepEqual([world.shared['.env'], (await world.shown())['.env']], [undefined, 'secret!'])
    world.rules = []
    await world.fs.names.remove('.potluckignore')
    await flush(world)
    assert.deepEqual(world.shared, { '.env': 'secret!' })
  },
)

withFile('an ignore file in a subdirectory applies, also if it ignores itself and is moved', async (world) => {
  await world.fs.names.make('a', { type: 'folder', mode: 0o755 })
  await world.write('a/b.key', 'secret')
  await world.write('a/.potluckignore', '*.key\n.potluckignore')
  await flush(world)
  await world.start()
  await world.fs.names.rename('a', 'c')
  await flush(world)
  for (const path of ['c/d.key', 'e.key']) await world.write(path, path)
  await flush(world)

  assert.deepEqual(
    Object.keys(world.shared).filter((path) => path.includes('.')),
    ['e.key'],
  )
  assert.equal(readFileSync(join(world.directory, 'local/c/b.key'), 'utf8'), 'secret')
})

withFile('ignored files stay here when their directory is renamed, until their rule is removed', async (world) => {
  world.rules = ['/a/key\n/a/out/']
  for (const path of ['a', 'a/out']) await world.fs.names.make(path, { type: 'folder', mode: 0o755 })
  for (const path of ['a/key', 'a/out/g']) await world.write(path, 'secret')
  await flush(world)
  for (const [from, to] of ['ab', 'bc']) {
    await world.fs.names.rename(from, to)
    await flush(world)
    assert.deepEqual(
      [world.shared, readFileSync(join(world.directory, `local/${to}/key`), 'utf8')],
      [{ f: 'first', [to]: null }, 'secret'],
    )
    await world.start()
  }
  world.rules = ['/a/out/']
  await flush(world)
  assert.deepEqual(world.shared, { f: 'first', c: null, 'c/key': 'secret' })
})

withFile('a shared file stays shared when it moves to where an ignored one was', async (world) => {
  world.rules = ['/a/key']
  for (const path of 'aw') await world.fs.names.make(path, { type: 'folder', mode: 0o755 })
  await world.write('a/key', 'secret')
  await world.write('w/key', 'public')
  await flush(world)
  for (const [from, to] of ['ab', 'ba', 'wb']) {
    await world.fs.names.rename(from, to)
    await flush(world)
  }
  assert.deepEqual(world.shared, { f: 'first', a: null, b: null, 'b/key': 'public' })
})

withFile('a file that was shared before its rule is neither deleted nor replaced', async (world) => {
  world.rules = ['f']
  await world.write('f', 'secret')
  await flush(world)
  assert.deepEqual([world.shared, await world.shown()], [{ f: 'first' }, { f: 'secret' }])
})

withFile('deleting an ignored file deletes it only here, until its rule is removed', async (world, { names }) => {
  await names.make('d', { type: 'folder', mode: 0o755 })
  await world.write('d/g', 'below')
  await flush(world)
  world.rules = ['f\nd/']
  await world.write('f', 'secret')
  await flush(world)
  for (const path of ['f', 'd/g', 'd']) await names.remove(path, { isDirectory: path === 'd' })
  await flush(world)
  await world.start()
  const all = { f: 'first', d: null, 'd/g': 'below' }
  assert.deepEqual([world.shared, [...(await world.fs.overlay.list(''))]], [all, []])
  world.rules = []
  await flush(world)
  assert.deepEqual([world.shared, await world.shown()], [all, { f: 'first' }])
})

withFile('nothing is shared while the rules cannot be read', async (world) => {
  world.peer.rules = () => Promise.reject(new Error('their holder is away'))
  await world.write('.env', 'secret')
  assert.deepEqual([(await flush(world)).why, world.shared], ['their holder is away', { f: 'first' }])
})

for (const restarts of [false, true])
  withFile(`a database is shared as one file with the commits of its log, restart: ${restarts}`, async (world) => {
    const place = join(world.root, 'app.db')
    using database = new DatabaseSync(place)
    database.exec("pragma page_size=512; pragma journal_mode=wal; create table t(v); insert into t values ('logged')")
    const handles = []
    for (const end of ['', '-wal'])
      handles.push(await world.write(`app.db${end}`, readFileSync(place + end), { syncs: true, closes: false }))
    await flush(world)
    assert.deepEqual(world.shared, { f: 'first' })
    if (restarts) await world.start()
    else for (const handle of handles) world.fs.names.release(handle)
    assert.equal((await flush(world)).paths, 0)
    assert.deepEqual(Object.keys(world.shared).sort(), ['app.db', 'f'])
    writeFileSync(`${place}.copy`, Buffer.from(world.folder.get('app.db').stored.cid.slice(1), 'hex'))
    using copy = new DatabaseSync(`${place}.copy`)
    assert.equal(copy.prepare('select v from t').get().v, 'logged')
  })

for (const isReplaced of [false, true])
  withFile(
    `a staged log of an unchanged database is merged or reported, replaced since: ${isReplaced}`,
    async (world) => {
      const place = join(world.root, 'app.db')
      using database = new DatabaseSync(place)
      database.exec("pragma page_size=512; pragma journal_mode=wal; create table t(v); insert into t values ('logged')")
      await world.write('app.db', readFileSync(place))
      await flush(world)
      await world.write('app.db-wal', readFileSync(`${place}-wal`), { syncs: true })
      if (isReplaced) world.folder.get('app.db').mtimeMs += 60_000
      await world.start()
      const { paths, local } = await flush(world)
      assert.deepEqual([paths, local?.stranded], [0, isReplaced ? ['app.db-wal'] : undefined])
      assert.equal(world.shared['app.db'].includes('logged'), !isReplaced)
    },
  )

async function failWrite(world, handle, offset) {
  const full = world.mock.method(world.fs.staging, 'take', () => false)
  await assert.rejects(world.clock.until(world.fs.files.write(handle, Buffer.from('nd'), offset)), { code: 'ENOSPC' })
  full.mock.restore()
}

withFile('a write that found the disk full replaces nothing, and its fragment is reported', async (world) => {
  const handle = await world.write('f', 'seco', { closes: false })
  await failWrite(world, handle, 4)
  world.fs.names.release(handle)
  const { local } = await flush(world)
  const shown = await world.shown()
  assert.deepEqual([world.shared, shown.f, fragmentsOf(shown)], [{ f: 'first' }, 'first', ['seco']])
  assert.match(local.stranded.join(), /^f \(incomplete, /)
  await world.write('f', 'second')
  assert.equal((await flush(world)).local, undefined)
  assert.deepEqual([world.shared, await world.shown()], [{ f: 'second' }, { f: 'second' }])
})

withFile('a write that the program repeats has not failed', async (world, { files, names }) => {
  const handle = await world.write('f', 'seco', { closes: false })
  await failWrite(world, handle, 4)
  await files.write(handle, Buffer.from('nd'), 4)
  names.release(handle)
  assert.deepEqual([(await flush(world)).local, world.shared], [undefined, { f: 'second' }])
})

withFile('a save that the peer cuts off replaces nothing', async (world, { files, journal }) => {
  await world.write('f', 'seco', { closes: false })
  files.finish()
  await journal.sync()
  await flush(await world.start())
  assert.deepEqual([world.shared, fragmentsOf(await world.shown())], [{ f: 'first' }, ['seco']])
})

withFile('a file that a shell has just emptied replaces nothing after a crash', async (world, { files }) => {
  await files.flush(await world.write('f', '', { closes: false }))
  await flush(await world.start())
  assert.deepEqual([world.shared, await world.shown()], [{ f: 'first' }, { f: 'first' }])
})

for (const how of ['a pause', 'another write'])
  withFile(`a script's output is unfinished after a crash, if ${how} followed a flush`, async (world, { files }) => {
    const handle = await world.write('f', 'se', { closes: false })
    await files.flush(handle)
    if (how === 'a pause') await world.clock.advance(1_000)
    else await files.write(handle, Buffer.from('co'), 2).then(() => files.flush(handle))
    await flush(await world.start())
    assert.deepEqual([world.shared, fragmentsOf(await world.shown()).length], [{ f: 'first' }, 1])
  })

withFile('a writer waits while copying progresses, and for 30 s after that', async (world, { staging, files }) => {
  const handle = await world.write('g', 'a', { closes: false })
  const startMs = world.clock.monotonicMs()
  const waitedMs = () => world.clock.monotonicMs() - startMs
  world.mock.method(staging, 'take', () => false)
  world.mock.method(staging, 'space', () => ({ freeBytes: 0 }))
  world.peer.room = async () => ({ sentBytes: 1_000 * Math.min(waitedMs(), 120_000) })
  await assert.rejects(world.clock.until(files.write(handle, Buffer.from('b'), 1)), { code: 'ENOSPC' })
  assert.equal(Math.round(waitedMs() / 5_000), 30)
})

withFile('staging goes to an added disk when the home is full', async (world, { staging }) => {
  const directory = join(world.root, 'blocks')
  mkdirSync(directory)
  const space = staging.space.bind(staging)
  world.mock.method(staging, 'space', (place) => {
    const isSpilled = !staging.takesWrites({})
    return place === directory || (!place && isSpilled) ? space(directory) : { freeBytes: 0 }
  })
  staging.spillTo(undefined)
  world.peer.room = async () => ({ disk: { directory } })
  await world.write('g', 'spilled')
  await flush(world)
  assert.deepEqual(world.shared, { f: 'first', g: 'spilled' })
})

withFile('the second name of a hard link gets the content, and no later write', async (world, { names }) => {
  await world.write('g', 'both')
  await names.link('g', 'h')
  await world.write('g', '!', { offset: 4 })
  await flush(world)
  assert.deepEqual(world.shared, { f: 'first', g: 'both!', h: 'both' })
})

withFile('a long name from another machine is read and saved over, and no new one is made', async (world) => {
  const long = '文'.repeat(255)
  world.folder.set(long, world.folder.get('f'))
  await world.start()
  assert.equal((await world.fs.names.stat(long)).type, 'file')
  await world.write('saved', 'second')
  await world.fs.names.rename('saved', long)
  await assert.rejects(world.write('字'.repeat(86), 'new'), { code: 'ENAMETOOLONG' })
  await flush(world)
  assert.deepEqual(world.shared, { f: 'first', [long]: 'second' })
})

withFile(
  'ignored files follow a directory that is moved elsewhere, and none is shared by that',
  async (world, { names, overlay }) => {
    const listed = async (path) => [...(await overlay.list(path)).keys()].sort()
    world.rules = ['.env\nlib/\n/app/key\n/app/log']
    for (const path of ['app', 'app/lib']) await names.make(path, { type: 'folder', mode: 0o755 })
    for (const name of ['.env', 'lib/code', 'key', 'log']) await world.write(`app/${name}`, name)
    await flush(world)
    const open = await world.write('app/log', 'more', { closes: false })
    world.folder.set('shop', world.folder.get('app')).delete('app')
    Object.assign(world, { moved: { app: 'shop' }, rules: ['.env\nlib/\n/app/key\n/shop/log'] })
    await world.fs.changed()
    await flush(world)
    assert.deepEqual(
      [await listed('app'), await listed('shop')],
      [
        ['key', 'log'],
        ['.env', 'lib'],
      ],
    )
    names.release(open)
    await flush(world)
    await flush(world)
    assert.deepEqual([await listed('app'), world.shared], [['key'], { f: 'first', shop: null }])
    assert.equal(readFileSync(join(world.directory, 'local/shop/log'), 'utf8'), 'more')
  },
)

withFile('a system file stays here, unless a rule names it or the folder has it', async (world, { names }) => {
  await names.make('d', { type: 'folder', mode: 0o755 })
  for (const path of ['d/.DS_Store', 'd/Thumbs.db']) await world.write(path, 'a')
  await flush(world)
  world.rules = ['!Thumbs.db']
  await world.write('f', 'again')
  await flush(world)
  world.rules = []
  await world.write('d/Thumbs.db', 'b')
  await flush(world)
  await names.rename('d', 'e')
  await flush(world)
  assert.deepEqual([world.shared['e/.DS_Store'], world.shared['e/Thumbs.db']], [undefined, 'b'])
  assert.equal(await world.read(await names.open('e/.DS_Store', {})), 'a')
})
