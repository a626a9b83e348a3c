// A mount's ignored files follow directories whose paths are used again. The folder is a real map.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { locateReplaced } from '../../../src/folders/map/moved-directories.ts'
import { joinAndFollow } from '../../../src/folders/map/stranded.ts'
import { Machine } from '../../folders/machines.ts'
import { folder, MapWorld } from './map-world.ts'

const skip = process.platform === 'win32' && 'Windows has no mounts'
const withKeys = (name, rules, work) =>
  test(name, { skip }, async (t) => {
    using world = await new MapWorld(t).fill(rules)
    await work(world)
  })
const keysAfter = (moves) => Object.fromEntries([...'abc'].map((name) => [`${moves[name] ?? name}/key`, name]))
const anchored = (moves) => `/${Object.keys(keysAfter(moves)).join('\n/')}`
const swap = { a: 'b', b: 'a' }

for (const [kind, moves, made, renames] of [
  ['a reuse', { a: 'o' }, ['a'], ['ao']],
  ['a swap', swap, [], ['at', 'ba', 'tb']],
  ['a chain', { a: 'b', b: 'o' }, [], ['bo', 'ab']],
  ['a rotation', { a: 'b', b: 'c', c: 'a' }, [], ['ct', 'bc', 'ab', 'ta']],
]) {
  withKeys(`ignored files follow ${kind} that was made while the folder was not mounted`, 'key', async (world) => {
    await world.move(moves, made)
    await (await world.start()).expect(keysAfter(moves))
  })

  test(`ignored files follow ${kind}, with a crash at any step`, { skip }, async (t) => {
    for (let count = 0, hasCrashed = true; hasCrashed; count++) {
      using world = await new MapWorld(t).fill(anchored({}))
      await world.move(moves, made)
      world.rules = [anchored(moves)]
      hasCrashed = await world.crashAfter(count)
      await world.expect(keysAfter(moves))
    }
  })

  for (const arrives of ['before', 'after'])
    withKeys(`edits follow ${kind} in the mount if they arrive ${arrives} its commit`, 'key', async (world) => {
      const { other } = world
      for (const name of 'abc') await other.write(`${name}/file`, name)
      await world.settle()
      const editor = new Machine('editor', other.deps.writer)
      await editor.hear(other)
      await editor.writeOut()
      editor.nowMs = other.nowMs
      for (const name of 'abc') await editor.write(`${name}/file`, `edited ${name}`)
      for (const [from, to] of renames) await world.fs.names.rename(from, to)
      for (const path of made) await world.fs.names.make(path, folder).then(() => world.write('a/file', '1'))
      if (arrives === 'before') await other.hear(editor)
      await world.settle()
      const mover = () => ({ writer: editor.writer, nowMs: other.nowMs + 10 })
      editor.state = await joinAndFollow(editor.deps, [editor.state, other.state], mover)
      await editor.writeOut()
      const files = Object.entries(editor.tree).filter(([path]) => !path.endsWith('/'))
      const edits = [...'abc'].map((name) => [`${moves[name] ?? name}/file`, `edited ${name}`])
      assert.deepEqual(files, [...edits, ...made.map(() => ['a/file', '1'])].sort())
    })

  test(`${kind} in the mount is published and not followed again, with a crash at any step`, { skip }, async (t) => {
    for (let count = 0, hasCrashed = true; hasCrashed; count++) {
      using world = await new MapWorld(t).fill('key')
      const { other } = world
      for (const [from, to] of renames) await world.fs.names.rename(from, to)
      for (const path of made) await world.fs.names.make(path, folder).then(() => world.write('a/key', 'new'))
      hasCrashed = await world.crashAfter(count)
      await world.expect({ ...keysAfter(moves), ...(made[0] && { 'a/key': 'new' }) })
      const known = Array.from(other.disk, ([path, { tag }]) => ({ path, tag }))
      const replaced = await locateReplaced(other.deps.nodes, other.state.top, known)
      assert.deepEqual(Object.fromEntries(replaced), kind === 'a chain' ? { b: 'o' } : moves)
      assert.deepEqual(Object.fromEntries((await world.peer.locate(known)).moves), moves)
    }
  })
}

withKeys('a file in use follows once it is closed, and newer files stay', 'key\n*.new', async (world) => {
  const handle = await world.write('a/key', '!', { offset: 1, closes: false })
  await world.move(swap)
  await world.expect(keysAfter({}), { restarts: false })
  await world.write('a/x.new', 'new')
  await world.settle()
  await world.move({ b: 'o' }, ['b'])
  await world.settle()
  world.fs.names.release(handle)
  await world.expect({ 'o/key': 'a!', 'a/key': 'b', 'c/key': 'c', 'a/x.new': 'new' })
})

withKeys('a file whose new path is taken stays for good, and is not shared', anchored({}), async (world) => {
  const handle = await world.fs.names.open('a/key', {})
  await world.move({ a: 'o' }, ['a'])
  world.rules = [anchored({ a: 'o' })]
  await world.settle()
  await world.write('o/key', 'new')
  world.fs.names.release(handle)
  await world.expect({ ...keysAfter({}), 'o/key': 'new' })
  await world.fs.names.remove('o/key')
  await world.expect(keysAfter({}))
})

