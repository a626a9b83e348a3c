// An ignore file in a subdirectory keeps the files beside it on their machine, whatever happens to that directory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StateLookup } from '../../../src/folders/state/lookup.ts'
import { pair } from './pair.ts'

const pathsOf = ({ tree }) => Object.keys(tree).sort()
const secretsOf = ({ tree }) => Object.keys(tree).filter((path) => tree[path] === 'secret')
const restart = (member) => member.stop().then(() => member.start())

function stoppedOn({ disk }) {
  return disk.status().warnings.flatMap(({ path, losses }) => (losses.includes('stopped') ? [path] : []))
}

async function start(t, texts, options = {}) {
  const world = await pair(t, texts, options)
  for (const member of [world.anna, world.ben]) {
    member.shared = new StateLookup(member.state, 'folder', { isComplete: true })
    await restart(member)
  }

  const settle = async () => {
    for (let round = 0; round < 12; round++) await world.sync()
  }
  await settle()
  return { ...world, settle }
}

const project = { 'd/.potluckignore': '*.key\n', 'd/main.c': 'code', 'd/sub/util.c': 'more' }

test('it applies from the first scan, in its own directory only, and overrides nothing above it', async (t) => {
  const { ben } = await start(t, {
    '.potluckignore': '*.pem\n',
    'd/.potluckignore': '*.key\n!public.key\n!*.pem\n/out/\n',
    'd/a.key': 'secret',
    'd/a.pem': 'secret',
    'd/out/a': 'secret',
    'd/public.key': 'open',
    'd/sub/.potluckignore.txt': '!*.key\n',
    'd/sub/b.key': 'secret',
    'd/sub/out/b': 'open',
    'dd/c.key': 'open',
    'own/.potluckignore': '*\n',
    'own/all': 'secret',
  })

  const open = Object.keys(ben.tree).filter((path) => ben.tree[path] === 'open')
  assert.deepEqual([secretsOf(ben), open.sort()], [[], ['d/public.key', 'd/sub/out/b', 'dd/c.key']])
})

test('it applies on the other machine, until it is deleted', async (t) => {
  const { anna, ben, files, settle } = await start(t, project)
  ben.save('d/sub/b.key', 'secret')
  await settle()
  assert.deepEqual(secretsOf(anna), [])

  files.delete('/anna/d/.potluckignore')
  await settle()
  assert.deepEqual(secretsOf(anna), ['d/sub/b.key'])
})

test('it deletes nothing that is shared already, and those files are named', async (t) => {
  const { anna, ben, settle } = await start(t, { 'd/a.key': 'old', 'd/out/1': '1', 'd/main.c': 'code' })
  anna.save('d/.potluckignore', '*.key\nout/\n')
  anna.save('d/a.key', 'secret')
  await settle()
  await restart(ben)
  await settle()

  assert.deepEqual([ben.tree['d/a.key'], ben.tree['d/out/1'], anna.tree['d/a.key']], ['old', '1', 'secret'])
  for (const member of [anna, ben]) assert.deepEqual(stoppedOn(member), ['d/a.key', 'd/out'])

  anna.save('d/.potluckignore', '*.key\n')
  await settle()
  assert.deepEqual(stoppedOn(ben), ['d/a.key'])
})

for (const owner of ['anna', 'ben'])
  for (const rules of ['*.key\n', '*.key\n.potluckignore\n'])
    test(`the ignored file of ${owner} stays unshared when anna moves directories: ${JSON.stringify(rules)}`, async (t) => {
      const world = await start(t, { 'd/main.c': 'code', 'd/sub/util.c': 'more' })
      const { anna, ben, settle } = world
      world[owner].save('d/.potluckignore', rules)
      world[owner].save('d/sub/a.key', 'secret')
      await settle()

      for (const [from, to] of [
        ['d', 'e'],
        ['e/sub', 'sub'],
      ]) {
        anna.rename(from, to)
        await settle()
        assert.deepEqual([secretsOf(owner === 'ben' ? anna : ben), secretsOf(world[owner]).length], [[], 1], to)
      }
    })

test('its rules outlive it when another machine deletes its directory', async (t) => {
  const { anna, ben, files, settle } = await start(t, { ...project, other: 'other' })
  ben.save('d/sub/b.key', 'secret')
  await settle()

  files.delete('/anna/d')
  await settle()
  assert.deepEqual([pathsOf(anna), pathsOf(ben)], [['other'], ['d/sub/b.key', 'other']])

  await restart(ben)
  ben.save('d/new', 'new')
  await settle()
  await restart(ben)
  await settle()
  assert.deepEqual(pathsOf(anna), ['d/new', 'other'])

  ben.save('d/.potluckignore', '')
  await settle()
  assert.deepEqual(secretsOf(anna), ['d/sub/b.key'])
})

test('it applies on a machine that has only a directory below it', async (t) => {
  const { anna, ben, settle } = await start(t, project, { ben: { only: ['d/sub'] } })
  ben.save('d/sub/b.key', 'secret')
  ben.save('d/sub/b.c', 'code')
  await settle()

  assert.deepEqual([secretsOf(anna), anna.tree['d/sub/b.c'], ben.tree['d/.potluckignore']], [[], 'code', undefined])
})

test('an unreadable one pauses the folder, until it is corrected or its directory is ignored', async (t) => {
  const { anna, ben, settle } = await start(t, { other: 'other' })
  for (const directory of ['d', 'e']) {
    anna.save(`${directory}/.potluckignore`, 'key[\n')
    anna.save(`${directory}/key`, 'secret')
  }
  await settle()
  assert.match(anna.disk.status().why, /\/\.potluckignore' cannot be read: line 1/)

  anna.save('d/.potluckignore', 'key\n')
  anna.save('.potluckignore', '/e\n')
  await settle()
  assert.deepEqual(pathsOf(ben), ['.potluckignore', 'd/.potluckignore', 'other'])
})
