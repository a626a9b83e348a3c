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