withKeys('a file follows when its rule is updated after the move', anchored({}), async (world) => {
  await world.move({ a: 'o', b: 'p' }, ['a'])
  await world.expect(keysAfter({}))
  world.rules = [anchored({ a: 'o', b: 'p' })]
  await world.expect(keysAfter({ a: 'o', b: 'p' }))
  await world.write('a/key', 'public')
  await world.settle()
  assert.equal(world.storedFiles, 1)
})

withKeys('a file follows its own directory if the replacement was moved too', 'key', async (world) => {
  await world.move({ a: 'o' }, ['a'])
  await world.move({ a: 'p' })
  await world.expect(keysAfter({ a: 'o' }))
})

withKeys('a file stays in the replacement of a directory that got a backup name', 'key', async (world) => {
  await world.move({ a: 'a.old' }, ['a'])
  await world.expect(keysAfter({}))
})

withKeys('swapped files keep their modes, and no program sees half a swap', 'key', async (world) => {
  const { names, local } = world.fs
  await names.use('a/key', (inode) => names.setAttributes(inode, { mode: 0o600 }))
  await world.settle()
  await world.move(swap)
  const [move, modes] = [local.move.bind(local), []]
  world.mock.method(local, 'move', (from, to) => {
    modes.push(Promise.all(['a/key', 'b/key'].map((path) => names.use(path, ({ mode }) => mode))))
    return move(from, to)
  })
  await world.expect(keysAfter(swap))
  assert.deepEqual(await Promise.all(modes), Array(3).fill([0o644, 0o600]))
})

withKeys('a log stays with a database that cannot follow', '/a/key\n/b/key\n/c/key\n*-wal', async (world) => {
  await world.write('a/key-wal', 'log')
  await world.settle()
  await world.move({ a: 'o' }, ['a'])
  await world.expect({ ...keysAfter({}), 'a/key-wal': 'log' })
})

withKeys('local files without recorded tags open unchanged, and follow later moves', 'key', async (world) => {
  await world.move(swap)
  fs.rmSync(join(world.directory, 'local-moves'))
  await (await world.start()).expect(keysAfter({}))
  await world.move(swap)
  await world.expect(keysAfter(swap))
})

withKeys('an unrelated change starts no search and no commit', 'key', async (world) => {
  const mocks = [world.mock.method(world.peer, 'locate'), world.mock.method(world.fs.committer, 'schedule')]
  await world.other.write('a/other', 'text')
  await world.settle()
  for (const { mock } of mocks) assert.equal(mock.callCount(), 0)
})

for (const isMounted of [true, false])
  withKeys(
    `a rule that is updated before the move shares nothing, mounted: ${isMounted}`,
    anchored({}),
    async (world) => {
      world.rules = [anchored({ a: 'o' })]
      if (!isMounted) await world.start()
      await world.expect(keysAfter({}))
      await world.move({ a: 'o' }, ['a'])
      await world.expect(keysAfter({ a: 'o' }))
    },
  )

withKeys('a new file that is still open is not shared when its rule is updated', 'key\n/a/log', async (world) => {
  const handle = await world.write('a/log', 'log', { closes: false })
  world.rules = ['key\n/o/log']
  await world.settle()
  world.fs.names.release(handle)
  await world.expect({ ...keysAfter({}), 'a/log': 'log' })
})

for (const [name, texts] of Object.entries({
  'local-moves': ['', '{"tags":[["a', 'null', '{"tags":[1]}', '{"tags":[],"targets":[["a/key","../key"]]}'],
  'last-rules': ['', '\0\0\0', 'key\0[{"sou', 'key\0{}', '/x/\\\\(\n!/y/\\\\(\n/z/[é-a]'],
}))
  withKeys(`a mount with a damaged ${name} works and shares no ignored file`, anchored({}), async (world) => {
    for (const text of texts) {
      fs.writeFileSync(join(world.directory, name), text)
      await (await world.start()).expect(keysAfter({}))
    }
    await world.move(swap)
    await world.expect(keysAfter(swap))
  })

for (const name of ['last-rules', 'moved-ignores', 'ignore-check'])
  for (const text of [undefined, 'garbled'])
    withKeys(
      `a mount with ${name} ${text ?? 'missing'} holds back what may be ignored`,
      anchored({}),
      async (world) => {
        world.rules = [anchored({ a: 'o' })]
        if (name === 'moved-ignores') await world.settle()

        if (text) fs.writeFileSync(join(world.directory, name), text)
        else fs.rmSync(join(world.directory, name))
        await (await world.start()).expect(keysAfter({}))
        assert.deepEqual((await world.fs.committer.flush()).local.heldBack, ['a/key'])

        world.rules = [`${anchored({ a: 'o' })}\n!/a/key`]
        await world.settle()
        assert.equal(world.storedFiles, 1)
      },
    )

withKeys('a mount that has lost moved-ignores with its checksum holds back its files', anchored({}), async (world) => {
  world.rules = [anchored({ a: 'o' })]
  await world.settle()

  for (const name of ['moved-ignores', 'ignore-check']) fs.rmSync(join(world.directory, name))
  await (await world.start()).expect(keysAfter({}))

  assert.deepEqual((await world.fs.committer.flush()).local.heldBack, ['a/key'])
})

withKeys(
  'a file that is created between the update of its rule and the move stays here',
  'key\n/a/log',
  async (world) => {
    world.rules = ['key\n/o/log']
    await world.settle()
    await world.write('a/log', 'log')

    await world.expect({ ...keysAfter({}), 'a/log': 'log' })
  },
)
