// A file that is ignored by its path stays ignored on the machine where its directory is moved.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fatDisk } from '../../../src/lab/sim/folders/memory-files.ts'
import { pair } from './pair.ts'

const rules = '/y/key\n/y/build/\n/y/own/*.pem'
const hidden = ['build/out', 'key', 'own/a.pem']
const texts = {
  '.potluckignore': rules,
  'y/sub/a': 'a',
  'w/b': 'b',
  ...Object.fromEntries(hidden.map((path) => [`y/${path}`, 'secret'])),
}
const secretsOf = ({ tree }) =>
  Object.keys(tree)
    .filter((path) => tree[path] === 'secret')
    .sort()
const warned = ({ disk }) =>
  disk
    .status()
    .warnings.filter(({ losses }) => losses.includes('ignored before'))
    .map(({ path }) => path)
    .sort()

for (const [disk, quirks] of Object.entries({ plain: {}, FAT: fatDisk }))
  for (const isStopped of [false, true])
    test(`ignored files stay unshared through moves (${disk} disk, peer ${isStopped ? 'stopped' : 'running'})`, async (t) => {
      const { anna, ben, sync } = await pair(t, texts, { quirks })
      ben.save('y/key', 'of ben')
      for (const [from, to] of [
        ['y', 'z'],
        ['z', 'deep/er'],
        ['deep/er', 'y'],
      ]) {
        if (isStopped) await anna.stop()
        anna.rename(from, to)
        if (isStopped) await anna.start()
        await sync()
        assert.deepEqual([anna.state.state.top.files, ben.tree[`${to}/sub/a`], ben.tree['y/key']], [3, 'a', 'of ben'])
        assert.deepEqual(
          secretsOf(anna),
          hidden.map((path) => `${to}/${path}`),
        )
        assert.deepEqual(warned(anna), to === 'y' ? [] : [`${to}/build`, `${to}/key`, `${to}/own/a.pem`])
      }
    })

for (const [way, steps] of [
  ['swapped with one that shares the same names', ['y t', 'w y', 't w']],
  ['moved into a new one of its name', ['y t', 't y/in']],
])
  test(`ignored files stay unshared when their directory is ${way}`, async (t) => {
    const { anna, ben, sync } = await pair(t, { ...texts, 'w/key': 'public', 'w/own/c': 'c' })
    for (const step of steps) anna.rename(...step.split(' '))
    await sync()
    assert.deepEqual([secretsOf(anna).length, secretsOf(ben)], [3, []])
  })

test('ignored files stay unshared on FAT when a program recreates the old directory', async (t) => {
  const { anna, ben, sync } = await pair(t, texts, { quirks: fatDisk })
  anna.rename('y', 'z')
  anna.save('y/log', 'log')
  await sync()
  assert.deepEqual([secretsOf(anna).length, secretsOf(ben), ben.tree['z/sub/a']], [3, [], 'a'])
})

test('ignored files stay unshared when another machine moves their directory again', async (t) => {
  const { anna, ben, sync } = await pair(t, texts)
  anna.rename('y', 'z')
  await sync()
  ben.rename('z', 'last')
  await sync()
  assert.deepEqual([secretsOf(anna).length, secretsOf(ben), anna.tree['last/sub/a']], [3, [], 'a'])
})

for (const [change, text, shared] of [
  ['updating', rules.replace('/y/key', '/z/key'), []],
  ['removing', rules.replace('/y/key', ''), ['z/key']],
  ['negating', `${rules}\n!/z/key`, ['z/key']],
])
  test(`${change} the rule decides about a moved file`, async (t) => {
    const { anna, ben, sync } = await pair(t, texts)
    anna.rename('y', 'z')
    await sync()
    anna.save('.potluckignore', text)
    await sync()
    assert.deepEqual([secretsOf(ben), warned(anna)], [shared, ['z/build', 'z/own/a.pem']])
  })

test('an ignored file that is moved by itself is shared', async (t) => {
  const { anna, ben, sync } = await pair(t, texts)
  anna.rename('y/key', 'z/key')
  anna.rename('y/sub', 'z/sub')
  await sync()
  assert.deepEqual(secretsOf(ben), ['z/key'])
})

test('a shared file that later moves to such a path stays shared', async (t) => {
  const { anna, ben, files, sync } = await pair(t, { ...texts, 'w/key': 'public', 'w/build/out': 'public' })
  for (const step of [() => anna.rename('y', 'z'), () => files.delete('/anna/z'), () => anna.rename('w', 'z')]) {
    step()
    await sync()
  }
  assert.deepEqual([ben.tree['z/key'], ben.tree['z/build/out'], secretsOf(ben)], ['public', 'public', []])
})

const updated = rules.replaceAll('/y/', '/z/')
const heldIn = (directory) => ['build', 'key', 'own/a.pem'].map((path) => `${directory}/${path}`)
const rowOf = (name) => `disk/closed./${name}`
const damages = {
  missing: (key) => ({ delete: key }),
  garbled: (key) => ({ put: key, value: Buffer.from('\xff\0[{') }),
  altered: (key, value) => ({
    put: key,
    value: value.map((byte) => ('yz'.includes(String.fromCharCode(byte)) ? 113 : byte)),
  }),
}

for (const [how, damage] of Object.entries(damages))
  for (const [record, directory] of [
    ['last-rules', 'y'],
    ['moved-ignores', 'z'],
  ])
    test(`with ${record} ${how}, ignored files are held back until they are released`, async (t) => {
      const { anna, ben, sync } = await pair(t, { ...texts, 'w/key': 'public', 'w/build/out': 'public' })
      if (directory === 'z') anna.rename('y', 'z')
      await sync()

      await anna.stop()
      const present = directory === 'y' ? updated : rules
      await anna.table.write([damage(rowOf(record), anna.table.get(rowOf(record)))])
      anna.save('.potluckignore', present)
      const others = ['w/key', 'w/build/out', `${directory}/new`]
      for (const path of others) anna.save(path, 'new')
      await anna.start()
      await sync()
      assert.deepEqual([secretsOf(ben), warned(anna)], [[], heldIn(directory)])
      for (const path of others) assert.equal(ben.tree[path], 'new')

      anna.save('.potluckignore', `${present}\n!/${directory}/key`)
      await sync()
      assert.deepEqual(secretsOf(ben), [`${directory}/key`])
    })

for (const [change, directory, isUpgrade] of [
  ['move', 'z', false],
  ['edit', 'y', false],
  ['move', 'z', true],
])
  for (const lost of [['moved-ignores'], ['moved-ignores', 'last-rules']])
    test(`after the ${change}, the loss of ${lost} ${isUpgrade ? 'before an upgrade' : 'with the checksums'} shares nothing`, async (t) => {
      const { anna, ben, sync } = await pair(t, texts)
      if (change === 'move') anna.rename('y', 'z')
      else anna.save('.potluckignore', updated)
      await sync()

      await anna.stop()
      await anna.table.write([...lost, 'ignore-check'].map((name) => ({ delete: rowOf(name) })))
      if (isUpgrade) await anna.table.write([{ delete: 'disk/anna/marks/ignore-records' }])
      const ordinary = isUpgrade ? 'w/key' : 'w/new'
      anna.save(ordinary, 'public')
      await anna.start()
      await sync()

      assert.deepEqual([secretsOf(ben), warned(anna), ben.tree[ordinary]], [[], heldIn(directory), 'public'])
    })

test('a home that never had the records holds back nothing', async (t) => {
  const { anna, ben, sync } = await pair(t, texts)
  await anna.stop()
  await anna.table.write(['last-rules', 'ignore-check'].map((name) => ({ delete: rowOf(name) })))
  anna.save('w/key', 'public')
  await anna.start()
  await sync()

  assert.deepEqual([ben.tree['w/key'], warned(anna)], ['public', []])
})

for (const [change, unreadable] of [
  ['edit', 'y'],
  ['edit', 'y/own'],
  ['move', 'z'],
  ['move', 'z/own'],
])
  test(`ignored files stay unshared if ${unreadable} is unreadable during the ${change}`, async (t) => {
    const { anna, ben, files, sync } = await pair(t, texts)
    const process = files.process.bind(files)
    t.mock.method(files, 'process', () => {
      const own = process()
      const list = own.list.bind(own)
      own.list = (path) =>
        path === `/anna/${unreadable}` ? Promise.reject(new Error('permission denied')) : list(path)
      return own
    })

    await anna.stop()
    if (change === 'edit') anna.save('.potluckignore', updated)
    else anna.rename('y', 'z')
    await anna.start()
    await sync()
    anna.save(`${unreadable[0]}/own/a.pem`, 'secret')
    await sync()

    await anna.stop()
    t.mock.restoreAll()
    await anna.start()
    await sync()
    assert.deepEqual(
      [secretsOf(ben), warned(anna), ben.tree[`${unreadable[0]}/sub/a`]],
      [[], heldIn(unreadable[0]), 'a'],
    )
  })

for (const directory of ['/z', 'z', '(?i)/Z (new)', '/{z,x}/**', '/[a-c]*/é?'])
  test(`updating a rule of .stignore to ${directory} ahead of the move shares nothing`, async (t) => {
    const { anna, ben, sync } = await pair(t, { '.stignore': '/y/key\n/y/log', 'y/key': 'secret', 'y/log': 'log' })
    anna.save('.stignore', `${directory}/key`)
    await sync()

    assert.deepEqual([secretsOf(ben), warned(anna), ben.tree['y/log']], [[], ['y/key'], 'log'])
  })

test('a file that is created between the update of its rule and the move stays unshared', async (t) => {
  const { anna, ben, sync } = await pair(t, texts)
  anna.save('.potluckignore', updated)
  await sync()
  await anna.stop()
  anna.save('y/own/b.pem', 'secret')
  await anna.start()
  await sync()

  assert.deepEqual([secretsOf(ben), warned(anna)], [[], [...heldIn('y'), 'y/own/b.pem']])
})

test('a lost record does not hold back shared files that were renamed meanwhile', async (t) => {
  const { anna, ben, sync } = await pair(t, { '.potluckignore': '/cache/*', 'w/sub/a': 'a', 'w/b': 'b' })
  await anna.stop()
  await anna.table.write([{ delete: rowOf('last-rules') }])
  anna.rename('w', 'v')
  await anna.start()
  await sync()

  assert.deepEqual([ben.tree['v/sub/a'], ben.tree['v/b'], warned(anna)], ['a', 'b', []])
})
